import { CorruptCheckpointError } from '../../base/errors.ts'

const ESCAPES: Readonly<Record<string, string>> = { t: '\t', n: '\n', r: '\r', f: '\f' }

/**
 * Parses Java's properties format, with its comments, three kinds of separators, lines continued by
 * a backslash, and escapes.
 * @param file the file's path, for error messages
 * @throws CorruptCheckpointError for `\u` without four hexadecimal digits, which Java refuses too
 */
export function parseProperties(text: string, file?: string): Map<string, string> {
  const properties = new Map<string, string>()
  const lines = text.split(/\r\n|\n|\r/)
  for (let i = 0; i < lines.length; i++) {
    const first = withoutIndent(lines[i] ?? '')
    if (first === '' || first.startsWith('#') || first.startsWith('!')) continue
    // A lone backslash has no text to continue, so the next line is parsed by itself.
    if (first === '\\' && i + 1 < lines.length) continue
    let line = ''
    let last = first
    while (isContinued(last) && i + 1 < lines.length) {
      line += last.slice(0, -1)
      last = withoutIndent(lines[++i] ?? '')
    }
    line += last
    if (/\\u(?![0-9a-fA-F]{4})/.test(line.replaceAll('\\\\', '  '))) {
      const fault = `line ${i + 1} has \\u without four hexadecimal digits`
      throw new CorruptCheckpointError(fault, { file })
    }
    const keyEnd = endOfKey(line)
    const value = line.slice(keyEnd).replace(/^[ \t\f]*[:=]?[ \t\f]*/, '')
    properties.set(unescape(line.slice(0, keyEnd)), unescape(value))
  }
  return properties
}

function withoutIndent(line: string): string {
  return line.replace(/^[ \t\f]+/, '')
}

/** A line continues if it ends with an odd number of backslashes. */
function isContinued(line: string): boolean {
  let count = 0
  while (line[line.length - 1 - count] === '\\') count++
  return count % 2 === 1
}

/** A key ends at the first separator that no backslash escapes. */
function endOfKey(line: string): number {
  let at = 0
  while (at < line.length && !':= \t\f'.includes(line.charAt(at))) at += line[at] === '\\' ? 2 : 1
  return at
}

function unescape(text: string): string {
  return text.replace(/\\(?:u([0-9a-fA-F]{4})|(.?))/gs, (_, hex?: string, letter?: string) =>
    hex === undefined
      ? (ESCAPES[letter ?? ''] ?? letter ?? '')
      : String.fromCharCode(Number.parseInt(hex, 16)),
  )
}

/**
 * Escapes a value as Java's `Properties.store` does, with `\u` escapes for all characters outside
 * printable ASCII.
 */
export function escapeProperty(value: string): string {
  return value
    .replace(/[\\:=#!]/g, (letter) => `\\${letter}`)
    .replace(
      /[\t\n\r\f]/g,
      (letter) => ({ '\t': '\\t', '\n': '\\n', '\r': '\\r' })[letter] ?? '\\f',
    )
    .replace(/^ /, '\\ ')
    .replace(
      /[^\x20-\x7e]/g,
      (unit) => `\\u${unit.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0')}`,
    )
}
