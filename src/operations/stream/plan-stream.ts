/**
 * Decides which byte ranges of which segments the `stream` command sends. It sends a partition's
 * batches unchanged, as a broker answers a fetch. operations/stream/send.ts does the sending.
 */
import { basename } from 'node:path'
import { InvalidArgumentError, OffsetOutOfRangeError } from '../../base/errors.ts'
import {
  type FileSystem,
  hasLiveWriter,
  logFileName,
  LogSegment,
  type SegmentContext,
  segmentBases,
} from '../../storage/index.ts'
import type { NamedLog, Source } from '../../sources/locate/source.ts'
import { uncheckedHeaders } from '../../sources/scan/unchecked-headers.ts'
import { PartitionWalk, readOnlyContext } from '../../sources/scan/partition-walk.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { ListingReader } from '../../read/partition/listing-reader.ts'
import type { EarlyEnd } from '../../sources/scan/segment-walk.ts'
import { findSegmentEnd } from '../../sources/scan/segment-end.ts'
import {
  type ListedPartition,
  onListing,
  PartitionDeletedError,
  requireSegment,
} from '../../sources/locate/partition/live-partition.ts'
import { highest } from '../../base/collections/highest.ts'
import { storedStartOf } from '../../sources/locate/partition/log-start.ts'
import { findUnusedSpace } from '../../sources/losses/preallocated.ts'

/** A byte range of a file. */
export interface StreamRange {
  readonly path: string
  readonly position: number
  readonly length: number
  /** An offset that the range's first batch holds, or that lies before that batch. */
  readonly offset: bigint
}

/**
 * The bytes of a partition to send, decided before the first is sent. The plan pins their files, so
 * that a broker's deletion does not affect them, and must be closed.
 */
export interface StreamPlan {
  /** The file system through which the ranges are opened. */
  readonly fs: FileSystem
  /** The requested offset. */
  readonly offset: bigint
  /**
   * The base offset of the first batch, which holds `offset`. It equals `offset` if there are no
   * bytes.
   */
  readonly firstOffset: bigint
  /** The log end offset, exclusive. */
  readonly logEndOffset: bigint
  /** The base offset of the segment in which `maxBytes` ends the stream, if it does. */
  readonly lastSegment?: bigint | undefined
  readonly ranges: readonly StreamRange[]
  readonly bytes: number
  /**
   * The reason why the stream ends early: damage, or an incomplete last batch, which is not damage
   * while a process writes the log.
   */
  readonly end?: EarlyEnd
  readonly close: () => void
}

export interface StreamSelection {
  readonly offset?: bigint | 'earliest' | 'latest' | undefined
  /** The limit on the bytes. As in a fetch, it may cut the last batch, but not the first. */
  readonly maxBytes?: number | undefined
  /** The base offset of the only segment to send. */
  readonly segment?: bigint | undefined
  /** Receives a note if a broker deleted the partition before the stream began. */
  readonly onNote?: ((text: string) => void) | undefined
}

/**
 * Plans to send a partition's batches unchanged, from the one that holds an offset to the log end.
 * Only some batch headers at the start and the end of each segment are read, because the receiver
 * checks the checksums.
 *
 * Throws NotAPartitionError for a directory without segments, and OffsetOutOfRangeError for a start
 * below the log start offset or above the log end offset.
 */
