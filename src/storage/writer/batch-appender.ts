/**
 * Builds batches from input records and appends them to a local log, for the commands that write to
 * a partition directory.
 */
import { unpooledBuffer } from '../../base/platform/allocation.ts'
import { batchAt } from '../../records/batches.ts'
import { BatchBuilder, buildEndTransactionMarker } from '../../records/batch-builder.ts'
import { BatchPlaces } from '../../records/batch-places.ts'
import type { CompressionType } from '../../records/compression.ts'
import { findEncodeLoop } from '../../records/encode-loop.ts'
import { withInputPlace } from '../../records/input-place.ts'
import type { InputRows, InputTable } from '../../records/input-table.ts'
import { incrementSequence } from '../../records/sequences.ts'
import type { AppendInfo } from '../append/append-info.ts'
import type { LogAppend } from '../opening/options.ts'
import type { Log } from '../log/log.ts'
import { codecPool, isSlowCodec } from '../../records/codec-pool.ts'

/** The totals of a series of appends so far. */
export interface AppendTotals {
  /**
   * The first offset that was assigned, or that a duplicate had. It is null if nothing was
   * appended.
   */
  readonly firstOffset: bigint | null
  /** The last such offset, which is included. */
  readonly lastOffset: bigint | null
  /** The number of records that were written, including transaction markers. */
  readonly records: number
  readonly batches: number
  readonly bytes: number
  /** The number of batches that were in the log already. */
  readonly duplicates: number
  readonly segmentsRolled: number
  readonly logEndOffset: bigint
}

/**
 * The limit on the size of a partition's batches before compression, which the caller may raise as
 * the input goes on. A larger record gets a batch of its own.
 */
export interface BatchLimit {
  /** The size of a batch while the limit has not grown. */
  readonly enoughBytes: number
  /** Returns the present limit. */
  readonly maxBytes: () => number
  /**
   * A callback that receives the size of each finished batch, and 0 between two groups of input.
   */
  readonly onProgress: (finishedBytes: number) => void
}

export interface BatchAppenderOptions {
  readonly leaderEpoch: number
  readonly limit: BatchLimit
  readonly compressionType: CompressionType
  readonly producer?:
    | {
        readonly id: bigint
        readonly epoch: number
        /** The sequence number of the first record. */
        readonly baseSequence: number
        readonly isTransactional: boolean
      }
    | undefined
  /** A callback that is called after every append. */
  readonly afterAppend?: (() => void) | undefined
}

/**
 * The most bytes of finished batches that wait to be written together. More would only push the
 * batches out of the processor's caches.
 */
const GATHERED_BYTES = 768 * 1024
/**
 * The same limit for batches that the codec pool compresses. It is higher because the pool's
 * threads are idle during an append.
 */
const POOLED_BYTES = 2 * 1024 * 1024

/** The largest batch whose buffer is reused. Most of a larger buffer may never be needed. */
const MAX_REUSED_BYTES = 1024 * 1024
/**
 * The free buffers of batches that were appended, for all partitions. A new buffer for each batch
 * would keep the garbage collector busy.
 */
const spares: Buffer[] = []

/** A batch that waits to be appended. */
interface ReadyBatch extends LogAppend {
  /** The number of records, or undefined if only the offsets show it. */
  readonly count: number | undefined
  /** The buffer that the batch was built in, which is reused after the append. */
  readonly memory?: Buffer | undefined
  /** Adds the batch's place in the input to the error with which the log refuses it. */
  readonly explain?: ((error: unknown) => unknown) | undefined
}

/**
 * Gathers records into batches and appends them as a partition's leader, as a producer and its
 * broker would. Finished batches wait to be written together. Call {@link appendReady} when no more
 * input is at hand, and {@link flush} at the end.
 *
 * If the log refuses a batch, its error is thrown. All earlier batches are then in the log, and
 * neither that batch nor any later one.
 */
export class BatchAppender {
  readonly #log: Log
  readonly #options: BatchAppenderOptions
  readonly #sizeBefore: number
  readonly #totals = { records: 0, batches: 0, duplicates: 0, segmentsRolled: 0 }
  #firstOffset: bigint | null = null
  #lastOffset: bigint | null = null
  #builder: BatchBuilder | undefined
  #memory: Buffer | undefined
  /** The places in the input at which the builder's records were read, for error messages. */
  #places = new BatchPlaces()
  #ready: ReadyBatch[] = []
  #readyBytes = 0
  #nextSequence: number

