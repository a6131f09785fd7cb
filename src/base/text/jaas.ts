import { InvalidConfigError } from '../errors.ts'

/** Blanks and comments. */
const SKIPPED = /\s+|\/\/.*|\/\*[^]*?\*\//y
const QUOTED = /"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'/sy
const NAME = /[\w.$\-\u00a1-\uffff]+/y
const VALUE = /(?:(?!\/\*)[^\s"';])+/y
const [EQUALS, END] = [/=/y, /;/y]
const ESCAPES: Readonly<Record<string, string>> = {
  a: '\x07',
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
}

/**
 * Parses the options of a login module from the value of `sasl.jaas.config`: `Module required
 * username="alice" password="…";`. Whitespace and Java comments may stand between all parts, and
 * the name of an option may be in quotes.
 *
 * Kafka: common/security/JaasConfig.java
 *
 * @param setting the setting's name for error messages, which never show its value
 *
 * @throws InvalidConfigError
 */
export function jaasOptions(text: string, setting: string): ReadonlyMap<string, string> {
  let at = 0
  const match = (pattern: RegExp): string | undefined => {
    pattern.lastIndex = at
    const [found] = pattern.exec(text) ?? []
    at += found?.length ?? 0
    return found
  }
  const next = (pattern: RegExp): string | undefined => {
    while (match(SKIPPED) !== undefined);
    return match(pattern)
  }
  const need = (pattern: RegExp): string => {
    const found = next(pattern)
    if (found !== undefined) return found
    throw new InvalidConfigError(`${setting} cannot be read`, {
      hint: 'it has the form MODULE required username="…" password="…"; with the semicolon at its end',
    })
  }
  const word = (bare: RegExp): string => {
    const quoted = next(QUOTED)
    return quoted === undefined ? need(bare) : unescaped(quoted.slice(1, -1))
  }
  // Skip the module's name and its control flag.
  word(NAME)
  word(NAME)
  const options = new Map<string, string>()
  while (next(END) === undefined) {
    const name = word(NAME)
    need(EQUALS)
    options.set(name, word(VALUE))
  }
  // Only whitespace and comments may follow the semicolon.
  need(/$/y)
  return options
}

/** Resolves the escapes of a quoted string as Java's StreamTokenizer does. */
function unescaped(text: string): string {
  return text.replace(
    /\\(?:([0-3][0-7]{2}|[0-7]{1,2})|(.))/gs,
    (_, octal?: string, letter?: string) =>
      octal === undefined
        ? (ESCAPES[letter ?? ''] ?? letter ?? '')
        : String.fromCharCode(Number.parseInt(octal, 8)),
  )
}
