/**
 * Rolls back an unfinished append, such as a failed or killed `import`, from its journal
 * (storage/journal/journal.ts). It truncates each log to its old end, and removes the partitions
 * that the append has created. The journal has the checksum of each of the append's batches, so
 * records that another writer has added since are recognized, and are never removed.
 */
import { basename, dirname, join } from 'node:path'
import { MAX_INT32, MAX_INT64 } from '../../base/bytes/limits.ts'
import { closeAfter } from '../../base/close-after.ts'
import { countWhile } from '../../base/collections/binary-search.ts'
import { InvalidArgumentError, PartitionLockedError } from '../../base/errors.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import { isPlainObject } from '../../base/text/options.ts'
import { END_CHECKPOINT_NAMES } from '../checkpoints/end-checkpoints.ts'
import { knownEpochs, LeaderEpochs } from '../checkpoints/leader-epochs.ts'
import {
  CLEANER_OFFSET_CHECKPOINT_NAME,
  LOG_START_OFFSET_CHECKPOINT_NAME,
} from '../checkpoints/offset-checkpoint.ts'
import {
  rereadOffsetCheckpoint,
  setCheckpointedOffsets,
} from '../checkpoints/parsed-checkpoints.ts'
import { readStoredStart } from '../checkpoints/stored-offsets.ts'
import { isDirectory } from '../files/file-operations.ts'
import type { FileSystem } from '../files/file-system.ts'
import { unshare } from '../files/hard-links.ts'
import {
  LEADER_EPOCH_CHECKPOINT_NAME,
  logFileName,
  parseFileName,
  PARTITION_LOCK_NAME,
  type PartitionFileName,
} from '../files/names.ts'
import { removeTree } from '../files/remove-tree.ts'
import { segmentBases } from '../files/segment-bases.ts'
import { hasLiveWriter } from '../locks/log-dir-guard.ts'
import { logDirOf, isLogDir } from '../locks/log-dir-state.ts'
import type { PartitionLock } from '../locks/partition-lock.ts'
import { lockLogDir } from '../locks/log-dir-lock.ts'
import {
  APPEND_BATCHES_NAME,
  OWN_DIR_ENTRY,
  hintToKeepWork,
  describeJournal,
  type RollbackJournal,
} from './journal.ts'
import { LogWalk } from '../segments/log-walk.ts'
import { BATCH_ENTRY_BYTES, batchEntryOf } from './buffered-batches.ts'
import type { LogDirSessionOptions } from '../writer/log-dir-session.ts'

/**
 * The end of a log before an append, as the journal stores it. A partition that the append creates
 * is stored as null instead.
 */
export interface JournaledEnd {
  /** The base offset of the active segment, in decimal. `bytes` is the size of that segment. */
  readonly segment: string
  readonly bytes: number
  readonly endOffset: string
}

/** A partition's entry in the journal, validated and parsed. */
interface OldEnd {
  readonly dir: string
  readonly isCreated: boolean
  readonly segment: bigint
  readonly bytes: number
  readonly endOffset: bigint
}

/**
 * Truncates each log of an append to its old end, removes the partitions that the append has
 * created, and then removes its journal. The caller has the lock of the journal's directory.
 * @throws InvalidArgumentError before any change, if a partition has records of another writer
 */
export function rollBackAppend(
  fs: FileSystem,
  journal: RollbackJournal,
  options: LogDirSessionOptions,
): void {
  const ends = Object.keys(journal.partitions).map((name) => oldEndOf(fs, journal, name))
  const logDir = isLogDir(fs, journal.dir) ? journal.dir : logDirOf(fs, journal.dir)
  const lock = logDir === undefined ? undefined : lockLogDir(fs, logDir, options)
  try {
    const present = ends.filter(({ dir }) => isDirectory(fs, dir))
    const isOwn = ownBatchTest(fs, join(dirname(journal.path), APPEND_BATCHES_NAME))
    for (const end of present) {
      refuseLiveWriter(fs, end.dir)
      if (!hasOnlyJournaledBatches(fs, end, isOwn))
        throw rollBackRefusedError(
          fs,
          journal,
          `${end.dir} has changed since it wrote from offset ${end.endOffset} on`,
        )
    }
    const offsets = ends.map(
      ({ dir, isCreated, endOffset }) =>
        [basename(dir), isCreated ? undefined : endOffset] as const,
    )
    if (logDir !== undefined) lowerCheckpoints(fs, logDir, new Map(offsets))
    for (const end of present) {
      if (end.isCreated) removeTree(fs, end.dir)
      else truncateToOldEnd(fs, end)
    }
    fs.syncDirectory(journal.dir)
  } finally {
    lock?.release()
  }
  fs.remove(journal.path)
  fs.syncDirectory(dirname(journal.path))
}

