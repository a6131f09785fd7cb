/**
 * The operations on the files of whole segments: deleting them, swapping in new ones in a
 * crash-safe order, and splitting a segment whose offsets overflow.
 */
import { join } from 'node:path'
import { CorruptBatchError } from '../../base/errors.ts'
import type { Batch } from '../../records/batch.ts'
import { batchAt } from '../../records/batches.ts'
import {
  CLEANED_SUFFIX,
  DELETED_SUFFIX,
  SWAP_SUFFIX,
  logFileName,
  offsetIndexFileName,
  timeIndexFileName,
  txnIndexFileName,
  type FileSuffix,
} from '../files/names.ts'
import type { ProducerState } from '../producers/producer-state.ts'
import { LogSegment, type SegmentContext } from './segment.ts'
import type { LogSegments } from './segments.ts'

/**
 * Takes segments out of the log, renames their files to `.deleted`, and removes the files, in the
 * given order.
 */
export function deleteSegments(segments: LogSegments, toDelete: readonly LogSegment[]): void {
  segments.removeAll(toDelete)
  // All handles are closed first, because nothing would close them after a failed rename.
  for (const segment of toDelete) segment.closeHandles()
  for (const segment of toDelete) segment.changeSuffix(DELETED_SUFFIX)
  for (const segment of toDelete) segment.deleteFiles()
}

/**
 * Replaces the segments `replaced` with `created`, whose files end in `.cleaned`, so that a crash
 * at any step leaves either all old or all new segments:
 *
 * 1. `.cleaned` becomes `.swap`, from the last segment to the first.
 * 2. The old files become `.deleted`, and are removed.
 * 3. `.swap` loses its suffix.
 * 4. The directory is synced.
 *
 * As in Kafka, a segment of `replaced` that is not in the log, as happens during loading, keeps its
 * files.
 * @param syncsDir false leaves the last step to the caller
 * @returns the old segments whose base offsets are no longer in the log
 *
 * Kafka: storage/internals/log/LocalLog.java, replaceSegments
 */
export function replaceSegments(
  context: SegmentContext,
  segments: LogSegments,
  created: readonly LogSegment[],
  replaced: readonly LogSegment[],
  syncsDir = true,
): readonly LogSegment[] {
  const byBase = (a: LogSegment, b: LogSegment): number => (a.baseOffset < b.baseOffset ? -1 : 1)
  const newSegments = [...created].sort(byBase)
  const oldSegments = replaced.filter(({ baseOffset }) => segments.get(baseOffset)).sort(byBase)
  // A segment that is not in the log would be closed by nothing else.
  for (const segment of replaced) if (!segments.get(segment.baseOffset)) segment.closeHandles()
  try {
    const gone = putInPlace(segments, newSegments, oldSegments)
    if (syncsDir) context.fs.syncDirectory(context.dir)
    return gone
  } catch (error) {
    // The log is unusable after this, and closing it would miss those of these segments that it
    // does not list.
    for (const segment of [...newSegments, ...replaced]) segment.closeHandles()
    throw error
  }
}

/** Performs the renames of {@link replaceSegments}. Both lists must be sorted by base offset. */
function putInPlace(
  segments: LogSegments,
  newSegments: readonly LogSegment[],
  oldSegments: readonly LogSegment[],
): readonly LogSegment[] {
  for (const segment of [...newSegments].reverse()) {
    segment.changeSuffix(SWAP_SUFFIX)
    segments.add(segment)
  }
  const newBases = new Set(newSegments.map(({ baseOffset }) => baseOffset))
  const gone = oldSegments.filter(({ baseOffset }) => !newBases.has(baseOffset))
  segments.removeAll(gone)
  for (const segment of oldSegments) {
    segment.changeSuffix(DELETED_SUFFIX)
    segment.deleteFiles()
  }
  for (const segment of newSegments) segment.changeSuffix('')
  return gone
}

/** Removes the four files of a segment that is not open; a missing file is not an error. */
export function removeSegmentFiles(
  context: SegmentContext,
  baseOffset: bigint,
  suffix: FileSuffix,
): void {
  for (const name of [offsetIndexFileName, timeIndexFileName, txnIndexFileName, logFileName]) {
    context.fs.remove(join(context.dir, name(baseOffset, suffix)))
  }
}

