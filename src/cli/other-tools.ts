/**
 * Our commands accept many flags of kcat and of Kafka's own tools as aliases
 * (cli/flags/spellings.ts). This file warns a user who types them wherever our result differs from
 * that of the other tool.
 */
import { InvalidArgumentError } from '../base/errors.ts'
import { shellQuoted } from '../base/text/shell-quoted.ts'

/**
 * The flags that identify a command line as kcat's. `-t` and `-p` are not among them, because
 * anybody might guess those.
 */
const KCAT_FLAGS = '-b -C -P -e -l -q -u -J -f -o -c -z -H -F'

/**
 * Matches a header in the form `NAME:VALUE`, as rpk and kafkactl take it, and captures the name.
 * The value may contain an `=` as base64 padding or in a URL. `ns:name=value` does not match,
 * because that is our own form with a colon in the name.
 */
const COLON_HEADER = /^([^=:]+):(?:[^=]*|(?:[^=]{4})*[^=]{2}[^]=|[^=]*[ /?].*)$/s

/**
 * A row of `DIFFERENCES`: the ids of the commands separated by blanks, a test of the typed flags
 * (see `OtherTools.has`), and the note to print if the test passes.
 */
type Difference = readonly [
  commands: string,
  applies: (has: (names: string) => boolean, flags: Readonly<Record<string, unknown>>) => boolean,
  note: string,
]

/**
 * The differences that the flags alone show. `has('a b')` is true if any one of the listed flags
 * was typed, and `!has('a b')` if none was. `-q` suppresses the notes about differences that are
 * visible in the output itself.
 */
const DIFFERENCES: readonly Difference[] = [
  [
    'read',
    (has) => has('-C -e --from-beginning') && !has('-q format template count'),
    String.raw`kcat and the console consumer print only values; --template '%s\n' does that here`,
  ],
  [
    'read',
    (has) =>
      has('group') &&
      has('bootstrap-server') &&
      has('--from-beginning --consumer.config --include --isolation-level max-messages') &&
      !has('-q'),
    'unlike the console consumer, --group commits nothing; "kafkats groups --reset-offsets" moves a group',
  ],
  [
    'read export',
    (has) => has('-J') && has('-C -e') && !has('-q'),
    `-J prints our fields: kcat's "payload" is "value" here, and its "ts" is "timestamp"`,
  ],
  [
    'read',
    (has) => has('-C') && !has('-e -q follow count max-messages until-timestamp'),
    'without -e kcat waits for more records; --follow does that here',
  ],
  [
    'read export',
    (has, flags) => has('-c') && flags['max-messages'] === 0,
    '-c 0 selects nothing here and everything in kcat; leave it out for all records',
  ],
  [
    'read',
    (has) => has('-o') && has('timestamp until-timestamp'),
    `each record is selected by its own time, whereas kcat reads from or up to the first one that reaches the time; if times are out of order, "kafkats offsets --timestamp TIME" gives kcat's --offset or --until-offset`,
  ],
  [
    'dump',
    (has) => has('--files') && !has('format'),
    '--format kafka prints what kafka-dump-log.sh does',
  ],
  [
    'topics',
    (has) => has('--list --describe') && !has('internal topic'),
    'kafka-topics.sh lists internal topics too; --internal does that here',
  ],
]

/**
 * Records which flags and aliases the user has typed, and notes where such a command line of kcat
 * or of Kafka's tools has another result here. Each note names our flag that gives the other tool's
 * result.
 */
export class OtherTools {
  readonly #aliases = new Set<string>()
  readonly #hasFlag: (name: string) => boolean
  /** Prints a note, unless the same text was printed before. */
  readonly note: (text: string) => void

  constructor(hasFlag: (name: string) => boolean, onNote: (text: string) => void) {
    this.#hasFlag = hasFlag
    this.note = onNote
  }

  addAlias(name: string): void {
    this.#aliases.add(name)
  }

  /**
   * Returns whether at least one of the flags was typed.
   * @param names the flags, separated by blanks. An alias is written with its dashes, as in `-P`,
   * and one of our own flags without, as in `format`.
   */
  has(names: string): boolean {
    return names.split(' ').some((name) => this.#aliases.has(name) || this.#hasFlag(name))
  }

  get isKcat(): boolean {
    return this.has(KCAT_FLAGS)
  }

  /**
   * Notes the differences that the flags alone show. cli/kcat-notes.ts has those that depend on the
   * records.
   * @throws InvalidArgumentError if the command would write a header that is given in rpk's form
   * `NAME:VALUE`
   */
  checkCommandLine(id: string, flags: Readonly<Record<string, unknown>>): void {
    for (const [commands, applies, text] of DIFFERENCES) {
      if (commands.split(' ').includes(id) && applies((names) => this.has(names), flags))
        this.note(text)
    }
    for (const header of [flags['header']].flat()) {
      const [, name] = (typeof header === 'string' && COLON_HEADER.exec(header)) || []
      if (name === undefined) continue
      // The message leaves out the header's value, which may be a token that must not reach a
      // script's log.
      const message = `a header's name ends at "=" here, and not at ":" as in rpk and kafkactl`
      const hint = `for the header ${name}, write --header ${shellQuoted(`${name}=VALUE`)}`
      if (id === 'append' || id === 'bench:write') throw new InvalidArgumentError(message, { hint })
      this.note(`${message}; ${hint}`)
    }
  }
}
