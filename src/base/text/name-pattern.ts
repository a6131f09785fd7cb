import { RE2JS, RE2JSSyntaxException } from 're2js'
import { InvalidArgumentError } from '../errors.ts'
import { isPatternTooLarge } from './pattern-size.ts'
import { shellQuoted } from './shell-quoted.ts'

/**
 * Matches a text that is taken as a literal name, so that `audit.events` does not match
 * `audit-events`.
 */
const PLAIN_NAME = /^[\w.-]*$/
/**
 * Matches a text that could be a shell glob: the characters of a topic's name, and a shell's
 * wildcards.
 */
const SHELL_PATTERN = /^(?:[\w.*?-]|\[[!^]?[\w.-]+\])+$/
/**
 * Matches the glob wildcards that mean something else in a regular expression. `.*` is not among
 * them.
 */
const SHELL_WILDCARD = /(?<!\.)\*|\?|\[!/
/**
 * The regular expressions for a glob's `.` and `?`. A bare dot for `?` could leave a valid topic
 * name, which would be taken literally.
 */
const SHELL_MARKS: Readonly<Record<string, string>> = { '.': '\\.', '?': '.{1}' }

/**
 * A name, or an RE2 expression that must match whole names, as every command reads a flag such as
 * `--topic`. It also detects when the user probably meant a shell glob or a kcat pattern, which
 * would match other names.
 */
export class NamePattern {
  readonly #text: string
  readonly #flag: string
  readonly #noun: string
  readonly #pattern: RE2JS
  /**
   * The expression that a shell or kcat would mean by the same text, or undefined if that cannot
   * differ.
   */
  readonly #shellOrKcatPattern: RE2JS | undefined

  /**
   * @param flag the flag with which the user gave the text, for messages
   *
   * @param noun the kind of thing that is named, such as `topic`
   *
   * @throws InvalidArgumentError for an invalid expression
   */
  constructor(text: string, flag: string, noun: string) {
    this.#text = text
    this.#flag = flag
    this.#noun = noun
    const spelling = meantSpelling(text)
    // `compileOrReason` returns a string, the reason, for an invalid expression.
    const meant = spelling === undefined ? undefined : compileOrReason(spelling)
    this.#shellOrKcatPattern = typeof meant === 'string' ? undefined : meant
    const pattern = compileOrReason(PLAIN_NAME.test(text) ? RE2JS.quote(text) : text)
    if (typeof pattern === 'string') {
      throw new InvalidArgumentError(`${flag} "${text}" is not a regular expression: ${pattern}`, {
        hint: this.#shellOrKcatPattern
          ? this.#hint(this.#shellOrKcatPattern)
          : `give a ${noun}'s name, or an RE2 expression`,
      })
    }
    this.#pattern = pattern
  }

  matches(name: string): boolean {
    return this.#pattern.matches(name)
  }

  /**
   * Returns the names that match. If one name equals the text exactly, only that one is returned.
   */
  among(names: ReadonlySet<string>): readonly string[] {
    return names.has(this.#text) ? [this.#text] : [...names].filter((it) => this.matches(it))
  }

  /** Whether a shell or kcat would choose a name by the same text. */
  mayMean(name: string): boolean {
    return this.#shellOrKcatPattern?.matches(name) === true
  }

  /**
   * Creates the error for names that the expression does not match, although the user
   * {@link mayMean} them.
   */
  leftOutError(names: string): InvalidArgumentError {
    const reader = this.#text.startsWith('^') ? 'kcat' : 'a shell'
    return new InvalidArgumentError(
      `${this.#flag} "${this.#text}" is a regular expression, and does not match ${names} as it would in ${reader}`,
      {
        hint: `${this.#hint(this.#shellOrKcatPattern ?? this.#pattern)}; to choose fewer ${this.#noun}s, name them`,
      },
    )
  }

  #hint(meant: RE2JS): string {
    return `an expression must match the whole name, and ".*" stands for any text: ${this.#flag} ${shellQuoted(meant.pattern())}`
  }
}

/** Compiles an expression, or returns the reason why it is invalid. */
function compileOrReason(text: string): RE2JS | string {
  if (isPatternTooLarge(text)) return 'it is too large'
  try {
    return RE2JS.compile(text)
  } catch (error) {
    if (error instanceof RE2JSSyntaxException) return error.getDescription()
    throw error
  }
}

/**
 * Translates a shell glob or a kcat pattern to a regular expression. Returns undefined if the text
 * looks like neither.
 */
function meantSpelling(text: string): string | undefined {
  // kcat takes a text that begins with ^ for an expression that need not reach the end of a name.
  if (text.startsWith('^'))
    return text.includes('|') ? `(${text.slice(1)}).*` : `${text.slice(1)}.*`
  if (!SHELL_PATTERN.test(text) || !SHELL_WILDCARD.test(text)) return undefined
  return text.replace(/\[.*?\]|\.?\*+|[.?]/g, (mark) =>
    mark.startsWith('[') ? mark.replace('!', '^') : (SHELL_MARKS[mark] ?? '.*'),
  )
}