  constructor(log: Log, options: BatchAppenderOptions) {
    this.#log = log
    this.#options = options
    this.#sizeBefore = log.sizeInBytes
    this.#nextSequence = options.producer?.baseSequence ?? 0
  }

  get totals(): AppendTotals {
    return {
      firstOffset: this.#firstOffset,
      lastOffset: this.#lastOffset,
      records: this.#totals.records,
      batches: this.#totals.batches,
      bytes: this.#log.sizeInBytes - this.#sizeBefore,
      duplicates: this.#totals.duplicates,
      segmentsRolled: this.#totals.segmentsRolled,
      logEndOffset: this.#log.logEndOffset,
    }
  }

  /** Whether records wait, for their batch to become full or to be appended. */
  get hasPending(): boolean {
    return this.#builder !== undefined || this.#readyBytes > 0
  }

  get usesPool(): boolean {
    return isSlowCodec(this.#options.compressionType)
  }

  /** Whether a record fits into the batch that is being filled, without a growth of the limit. */
  hasRoomFor(table: InputTable, row: number): boolean {
    const size = this.#builder?.sizeWithRow(table, row)
    return size !== undefined && size <= this.#options.limit.enoughBytes
  }

  /** Adds records, and finishes the batches that they fill. */
  add(given: InputRows): void {
    const { table, start, end } = given
    // `loop` is the WebAssembly code that encodes ordinary rows, if it can be used for this input.
    const rows = { table, order: undefined, end, loop: findEncodeLoop(given) }
    for (let row = start; row < end;) {
      const batchBytes = this.#options.limit.maxBytes()
      const builder = (this.#builder ??= this.#newBuilder(batchBytes))
      const first = row
      row = builder.appendRows(batchBytes, rows, row)
      this.#places.add(table, undefined, first, row)
      if (row < end || builder.uncompressedSize >= batchBytes) this.#finishBatch()
    }
  }

  #newBuilder(batchBytes: number): BatchBuilder {
    const { compressionType, producer } = this.#options
    if (batchBytes <= MAX_REUSED_BYTES) {
      const spare = spares.pop()
      const fits = spare !== undefined && spare.length >= batchBytes
      this.#memory = fits ? spare : unpooledBuffer(batchBytes)
    }
    const { config } = this.#log
    const levels: Partial<Record<CompressionType, number>> = {
      gzip: config.compressionGzipLevel,
      lz4: config.compressionLz4Level,
      zstd: config.compressionZstdLevel,
    }
    return new BatchBuilder({
      memory: this.#memory,
      allowsBefore1970: true,
      compressionType,
      compressionLevel: levels[compressionType],
      producerId: producer?.id,
      producerEpoch: producer?.epoch,
      baseSequence: producer === undefined ? undefined : this.#nextSequence,
      isTransactional: producer?.isTransactional,
    })
  }

  /** Finishes the current batch, and appends all batches that wait. */
  flush(): void {
    this.#finishBatch()
    this.appendReady()
  }

  #finishBatch(): void {
    const builder = this.#builder
    this.#builder = undefined
    if (builder === undefined || builder.count === 0) return
    const { count } = builder
    const memory = this.#memory
    const places = this.#places
    this.#places = new BatchPlaces()
    const explain = (error: unknown): unknown => withInputPlace(error, (at) => places.at(at), count)
    this.#nextSequence = incrementSequence(this.#nextSequence, count)
    builder.buildInPool((bytes) =>
      this.#push({ bytes, count, memory, explain, trustsChecksum: true }),
    )
    this.#options.limit.onProgress(builder.uncompressedSize)
    this.#gather(builder.uncompressedSize)
  }

  /**
   * Appends a complete batch from the input. Its header is overwritten, except that as a follower
   * it keeps its offsets and epoch.
   */
  appendBatch(
    bytes: Buffer,
    as: 'leader' | 'coordinator' | 'follower',
    explain?: ReadyBatch['explain'],
  ): void {
    const { count } = batchAt(bytes)
    if (as !== 'follower') {
      this.#append({ bytes, count, origin: as === 'leader' ? 'client' : as, explain })
      return
    }
    this.appendReady()
    try {
      this.#appended(this.#log.appendAsFollower(bytes), count)
    } catch (error) {
      throw explain?.(error) ?? error
    }
  }

