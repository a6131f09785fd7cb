/**
 * The figures of the `stats` command, and the code that accumulates them from the records of one
 * segment at a time.
 */
import type { KafkatsError } from '../../base/errors.ts'
import { COMPRESSION_TYPES, type CompressionType } from '../../records/compression.ts'
import { LegacyBatch } from '../../records/legacy-message.ts'
import { PayloadBuffer } from '../../records/payload-buffer.ts'
import { RecordBatch } from '../../records/record-batch.ts'
import {
  LEGACY_HEADER_V0_BYTES,
  LEGACY_HEADER_V1_BYTES,
  PRODUCER_ID_POSITION,
  RECORD_BATCH_OVERHEAD,
} from '../../records/layout.ts'
import { RecordCursor } from '../../records/record.ts'
import type { Batch } from '../../records/batch.ts'
import type { FileSystem } from '../../storage/index.ts'
import { walkSegmentAt } from '../summary/walk-segment-at.ts'
import { DistinctCounter, type DistinctCount, type DistinctState } from './distinct-counter.ts'
import { FrequentKeys, type FrequentKey, type FrequentKeyCounts } from './frequent-keys.ts'
import {
  addRate,
  mergeRate,
  newRate,
  rateStats,
  type RateStats,
  type RateSums,
} from '../summary/record-rate.ts'
import {
  addSize,
  mergeSizes,
  newSizes,
  sizeStats,
  type SizeStats,
  type SizeSums,
} from './size-histogram.ts'
import type { RowName } from '../summary/row-names.ts'

/** The size of the two length fields, for the key and the value, in a message of magic 0 or 1. */
const LEGACY_LENGTHS_BYTES = 8
const SMALL_PAYLOAD_BYTES = 256 * 1024

/** The batches of one codec. */
export interface CodecShare {
  readonly batches: number
  readonly records: number
  /** The size of the records as they are on disk. */
  readonly bytes: number
  readonly uncompressedBytes: number
  /** The uncompressed size divided by the compressed size. */
  readonly ratio: number
}

/** A partition, as `stats --json` prints it. */
export interface PartitionStats extends RowName {
  readonly segments: number
  /** The size of the `.log` files, without preallocated space. */
  readonly bytes: number
  readonly batches: number
  /** The number of records, without control records, which are counted separately. */
  readonly records: number
  readonly controlRecords: number
  /**
   * The earliest timestamp of the records. This and `lastTimestamp` are null if no record has one.
   */
  readonly firstTimestamp: bigint | null
  readonly lastTimestamp: bigint | null
  /** The records over time, by the largest timestamp of their batches. Null if no batch has one. */
  readonly rate: RateStats | null
  readonly batchBytes: SizeStats | null
  /** The sizes of the encoded records, uncompressed. */
  readonly recordBytes: SizeStats | null
  readonly keyBytes: SizeStats | null
  readonly valueBytes: SizeStats | null
  /** The part of `recordBytes` that the records' headers take. */
  readonly headerBytes: number
  readonly nullKeys: number
  readonly nullValues: number
  /** The number of distinct keys that are not null. */
  readonly keys: DistinctCount
  /** The most frequent keys, at most ten. Empty if each key occurs once. */
  readonly frequentKeys: readonly FrequentKey[]
  /** The number of distinct producer ids. */
  readonly producers: DistinctCount
  readonly compression: Readonly<Partial<Record<CompressionType, CodecShare>>>
}

export type SummedStats = Omit<PartitionStats, keyof RowName>

interface CodecSums {
  batches: number
  records: number
  bytes: number
  uncompressedBytes: number
}

/**
 * The running totals of one or more segments. The totals of a worker thread can be merged into
 * them.
 */
export class StatsSums {
  segments = 0
  bytes = 0
  batches = 0
  records = 0
  controlRecords = 0
  headerBytes = 0
  nullKeys = 0
  nullValues = 0
  firstTimestamp: bigint | null = null
  lastTimestamp: bigint | null = null
  /** The last offset of the segment that was added last, or null if that is empty. */
  lastOffset: bigint | null = null
  readonly rate = newRate()
  readonly batchBytes = newSizes()
  readonly recordBytes = newSizes()
  readonly keyBytes = newSizes()
  readonly valueBytes = newSizes()
  readonly keys = new DistinctCounter()
  readonly frequentKeys = new FrequentKeys()
  readonly producers = new DistinctCounter()
  readonly codecs = new Map<CompressionType, CodecSums>()
  readonly #countsKeys: boolean
  /**
   * The frequent keys of the current segment. A worker counts each segment separately, so the
   * command's thread does too. Otherwise the result would depend on which thread has read a
   * segment.
   */
  #segmentKeys = new FrequentKeys()

  constructor(countsKeys: boolean) {
    this.#countsKeys = countsKeys
  }