export function planStream(partition: PartitionPath, selection: StreamSelection = {}): StreamPlan {
  let close = (): void => undefined
  // This runs again if a broker changes the partition meanwhile, so it first releases the files of
  // the earlier plan. `seeLogs` records the status of all logs, so that a later replacement or
  // truncation is noticed.
  const planAndPin = (listed: ListedPartition): StreamPlan => {
    close()
    const { fs } = listed
    fs.seeLogs()
    const plan = planOnce(listed, selection)
    close = () => fs.release(plan)
    fs.pin(
      plan,
      plan.ranges.map(({ path }) => basename(path)),
    )
    const { path = '', position = 0, length = 0 } = plan.ranges.at(-1) ?? {}
    // The active segment may change beyond the planned bytes, as when its preallocated space is
    // trimmed.
    if (basename(path) === fs.logNames.at(-1)) fs.needOnly(basename(path), position + length)
    return { ...plan, close }
  }
  try {
    return onListing(partition, planAndPin, ({ end }) => end?.error.message)
  } catch (error) {
    close()
    if (!(error instanceof PartitionDeletedError)) throw error
    selection.onNote?.(error.message)
    return {
      fs: partition.fs,
      offset: 0n,
      firstOffset: 0n,
      logEndOffset: 0n,
      ranges: [],
      bytes: 0,
      close,
    }
  }
}

/**
 * Returns the offset after the last whole batch of a stream that `maxBytes` ends, or undefined for
 * any other stream. It reads the batch headers of the last range.
 */
export function cutOffsetOf({ fs, ranges, lastSegment }: StreamPlan): bigint | undefined {
  const last = ranges.at(-1)
  if (lastSegment === undefined || last === undefined) return lastSegment
  let [endOffset, bytesLeft] = [last.offset, last.length]
  for (const batch of uncheckedHeaders(fs, last.path, () => last.position)) {
    if ((bytesLeft -= batch.sizeInBytes) < 0) break
    endOffset = batch.lastOffset + 1n
  }
  return endOffset
}

function planOnce(
  partition: ListedPartition,
  { segment, maxBytes, offset: requested }: StreamSelection,
): Omit<StreamPlan, 'close'> {
  const { fs, dir } = partition
  requireSegment(partition, segment)
  const reader = new ListingReader(partition, { logStartOffset: storedStartOf(partition), segment })
  const { logEndOffset } = reader
  const offset = startOffset(reader, requested)
  const context = readOnlyContext(fs, dir)
  const emptyPlan = { fs, offset, firstOffset: offset, logEndOffset, ranges: [], bytes: 0 }
  const start = firstBatch(context, offset, segment)
  // There is nothing to send, but the plan still says whether the log ends in damage or inside a
  // batch.
  if (start === undefined || offset >= logEndOffset) {
    return {
      ...emptyPlan,
      ...endOf(context, segment ?? segmentBases(context.fs, context.dir).at(-1)),
    }
  }
  // Damage or an incomplete batch comes before the first batch to send.
  if ('end' in start) return { ...emptyPlan, end: start.end }

  const limit = maxBytes === undefined ? Infinity : Math.max(maxBytes, start.sizeInBytes)
  const ranges: StreamRange[] = []
  let bytes = 0
  let end: StreamPlan['end']
  let lastSegment: bigint | undefined
  const bases = segmentBases(context.fs, context.dir)
  for (const base of bases) {
    if (base < start.segment || (segment !== undefined && base !== segment)) continue
    const position = base === start.segment ? start.position : 0
    const valid = validEnd(context, base, base === bases.at(-1))
    const length = Math.max(Math.min(valid.position - position, limit - bytes), 0)
    if (length > 0)
      ranges.push({ path: valid.path, position, length, offset: highest(base, offset) })
    bytes += length
    // Damage beyond the limit does not concern the stream.
    if (bytes >= limit) {
      lastSegment = base
      break
    }
    if (valid.end === undefined) continue
    end = valid.end
    break
  }
  const { firstOffset } = start
  return {
    fs,
    offset,
    firstOffset,
    logEndOffset,
    ranges,
    bytes,
    lastSegment,
    ...(end !== undefined && { end }),
  }
}

/**
 * Returns the single log that a source names. Throws InvalidArgumentError if it names several, and
 * NotAPartitionError for a path that holds no batches.
 */
