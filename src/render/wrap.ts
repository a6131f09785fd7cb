import { escapeLine } from '../base/text/escape.ts'

/** An absolute path in which directories have blanks, up to three in a name. Names with a slash that follow another path look the same. */
const PATH = /["(]?\/\S*(?:(?<![:;,)"])(?: [^\s/:;,)"]+){1,4}\/\S*)+/
/** A command that a message names: its first line alone may do something else. */
const COMMAND = /"(?:\w+ -dc [^"|]+\| )?kafkats (?: "[^"]*"|[^"])*"\S*/
/** A word, with all that a shell takes in quotes. */
const WORD = /(?:(?<![^\s"('])'[^']*'|\S)+/
const UNBROKEN = new RegExp(`(?:^ +)?(?:${COMMAND.source}|${PATH.source}|${WORD.source})`, 'g')

/** A hint as it is printed. Lines after the first are commands of a shell, which must not be broken. */
export function wrapHint(hint: string, width: number): string {
  const [first = '', ...commands] = hint.split('\n')
  return [wrap(`Hint: ${first}`, width), ...commands.map(escapeLine)].join('\n')
}

/**
 * Breaks `text` at blanks into lines of at most `width`. Paths, commands and longer words stay whole, so that they can be copied.
 * A line end in the text belongs to a name, and is escaped like other control characters.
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
