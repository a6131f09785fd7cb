/**
 * Two shortcuts that prove that loading a log removes nothing from it. They save the trial, which
 * would load the log in memory first (storage/opening/trial.ts).
 */
import { closeAfter } from '../../base/close-after.ts'
import type { Batch } from '../../records/batch.ts'
import type { FileSystem } from '../files/file-system.ts'
import {
  LOG_SUFFIX,
  logFileName,
  OFFSET_INDEX_SUFFIX,
  offsetIndexFileName,
  offsetsOfFiles,
  PARTITION_LOCK_NAME,
  SNAPSHOT_SUFFIX,
  SWAP_SUFFIX,
  timeIndexFileName,
  TXN_INDEX_SUFFIX,
} from '../files/names.ts'
import { pathIn } from '../files/path-in.ts'
import { endsInZeroSlot } from '../files/zeros.ts'
import { findContiguousEnd } from '../segments/end-walk.ts'
import { openWalk } from '../segments/log-walk.ts'
import { TIME_INDEX_ENTRY_BYTES } from '../segments/time-index.ts'
import type { VerifiedLogs } from '../segments/verified-logs.ts'
import type { LogOptions } from './options.ts'
import { completeEnd, hasUntrimmedIndex } from './shutdown-state.ts'

/**
 * The most batches that {@link isIntact} accepts. The log's recovery then runs in one step, which
 * takes some 20 ms with this many.
 */
const MAX_BATCHES = 3000
const MAX_SEGMENTS = 10

/** The facts about a log that was not closed, for {@link isIntact}. */
export interface UnflushedLog {
  /** The names of the files in the partition directory. */
  readonly names: readonly string[]
  /**
   * The stored recovery point. Segments that end below it are not checked, just as recovery does
   * not check them.
   */
  readonly recoveryPoint: bigint
  /**
   * The cache that receives the checked ranges, so that recovery need not compute their checksums
   * again.
   */
  readonly verifiedLogs: VerifiedLogs
}

/**
 * Whether the recovery of a log that was not closed is short, and certain to remove nothing. That
 * holds if, from the recovery point's segment on, all bytes are valid batches of format v2 without
 * a gap. It is false for a log with transactions there, which only recovery can follow.
 */
export function isIntact(fs: FileSystem, dir: string, log: UnflushedLog): boolean {
  const { names, recoveryPoint, verifiedLogs } = log
  const bases = offsetsOfFiles(names, LOG_SUFFIX)
  const first = bases.findLastIndex((base) => base <= recoveryPoint)
  const unflushed = bases.slice(Math.max(first, 0))
  if (unflushed.length > MAX_SEGMENTS) return false
  let batches = 0
  return unflushed.every((base) => {
    const path = pathIn(dir, logFileName(base))
    return closeAfter(fs.open(path, 'read'), (file) => {
      using walk = openWalk(file, { end: file.openedSize ?? file.size(), read: 'headers' })
      const isPlain = (batch: Batch): boolean =>
        ++batches <= MAX_BATCHES &&
        !batch.isControl &&
        !batch.isTransactional &&
        walk.isIntact(batch)
      if (findContiguousEnd(walk, base, isPlain) === undefined) return false
      verifiedLogs.recordVerified(path, walk.end, walk.end)
      return true
    })
  })
}

/**
 * Whether a log was closed, has all its files, and has no file that would make the loader recover a
 * part of it. A trial would double the time to open such a log.
 */
export function isClosedIntact(
  fs: FileSystem,
  dir: string,
  names: readonly string[],
  options: LogOptions,
): boolean {
  const bases = offsetsOfFiles(names, LOG_SUFFIX)
  const last = bases.at(-1)
  const indexes = new Set(names.filter((name) => name.endsWith(OFFSET_INDEX_SUFFIX)))
  const isPlain = (name: string): boolean =>
    !name.startsWith(PARTITION_LOCK_NAME) &&
    !name.endsWith(SWAP_SUFFIX) &&
    !name.endsWith(TXN_INDEX_SUFFIX)
  if (last === undefined || options.cleanShutdown === false || !names.every(isPlain)) return false
  if (indexes.size > bases.length || !bases.every((base) => indexes.has(offsetIndexFileName(base))))
    return false
  if (hasUntrimmedIndex(fs, dir, names)) return false
  const end = completeEnd(fs, dir, last)
  if (end?.fitsIndex !== true || end.offset < (options.logStartOffset ?? 0n)) return false
  // `openRecoveringIfUnclean` recovers a log that contradicts the clean marker of its log
  // directory.
  const { cleanShutdown, recoveryPoint = end.offset } = options
  const isUntrimmed = (): boolean =>
    endsInZeroSlot(fs, pathIn(dir, timeIndexFileName(last)), TIME_INDEX_ENTRY_BYTES)
  if (cleanShutdown === true && (recoveryPoint !== end.offset || isUntrimmed())) return false
  return (offsetsOfFiles(names, SNAPSHOT_SUFFIX).at(-1) ?? 0n) === end.offset
}
