/**
 * Verifies one segment: a single pass over its `.log` file (operations/verify/log.ts), during which
 * its offset, time and transaction indexes are checked against the batches.
 */
import { dirname, resolve } from 'node:path'
import {
  logDirOf,
  type FileSystem,
  OFFSET_INDEX_ENTRY_BYTES,
  type OpenFile,
  PARTITION_LOCK_NAME,
  SNAPSHOT_SUFFIX,
  TIME_INDEX_ENTRY_BYTES,
} from '../../storage/index.ts'
import type { BatchesAhead } from '../../sources/parallel/chunks.ts'
import type { HeaderCheck } from '../../sources/scan/header-check.ts'
import { likelyUnit, timestampText } from '../../sources/scan/segment-age.ts'
import { type FindingReporter, offsetsAre, reportUnreadable } from '../../sources/finding.ts'
import { type ListedSegment, snapshotPath } from './partition-files.ts'
import { IndexEntries } from './entry-reader.ts'
import { checkLog, type LogTotals, type LogVisitor, type SoundBatch } from './log.ts'
import { OffsetIndexCheck } from './offset-index.ts'
import type { ReplayedMarker } from './producer-replay.ts'
import { TimeIndexCheck } from './time-index.ts'
import { TxnIndexCheck } from './txn-index.ts'
import type { PartitionWatcher } from './watcher.ts'
import { isBeingWritten } from './live-writer-filter.ts'
import { memoized } from '../../base/collections/memoized.ts'

/** A segment to verify, with the facts about its partition that the checks need. */
export interface SegmentTask {
  readonly files: ListedSegment
  /** The base offset of the next segment, or undefined for the last segment. */
  readonly nextBaseOffset: bigint | undefined
  /** The offset after the last batch of the previous segments, or undefined if they have none. */
  readonly expectedOffset: bigint | undefined
  /** Whether the log was closed in a clean shutdown. */
  readonly wasClosed: boolean
  /**
   * The log start offset if a broker would serve the segment without recovering it, and otherwise
   * undefined. A wrong transaction index then affects consumers.
   */
  readonly servedFrom?: bigint | undefined
  /** Whether the segment may be from a Kafka release that wrote no time indexes. */
  readonly mayLackTimeIndex: boolean
  readonly deep: boolean
  readonly isOfNewerKafka?: boolean | undefined
  /** The partition's check of batch offsets and leader epochs against the neighbouring batches. */
  readonly headers: HeaderCheck
  /** The batches that worker threads have already verified, or undefined if there are none. */
  readonly ahead: BatchesAhead | undefined
  readonly watcher?: PartitionWatcher | undefined
}

/** The totals of one segment. `size` is the size of its `.log` file in bytes. */
export interface SegmentReport extends LogTotals {
  readonly size: number
}

/**
 * Receives each batch after the checks of the segment itself, for the checks that span segments. If
 * it returns a transaction marker, that is checked against the transaction index.
 */
export interface SegmentFollower {
  batch(sound: SoundBatch, file: string): ReplayedMarker | undefined
  /** Called for damage, which has already been reported. */
  damaged(): void
}

/**
 * Verifies one segment with its indexes, and yields the number of bytes that are done. Returns
 * undefined if its `.log` file cannot be read.
 */
export function* verifySegment(
  fileSystem: FileSystem,
  task: SegmentTask,
  follower: SegmentFollower,
  reporter: FindingReporter,
): Generator<number, SegmentReport | undefined, void> {
  const opened: OpenFile[] = []
  const open = (path: string, isThere: boolean): OpenFile | undefined => {
    if (!isThere) return undefined
    try {
      const file = fileSystem.open(path, 'read')
      opened.push(file)
      return file
    } catch (error) {
      reportUnreadable(reporter, path, error)
      return undefined
    }
  }
  try {
    return yield* walk(fileSystem, open, task, follower, reporter)
  } catch (error) {
    reportUnreadable(reporter, task.files.log, error)
    return undefined
  } finally {
    for (const file of opened) file.close()
  }
}

