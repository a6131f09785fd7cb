/**
 * Reads and writes the four checkpoint files of a log directory that have one offset for each
 * partition, in lines of `topic partition offset`. A partition that is not listed has offset 0.
 *
 * Kafka: storage/internals/checkpoint/OffsetCheckpointFile.java
 */
import assert from 'node:assert/strict'
import {
  checkpointHead,
  checkpointLines,
  CheckpointNumberError,
  parseInt32,
  parseInt64,
  quoteDamagedText,
  readCheckpointBytes,
} from './text-checkpoint.ts'
import type { FileSystem } from '../files/file-system.ts'
import { replaceFile } from '../files/file-operations.ts'
import { runToCompletion, type Steps } from '../../base/concurrency/steps.ts'

export const RECOVERY_POINT_CHECKPOINT_NAME = 'recovery-point-offset-checkpoint'
export const LOG_START_OFFSET_CHECKPOINT_NAME = 'log-start-offset-checkpoint'
/** The file of the high watermarks. */
export const REPLICATION_OFFSET_CHECKPOINT_NAME = 'replication-offset-checkpoint'
/** The file with each partition's first offset that the log cleaner has not seen yet. */
export const CLEANER_OFFSET_CHECKPOINT_NAME = 'cleaner-offset-checkpoint'

/**
 * Returns the offsets by `topic-partition`, which is the name of the partition directory, in the
 * order of the file.
 * @throws CorruptCheckpointError if the file does not have its format
 * @throws StorageIoError if there is no such file
 */
export function readOffsetCheckpoint(fileSystem: FileSystem, path: string): Map<string, bigint> {
  return parseOffsets(readCheckpointBytes(fileSystem, path), path)
}

/** Works as {@link readOffsetCheckpoint} on the bytes of a file. `path` is for error messages. */
export function parseOffsets(bytes: Buffer, path: string): Map<string, bigint> {
  const offsets = new Map<string, bigint>()
  for (const { fields, error } of checkpointLines(bytes, path, 3)) {
    const [topic = '', partitionText = '', offsetText = ''] = fields
    const partition = parseInt32(partitionText)
    const offset = parseInt64(offsetText)
    const fail = (message: string): Error => {
      const { message: text, hint, hintParts } = error(message)
      return new CheckpointNumberError(text, { file: path, hint, hintParts })
    }
    if (partition === undefined)
      throw fail(`${quoteDamagedText(partitionText)} is not a partition number`)
    if (offset === undefined) throw fail(`${quoteDamagedText(offsetText)} is not an offset`)
    offsets.set(`${topic}-${partition}`, offset)
  }
  return offsets
}

/** Replaces the file atomically and durably. The keys of `offsets` are `topic-partition`. */
export function writeOffsetCheckpoint(
  fileSystem: FileSystem,
  path: string,
  offsets: ReadonlyMap<string, bigint>,
): void {
  replaceFile(fileSystem, path, offsetCheckpointBytes(offsets))
}

export function offsetCheckpointBytes(offsets: ReadonlyMap<string, bigint>): Buffer {
  return Buffer.concat(runToCompletion(encodeOffsetCheckpoint(offsets)))
}

const LINES_PER_STEP = 500

/**
 * Encodes the file in steps, and returns its bytes in pieces. A name with white space is left out:
 * no cluster has such a topic, and neither kafkats nor Kafka could read its line again.
 */
export function* encodeOffsetCheckpoint(offsets: ReadonlyMap<string, bigint>): Steps<Buffer[]> {
  const pieces: Buffer[] = []
  let text = ''
  let count = 0
  for (const [dirName, offset] of offsets) {
    if (/\s/.test(dirName)) continue
    text += offsetLine(dirName, offset)
    if (++count % LINES_PER_STEP > 0) continue
    pieces.push(Buffer.from(text))
    text = ''
    yield
  }
  const [first, ...rest] = [...pieces, Buffer.from(text)]
  return [Buffer.concat([Buffer.from(checkpointHead(count)), first]), ...rest]
}

export function offsetLine(dirName: string, offset: bigint): string {
  const dash = dirName.lastIndexOf('-')
  const [topic, partition] = [dirName.slice(0, dash), dirName.slice(dash + 1)]
  assert(topic !== '' && parseInt32(partition) !== undefined, `${dirName} is not a partition`)
  return `${topic} ${partition} ${offset}\n`
}
