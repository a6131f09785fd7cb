/**
 * Sums up one segment from its batch headers, for the commands `segments`, `info` and `report`. The
 * `stats` command, which decodes every record, has sums of its own.
 */
import { basename } from 'node:path'
import { closeAfter } from '../../base/close-after.ts'
import type { KafkatsError } from '../../base/errors.ts'
import type { Batch } from '../../records/batch.ts'
import { COMPRESSION_TYPES, decompress, type CompressionType } from '../../records/compression.ts'
import { LegacyBatch } from '../../records/legacy-message.ts'
import { RecordBatch } from '../../records/record-batch.ts'
import {
  LEGACY_HEADER_V0_BYTES,
  LEGACY_HEADER_V1_BYTES,
  RECORD_BATCH_OVERHEAD,
} from '../../records/layout.ts'
import {
  ABORTED_TXN_BYTES,
  type FileSystem,
  type LogWalk,
  OFFSET_INDEX_ENTRY_BYTES,
  TIME_INDEX_ENTRY_BYTES,
} from '../../storage/index.ts'
import type { SegmentPaths } from '../../sources/locate/files/segment-paths.ts'
import { walkSegmentAt } from './walk-segment-at.ts'
import { IndexEntries } from '../verify/entry-reader.ts'
import { firstTimestampOf } from './record-count.ts'

/**
 * The maximum number of compressed bytes, for each segment and codec, that are decompressed to
 * estimate the ratio.
 */
const MAX_SAMPLED_BYTES = 32 * 1024 * 1024

/** The batches of one codec in a segment. */
export interface CodecStats {
  readonly batches: number
  /** The bytes as they are on disk, without the batches' headers. */
  readonly bytes: number
  /**
   * The uncompressed size divided by the compressed size, for the first 32 MiB. Null if nothing
   * could be decompressed.
   */
  readonly ratio: number | null
}

/** One segment, as `segments --json` prints it. */
export interface SegmentStats {
  readonly baseOffset: bigint
  /** The last offset. This and the timestamps are null in a segment without batches. */
  readonly lastOffset: bigint | null
  /** The name of the `.log` file. */
  readonly file: string
  /** The size of the `.log` file in bytes, without preallocated space. */
  readonly size: number
  readonly batches: number
  readonly records: number
  /** The timestamp of the first record. */
  readonly firstTimestamp: bigint | null
  /** The largest timestamp. */
  readonly lastTimestamp: bigint | null
  readonly compression: Readonly<Partial<Record<CompressionType, CodecStats>>>
  readonly indexEntries: number
  readonly timeIndexEntries: number
  readonly txnIndexEntries: number
}

/** The result of a walk over one segment, with the damage that ended it early. */
export interface SegmentWalk {
  readonly stats: SegmentStats
  readonly error: KafkatsError | undefined
}

interface CodecSums {
  batches: number
  bytes: number
  sampled: number
  uncompressed: number
}

/**
 * Receives each batch, which is valid only until the call returns, and the number of its records.
 */
export type OnCountedBatch = (batch: Batch, records: number) => void

/**
 * Sums up a segment from the headers of its batches, and yields the number of bytes read so far.
 * Damage ends the walk, and is returned as `error`.
 */
export function* segmentStats(
  fileSystem: FileSystem,
  files: SegmentPaths,
  onBatch?: OnCountedBatch,
): Generator<number, SegmentWalk, void> {
  const sums = new SegmentSums(files.baseOffset, onBatch)
  const { size, damage: error } = yield* walkSegmentAt(fileSystem, files.log, 'headers', (at) =>
    sums.add(at.batch, at),
  )
  return { stats: sums.stats(fileSystem, files, size), error }
}

/** Sums up the batches of one segment, in the order of the file. */
export class SegmentSums {
  readonly #baseOffset: bigint
  readonly #onBatch: OnCountedBatch | undefined
  readonly #codecs = new Map<CompressionType, CodecSums>()
  #batches = 0
  #records = 0
  #lastOffset: bigint | null = null
  #firstTimestamp: bigint | null = null
  #lastTimestamp: bigint | null = null

  constructor(baseOffset: bigint, onBatch?: OnCountedBatch) {
    this.#baseOffset = baseOffset
    this.#onBatch = onBatch
  }

