/**
 * Salvages the log start offsets of a log directory whose `log-start-offset-checkpoint` is missing,
 * empty or damaged. Kafka takes such a file for one without entries, and then serves the records
 * that were deleted. kafkats uses the intact lines of the file, and otherwise the leader epochs of
 * each partition.
 */
import { join } from 'node:path'
import { closeAfter } from '../../base/close-after.ts'
import { memoized } from '../../base/collections/memoized.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import type { FileSystem } from '../files/file-system.ts'
import { checkpointedName, isCheckpointedDir, logFileName } from '../files/names.ts'
import { segmentBases } from '../files/segment-bases.ts'
import { BatchScanner } from '../segments/batch-scanner.ts'
import type { OffsetLookup } from './checkpoint-contents.ts'
import { knownEpochs } from './leader-epochs.ts'
import { LOG_START_OFFSET_CHECKPOINT_NAME, readOffsetCheckpoint } from './offset-checkpoint.ts'
import { readCheckpointBytes } from './text-checkpoint.ts'

/** The size of a checkpoint without entries, which has only the version and the count: `0\n0\n`. */
const HEAD_BYTES = 4

/** Whether a checkpoint is missing or too short to say that it has no entries. */
export function isBlankCheckpoint(fs: FileSystem, path: string): boolean {
  return (fs.stat(path)?.size ?? 0) < HEAD_BYTES
}

/**
 * Returns the log start offsets of a log directory by `topic-partition`. They come from its
 * checkpoint if that is intact, and are salvaged otherwise.
 */
export function readLogStarts(fs: FileSystem, logDir: string): Map<string, bigint> {
  const path = join(logDir, LOG_START_OFFSET_CHECKPOINT_NAME)
  if (!isBlankCheckpoint(fs, path)) {
    const stored = ifIntact(() => readOffsetCheckpoint(fs, path))
    if (stored !== undefined) return stored
  }
  const salvaged = salvagedStarts(fs, logDir)
  const names = (ifIntact(() => fs.list(logDir)) ?? []).filter(isCheckpointedDir)
  const starts = new Map<string, bigint>()
  for (const name of names.map(checkpointedName)) {
    const start = salvaged.get(name)
    if (start !== undefined) starts.set(name, start)
  }
  return starts
}

/**
 * Returns a lookup that salvages the log start of each partition when it is first asked for. It
 * uses the partition's intact line of the checkpoint, unless that offset lies below the first
 * segment, and otherwise the leader epochs.
 */
export function salvagedStarts(fs: FileSystem, logDir: string): OffsetLookup {
  const lines = wholeLinesOf(fs, join(logDir, LOG_START_OFFSET_CHECKPOINT_NAME))
  const get = memoized((name: string) => {
    const [dir, line] = [join(logDir, name), lines.get(name)]
    const firstBase = line === undefined ? undefined : ifIntact(() => segmentBases(fs, dir)[0])
    const isPossible = line !== undefined && firstBase !== undefined && line >= firstBase
    return isPossible ? line : findStartInEpochs(fs, dir)
  })
  return { get }
}

/** Returns the offsets in the intact lines of a damaged offset checkpoint, by `topic-partition`. */
export function wholeLinesOf(fs: FileSystem, path: string): Map<string, bigint> {
  const bytes = fs.exists(path) ? ifIntact(() => readCheckpointBytes(fs, path)) : undefined
  const whole = new Map<string, bigint>()
  // The text after the last line end is left out, because it may end in half a number.
  for (const line of bytes?.toString('latin1').split('\n').slice(2, -1) ?? []) {
    const [, topic, partition, digits] = /^(\S+) (\d{1,10}) (\d{1,19})$/.exec(line) ?? []
    if (digits !== undefined) whole.set(`${topic}-${partition}`, BigInt(digits))
  }
  return whole
}

/**
 * Derives the log start offset from the leader epochs, if deleted records are still in the
 * segments, and returns undefined otherwise. A broker moves the first leader epoch up to each new
 * log start. So a batch of that epoch can lie before the epoch's start only if it was deleted.
 *
 * Kafka: LeaderEpochFileCache.truncateFromStartAsyncFlush
 */
export function findStartInEpochs(fs: FileSystem, dir: string): bigint | undefined {
  return ifIntact(() => {
    const [first] = knownEpochs(fs, dir)
    if (first === undefined || first.startOffset === 0n) return undefined
    const base = segmentBases(fs, dir).findLast((each) => each < first.startOffset)
    if (base === undefined) return undefined
    const epoch = epochBefore(fs, join(dir, logFileName(base)), first.startOffset)
    return epoch === first.epoch ? first.startOffset : undefined
  })
}

/**
 * Returns the leader epoch of a segment's last batch that begins below an offset, or of the last
 * batch before damage.
 */
function epochBefore(fs: FileSystem, path: string, offset: bigint): number | undefined {
  return closeAfter(fs.open(path, 'read'), (file) => {
    using scanner = new BatchScanner(file, { read: 'headers' })
    let epoch: number | undefined
    ifIntact(() => {
      while (scanner.advance() && scanner.current().baseOffset < offset)
        epoch = scanner.current().partitionLeaderEpoch
    })
    return epoch
  })
}