  /** Ends the producer's transaction, as its coordinator does. */
  endTransaction(type: 'COMMIT' | 'ABORT', timestamp: bigint): void {
    const { producer } = this.#options
    if (producer === undefined) return
    this.flush()
    const known = this.#log.producerState.producer(producer.id)?.coordinatorEpoch ?? 0
    const marker = buildEndTransactionMarker(
      { type, coordinatorEpoch: Math.max(known, 0) },
      { producerId: producer.id, producerEpoch: producer.epoch, timestamp },
    )
    this.#append({ bytes: marker, count: 1, origin: 'coordinator' })
    this.appendReady()
  }

  #append(batch: Omit<ReadyBatch, 'leaderEpoch'>): void {
    codecPool.finish()
    this.#push(batch)
    this.#gather(batch.bytes.length)
  }

  #push({
    bytes,
    count,
    origin = 'client',
    memory,
    explain,
    trustsChecksum = false,
  }: Omit<ReadyBatch, 'leaderEpoch'>): void {
    // The fields are listed one by one, because the log reads a literal much faster than a spread
    // object.
    this.#ready.push({
      bytes,
      count,
      origin,
      memory,
      explain,
      trustsChecksum,
      leaderEpoch: this.#options.leaderEpoch,
    })
  }

  /**
   * Counts a finished batch, and appends the waiting batches once there are enough. Sizes count
   * before compression, so that the moment of an append does not depend on the pool's threads.
   */
  #gather(bytes: number): void {
    this.#readyBytes += bytes
    const most = this.usesPool ? POOLED_BYTES : GATHERED_BYTES
    // With `afterAppend`, each batch is appended by itself, because the caller wants to act before
    // the next one.
    const isEnough = this.#readyBytes >= most || this.#options.afterAppend !== undefined
    if (isEnough) this.appendReady()
  }

  /** Appends the finished batches. Records whose batch is not full yet continue to wait. */
  appendReady(): void {
    this.#options.limit.onProgress(0)
    if (this.#readyBytes === 0) return
    codecPool.finish()
    const ready = this.#ready
    this.#ready = []
    this.#readyBytes = 0
    for (const [index, outcome] of this.#log
      .appendAllAsLeader(ready, { stopAtRefusal: true })
      .entries()) {
      if ('error' in outcome) {
        this.#builder = undefined
        const explained: unknown = ready[index]?.explain?.(outcome.error) ?? outcome.error
        throw explained
      }
      this.#appended(outcome.info, ready[index]?.count)
    }
    for (const { memory } of ready) if (memory !== undefined) spares.push(memory)
  }

  #appended(info: AppendInfo, count: number | undefined): void {
    if (info.batchCount === 0) return
    const totals = this.#totals
    const firstOffset = info.firstOffset < 0n ? info.lastOffset : info.firstOffset
    if (this.#firstOffset === null || firstOffset < this.#firstOffset) {
      this.#firstOffset = firstOffset
    }
    if (this.#lastOffset === null || info.lastOffset > this.#lastOffset) {
      this.#lastOffset = info.lastOffset
    }
    if (info.rolled) totals.segmentsRolled++
    if (info.isDuplicate) totals.duplicates++
    else {
      totals.batches += info.batchCount
      totals.records += count ?? Number(info.lastOffset - firstOffset) + 1
    }
    this.#options.afterAppend?.()
  }
}

/**
 * Returns the sequence number that a producer's next record must have: the one after its last, or 0
 * for a new producer or epoch.
 */
export function nextSequenceOf(log: Log, producerId: bigint, producerEpoch: number): number {
  const known = log.producerState.producer(producerId)
  if (known === undefined || known.producerEpoch !== producerEpoch || known.lastSequence < 0)
    return 0
  return incrementSequence(known.lastSequence, 1)
}

/**
 * Returns the leader epoch of the last batch in the log, or undefined if there is none or its
 * format has no epochs.
 */
export function lastBatchEpoch(log: Log): number | undefined {
  if (log.logEndOffset <= log.logStartOffset) return undefined
  let epoch: number | undefined
  for (const batch of log.uncheckedBatches({ startOffset: log.logEndOffset - 1n })) {
    epoch = batch.partitionLeaderEpoch
  }
  return epoch === undefined || epoch < 0 ? undefined : epoch
}
