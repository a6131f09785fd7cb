/**
 * The log starts of a log directory whose `log-start-offset-checkpoint` is missing, empty or damaged.
 * Kafka takes such a file for one without entries, and then serves the records that were deleted.
 */
import { join } from 'node:path'
import { closeAfter } from '../../base/close-after.ts'
import { memoized } from '../../base/collections/memoized.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import type { FileSystem } from '../files/file-system.ts'
import { checkpointedName, isCheckpointedFolder, logFileName } from '../files/names.ts'
import { segmentBases } from '../files/segment-bases.ts'
import { BatchScanner } from '../segments/batch-scanner.ts'
import type { OffsetLookup } from './checkpoint-contents.ts'
import { knownEpochs } from './leader-epochs.ts'
import { LOG_START_OFFSET_CHECKPOINT_NAME, readOffsetCheckpoint } from './offset-checkpoint.ts'
import { readCheckpointBytes } from './text-checkpoint.ts'

/** The version and the count of a checkpoint without entries. */
const HEAD_BYTES = 4

/** Whether a checkpoint is missing or too short to say that it has no entries. */
export function isBlankCheckpoint(fs: FileSystem, path: string): boolean {
  return (fs.stat(path)?.size ?? 0) < HEAD_BYTES
}

/**
 * The log starts of a log directory by `topic-partition`: from its checkpoint if that is sound, and otherwise salvaged.
 */
export function readLogStarts(fs: FileSystem, root: string): Map<string, bigint> {
  const path = join(root, LOG_START_OFFSET_CHECKPOINT_NAME)
  if (!isBlankCheckpoint(fs, path)) {
    const stored = ifIntact(() => readOffsetCheckpoint(fs, path))
    if (stored !== undefined) return stored
  }
  const salvaged = salvagedStarts(fs, root)
  const names = (ifIntact(() => fs.list(root)) ?? []).filter(isCheckpointedFolder)
  const starts = new Map<string, bigint>()
  for (const name of names.map(checkpointedName)) {
    const start = salvaged.get(name)
    if (start !== undefined) starts.set(name, start)
  }
  return starts
}

/**
 * Finds the start of each partition when it is first asked for: in a whole line of the checkpoint, or else in its
 * leader epochs.
 */
export function salvagedStarts(fs: FileSystem, root: string): OffsetLookup {
  const lines = wholeLinesOf(fs, join(root, LOG_START_OFFSET_CHECKPOINT_NAME))
  const get = memoized((name: string) => {
    const [dir, line] = [join(root, name), lines.get(name)]
    const firstBase = line === undefined ? undefined : ifIntact(() => segmentBases(fs, dir)[0])
    const isPossible = line !== undefined && firstBase !== undefined && line >= firstBase
    return isPossible ? line : findStartInEpochs(fs, dir)
  })
  return { get }
}

/** The lines of a damaged offset checkpoint that are whole, by `topic-partition`. */
export function wholeLinesOf(fs: FileSystem, path: string): Map<string, bigint> {
  const bytes = fs.exists(path) ? ifIntact(() => readCheckpointBytes(fs, path)) : undefined
  const whole = new Map<string, bigint>()
  // What follows the last line end may be half a number.
  for (const line of bytes?.toString('latin1').split('\n').slice(2, -1) ?? []) {
    const [, topic, partition, digits] = /^(\S+) (\d{1,10}) (\d{1,19})$/.exec(line) ?? []
    if (digits !== undefined) whole.set(`${topic}-${partition}`, BigInt(digits))
  }
  return whole
}

/**
 * The log start, if deleted records are still in the segments. A broker moves the first leader epoch
 * up to each new start, so only a deletion leaves a batch of that epoch before it.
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

/** The leader epoch of a segment's last batch that begins below an offset, or of the last one before damage. */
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
