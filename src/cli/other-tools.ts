import { InvalidArgumentError } from '../base/errors.ts'
import { shellQuoted } from '../base/text/shell-quoted.ts'

/** Flags that only a command line of kcat has. `-t` and `-p` are too natural a guess to tell. */
const OF_KCAT = '-b -C -P -e -l -q -u -J -f -o -c -z -H -F'

/** `NAME:VALUE`. The value may have an `=` as the padding of base64 or in a URL, whereas `ns:name=value` is ours. */
const COLON_HEADER = /^([^=:]+):(?:[^=]*|(?:[^=]{4})*[^=]{2}[^]=|[^=]*[ /?].*)$/s

/** Commands, and the note for a command line of theirs whose result differs from the other tool's. */
type Difference = readonly [
  commands: string,
  applies: (has: (names: string) => boolean, flags: Readonly<Record<string, unknown>>) => boolean,
  note: string,
]

/** `-q` leaves out the notes on what the output itself shows. */
const DIFFERENCES: readonly Difference[] = [
  [
    'read',
    (has) => has('-C -e --from-beginning') && !has('-q format template count'),
    String.raw`kcat and the console consumer print only values; --template '%s\n' does that here`,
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
 * Tells the user where a command line of kcat or of Kafka's tools has another result here. A note names the flag that gives
 * the other tool's.
 */
export class OtherTools {
  readonly #aliases = new Set<string>()
  readonly #hasFlag: (name: string) => boolean
  /** Prints a note, and each only once. */
  readonly note: (text: string) => void

  constructor(hasFlag: (name: string) => boolean, onNote: (text: string) => void) {
    this.#hasFlag = hasFlag
    this.note = onNote
  }

  addAlias(name: string): void {
    this.#aliases.add(name)
  }

  /** Whether one of the flags was typed. Aliases are written with their dashes, and our flags without. */
  has(names: string): boolean {
    return names.split(' ').some((name) => this.#aliases.has(name) || this.#hasFlag(name))
  }

  get isKcat(): boolean {
    return this.has(OF_KCAT)
  }

  /**
   * Notes the differences that the flags alone show. `kcat-notes.ts` has those that depend on the records.
   * Throws InvalidArgumentError for a header in rpk's form that would be written.
   */
  checkCommandLine(id: string, flags: Readonly<Record<string, unknown>>): void {
    for (const [commands, applies, text] of DIFFERENCES) {
      if (commands.split(' ').includes(id) && applies((names) => this.has(names), flags))
        this.note(text)
    }
    for (const header of [flags['header']].flat()) {
      const [, name] = (typeof header === 'string' && COLON_HEADER.exec(header)) || []
      if (name === undefined) continue
      // The value may be a token, which does not belong in a script's log.
      const message = `a header's name ends at "=" here, and not at ":" as in rpk and kafkactl`
      const hint = `for the header ${name}, write --header ${shellQuoted(`${name}=VALUE`)}`
      if (id === 'append' || id === 'bench:write') throw new InvalidArgumentError(message, { hint })
      this.note(`${message}; ${hint}`)
    }
  }
}
