/**
 * Distinguishes the valid side files that `recover` or `reindex` replaces from the damaged ones, so
 * that the result marks their change as routine and not as a repair.
 */
import { basename, dirname, join } from 'node:path'
import { closeAfter } from '../../base/close-after.ts'
import {
  logDirOf,
  type FileChange,
  type FileSystem,
  isDryRunBesideWriter,
  isZero,
  LOG_START_OFFSET_CHECKPOINT_NAME,
  OFFSET_INDEX_ENTRY_BYTES,
  offsetIndexFileName,
  parseFileName,
  type PartitionFileKind,
  readingContext,
  segmentBases,
  offsetsOfFiles,
  SNAPSHOT_SUFFIX,
  snapshotFileName,
  TIME_INDEX_ENTRY_BYTES,
  TIME_INDEX_SUFFIX,
  timeIndexFileName,
} from '../../storage/index.ts'
import { METADATA_DIR_NAME } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import { FindingReporter, isAtLeast } from '../../sources/finding.ts'
import { walkToEndSync } from '../../sources/operation.ts'
import { verifyPartition } from '../verify/partition.ts'
import { LiveWriterFilter } from '../verify/live-writer-filter.ts'
import { followsAnyCrash, isWholeAfterCrash } from './after-crash.ts'
import { type RoutineContext, segmentsBeforeRepair } from './routine-changes.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import type { Batch } from '../../records/batch.ts'
import { endOfSegmentAt } from '../../sources/scan/segment-end.ts'
import { isBeforeProducers } from '../verify/older-releases.ts'

/**
 * The number of segments that are verified one by one, before the whole log is verified at once
 * instead.
 */
const MAX_SINGLE_SEGMENT_CHECKS = 8

/**
 * Decides whether the files that a repair of one partition replaces were valid, by running the
 * checks of `verify` on them. A rebuilt file can differ from a valid one, because the distance
 * between index entries restarts whenever a log is opened, and snapshots remember records that are
 * gone. A file that a broker rebuilds after any crash counts as valid.
 */
export class ValidFiles {
  #isClosed: boolean | undefined
  #predatesSnapshots: boolean | undefined
  #lacksTimeIndexes: boolean | undefined
  /**
   * The files with a warning or worse, by the base offset of the verified segment. The key
   * undefined stands for a check of the whole log.
   */
  readonly #faulty = new Map<bigint | undefined, ReadonlySet<string>>()