export function refuseLiveWriter(fs: FileSystem, dir: string): void {
  if (isDirectory(fs, dir) && hasLiveWriter(fs, dir, undefined))
    throw new PartitionLockedError(`another command is writing ${dir}`, { file: dir })
}

/** Makes the error for a rollback that is refused. */
export function rollBackRefusedError(
  fs: FileSystem,
  journal: RollbackJournal,
  reason: string,
): InvalidArgumentError {
  return new InvalidArgumentError(
    `${describeJournal(journal)} in ${journal.dir} is unfinished, and is not taken back: ${reason}`,
    { file: journal.dir, hint: hintToKeepWork(fs, journal) },
  )
}

/**
 * Whether a name from a journal is that of a directory entry, and cannot lead to another directory.
 */
export function isEntryName(name: string): boolean {
  return name === basename(name) && !['', '.', '..'].includes(name)
}

function oldEndOf(fs: FileSystem, journal: RollbackJournal, name: string): OldEnd {
  const [dir, end] = [join(journal.dir, name), journal.partitions[name]]
  if (end === null && isEntryName(name))
    return { dir, isCreated: true, segment: 0n, bytes: 0, endOffset: 0n }
  const { segment, bytes, endOffset } = isPlainObject(end) ? end : {}
  const isOffset = (text: unknown): text is string => typeof text === 'string' && /^\d+$/.test(text)
  const isSize = typeof bytes === 'number' && Number.isSafeInteger(bytes) && bytes >= 0
  if (
    !(name === OWN_DIR_ENTRY || isEntryName(name)) ||
    !isOffset(segment) ||
    !isOffset(endOffset) ||
    !isSize
  )
    throw rollBackRefusedError(fs, journal, `${journal.path} is damaged`)
  return { dir, isCreated: false, segment: BigInt(segment), bytes, endOffset: BigInt(endOffset) }
}

type OwnBatchTest = (baseOffset: bigint, crc: number) => boolean

/**
 * Reads the `batches` file of a journal, and returns a test of whether a batch is recorded in it.
 */
function ownBatchTest(fs: FileSystem, path: string): OwnBatchTest {
  const bytes = fs.exists(path) ? fs.readFile(path, MAX_INT32) : Buffer.alloc(0)
  const journaled = new BigUint64Array(Math.floor(bytes.length / BATCH_ENTRY_BYTES))
    .map((_, n) => bytes.readBigUInt64BE(n * BATCH_ENTRY_BYTES))
    .sort()
  return (baseOffset, crc) => {
    const wanted = batchEntryOf(baseOffset, crc)
    return journaled[countWhile(journaled.length, (n) => (journaled[n] ?? 0n) < wanted)] === wanted
  }
}

/**
 * Whether a log may be rolled back: its old end is where it was, and every intact batch after it is
 * in the journal, also beyond a hole that a power cut has left.
 */
function hasOnlyJournaledBatches(fs: FileSystem, end: OldEnd, isOwn: OwnBatchTest): boolean {
  const bases = segmentBases(fs, end.dir)
  if (!end.isCreated) {
    // An empty active segment may be missing, because its name may not have reached the disk.
    const isThere =
      bases.includes(end.segment) || (end.bytes === 0 && bases.every((base) => base < end.segment))
    const start = ifIntact(() => readStoredStart(fs, end.dir)) ?? 0n
    if (!isThere || start > end.endOffset) return false
  }
  return bases.every((base) => {
    if (base < end.segment) return true
    const oldBytes = base === end.segment ? end.bytes : 0
    const path = join(end.dir, logFileName(base))
    if ((fs.stat(path)?.size ?? 0) <= oldBytes) return true
    return closeAfter(fs.open(path, 'read'), (file) => {
      using walk = new LogWalk(file, {
        read: 'checked',
        bounds: () => ({ first: base, last: MAX_INT64 }),
      })
      for (let event = walk.next(); event !== undefined; event = walk.next()) {
        if (event.kind !== 'batch') continue
        const { batch, position } = event
        // A batch must either lie wholly before the old end, or begin after it and be in the
        // journal.
        const isOld = position + batch.sizeInBytes <= oldBytes && batch.lastOffset < end.endOffset
        if (!isOld && !(position >= oldBytes && isOwn(batch.baseOffset, batch.crc))) return false
      }
      return !walk.hasGivenUp
    })
  })
}