/**
 * Takes an empty segment out of the log, so that a new one can be opened at the same offset. Its
 * `.log` file stays, because that name may be the only record of the log end offset.
 */
export function detachEmptySegment(
  { fs, dir }: SegmentContext,
  segments: LogSegments,
  segment: LogSegment,
): void {
  segment.file.truncate(0)
  segments.remove(segment.baseOffset)
  segment.closeHandles()
  for (const name of [offsetIndexFileName, timeIndexFileName, txnIndexFileName]) {
    fs.remove(join(dir, name(segment.baseOffset)))
  }
}

/** Sets the modification time of a segment's log and indexes. */
export function setSegmentModified(
  context: SegmentContext,
  segment: LogSegment,
  mtimeMs: number,
): void {
  const stem = segment.logPath.replace(/\.log(\.\w+)?$/, '')
  const suffix = segment.logPath.slice(stem.length + '.log'.length)
  for (const kind of ['.log', '.index', '.timeindex']) {
    const path = stem + kind + suffix
    if (context.fs.exists(path)) context.fs.setModified(path, mtimeMs)
  }
}

/** A new, empty segment with the suffix `.cleaned`; leftovers of that name are removed first. */
export function createCleanedSegment(context: SegmentContext, baseOffset: bigint): LogSegment {
  removeSegmentFiles(context, baseOffset, CLEANED_SUFFIX)
  return LogSegment.open(context, baseOffset, {
    suffix: CLEANED_SUFFIX,
    preallocate: context.config.preallocate,
  })
}

/** The most bytes that a split copies with one append, unless a single batch is larger. */
const COPY_BYTES = 1024 * 1024

/**
 * Splits a segment whose offsets are too far apart into several, batch by batch.
 *
 * Kafka: storage/internals/log/LocalLog.java, splitOverflowedSegment
 */
export function splitOverflowedSegment(
  context: SegmentContext,
  segments: LogSegments,
  segment: LogSegment,
  producerState: ProducerState,
): readonly LogSegment[] {
  const created: LogSegment[] = []
  let position = 0
  while (position < segment.size) {
    const baseOffset = firstBaseOffset(segment, position)
    const target = createCleanedSegment(context, baseOffset)
    created.push(target)
    const appended = appendFrom(segment, position, target)
    if (appended === 0) {
      throw new CorruptBatchError('a batch does not fit a segment of its own', {
        file: segment.logPath,
        position,
      })
    }
    position += appended
  }
  const modified = segment.modifiedMs
  for (const target of created) {
    target.onBecomeInactiveSegment()
    target.flush()
    setSegmentModified(context, target, modified)
  }
  const gone = replaceSegments(context, segments, created, [segment])
  for (const { baseOffset } of gone) producerState.removeSnapshotOf(baseOffset)
  return created
}

function firstBaseOffset(segment: LogSegment, position: number): bigint {
  using scanner = segment.scanner({ start: position, read: 'whole' })
  const batch = scanner.nextLazy()
  if (batch === undefined) {
    throw new CorruptBatchError('no complete batch follows', { file: segment.logPath, position })
  }
  return batch.baseOffset
}

/**
 * Copies batches from the position `start` on, as long as their offsets fit `target`. Returns the
 * number of bytes copied.
 */
function appendFrom(source: LogSegment, start: number, target: LogSegment): number {
  using scanner = source.scanner({ start, read: 'whole' })
  let batches: Batch[] = []
  let bytes = 0
  let copied = 0
  const flush = (): void => {
    const last = batches.at(-1)
    if (last === undefined) return
    target.append(last.lastOffset, Buffer.concat(batches.map(({ buffer }) => buffer)), batches)
    copied += bytes
    batches = []
    bytes = 0
  }
  for (let batch = scanner.nextLazy(); batch !== undefined; batch = scanner.nextLazy()) {
    if (!target.canConvertToRelativeOffset(batch.lastOffset)) break
    if (bytes > 0 && bytes + batch.sizeInBytes >= COPY_BYTES) flush()
    batches.push(batchAt(Buffer.from(batch.buffer)))
    bytes += batch.sizeInBytes
  }
  flush()
  return copied
}