  add(batch: Batch, reader: Pick<LogWalk, 'whole'>): void {
    const { lastOffset, maxTimestamp } = batch
    this.#batches++
    // A compressed message of magic 0 or 1 has no count, so the offsets must show how many records
    // it has.
    const count = batch.count ?? Number(lastOffset - (this.#lastOffset ?? this.#baseOffset - 1n))
    if (!batch.isControl) this.#records += count
    this.#onBatch?.(batch, count)
    this.#firstTimestamp ??= firstTimestampOf(reader.whole(batch))
    if (this.#lastTimestamp === null || maxTimestamp > this.#lastTimestamp)
      this.#lastTimestamp = maxTimestamp
    this.#lastOffset = lastOffset
    addCodec(this.#codecs, batch, reader)
  }

  stats(fileSystem: FileSystem, files: SegmentPaths, size: number): SegmentStats {
    return {
      baseOffset: this.#baseOffset,
      lastOffset: this.#lastOffset,
      file: basename(files.log),
      size,
      batches: this.#batches,
      records: this.#records,
      firstTimestamp: this.#firstTimestamp,
      lastTimestamp: this.#lastTimestamp,
      compression: codecStats(this.#codecs),
      indexEntries: countEntries(fileSystem, files.offsetIndex, OFFSET_INDEX_ENTRY_BYTES),
      timeIndexEntries: countEntries(fileSystem, files.timeIndex, TIME_INDEX_ENTRY_BYTES),
      txnIndexEntries: countEntries(fileSystem, files.txnIndex, ABORTED_TXN_BYTES),
    }
  }
}

function addCodec(
  codecs: Map<CompressionType, CodecSums>,
  batch: Batch,
  at: Pick<LogWalk, 'whole'>,
): void {
  const type = batch.compressionType
  let sums = codecs.get(type)
  if (sums === undefined) {
    sums = { batches: 0, bytes: 0, sampled: 0, uncompressed: 0 }
    codecs.set(type, sums)
  }
  sums.batches++
  sums.bytes += batch.sizeInBytes - headerBytes(batch)
  // An empty batch has nothing to decompress, whatever codec it names.
  if (batch.count === 0) return
  if (type === 'none' || sums.sampled + batch.sizeInBytes > MAX_SAMPLED_BYTES) return
  const whole = at.whole(batch)
  const compressed =
    whole instanceof RecordBatch
      ? whole.buffer.subarray(RECORD_BATCH_OVERHEAD, whole.sizeInBytes)
      : whole instanceof LegacyBatch
        ? whole.fields().value
        : null
  if (compressed === null) return
  sums.sampled += compressed.length
  sums.uncompressed += decompress(type, compressed, {
    magic: whole.magic,
    place: whole.place,
  }).length
}

function codecStats(
  codecs: ReadonlyMap<CompressionType, CodecSums>,
): Partial<Record<CompressionType, CodecStats>> {
  const stats: Partial<Record<CompressionType, CodecStats>> = {}
  for (const type of COMPRESSION_TYPES) {
    const sums = codecs.get(type)
    if (sums === undefined) continue
    const { batches, bytes, sampled, uncompressed } = sums
    const ratio = sampled === 0 ? null : Math.round((uncompressed / sampled) * 100) / 100
    stats[type] = { batches, bytes, ratio: type === 'none' ? 1 : ratio }
  }
  return stats
}

/**
 * Counts the entries of an index, without the space that a running writer has preallocated. Returns
 * 0 if the file is missing.
 */
function countEntries(fileSystem: FileSystem, path: string, entryBytes: number): number {
  if (!fileSystem.exists(path)) return 0
  return closeAfter(fileSystem.open(path, 'read'), (file) => {
    return new IndexEntries(file, entryBytes, file.size(), {
      mayBeZero: entryBytes === TIME_INDEX_ENTRY_BYTES,
    }).count
  })
}

/**
 * Returns the size of a batch's header. A message of magic 0 or 1 is its own record, so only the
 * fields before its key count.
 */
function headerBytes(batch: Batch): number {
  if (batch.magic >= 2) return RECORD_BATCH_OVERHEAD
  return batch.magic === 0 ? LEGACY_HEADER_V0_BYTES : LEGACY_HEADER_V1_BYTES
}