/**
 * Lowers the checkpoints of a log directory to the ends that the logs will have after a rollback. A
 * higher offset would look like proof of lost records.
 * @param ends the new log end of each partition, or undefined for one that is removed
 */
export function lowerCheckpoints(
  fs: FileSystem,
  logDir: string,
  ends: ReadonlyMap<string, bigint | undefined>,
): void {
  const names = [
    ...END_CHECKPOINT_NAMES,
    CLEANER_OFFSET_CHECKPOINT_NAME,
    LOG_START_OFFSET_CHECKPOINT_NAME,
  ]
  for (const path of names.map((name) => join(logDir, name))) {
    const offsets = fs.exists(path) ? ifIntact(() => rereadOffsetCheckpoint(fs, path)) : undefined
    // A removed partition counts as ending at -1, so that its line is always removed.
    const changes = [...ends].filter(([name, end = -1n]) => (offsets?.get(name) ?? -1n) > end)
    if (changes.length > 0) setCheckpointedOffsets(fs, path, new Map(changes))
  }
}

/**
 * Truncates a log to its old end. It works on the files directly, because a log that a power cut
 * has left with holes would not open without the user's consent. The indexes of the truncated
 * segment are removed, and the next writer or broker rebuilds them.
 */
function truncateToOldEnd(fs: FileSystem, { dir, segment, bytes, endOffset }: OldEnd): void {
  const path = join(dir, logFileName(segment))
  const size = fs.stat(path)?.size ?? 0
  const files = fs.list(dir).flatMap((name) => {
    const parsed = parseFileName(name)
    return parsed === undefined ? [] : [{ ...parsed, path: join(dir, name) }]
  })
  // The append has created the files of later segments, and the producer snapshots beyond the old
  // end.
  const isLater = ({ kind, baseOffset = -1n }: PartitionFileName): boolean =>
    kind !== 'kraft-snapshot' && baseOffset > (kind === 'snapshot' ? endOffset : segment)
  // The indexes stay only if the segment has its old size and no lock is left. The log was then
  // closed, so its indexes agree with it.
  const isTruncated = size !== bytes || fs.exists(join(dir, PARTITION_LOCK_NAME))
  const isIndex = ({ kind, baseOffset }: PartitionFileName): boolean =>
    isTruncated && baseOffset === segment && (kind === 'offset-index' || kind === 'time-index')
  const epochs = join(dir, LEADER_EPOCH_CHECKPOINT_NAME)
  const last = knownEpochs(fs, dir).at(-1)
  for (const file of files) if (isLater(file) || isIndex(file)) fs.remove(file.path)
  fs.syncDirectory(dir)
  if (last !== undefined && last.startOffset > endOffset)
    LeaderEpochs.open(fs, epochs).truncateFromEnd(endOffset + 1n)
  if (!fs.exists(path)) return
  let file = fs.open(path, 'read-write')
  try {
    if (size > bytes) {
      file = unshare(fs, path, file)
      file.truncate(bytes)
    }
    // The file is synced in any case, because an earlier attempt may have truncated it without a
    // sync.
    file.sync()
  } finally {
    file.close()
  }
}

/**
 * Removes the `append.N` directory of an append whose journal is gone, and the `kafkats-unfinished`
 * if that is then empty. The removal is durable, because Kafka does not start with such a directory
 * in a log directory.
 * @param lock the lock of the append's directory. Without it, only empty directories are removed.
 */
export function removeAppendDir(
  fs: FileSystem,
  appendDir: string,
  lock: PartitionLock | undefined,
): void {
  if (lock !== undefined) {
    try {
      for (const name of fs.list(appendDir))
        if (name !== PARTITION_LOCK_NAME) fs.remove(join(appendDir, name))
    } finally {
      lock.release()
    }
  }
  removeIfEmpty(fs, appendDir)
  removeIfEmpty(fs, dirname(appendDir))
}

export function removeIfEmpty(fs: FileSystem, dir: string): void {
  if (!isDirectory(fs, dir) || fs.list(dir).length > 0) return
  fs.removeDirectory(dir)
  fs.syncDirectory(dirname(dir))
}
