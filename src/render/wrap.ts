import { escapeLine } from '../base/text/escape.ts'

/**
 * Matches an absolute path whose directory names contain spaces, up to three in a name. It also
 * matches a path that is followed closely by another name with a slash, which looks the same.
 */
const PATH = /["(]?\/\S*(?:(?<![:;,)"])(?: [^\s/:;,)"]+){1,4}\/\S*)+/
/**
 * Matches a quoted command in a message. It must not be broken, because its first line alone may do
 * something else if it is pasted.
 */
const COMMAND = /"(?:\w+ -dc [^"|]+\| )?(?:kafkats|kafka-[a-z-]+\.sh) (?: "[^"]*"|[^"])*"\S*/
/** Matches a word, including any part in a shell's single quotes. */
const WORD = /(?:(?<![^\s"('])'[^']*'|\S)+/
const UNBROKEN = new RegExp(`(?:^ +)?(?:${COMMAND.source}|${PATH.source}|${WORD.source})`, 'g')

/**
 * Formats a hint for printing. Only its first line is wrapped, because the following lines are
 * shell commands.
 */
export function wrapHint(hint: string, width: number): string {
  const [first = '', ...commands] = hint.split('\n')
  return [wrap(`Hint: ${first}`, width), ...commands.map(escapeLine)].join('\n')
}

/**
 * Breaks `text` at spaces into lines of at most `width`. Paths, commands and longer words stay
 * whole, so that they can be copied. A newline in the text can only be part of a name, and is
 * escaped like other control characters.
 */
export function wrap(text: string, width: number): string {
  const lines: string[] = []
  let current = ''
  for (const word of escapeLine(text).trimEnd().match(UNBROKEN) ?? []) {
    if (current !== '' && current.length + 1 + word.length > width) {
      lines.push(current)
      current = word
    } else {
      current = current === '' ? word : `${current} ${word}`
    }
  }
  lines.push(current)
  return lines.join('\n')
}
