/** An absolute path in which directories have blanks, up to three in a name. Names with a slash that follow another path look the same. */
const PATH = /["(]?\/\S*(?:(?<![:;,)"])(?: [^\s/:;,)"]+){1,4}\/\S*)+/
/** A command that a message names: its first line alone may do something else. */
const COMMAND = /"kafkats [^"]*"\S*/
/** A word, with all that a shell takes in quotes. */
const WORD = /(?:(?<![^\s"('])'[^']*'|\S)+/
const UNBROKEN = new RegExp(`(?:^ +)?(?:${COMMAND.source}|${PATH.source}|${WORD.source})`, 'g')

/** Breaks `text` at blanks into lines of at most `width`. Paths, commands and longer words stay whole, so that they can be copied. */
export function wrap(text: string, width: number): string {
  return text
    .split('\n')
    .map((line) => wrapLine(line, width))
    .join('\n')
}

/** A hint as it is printed. Lines after the first are commands of a shell, which must not be broken. */
export function wrapHint(hint: string, width: number): string {
  const [first = '', ...commands] = hint.split('\n')
  return [wrap(`Hint: ${first}`, width), ...commands].join('\n')
}

function wrapLine(line: string, width: number): string {
  const lines: string[] = []
  let current = ''
  for (const word of line.trimEnd().match(UNBROKEN) ?? []) {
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
