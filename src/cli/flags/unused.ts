/**
 * Finds typed flags that have no effect in combination with the rest of the command line, such as
 * `--verbose` with `--json`. Such a flag gets a note, or an error if ignoring it would give a
 * result that the user did not ask for.
 */
import type { Interfaces } from '@oclif/core'
import { InvalidArgumentError } from '../../base/errors.ts'
import { parseS3Url } from '../../sources/mount/store-paths.ts'
import type { CommandLine } from './value-roles.ts'

type Parsed = CommandLine & Pick<Interfaces.ParserOutput, 'metadata'>

/** The facts of a parsed command line that decide whether a flag has an effect. */
interface Mode {
  /** Returns whether the user has typed at least one of the flags. */
  readonly has: (...names: string[]) => boolean
  readonly format: unknown
  readonly input: unknown
  readonly decoder: unknown
  readonly namesBucket: boolean
}

/**
 * Decides whether an ineffective flag is an error. It returns the error's hint if ignoring the flag
 * would not give what its value asks for, and undefined if a note is enough.
 */
type Refusal = (value: unknown, mode: Mode) => string | undefined

/**
 * A row of `UNUSED`: the ids of the commands (`*` for all), their flags, and the condition under
 * which those have no effect, both in words and as a test. Lists are separated by blanks.
 */
type UnusedFlags = readonly [
  commands: string,
  flags: string,
  when: string,
  applies: (mode: Mode) => boolean,
  refusal?: Refusal,
]

const ENCODINGS = 'encoding key-encoding value-encoding'
const OF_EXISTING_LOGS = 'accept-loss follow-links broker-is-stopped'
const ON_CLUSTER = ['with --bootstrap-server', ({ has }: Mode) => has('bootstrap-server')] as const
const WITHOUT_TOPIC = ['without --topic', ({ has }: Mode) => !has('topic')] as const

/**
 * The combinations that earlier releases have accepted. They therefore get only a note, as long as
 * the result is right without the flag. A new flag should instead be refused by oclif, with
 * `dependsOn` or `exclusive`.
 */
const UNUSED: readonly UnusedFlags[] = [
  ['*', 's3-endpoint no-sign-request', 'without an s3:// path', ({ namesBucket }) => !namesBucket],
  [
    'read export erase dump',
    'schema-registry',
    'with this --decoder',
    ({ has, decoder = 'auto' }) =>
      decoder !== 'auto' &&
      decoder !== 'debezium' &&
      !has('value-decoder', 'key-decoder', 'header-decoder', 'value-schema', 'key-schema'),
  ],
  [
    '*',
    'ignore-case',
    'without a filter on text',
    ({ has }) => !has('key', 'key-regex', 'value-regex', 'header', 'where'),
  ],
  ['*', 'verbose', 'with --json', ({ has }) => has('json')],
  ['append', `linger-ms ${ENCODINGS}`, 'with --input batches', ({ input }) => input === 'batches'],
  ['copy import', 'follow-links broker-is-stopped', ...ON_CLUSTER],
  [
    'copy import',
    'fsync',
    ...ON_CLUSTER,
    (fsync: unknown) =>
      fsync === 'batch'
        ? "remove it; the topic's flush.messages tells brokers when to sync"
        : undefined,
  ],
  ['copy', `fsync ${OF_EXISTING_LOGS}`, ...WITHOUT_TOPIC],
  [
    'copy',
    'batch-size',
    ...WITHOUT_TOPIC,
    () => 'give --topic for new batches, or remove the flag',
  ],
  [
    'dump',
    ENCODINGS,
    'without --format ndjson',
    ({ format }) => format !== 'ndjson',
    (encoding) => (encoding === 'utf8' ? undefined : 'give --format ndjson, or remove the flag'),
  ],
  ['dump', 'kafka-version', 'without --format kafka', ({ format }) => format !== 'kafka'],
  [
    'dump',
    'skip-record-metadata',
    'with --format ndjson',
    ({ format }) => format === 'ndjson',
    () => 'choose another --format, or remove the flag',
  ],
  ['export', 'force', 'without --output', ({ has }) => !has('output')],
  ['recover', 'kafka-version verbose', 'with --salvage', ({ has }) => has('salvage')],
  ['serve', 'no-backup', 'with --read-only', ({ has }) => has('read-only')],
  ['serve', 'accept-loss', 'with --bootstrap-controller', ({ has }) => has('bootstrap-controller')],
  [
    'serve',
    'remote-key',
    'without --read-only or --adopt',
    ({ has }) => !has('read-only', 'adopt'),
  ],
  ['verify', 'verbose', 'with --format ndjson', ({ format }) => format === 'ndjson'],
]

/**
 * Knows which flags the user has typed, as opposed to those that have their defaults, and makes the
 * notes for typed flags that have no effect.
 */
export class TypedFlags {
  readonly #parsed: Parsed

  constructor(parsed: Parsed) {
    this.#parsed = parsed
  }

  /**
   * Returns the notes for the ineffective flags that the command line alone shows.
   *
   * @throws InvalidArgumentError if ignoring such a flag would not give the result that it asks for
   */
  modeNotes(command: string): readonly string[] {
    const { argv, flags } = this.#parsed
    const mode: Mode = {
      has: (...names) => names.some((name) => this.has(name)),
      format: flags['format'],
      input: flags['input'],
      decoder: flags['decoder'],
      namesBucket: [argv, ...Object.values(flags)]
        .flat()
        .some((word) => typeof word === 'string' && parseS3Url(word) !== undefined),
    }
    return UNUSED.flatMap(([commands, names, when, applies, refusal]) => {
      if (!(commands === '*' || commands.split(' ').includes(command)) || !applies(mode)) return []
      const typed = names.split(' ').filter((name) => this.has(name))
      for (const name of typed) {
        const hint = refusal?.(flags[name], mode)
        if (hint !== undefined)
          throw new InvalidArgumentError(`--${name} would have no effect ${when}`, { hint })
      }
      return this.notes(typed, when)
    })
  }

  /**
   * Returns a note for each of the flags that was typed, saying that it has no effect `when`. There
   * are none with `--quiet`.
   */
  notes(names: readonly string[], when: string): readonly string[] {
    if (this.has('quiet')) return []
    return names.filter((name) => this.has(name)).map((name) => `--${name} has no effect ${when}`)
  }

  /** Returns whether the user has typed the flag or an alias of it. */
  has(name: string): boolean {
    const { flags, metadata } = this.#parsed
    return (flags[name] ?? false) !== false && metadata.flags[name]?.setFromDefault !== true
  }
}
