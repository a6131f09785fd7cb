import { CorruptCheckpointError } from '../../errors.ts'
import { byteOrderMarkProblem } from '../../text/charset.ts'
import { parseInt32, quoted } from './text-checkpoint.ts'
import { replaceFile, type FileSystem } from '../files/file-system.ts'

/**
 * `meta.properties` of a log root: Java properties, ISO-8859-1, in any order.
 *
 *   version       0 when absent
 *   cluster.id    required from version 1 on
 *   node.id       required from version 1 on; broker.id in version 0
 *   directory.id  optional
 *
 * Kafka: metadata/properties/MetaProperties.java, PropertiesUtils.java
 */
export interface MetaProperties {
  readonly version: number
  readonly clusterId: string | undefined
  readonly nodeId: number | undefined
  readonly directoryId: string | undefined
}

export const META_PROPERTIES_NAME = 'meta.properties'
const MAX_META_PROPERTIES_BYTES = 1024 * 1024

/**
 * @throws CorruptCheckpointError when a required property is absent, or a number is invalid
 * @throws StorageIoError when there is no such file
 */
export function readMetaProperties(fileSystem: FileSystem, path: string): MetaProperties {
  const bytes = fileSystem.readFile(path, MAX_META_PROPERTIES_BYTES)
  const properties = parseProperties(bytes.toString('latin1'), path)
  const fail = (message: string): CorruptCheckpointError =>
    new CorruptCheckpointError(message, { file: path, hint: byteOrderMarkProblem(bytes) })
  const numberOf = (key: string): number | undefined => {
    const value = properties.get(key)
    if (value === undefined) return undefined
    const number = parseInt32(value)
    if (number === undefined) throw fail(`${key} is ${quoted(value)}, not a number`)
    return number
  }
  const version = numberOf('version') ?? 0
  const clusterId = properties.get('cluster.id')
  const nodeId = numberOf(version === 0 ? 'broker.id' : 'node.id')
  if (version > 0 && clusterId === undefined) throw fail('cluster.id is missing')
  if (version > 0 && nodeId === undefined) throw fail('node.id is missing')
  return { version, clusterId, nodeId, directoryId: properties.get('directory.id') }
}

/** All that the file says, whether Kafka can do with it or not. @throws as {@link parseProperties} */
export function readProperties(fileSystem: FileSystem, path: string): Map<string, string> {
  const text = fileSystem.readFile(path, MAX_META_PROPERTIES_BYTES).toString('latin1')
  return parseProperties(text, path)
}

const ESCAPES: Readonly<Record<string, string>> = { t: '\t', n: '\n', r: '\r', f: '\f' }

/**
 * Java's properties format: comments, three kinds of separators, lines continued by a backslash, escapes.
 * @param file for errors
 * @throws CorruptCheckpointError for `\u` without four hexadecimal digits, as Java refuses it
 */
export function parseProperties(text: string, file?: string): Map<string, string> {
  const properties = new Map<string, string>()
  const lines = text.split(/\r\n|\n|\r/)
  for (let i = 0; i < lines.length; i++) {
    const first = withoutIndent(lines[i] ?? '')
    if (first === '' || first.startsWith('#') || first.startsWith('!')) continue
    // Nothing is continued: the next line stands alone.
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
 * Replaces the file, durably and as a whole, with version 1 as `kafka-storage format` writes it, line for line.
 * @param nowMs milliseconds since 1970, for the comment
 */
export function writeMetaProperties(
  fileSystem: FileSystem,
  path: string,
  properties: {
    readonly clusterId: string
    readonly nodeId: number
    readonly directoryId: string
  },
  nowMs: number,
): void {
  const lines = [
    '#',
    `#${javaDate(nowMs)}`,
    `node.id=${properties.nodeId}`,
    `directory.id=${escaped(properties.directoryId)}`,
    'version=1',
    `cluster.id=${escaped(properties.clusterId)}`,
  ]
  replaceFile(fileSystem, path, Buffer.from(`${lines.join('\n')}\n`, 'latin1'))
}

/** As `Date.toString` of a JVM in UTC: `Sat Nov 21 02:33:23 UTC 2026`. */
function javaDate(ms: number): string {
  const [day, date, month, year, time] = new Date(ms).toUTCString().replace(',', '').split(' ')
  return `${day} ${month} ${date} ${time} UTC ${year}`
}

/** A value as Java's `Properties.store` writes it, with escapes for what Latin-1 has not. */
function escaped(value: string): string {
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