  /**
   * Whether the file that this change replaces was valid, or is missing only because its Kafka
   * release did not write it.
   */
  has(change: FileChange, context: RoutineContext): boolean {
    if (followsAnyCrash(change, context)) return true
    const { path, sizeBefore, sizeAfter } = change
    const { kind, baseOffset } = parseFileName(basename(path)) ?? {}
    if (kind === undefined || kind === 'log' || kind === 'kraft-snapshot') return false
    if (sizeAfter === undefined) return false
    const dir = dirname(path)
    if (sizeBefore === undefined) return this.#wasNeverWritten(dir, kind, context)
    const isIndex = kind === 'offset-index' || kind === 'time-index'
    // A log that needs a repair anyway is not read a second time.
    this.#isClosed ??= isClosed(dir, context)
    if (!this.#isClosed && !(isIndex && isWholeAfterCrash(context))) return false
    // Each check lists the directory and reads its snapshots, so if many segments change, they
    // share one check of the whole log.
    const segment =
      isIndex && this.#faulty.size < MAX_SINGLE_SEGMENT_CHECKS ? baseOffset : undefined
    const faulty = this.#faulty.get(segment) ?? faultyFiles(dir, segment, context)
    this.#faulty.set(segment, faulty)
    // If a batch contradicts the leader epochs or a snapshot, the finding may name the `.log` file.
    // Such a file is therefore valid only if there is no finding at all.
    return isIndex ? !faulty.has(path) : faulty.size === 0
  }

  /**
   * Whether a cleanly closed log is from a release that had no files of this kind, so that any
   * later broker creates them.
   */
  #wasNeverWritten(dir: string, kind: PartitionFileKind, context: RoutineContext): boolean {
    const { before } = context
    const isOlder =
      kind === 'snapshot'
        ? (this.#predatesSnapshots ??= predatesSnapshots(before, dir))
        : kind === 'time-index' && (this.#lacksTimeIndexes ??= isBeforeTimeIndexes(before, dir))
    return isOlder && (this.#isClosed ??= isClosed(dir, context))
  }
}

/**
 * Whether the log was closed cleanly: recovery keeps every byte of the segments, and the side files
 * are as closing leaves them, or will be once the running writer closes it.
 */
function isClosed(dir: string, context: RoutineContext): boolean {
  const { before, logEndOffset } = context
  const { bases, areKept } = segmentsBeforeRepair(context)
  if (!areKept) return false
  if (isDryRunBesideWriter(context.before, context.dir)) return true
  if (staysUntrimmed(dir) && before.exists(join(dir, snapshotFileName(logEndOffset)))) return true
  const base = bases.at(-1) ?? 0n
  const [index, entryBytes] = isBeforeTimeIndexes(before, dir)
    ? [join(dir, offsetIndexFileName(base)), OFFSET_INDEX_ENTRY_BYTES]
    : [join(dir, timeIndexFileName(base)), TIME_INDEX_ENTRY_BYTES]
  return before.exists(index) && !endsWithZeros(before, index, entryBytes)
}

/**
 * Whether the log is from a Kafka release that had no producer snapshots. See
 * {@link isBeforeProducers}.
 */
function predatesSnapshots(fs: FileSystem, dir: string): boolean {
  const snapshots = offsetsOfFiles(fs.list(dir), SNAPSHOT_SUFFIX)
  let lastMagic: number | undefined
  if (!isBeforeProducers(fs, dir, { snapshots }, lastMagic)) return false
  const visit = ({ magic }: Batch): void => void (lastMagic = magic)
  // The magic of the last batch is needed, and the active segment may be empty.
  for (const base of segmentBases(fs, dir).toReversed()) {
    ifIntact(() => endOfSegmentAt(readingContext(fs, dir), base, { read: 'headers', visit }))
    if (lastMagic !== undefined) break
  }
  return isBeforeProducers(fs, dir, { snapshots }, lastMagic)
}

/**
 * Whether the log is from Kafka 0.10.0 or older, which wrote no time indexes. As in `verify`, the
 * log directory must be that old too.
 */
function isBeforeTimeIndexes(fs: FileSystem, dir: string): boolean {
  const logDir = logDirOf(fs, dir)
  return (
    logDir !== undefined &&
    !fs.exists(join(logDir, LOG_START_OFFSET_CHECKPOINT_NAME)) &&
    !fs.list(dir).some((name) => name.endsWith(TIME_INDEX_SUFFIX)) &&
    predatesSnapshots(fs, dir)
  )
}

/**
 * Whether the log keeps preallocated indexes after a clean shutdown. Since Kafka 4.4, a shutdown
 * writes the producer snapshot of the metadata log, and leaves its indexes untrimmed.
 */
function staysUntrimmed(dir: string): boolean {
  return basename(dir) === METADATA_DIR_NAME
}

function endsWithZeros(fs: FileSystem, path: string, entryBytes: number): boolean {
  return closeAfter(fs.open(path, 'read'), (file) => {
    const size = file.size()
    return size > entryBytes && isZero(file, size - entryBytes, size)
  })
}

/** Verifies one segment, or the whole log, and returns the files that get a warning or worse. */
function faultyFiles(
  dir: string,
  onlySegment: bigint | undefined,
  context: RoutineContext,
): ReadonlySet<string> {
  const { before, logStartOffset } = context
  const isOpen = isDryRunBesideWriter(context.before, context.dir)
  const files = new Set<string>()
  const reporter = new FindingReporter(({ file, severity }) => {
    if (isAtLeast(severity, 'warning')) files.add(file)
  })
  const logDir = {
    logStartOffset,
    recoveryPoint: undefined,
    cleanShutdown: !isOpen,
    wasClosed: !isOpen && !staysUntrimmed(dir),
    mayLackTimeIndexes: isBeforeTimeIndexes(before, dir),
  }
  const task = { dir, deep: false, load: false, logDir, onlySegment }
  walkToEndSync(
    verifyPartition(before, task, isOpen ? new LiveWriterFilter(before, dir, reporter) : reporter),
  )
  return files
}