function* walk(
  fileSystem: FileSystem,
  open: (path: string, isThere: boolean) => OpenFile | undefined,
  task: SegmentTask,
  follower: SegmentFollower,
  reporter: FindingReporter,
): Generator<number, SegmentReport | undefined, void> {
  const { files, nextBaseOffset } = task
  const { baseOffset } = files
  // The indexes are measured before the `.log` file, so that a log which is being written cannot
  // seem shorter than its indexes say.
  const offsetFile = open(files.offsetIndex, files.hasOffsetIndex)
  const timeFile = open(files.timeIndex, files.hasTimeIndex)
  const txnFile = open(files.txnIndex, files.hasTxnIndex)
  const offsets =
    offsetFile && new IndexEntries(offsetFile, OFFSET_INDEX_ENTRY_BYTES, offsetFile.size())
  const times =
    timeFile &&
    new IndexEntries(timeFile, TIME_INDEX_ENTRY_BYTES, timeFile.size(), { mayBeZero: true })
  const txnSize = txnFile?.size() ?? 0
  const logFile = open(files.log, true)
  if (logFile === undefined) return undefined
  const size = logFile.size()
  const canBeLive = nextBaseOffset === undefined && !task.wasClosed
  // Kafka truncates an index by lowering a count in memory. Until it trims the file, stale entries
  // may follow the used ones, so the findings about a live index are dropped.
  const mayBeStale = memoized(
    (entries: IndexEntries) =>
      canBeLive && entries.zeroSlots > 0 && isBeingWritten(fileSystem, dirname(files.log)),
  )
  const reporterOf = (entries: IndexEntries): Pick<FindingReporter, 'report'> => ({
    report: (...finding) => {
      if (!mayBeStale(entries)) reporter.report(...finding)
    },
  })
  const offsetCheck =
    offsets &&
    new OffsetIndexCheck(offsets, { baseOffset, logSize: size, reporter: reporterOf(offsets) })
  const timeCheck = times && new TimeIndexCheck(times, { baseOffset, reporter: reporterOf(times) })
  const txnCheck = new TxnIndexCheck({
    file: txnFile,
    path: files.txnIndex,
    size: txnSize,
    baseOffset,
    nextBaseOffset,
    // A broker recovers a segment that has no offset index.
    servedFrom: files.hasOffsetIndex ? task.servedFrom : undefined,
    reporter,
  })
  if (size > 0) reportMissing(files, task.mayLackTimeIndex, reporter)
  const isPreallocated = [offsetCheck, timeCheck].map((check) =>
    check === undefined ? false : reportShape(check.entries, canBeLive, reporter),
  )
  const visitor: LogVisitor = {
    batch(sound) {
      offsetCheck?.batch(sound)
      timeCheck?.batch(sound)
      txnCheck.batch(sound)
      const marker = follower.batch(sound, files.log)
      if (marker !== undefined) txnCheck.marker(marker)
    },
    damagedBatch(position) {
      offsetCheck?.damagedBatch(position)
      timeCheck?.damagedBatch()
      txnCheck.damaged()
      follower.damaged()
    },
    unreadableRange(position, end) {
      offsetCheck?.unreadableRange(position, end)
      timeCheck?.unreadableRange()
      txnCheck.damaged()
      follower.damaged()
    },
  }
  const totals = yield* checkLog({
    file: logFile,
    size,
    baseOffset,
    expectedOffset: task.expectedOffset,
    nextBaseOffset,
    deep: task.deep,
    isOfNewerKafka: task.isOfNewerKafka,
    headers: task.headers,
    ahead: task.ahead,
    reporter,
    visitor,
    watcher: task.watcher,
  })
  // A segment that was cut off at a batch boundary looks intact, but its indexes may have later
  // offsets.
  const lastIndexedOffsets = [offsetCheck?.lastOffset, timeCheck?.lastOffset]
  if (!totals.isDamaged && nextBaseOffset !== undefined) {
    const { end, lastOffset = baseOffset - 1n } = totals
    const last = lastIndexedOffsets.find((offset) => offset !== undefined && offset > lastOffset)
    if (last !== undefined && last < nextBaseOffset) {
      reporter.report(
        'L1-lost-range',
        { file: files.log, position: end, offset: lastOffset + 1n },
        `the log ends after ${end} bytes, and its indexes name offset ${last}: ${offsetsAre(lastOffset + 1n, nextBaseOffset - 1n, 'lost')}`,
      )
      visitor.unreadableRange(end, end)
    }
  }
  offsetCheck?.end()
  const nextOffset = (totals.lastOffset ?? baseOffset - 1n) + 1n
  timeCheck?.end(
    totals,
    () =>
      !canBeLive || (!isPreallocated.includes(true) && looksClosed(fileSystem, files, nextOffset)),
  )
  txnCheck.end()
  reportAge(files.log, totals, reporter)
  return { ...totals, size }
}