export function streamTargetOf(source: Source): NamedLog {
  const logs = source.wholeLogs()
  const [only] = logs
  // A log directory is refused even if it has a single partition, unless the user has selected a
  // topic or picked the segment files.
  const isOne = !source.isList || source.topic !== undefined || only?.partition.isChosen === true
  if (only !== undefined && logs.length === 1 && isOne) return only
  const [file = ''] = source.paths
  const what =
    source.topic === undefined && source.paths.length === 1
      ? `${file} is a log directory`
      : `${logs.length} partitions are named`
  throw new InvalidArgumentError(`${what}; stream needs one partition directory`, {
    file,
    hint: 'choose one with --topic NAME --partition N',
  })
}

/**
 * Returns a note if the log ends inside a batch that is being written, or in preallocated space,
 * and undefined if it ends with a whole batch. Call it after the planned bytes were sent.
 *
 * Throws CorruptBatchError if the log is damaged where the stream ends.
 */
export function tornTailOf({ end }: StreamPlan, partition: PartitionPath): string | undefined {
  if (end === undefined) return undefined
  const { fs, dir, logDir } = partition
  const { error, kind } = end
  const space = findUnusedSpace(partition, error)
  if (space !== undefined) return space.note
  if (kind === 'damage' || !hasLiveWriter(fs, dir, logDir)) throw error
  return `the log ends inside a batch, which is being written: ${error.file ?? ''}, byte ${error.position ?? 0}`
}

function startOffset(
  reader: ListingReader,
  requested: StreamSelection['offset'] = 'earliest',
): bigint {
  const { logStartOffset, logEndOffset } = reader
  if (requested === 'earliest') return logStartOffset
  if (requested === 'latest') return logEndOffset
  if (requested >= logStartOffset && requested <= logEndOffset) return requested
  throw new OffsetOutOfRangeError(
    `offset ${requested} is outside the log, which begins at ${logStartOffset} and ends at ${logEndOffset}`,
    {
      file: reader.dir,
      offset: requested,
      hint: '--offset earliest and --offset latest are always valid',
    },
  )
}

/**
 * Finds the batch that holds an offset, or the first one after it. Returns `end` if damage comes
 * first, and undefined if there is no such batch.
 */
function firstBatch(
  context: SegmentContext,
  offset: bigint,
  segment: bigint | undefined,
):
  | {
      readonly segment: bigint
      readonly position: number
      readonly firstOffset: bigint
      readonly sizeInBytes: number
    }
  | { readonly end: EarlyEnd }
  | undefined {
  const walker = new PartitionWalk(context, {
    read: 'headers',
    startOffset: offset,
    ...(segment !== undefined && { fromSegment: segment }),
  })
  try {
    const event = walker.next()
    if (event?.kind === 'damage' || event?.kind === 'tail') return { end: event }
    if (event?.kind !== 'batch') return undefined
    const { batch, position } = event
    const base = segmentBases(context.fs, context.dir).find(
      (each) => logFileName(each) === event.segment,
    )
    if (base === undefined || (segment !== undefined && base !== segment)) return undefined
    return {
      segment: base,
      position,
      firstOffset: batch.baseOffset,
      sizeInBytes: batch.sizeInBytes,
    }
  } finally {
    walker.close()
  }
}

function endOf(context: SegmentContext, base: bigint | undefined): { readonly end?: EarlyEnd } {
  if (base === undefined) return {}
  const { end } = validEnd(context, base, base === segmentBases(context.fs, context.dir).at(-1))
  return end === undefined ? {} : { end }
}

/**
 * Returns the position at which a segment's last whole batch ends, and as `end` the damage or
 * incomplete batch that follows it.
 */
function validEnd(
  context: SegmentContext,
  base: bigint,
  isLast: boolean,
): { readonly path: string; readonly position: number; readonly end?: EarlyEnd } {
  const segment = LogSegment.open(context, base)
  const { path } = segment.file
  try {
    const end = findSegmentEnd(segment, { read: 'headers', isLast }).early
    if (end === undefined) return { path, position: segment.size }
    return { path, position: end.error.position ?? 0, end }
  } finally {
    segment.closeHandles()
  }
}
