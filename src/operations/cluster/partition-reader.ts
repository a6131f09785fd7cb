import { CorruptBatchError, OffsetOutOfRangeError } from '../../errors.ts'
import type { ReadEvent, SelectedBatch, SourcePass } from '../read/record-pass.ts'
import type { RecordSource, SourceSelection } from '../read/record-source.ts'
import { selectedRecords } from '../read/selected-records.ts'
import { mayBeInTime } from '../read/time-range.ts'
import type { Batch } from '../../records/batch.ts'
import { BatchFetcher, type OffsetRange } from '../../client/batch-fetcher.ts'
import type { Cluster } from '../../client/cluster.ts'
import {
  EARLIEST,
  LATEST,
  partitionsOfTopic,
  type Isolation,
  type TopicPartition,
} from '../../client/topic-partition.ts'

/**
 * The partitions of a topic as sources of records.
 *
 * @param partition only this one
 */
export async function topicSources(
  cluster: Cluster,
  topic: string,
  partition?: number,
): Promise<RecordSource[]> {
  const partitions = await partitionsOfTopic(cluster, topic, { partition })
  return partitions.map((each) => ({
    name: each.name,
    topic,
    partition: each.partition,
    open: (selection) => PartitionReader.open(each, selection),
    isBeingWritten: () => false,
    sizeInBytes: undefined,
  }))
}

/** Reads a partition of a cluster with the selection, and in the order and form, of a directory that is read. */
export class PartitionReader implements SourcePass {
  readonly #batches: BatchFetcher
  readonly #range: OffsetRange
  readonly #selection: SourceSelection
  #skipped: ReadEvent | undefined
  #isDone = false

  private constructor(from: TopicPartition, range: OffsetRange, selection: SourceSelection) {
    this.#range = range
    this.#selection = selection
    this.#batches = new BatchFetcher(from, range, isolationOf(selection))
  }

  /** Throws OffsetOutOfRangeError for a start outside log start .. high watermark. */
  static async open(from: TopicPartition, selection: SourceSelection): Promise<PartitionReader> {
    const range = await rangeOf(from, selection)
    const last = selection.last
    const startOffset =
      last === undefined ? range.startOffset : await startOfLast(from, range, last, selection)
    const endOffset = selection.follow === true ? selection.endOffset : range.endOffset
    return new PartitionReader(from, { startOffset, endOffset }, selection)
  }

  get isDone(): boolean {
    return this.#isDone
  }

