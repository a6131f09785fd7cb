import { InvalidArgumentError } from '../../base/errors.ts'
import {
  damagedSideFile,
  decodeUtf8,
  linesOf,
  parseInt32,
  quoteDamagedText,
} from './text-checkpoint.ts'
import type { FileSystem } from '../files/file-system.ts'
import { replaceFile } from '../files/file-operations.ts'
import { formatUuid, parseUuid, ZERO_UUID } from '../../base/bytes/uuid.ts'

/**
 * The contents of `partition.metadata`, which has two lines of UTF-8 and no line end after the
 * second:
 *
 *   version: 0                        any version from 0 on is read
 *   topic_id: OhBtE3USSg6flJqCxqDQDw  not the zero id
 *
 * Kafka: storage/internals/checkpoint/PartitionMetadataFile.java, PartitionMetadataReadBuffer.java
 */
export interface PartitionMetadata {
  readonly version: number
  /** The topic id as 22 characters of base64url. See {@link parseUuid}. */
  readonly topicId: string
}

const MAX_PARTITION_METADATA_BYTES = 65_536

/**
 * @throws CorruptCheckpointError when the file does not have its format
 * @throws StorageIoError when there is no such file
 */
export function readPartitionMetadata(fileSystem: FileSystem, path: string): PartitionMetadata {
  const fail = damagedSideFile(path)
  const lines = linesOf(decodeUtf8(fileSystem.readFile(path, MAX_PARTITION_METADATA_BYTES), fail))
  const valueOf = (index: number): string => {
    const line = lines[index] ?? ''
    const parts = line.split(/:[ \t\v\f]+/)
    const value = parts[1]
    if (parts.length !== 2 || value === undefined || value === '') {
      throw fail(`line ${index + 1} must be "name: value", not ${quoteDamagedText(line)}`)
    }
    return value
  }
  const versionText = valueOf(0)
  const version = parseInt32(versionText)
  if (version === undefined || version < 0) {
    throw fail(`line 1: ${quoteDamagedText(versionText)} is not a version`)
  }
  const idText = valueOf(1)
  const id = parseUuid(idText)
  if (id === undefined) throw fail(`line 2: ${quoteDamagedText(idText)} is not a topic id`)
  const topicId = formatUuid(id)
  if (topicId === ZERO_UUID) throw fail('line 2: the topic id is zero')
  return { version, topicId }
}

/** Replaces the file atomically and durably. Kafka writes it before the first data is appended. */
export function writePartitionMetadata(
  fileSystem: FileSystem,
  path: string,
  metadata: PartitionMetadata,
): void {
  replaceFile(fileSystem, path, encodePartitionMetadata(path, metadata))
}

/**
 * Returns the bytes of the file. `path` is for error messages.
 * @throws InvalidArgumentError if `topicId` is not a valid topic id
 */
export function encodePartitionMetadata(
  path: string,
  { version, topicId }: PartitionMetadata,
): Buffer {
  if (parseUuid(topicId) === undefined || topicId === ZERO_UUID) {
    throw new InvalidArgumentError(`${JSON.stringify(topicId)} is not a topic id`, {
      file: path,
      hint: 'A topic id has 22 characters of base64url and is not zero.',
    })
  }
  return Buffer.from(`version: ${version}\ntopic_id: ${topicId}`)
}