  addKey(bytes: Buffer, start: number, end: number): void {
    addSize(this.keyBytes, end - start)
    if (this.#countsKeys) this.#segmentKeys.add(this.keys.add(bytes, start, end), bytes, start, end)
  }

  endSegment(bytes: number): void {
    this.segments++
    this.bytes += bytes
    this.frequentKeys.merge(this.#segmentKeys.state())
    this.#segmentKeys = new FrequentKeys()
  }

  codec(type: CompressionType): CodecSums {
    let sums = this.codecs.get(type)
    if (sums === undefined) {
      this.codecs.set(type, (sums = { batches: 0, records: 0, bytes: 0, uncompressedBytes: 0 }))
    }
    return sums
  }

  addTimestamps(first: bigint, last: bigint): void {
    if (first >= 0n && (this.firstTimestamp === null || first < this.firstTimestamp)) {
      this.firstTimestamp = first
    }
    if (last >= 0n && (this.lastTimestamp === null || last > this.lastTimestamp)) {
      this.lastTimestamp = last
    }
  }

  merge(other: StatsState): void {
    const { counts, sizes } = other
    this.segments += counts.segments
    this.bytes += counts.bytes
    this.batches += counts.batches
    this.records += counts.records
    this.controlRecords += counts.controlRecords
    this.headerBytes += other.headerBytes
    this.nullKeys += counts.nullKeys
    this.nullValues += counts.nullValues
    this.lastOffset = other.lastOffset
    this.addTimestamps(other.firstTimestamp ?? -1n, other.lastTimestamp ?? -1n)
    mergeRate(this.rate, other.rate)
    mergeSizes(this.batchBytes, sizes.batchBytes)
    mergeSizes(this.recordBytes, sizes.recordBytes)
    mergeSizes(this.keyBytes, sizes.keyBytes)
    mergeSizes(this.valueBytes, sizes.valueBytes)
    this.keys.merge(other.keys)
    this.frequentKeys.merge(other.frequentKeys)
    this.producers.merge(other.producers)
    for (const [type, from] of other.codecs) {
      const into = this.codec(type)
      into.batches += from.batches
      into.records += from.records
      into.bytes += from.bytes
      into.uncompressedBytes += from.uncompressedBytes
    }
  }

  /** Returns the totals as plain data, for another thread. */
  state(): StatsState {
    const { segments, bytes, batches, records, controlRecords, nullKeys, nullValues } = this
    const { batchBytes, recordBytes, keyBytes, valueBytes } = this
    return {
      counts: { segments, bytes, batches, records, controlRecords, nullKeys, nullValues },
      firstTimestamp: this.firstTimestamp,
      lastTimestamp: this.lastTimestamp,
      lastOffset: this.lastOffset,
      headerBytes: this.headerBytes,
      rate: this.rate,
      sizes: { batchBytes, recordBytes, keyBytes, valueBytes },
      keys: this.keys.state(),
      frequentKeys: this.frequentKeys.state(),
      producers: this.producers.state(),
      codecs: [...this.codecs],
    }
  }

  result(): SummedStats {
    const { counts, sizes } = this.state()
    const { segments, bytes, batches, records, controlRecords, nullKeys, nullValues } = counts
    const compression: Partial<Record<CompressionType, CodecShare>> = {}
    for (const type of COMPRESSION_TYPES) {
      const sums = this.codecs.get(type)
      if (sums === undefined) continue
      compression[type] = { ...sums, ratio: ratioOf(sums) }
    }
    return {
      segments,
      bytes,
      batches,
      records,
      controlRecords,
      firstTimestamp: this.firstTimestamp,
      lastTimestamp: this.lastTimestamp,
      rate: rateStats(this.rate),
      batchBytes: sizeStats(sizes.batchBytes),
      recordBytes: sizeStats(sizes.recordBytes),
      keyBytes: sizeStats(sizes.keyBytes),
      valueBytes: sizeStats(sizes.valueBytes),
      headerBytes: this.headerBytes,
      nullKeys,
      nullValues,
      keys: this.keys.result(),
      frequentKeys: this.frequentKeys.result(),
      producers: this.producers.result(),
      compression,
    }
  }
}

/** Returns the uncompressed size divided by the compressed size, rounded to two decimals. */
export function ratioOf({
  bytes,
  uncompressedBytes,
}: Pick<CodecShare, 'bytes' | 'uncompressedBytes'>): number {
  return bytes === 0 ? 1 : Math.round((uncompressedBytes / bytes) * 100) / 100
}

export interface StatsState {
  readonly counts: Readonly<
    Record<
      'segments' | 'bytes' | 'batches' | 'records' | 'controlRecords' | 'nullKeys' | 'nullValues',
      number
    >
  >
  readonly lastOffset: bigint | null
  readonly firstTimestamp: bigint | null
  readonly lastTimestamp: bigint | null
  readonly headerBytes: number
  readonly rate: RateSums
  readonly sizes: Readonly<
    Record<'batchBytes' | 'recordBytes' | 'keyBytes' | 'valueBytes', SizeSums>
  >
  readonly keys: DistinctState
  readonly frequentKeys: FrequentKeyCounts
  readonly producers: DistinctState
  readonly codecs: readonly (readonly [CompressionType, CodecSums])[]
}

/**
 * Decodes every record of one `.log` file, and adds it to `sums`. Checksums are checked, and damage
 * ends the walk and is returned. Yields the number of bytes read so far.
 */
export function* segmentSums(
  fileSystem: FileSystem,
  path: string,
  sums: StatsSums,
): Generator<number, KafkatsError | undefined, void> {
  sums.lastOffset = null
  const { size, damage } = yield* walkSegmentAt(fileSystem, path, 'checked', (at) =>
    addBatch(sums, at.whole(at.batch)),
  )
  sums.endSegment(size)
  return damage
}

function addBatch(sums: StatsSums, batch: Batch): void {
  const before = sums.records
  const codec = sums.codec(batch.compressionType)
  if (batch instanceof RecordBatch) {
    const payload = payloadOf(batch)
    addRecords(sums, batch, payload)
    codec.bytes += batch.sizeInBytes - RECORD_BATCH_OVERHEAD
    codec.uncompressedBytes += payload.length
    if (batch.hasProducerId) {
      sums.producers.add(batch.buffer, PRODUCER_ID_POSITION, PRODUCER_ID_POSITION + 8)
    }
  } else if (batch instanceof LegacyBatch) {
    const uncompressed = addLegacyRecords(sums, batch)
    const bytes = batch.isCompressed ? (batch.fields().value?.length ?? 0) : batch.sizeInBytes
    codec.bytes += bytes
    codec.uncompressedBytes += batch.isCompressed ? uncompressed : bytes
  }
  sums.batches++
  sums.lastOffset = batch.lastOffset
  if (!batch.isControl) addRate(sums.rate, batch.maxTimestamp, sums.records - before)
  addSize(sums.batchBytes, batch.sizeInBytes)
  codec.batches++
  codec.records += sums.records - before
}

let smallPayloads: PayloadBuffer | undefined

/** Returns a batch's uncompressed records, which are valid until the next call. */
function payloadOf(batch: RecordBatch): Buffer {
  // An empty batch has nothing to decompress, whatever codec it names.
  if (batch.count === 0) return Buffer.alloc(0)
  const type = batch.compressionType
  // lz4 and zstd use a reused buffer, because setting up their general decoder costs more than a
  // small batch itself.
  if (type !== 'lz4' && type !== 'zstd') return batch.payload()
  const buffer = (smallPayloads ??= new PayloadBuffer(SMALL_PAYLOAD_BYTES))
  buffer.clear()
  return buffer.add(batch) ? buffer.bytes.subarray(0, buffer.length) : batch.payload()
}

function addRecords(sums: StatsSums, batch: RecordBatch, payload: Buffer): void {
  const { count, isControl, baseTimestamp } = batch
  if (count === 0) return
  const cursor = new RecordCursor(payload, count, batch.place)
  let minTimestampDelta = 0
  let recordEnd = 0
  while (cursor.next()) {
    if (isControl) {
      sums.controlRecords++
      continue
    }
    addSize(sums.recordBytes, cursor.sizeInBytes)
    recordEnd += cursor.sizeInBytes
    sums.headerBytes += recordEnd - cursor.headersStart
    if (cursor.timestampDelta < minTimestampDelta) minTimestampDelta = cursor.timestampDelta
    const { keyStart, keyLength, valueLength } = cursor
    if (keyLength < 0) sums.nullKeys++
    else sums.addKey(payload, keyStart, keyStart + keyLength)
    if (valueLength < 0) sums.nullValues++
    else addSize(sums.valueBytes, valueLength)
  }
  if (isControl) return
  sums.records += count
  const { maxTimestamp } = batch
  const isAppendTime = batch.timestampType === 'LogAppendTime'
  const first = baseTimestamp < 0n ? baseTimestamp : baseTimestamp + BigInt(minTimestampDelta)
  // The base timestamp is not a record's time with LogAppendTime, or once the cleaner has put the
  // delete horizon there. The largest timestamp then stands in for the earliest.
  sums.addTimestamps(isAppendTime || batch.hasDeleteHorizon ? maxTimestamp : first, maxTimestamp)
}

/** Adds the messages of a batch of magic 0 or 1, and returns their uncompressed size. */
function addLegacyRecords(sums: StatsSums, batch: LegacyBatch): number {
  const header = batch.magic === 0 ? LEGACY_HEADER_V0_BYTES : LEGACY_HEADER_V1_BYTES
  let bytes = 0
  for (const { key, value, timestamp } of batch.records()) {
    const size = header + LEGACY_LENGTHS_BYTES + (key?.length ?? 0) + (value?.length ?? 0)
    bytes += size
    sums.records++
    addSize(sums.recordBytes, size)
    if (key === null) sums.nullKeys++
    else sums.addKey(key, 0, key.length)
    if (value === null) sums.nullValues++
    else addSize(sums.valueBytes, value.length)
    sums.addTimestamps(timestamp, timestamp)
  }
  return bytes
}
