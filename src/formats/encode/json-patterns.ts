import { RE2JS } from 're2js'

export interface Pattern {
  test(text: string): boolean
}

/**
 * The escapes of Java's patterns that JavaScript, without the flag `u`, would silently read as
 * plain letters.
 */
const JAVA_ESCAPE = /^\\[pPAzZQhHR]$/
/**
 * Matches a possessive quantifier, and captures it without its `+`. The other alternatives skip
 * quotations, escapes and character classes, in which a `+` means something else.
 */
const POSSESSIVE =
  /\\Q.*?(?:\\E|$)|\\[pPxu]\{[^}]*\}|\\.|\[(?:\\.|[^\]])*\]|([*+?]|\{\d+(?:,\d*)?\})\+/gsu

/**
 * Compiles a `pattern` of a JSON Schema. Schemas are also written for the validators of Java and
 * Python, which accept more syntax than JavaScript, so RE2 is tried if `RegExp` fails. A possessive
 * quantifier is read as a plain one. Returns undefined if neither engine understands the pattern.
 */
export function findPattern(written: string): Pattern | undefined {
  const source = written.replace(POSSESSIVE, (part, quantifier?: string) => quantifier ?? part)
  let hasJavaEscape = false
  // `\p{L}` needs the flag `u`, but that flag refuses a needless escape such as `\-`, so those are
  // rewritten as code points.
  const strict = source.replace(/\\(.)/gsu, (escape, letter: string) => {
    hasJavaEscape ||= JAVA_ESCAPE.test(escape)
    return /[a-z\d]/i.test(letter) ? escape : `\\u{${letter.codePointAt(0)?.toString(16)}}`
  })
  const ways = [
    (): Pattern => new RegExp(strict, 'u'),
    (): Pattern | undefined => (hasJavaEscape ? undefined : new RegExp(source)),
    (): Pattern => RE2JS.compile(source.replace(/\\Z$/, '$')),
  ]
  for (const compile of ways) {
    try {
      const pattern = compile()
      if (pattern !== undefined) return pattern
    } catch {
      // The next engine may know the syntax.
    }
  }
  return undefined
}
