import { RE2JS } from 're2js'

export interface Pattern {
  test(text: string): boolean
}

/** Without the flag `u`, JavaScript takes these escapes of Java for letters. */
const JAVA_ESCAPE = /^\\[pPAzZQhHR]$/
/** A quantifier with the plus that makes it possessive, or else a part in which a plus means something else. */
const POSSESSIVE =
  /\\Q.*?(?:\\E|$)|\\[pPxu]\{[^}]*\}|\\.|\[(?:\\.|[^\]])*\]|([*+?]|\{\d+(?:,\d*)?\})\+/gsu

/**
 * Compiles the pattern of a JSON Schema. Schemas are written for the validators of Java and Python
 * too, which accept more than JavaScript does. A possessive quantifier is read as a plain one.
 * Undefined if no engine here understands it.
 */
export function findPattern(written: string): Pattern | undefined {
  const source = written.replace(POSSESSIVE, (part, quantifier?: string) => quantifier ?? part)
  let hasJavaEscape = false
  // The flag `u` refuses a needless escape such as `\-`, and `\p{L}` needs that flag.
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
