import type { Producer } from '../../kafka/client/producer-id.ts'
import type { OutgoingBatch, PartitionSendQueue } from '../../kafka/client/topic-producer.ts'
import { BatchBuilder, writeRecordBatchHeader } from '../../records/batch-builder.ts'
import {
  NO_PARTITION_LEADER_EPOCH,
  NO_PRODUCER_EPOCH,
  NO_PRODUCER_ID,
  NO_SEQUENCE,
} from '../../records/batch.ts'
import type { CompressionType } from '../../records/compression.ts'
import { type RecordBatch } from '../../records/record-batch.ts'
import { incrementSequence } from '../../records/sequences.ts'
import type { AppendedBatch } from '../append/sink.ts'
import { type BatchSize, recompressedToFit } from './batch-size.ts'
import type { SourceBatch } from '../copy/source-batch.ts'

/**
 * The size below which batches are joined, because a request can have only one batch of a
 * partition.
 */
const JOINED_BELOW_BYTES = 4 * 1024
/**
 * The record count below which a compressed batch may be joined. To recompress more records takes
 * longer than to send their batch as it is.
 */
const RECOMPRESSED_BELOW_RECORDS = 32
/**
 * The size below which a request, with one batch of each open partition, costs more than encoding
 * the records again into larger batches.
 */
const SMALL_REQUEST_BYTES = 64 * 1024
const NO_PRODUCER = {
  producerId: NO_PRODUCER_ID,
  producerEpoch: NO_PRODUCER_EPOCH,
  baseSequence: NO_SEQUENCE,
}

export interface PartitionSenderOptions {
  /**
   * The id and epoch with which batches are sent, or undefined to send them without idempotence.
   */
  readonly producer: Producer | undefined
  /** The largest batch that the topic accepts. Larger batches are split. */
  readonly maxBatchBytes: number
  /** The size of the batches that are built from single records. */
  readonly size: BatchSize
  /** How many partitions are sent at the same time. */
  readonly openCount: number
  /**
   * Whether the source neither reads a batch again nor reuses its memory, so that the new header
   * can be written in place.
   */
  readonly ownsBatches?: boolean
  /**
   * Whether batches keep their compression. It is false if the cluster accepts no compressed
   * batches.
   */
  readonly compresses: boolean
  /**
   * A callback for each acknowledged batch, in order. An error that it throws stops the partition.
   */
  readonly onAppended: (batch: AppendedBatch) => void
}

/**
 * Sends the batches of a copy or a restore to one partition of a running cluster, in their original
 * codec. A batch keeps its payload and gets a new header. It is built again from its records only
 * if just some of them are selected, if it is too large for the topic, or if it is so small that it
 * is joined with the next ones.
 */
export class PartitionSender {
  readonly #partition: PartitionSendQueue
  readonly #options: PartitionSenderOptions
  #sequence = 0
  /** The number of records that were sent and that the leader has not acknowledged yet. */
  #unacknowledgedRecords = 0
  #builder: BatchBuilder | undefined
  #codec: CompressionType = 'none'

  constructor(partition: PartitionSendQueue, options: PartitionSenderOptions) {
    this.#partition = partition
    this.#options = options
  }

  /**
   * Sends the selected records of a batch, or keeps them to be joined with the next ones. `whole`
   * is the batch itself if it can be sent with its payload unchanged, and undefined otherwise.
   */
  add({ batch, whole, records }: SourceBatch): void {
    const { compresses, maxBatchBytes, size } = this.#options
    const compressionType = compresses ? batch.compressionType : 'none'
    const fits = whole?.compressionType === compressionType && whole.sizeInBytes <= maxBatchBytes
    if (fits && !this.#isWorthJoining(whole)) return this.#sendWhole(whole)
    if (compressionType !== this.#codec) this.flush()
    this.#codec = compressionType
    for (const record of records()) {
      if (this.#builder?.appendWithin(size.maxBytes, record.timestamp, record) === true) continue
      this.flush()
      this.#builder = new BatchBuilder({
        ...this.#producerFields(),
        compressionType,
        allowsBefore1970: true,
      })
      this.#builder.append(record.timestamp, record)
    }
  }

  /** Sends the batch that is being built, if there is one. */
  flush(): void {
    const bytes = this.#builder?.build()
    if (bytes !== undefined) this.#send(bytes, this.#builder?.count ?? 0)
    this.#builder = undefined
  }

  /**
   * Returns whether a batch is so small that its records should be encoded again with the next
   * ones.
   */
  #isWorthJoining(whole: RecordBatch): boolean {
    const { size, openCount } = this.#options
    const { sizeInBytes, count, compressionType } = whole
    // Joining saves requests only while earlier records await their acknowledgement. An idle
    // partition can send the batch at once.
    const savesRequests =
      sizeInBytes * openCount < SMALL_REQUEST_BYTES && this.#unacknowledgedRecords > 0
    const isSmall =
      compressionType === 'none'
        ? sizeInBytes < JOINED_BELOW_BYTES || savesRequests
        : sizeInBytes < JOINED_BELOW_BYTES && count < RECOMPRESSED_BELOW_RECORDS
    if (!isSmall) return false
    // A batch with a large uncompressed payload is not joined, because a record of it may fit the
    // topic only as it is compressed now.
    return whole.payload().length < size.maxBytes / 2
  }

  #sendWhole(whole: RecordBatch): void {
    // The old checksum is verified first, because the new header has a new one, which would hide
    // any damage from the leader.
    whole.ensureValid()
    this.flush()
    const { lastOffsetDelta, baseTimestamp, maxTimestamp, count } = whole
    const stored = whole.buffer.subarray(0, whole.sizeInBytes)
    const bytes = this.#options.ownsBatches === true ? stored : Buffer.from(stored)
    writeRecordBatchHeader(bytes, {
      baseOffset: 0n,
      lastOffsetDelta,
      partitionLeaderEpoch: NO_PARTITION_LEADER_EPOCH,
      // Only the codec is kept, so the copy is not transactional and its timestamp type is
      // CreateTime.
      attributes: whole.compressionId,
      baseTimestamp,
      maxTimestamp,
      recordsCount: count,
      ...this.#producerFields(),
    })
    this.#send(bytes, count)
  }

  #producerFields(): Producer & { readonly baseSequence: number } {
    const { producer } = this.#options
    if (producer === undefined) return NO_PRODUCER
    const { producerId, producerEpoch } = producer
    return { producerId, producerEpoch, baseSequence: this.#sequence }
  }

  #send(bytes: Buffer, count: number): void {
    this.#sequence = incrementSequence(this.#sequence, count)
    this.#unacknowledgedRecords += count
    this.#partition.send(this.#outgoing(bytes, count))
  }

  /**
   * Wraps a batch for the send queue, which can split it if it is too large. A single record cannot
   * be split, so it is compressed again if it does not fit.
   */
  #outgoing(built: Buffer, count: number): OutgoingBatch {
    const { compresses, maxBatchBytes, size, onAppended } = this.#options
    const bytes = count === 1 && compresses ? recompressedToFit(built, maxBatchBytes) : built
    return {
      bytes,
      split: (maxBytes) =>
        size.split(bytes, maxBytes)?.map((part) => this.#outgoing(part.bytes, part.count)),
      onAppended: (baseOffset) => {
        onAppended({ baseOffset, count, sizeInBytes: bytes.length })
        this.#unacknowledgedRecords -= count
      },
    }
  }
}