  async next(): Promise<ReadEvent | undefined> {
    if (this.#skipped !== undefined) {
      const event = this.#skipped
      this.#skipped = undefined
      return event
    }
    while (!this.#isDone) {
      const found = await this.#batches.next()
      if (found === undefined) {
        this.#isDone = this.#batches.isAtEnd
        return undefined
      }
      const { batch, isAborted, error } = found
      if (error !== undefined) return this.#damage(batch, error)
      if (batch.isControl && this.#selection.control !== true) continue
      if (isAborted || this.#selection.filter?.acceptsHeader(batch) === false) continue
      if (!mayBeInTime(batch, this.#selection)) continue
      try {
        batch.ensureValid()
      } catch (error) {
        if (!(error instanceof CorruptBatchError)) throw error
        return this.#damage(batch, error)
      }
      return this.#selected(batch)
    }
    return undefined
  }

  #damage(batch: Batch, error: CorruptBatchError): ReadEvent {
    const { name } = this.#batches
    this.#skipped = { kind: 'skipped', file: name, position: 0, bytes: batch.sizeInBytes }
    return { kind: 'damage', error }
  }

  #selected(batch: Batch): SelectedBatch {
    return {
      kind: 'batch',
      batch,
      segment: this.#batches.name,
      position: 0,
      // A broker names aborted transactions only to those who leave them out.
      isCommitted: isolationOf(this.#selection) === 'read_committed' ? () => true : undefined,
      records: () =>
        selectedRecords(batch, {
          ...this.#selection,
          ...this.#range,
          onEnd: () => (this.#isDone = true),
        }),
    }
  }

  refresh(): void {
    // Every fetch asks the broker.
  }

  close(): void {
    this.#isDone = true
  }
}

function isolationOf({ isolation }: SourceSelection): Isolation {
  return isolation ?? 'read_uncommitted'
}

async function rangeOf(from: TopicPartition, selection: SourceSelection): Promise<OffsetRange> {
  const { startAt, startTimestamp, endOffset } = selection
  const logStartOffset = (await from.offsetFor(EARLIEST)) ?? 0n
  const highWatermark = (await from.offsetFor(LATEST)) ?? logStartOffset
  const isolation = isolationOf(selection)
  const end =
    isolation === 'read_committed'
      ? ((await from.offsetFor(LATEST, isolation)) ?? logStartOffset)
      : highWatermark
  let startOffset = logStartOffset
  if (typeof startAt === 'bigint') {
    if (startAt < logStartOffset || startAt > highWatermark) {
      throw new OffsetOutOfRangeError(
        `offset ${startAt} is outside ${from.name}, which begins at ${logStartOffset} and ends at ${highWatermark}`,
        { offset: startAt, hint: '--offset earliest and --offset latest are always valid' },
      )
    }
    startOffset = startAt
  } else if (startAt === 'latest') startOffset = highWatermark
  // Below zero are the names of start and end.
  else if (startAt === undefined && startTimestamp !== undefined && startTimestamp >= 0n) {
    startOffset = await startOfTime(from, startTimestamp, { logStartOffset, highWatermark })
  }
  return { startOffset, endOffset: endOffset === undefined || endOffset > end ? end : endOffset }
}

/**
 * An offset before which all records are older. A broker looks for a time in the first segment that reaches it, and in no other;
 * there the record may have been deleted. So that it finds none counts only if no segment reaches the time.
 */
async function startOfTime(
  from: TopicPartition,
  timestamp: bigint,
  log: { readonly logStartOffset: bigint; readonly highWatermark: bigint },
): Promise<bigint> {
  const found = await from.offsetFor(timestamp)
  if (found !== undefined) return found
  const largest = await from.largestTimestamp()
  return largest !== undefined && largest < timestamp ? log.highWatermark : log.logStartOffset
}

/** The offset at which the last records of a range begin. Offsets have gaps, so ever larger pieces of its end are counted. */
async function startOfLast(
  from: TopicPartition,
  { startOffset: logStartOffset, endOffset = logStartOffset }: OffsetRange,
  last: number,
  selection: SourceSelection,
): Promise<bigint> {
  if (last === 0) return endOffset
  let size = BigInt(last)
  let missing = last
  for (let end = endOffset; end > logStartOffset; size *= 2n) {
    const start = end - size > logStartOffset ? end - size : logStartOffset
    const range = { startOffset: start, endOffset: end }
    const count = await countRecords(from, range, selection)
    if (count >= missing) return offsetOfRecord(from, range, selection, count - missing)
    missing -= count
    end = start
  }
  return logStartOffset
}

async function* offsetsIn(
  from: TopicPartition,
  range: OffsetRange,
  selection: SourceSelection,
): AsyncGenerator<bigint, void, void> {
  const { isolation, control, maxDecompressedBytes } = selection
  const reader = await PartitionReader.open(from, {
    startAt: range.startOffset,
    endOffset: range.endOffset,
    isolation,
    control,
    maxDecompressedBytes,
  })
  for (let event = await reader.next(); event !== undefined; event = await reader.next()) {
    if (event.kind !== 'batch') continue
    for (const { offset } of event.records()) yield offset
  }
}

async function countRecords(
  from: TopicPartition,
  range: OffsetRange,
  selection: SourceSelection,
): Promise<number> {
  let count = 0
  for await (const offset of offsetsIn(from, range, selection)) {
    if (offset >= range.startOffset) count++
  }
  return count
}

async function offsetOfRecord(
  from: TopicPartition,
  range: OffsetRange,
  selection: SourceSelection,
  index: number,
): Promise<bigint> {
  let left = index
  for await (const offset of offsetsIn(from, range, selection)) {
    if (left-- === 0) return offset
  }
  return range.startOffset
}