/**
 * Whether the last segment looks cleanly closed, although no clean shutdown marker says so. Trimmed
 * indexes do not show that, because a writer that has reopened them may not have written to them
 * yet.
 */
function looksClosed(fs: FileSystem, files: ListedSegment, logEndOffset: bigint): boolean {
  const dir = dirname(resolve(files.log))
  if (isBeingWritten(fs, dir)) return false
  if (fs.exists(snapshotPath(dir, logEndOffset))) return true
  // Segments that were copied by themselves count as closed. They have none of the files beside
  // them that a writer leaves.
  const isOfWriter = (name: string): boolean =>
    name === PARTITION_LOCK_NAME || name.endsWith(SNAPSHOT_SUFFIX)
  return logDirOf(fs, dir) === undefined && !fs.list(dir).some(isOfWriter)
}

const YEAR_MS = 365n * 86_400_000n

/**
 * Reports a largest timestamp that makes retention keep the segment for years, or delete it at
 * once.
 */
function reportAge(file: string, totals: LogTotals, reporter: FindingReporter): void {
  const { maxTimestamp, maxTimestampOffset: offset } = totals
  const isFuture = maxTimestamp > BigInt(Date.now()) + YEAR_MS
  if (!isFuture && likelyUnit(maxTimestamp) === undefined) return
  const effect = isFuture ? 'keeps the segment until then' : 'may delete the segment at once'
  reporter.report(
    'L23-far-timestamp',
    { file, offset },
    `the newest record has timestamp ${timestampText(maxTimestamp)}: retention ${effect}`,
  )
}

function reportMissing(
  files: ListedSegment,
  mayLackTimeIndex: boolean,
  reporter: FindingReporter,
): void {
  const { baseOffset: offset } = files
  if (!files.hasOffsetIndex) {
    reporter.report(
      'I1-index-missing',
      { file: files.offsetIndex, offset },
      'the offset index is missing',
    )
  }
  if (!files.hasTimeIndex && !mayLackTimeIndex) {
    reporter.report(
      'I1-index-missing',
      { file: files.timeIndex, offset },
      'the time index is missing',
    )
  }
}

/**
 * Reports the bytes of an index that are not entries. Returns true if the file ends in preallocated
 * slots and may still be written.
 */
function reportShape(
  entries: IndexEntries,
  canBeLive: boolean,
  reporter: FindingReporter,
): boolean {
  const { partialBytes, zeroSlots, count, entryBytes, size } = entries
  const place = { file: entries.file.path, position: count * entryBytes }
  if (partialBytes > 0) {
    reporter.report(
      'I2-partial-entry',
      { file: place.file, position: size - partialBytes },
      `${size} bytes are not a multiple of ${entryBytes}`,
    )
  }
  if (zeroSlots === 0) return false
  const isTimeIndex = entryBytes === TIME_INDEX_ENTRY_BYTES
  const effect = isTimeIndex
    ? ': retention would date the newest record to 1970 and delete the segment'
    : ''
  reporter.report(
    canBeLive ? 'I3-preallocated' : 'I3-zero-tail',
    place,
    `${zeroSlots} unused entries end the file, which ${canBeLive ? 'is being written, or was when its writer died' : `should have been trimmed${effect}`}`,
  )
  return canBeLive
}
