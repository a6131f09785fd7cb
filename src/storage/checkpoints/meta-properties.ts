import { CorruptCheckpointError } from '../../base/errors.ts'
import { byteOrderMarkProblem } from '../../base/bytes/signatures.ts'
import { escapeProperty, parseProperties } from '../config/properties.ts'
import { parseInt32, quoteDamagedText } from './text-checkpoint.ts'
import type { FileSystem } from '../files/file-system.ts'
import { replaceFile } from '../files/file-operations.ts'

/**
 * The `meta.properties` of a log directory. It has Java properties in ISO-8859-1, in any order:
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
    if (number === undefined) throw fail(`${key} is ${quoteDamagedText(value)}, not a number`)
    return number
  }
  const version = numberOf('version') ?? 0
  const clusterId = properties.get('cluster.id')
  const nodeId = numberOf(version === 0 ? 'broker.id' : 'node.id')
  if (version > 0 && clusterId === undefined) throw fail('cluster.id is missing')
  if (version > 0 && nodeId === undefined) throw fail('node.id is missing')
  return { version, clusterId, nodeId, directoryId: properties.get('directory.id') }
}

/**
 * Returns all properties of a `meta.properties`, without checking whether Kafka would accept them.
 * Throws as {@link parseProperties} does.
 */
export function readProperties(fileSystem: FileSystem, path: string): Map<string, string> {
  const text = fileSystem.readFile(path, MAX_META_PROPERTIES_BYTES).toString('latin1')
  return parseProperties(text, path)
}

/**
 * Replaces the file atomically and durably with version 1, line for line as `kafka-storage format`
 * writes it.
 * @param nowMs the time for the file's comment line, in milliseconds since 1970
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
  writeLines(fileSystem, path, nowMs, [
    `node.id=${properties.nodeId}`,
    `directory.id=${escapeProperty(properties.directoryId)}`,
    'version=1',
    `cluster.id=${escapeProperty(properties.clusterId)}`,
  ])
}

/**
 * Works as {@link writeMetaProperties}, but writes version 0, the only one with which a broker in
 * ZooKeeper mode starts.
 */
export function writeZooKeeperMetaProperties(
  fileSystem: FileSystem,
  path: string,
  { nodeId, clusterId, directoryId }: Omit<MetaProperties, 'version'> & { readonly nodeId: number },
  nowMs: number,
): void {
  writeLines(fileSystem, path, nowMs, [
    `broker.id=${nodeId}`,
    ...(directoryId === undefined ? [] : [`directory.id=${escapeProperty(directoryId)}`]),
    'version=0',
    ...(clusterId === undefined ? [] : [`cluster.id=${escapeProperty(clusterId)}`]),
  ])
}

function writeLines(
  fileSystem: FileSystem,
  path: string,
  nowMs: number,
  lines: readonly string[],
): void {
  const text = ['#', `#${javaDate(nowMs)}`, ...lines, ''].join('\n')
  replaceFile(fileSystem, path, Buffer.from(text, 'latin1'))
}

/** Formats a time as `Date.toString` of a JVM in UTC does: `Sat Nov 21 02:33:23 UTC 2026`. */
function javaDate(ms: number): string {
  const [day, date, month, year, time] = new Date(ms).toUTCString().replace(',', '').split(' ')
  return `${day} ${month} ${date} ${time} UTC ${year}`
}
