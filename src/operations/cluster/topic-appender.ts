import assert from 'node:assert/strict'
import { unpooledBuffer } from '../../base/platform/allocation.ts'
import {
  defaultPartitioner,
  type HasRoom,
  type Partitioner,
  type PartitionerFactory,
} from '../append/partitioner.ts'
import { type PartitionTotals, type RecordSink, totalsWith } from '../append/sink.ts'
import { BatchBuilder } from '../../records/batch-builder.ts'
import { BatchPlaces } from '../../records/batch-places.ts'
import type { CompressionType } from '../../records/compression.ts'
import { type EncodeLoop, findEncodeLoop } from '../../records/encode-loop.ts'
import { withInputPlace } from '../../records/input-place.ts'
import type { InputRows, InputTable } from '../../records/input-table.ts'
import { incrementSequence } from '../../records/sequences.ts'
import type { Cluster } from '../../kafka/client/cluster.ts'
import { newProducer, type Producer } from '../../kafka/client/producer-id.ts'
import { partitionsOfTopic } from '../../kafka/client/cluster-partition.ts'
import {
  type OutgoingBatch,
  type PartitionSendQueue,
  TopicProducer,
} from '../../kafka/client/topic-producer.ts'
import { configsWithoutRetry } from '../../kafka/client/topic-admin.ts'
import { codecPool, isSlowCodec } from '../../records/codec-pool.ts'
import { setImmediate } from '../../base/platform/timers.ts'
import { BatchSize, recompressedToFit } from './batch-size.ts'

export interface TopicAppenderOptions {
  /** The partition that gets all records; by default the partitioner decides. */
  readonly partition?: number | undefined
  /** The partitioner, by default that of Kafka's own producer. */
  readonly partitioner?: PartitionerFactory | undefined
  /**
   * The maximum size of a batch before compression. A larger record has its own batch. By default
   * {@link BatchSize} decides.
   */
  readonly batchBytes?: number | undefined
  readonly compressionType: CompressionType
  /** The size above which a batch of a single record is compressed, if that makes it fit. */
  readonly compressAboveBytes?: number | undefined
  /**
   * Called for each record, with the name of the partition that it came from, and the partition
   * that the partitioner chose, if any.
   */
  readonly onRecord?: (from: string | undefined, to: number | undefined) => void
  /**
   * A check that may throw for a row, which is then not sent. If the option {@link partition} is
   * set, the argument `partition` is 0.
   */
  readonly admit?: (table: InputTable, row: number, partition: number) => void
  /**
   * Called when the next records of a partition are acknowledged. If the option {@link partition}
   * is set, the argument `partition` is 0.
   */
  readonly onAcknowledged?: (partition: number, count: number) => void
}

/** The input is not read while more than this many bytes are unacknowledged. */
const MAX_QUEUED_BYTES = 4 * 1024 * 1024

/** A batch that is being filled. */
interface OpenBatch {
  readonly builder: BatchBuilder
  /** The buffer in which the builder encodes the batch. */
  readonly memory: Buffer
  readonly places: BatchPlaces
}

interface BuiltBatch {
  readonly bytes: Buffer
  readonly count: number
  readonly places: BatchPlaces
  /**
   * The index of the batch's first record in {@link places}, which has the records' positions in
   * the input for error messages.
   */
  readonly start: number
  /** The buffer that holds the batch, which can be reused once the batch is acknowledged. */
  readonly memory?: Buffer | undefined
}

/** The state of one partition while it is appended to. */
interface Lane {
  readonly partition: PartitionSendQueue
  /** The producer id and epoch; undefined if the cluster gives out no producer id. */
  readonly producer: Producer | undefined
  readonly onAcknowledged: (count: number) => void
  nextSequence: number
  /** The rows that were assigned to this partition, and are not encoded yet. */
  rows: number[]
  open: OpenBatch | undefined
  /** The number of records in finished batches that are not acknowledged. */
  unacknowledged: number
  totals: PartitionTotals | undefined
}

/**
 * Appends records to a topic of a running cluster as a producer does, each to the partition that a
 * partitioner chooses. Batches carry a producer id and a sequence, so a broker stores a batch only
 * once even if it is sent again.
 *
 * Kafka: clients/producer/internals/BuiltInPartitioner.java
 */
export class TopicAppender implements RecordSink {
  readonly #sender: TopicProducer
  /**
   * The partitions, indexed by number. If the option `partition` is set, that partition is the only
   * entry.
   */
  readonly #lanes: readonly Lane[]
  readonly #options: TopicAppenderOptions
  readonly #size: BatchSize
  readonly #partitioner: Partitioner
  /**
   * The buffers of acknowledged batches, for reuse. New buffers that wait for a response would
   * cause full garbage collections.
   */
  readonly #spareBuffers: Buffer[] = []
  #willSendDue = false

  private constructor(
    topic: string,
    sender: TopicProducer,
    lanes: readonly Lane[],
    size: BatchSize,
    options: TopicAppenderOptions,
  ) {
    this.#sender = sender
    this.#lanes = lanes
    this.#options = options
    this.#size = size
    const { partitioner = defaultPartitioner } = options
    // Records without a key are spread as finely as if batches did not grow.
    const batchBytes = size.enoughBytes
    this.#partitioner = partitioner({ topic, partitions: lanes.length, batchBytes })
  }

  /** Opens an appender, and creates a missing topic if the cluster allows it. */
  static async open(
    cluster: Cluster,
    topic: string,
    options: TopicAppenderOptions,
  ): Promise<TopicAppender> {
    const { partition, batchBytes } = options
    const partitions = await partitionsOfTopic(cluster, topic, { partition, create: true })
    const size =
      batchBytes === undefined
        ? BatchSize.within({
            configs: (await configsWithoutRetry(cluster, topic))?.effective ?? {},
            partitions: partitions.length,
            usesPool: isSlowCodec(options.compressionType),
          })
        : BatchSize.fixed(batchBytes)
    const producer = await newProducer(cluster)
    const sender = new TopicProducer(cluster, producer !== undefined)
    const lanes = partitions.map((each, index) => ({
      partition: sender.to(each),
      producer,
      onAcknowledged: (count: number) => options.onAcknowledged?.(index, count),
      nextSequence: 0,
      rows: [],
      open: undefined,
      unacknowledged: 0,
      totals: undefined,
    }))
    return new TopicAppender(topic, sender, lanes, size, options)
  }

  /** The totals of each partition that records were appended to. */
  get totals(): PartitionTotals[] {
    return this.#lanes.flatMap(({ totals }) => totals ?? [])
  }

  get hasPending(): boolean {
    return (
      codecPool.hasPendingJobs ||
      this.#sender.hasPending ||
      this.#lanes.some(({ open }) => open !== undefined)
    )
  }

  add(rows: InputRows): void {
    const { table, start, end } = rows
    const { partition, admit, onRecord } = this.#options
    // The loop is the WebAssembly code that encodes the rows, if it can be used for them.
    const loop = findEncodeLoop(rows)
    const hasRoom: HasRoom = (each, row) => {
      const lane = this.#lane(each)
      this.#encode(lane, table, loop)
      return (lane.open?.builder.sizeWithRow(table, row) ?? Infinity) <= this.#size.enoughBytes
    }
    const lanesWithRows: Lane[] = []
    try {
      for (let row = start; row < end; row++) {
        const to =
          partition === undefined ? this.#partitioner.partitionFor(table, row, hasRoom) : undefined
        admit?.(table, row, to ?? 0)
        onRecord?.(table.partitionOf(row), to)
        const lane = this.#lane(to ?? 0)
        if (lane.rows.push(row) === 1) lanesWithRows.push(lane)
      }
    } finally {
      // If a partitioner fails, the records before that are still appended.
      for (const lane of lanesWithRows) this.#encode(lane, table, loop)
    }
  }

  /** Moves the rows that were chosen for a partition into its batches. */
  #encode(lane: Lane, table: InputTable, loop: EncodeLoop | undefined): void {
    const { maxBytes } = this.#size
    const rows = { table, order: lane.rows, end: lane.rows.length, loop }
    lane.rows = []
    for (let index = 0; index < rows.end;) {
      const { builder, places } = (lane.open ??= this.#newBatch(lane))
      const start = index
      index = builder.appendRows(maxBytes, rows, start)
      places.add(table, rows.order, start, index)
      if (index < rows.end || builder.uncompressedSize >= maxBytes) this.#finishBatch(lane)
    }
  }

  #newBatch(lane: Lane): OpenBatch {
    const { producer } = lane
    const memory = this.#spareBuffers.pop() ?? unpooledBuffer(this.#size.memoryBytes)
    const builder = new BatchBuilder({
      memory,
      compressionType: this.#options.compressionType,
      allowsBefore1970: true,
      producerId: producer?.producerId,
      producerEpoch: producer?.producerEpoch,
      baseSequence: producer && lane.nextSequence,
    })
    return { builder, memory, places: new BatchPlaces() }
  }

  #finishBatch(lane: Lane): void {
    if (lane.open === undefined) return
    const { builder, memory, places } = lane.open
    const { count } = builder
    lane.open = undefined
    lane.nextSequence = incrementSequence(lane.nextSequence, count)
    lane.unacknowledged += count
    builder.buildInPool((bytes) => {
      // A batch that is compressed, or larger than the memory, has a buffer of its own.
      const isInMemory = bytes.buffer === memory.buffer
      if (!isInMemory) this.#spareBuffers.push(memory)
      const built = { bytes, count, places, start: 0, memory: isInMemory ? memory : undefined }
      lane.partition.send(this.#outgoing(lane, built))
    })
  }

  #outgoing(lane: Lane, built: BuiltBatch): OutgoingBatch {
    const { count, places, start, memory } = built
    const { compressAboveBytes = Infinity } = this.#options
    const bytes = count === 1 ? recompressedToFit(built.bytes, compressAboveBytes) : built.bytes
    return {
      bytes,
      explain: (error) => withInputPlace(error, (index) => places.at(start + index), count),
      split: (maxBytes) =>
        this.#size
          .split(bytes, maxBytes)
          ?.map((part) => this.#outgoing(lane, { ...part, places, start: start + part.start })),
      onAppended: (baseOffset) => {
        if (memory !== undefined) this.#spareBuffers.push(memory)
        lane.onAcknowledged(count)
        const batch = { baseOffset, count, sizeInBytes: bytes.length }
        lane.totals = totalsWith(lane.totals, lane.partition.name, batch)
        lane.unacknowledged -= count
        if (this.#isDue(lane)) this.#sendDueSoon()
      },
    }
  }

  /**
   * Whether a partition's open batch is to be sent now: it is large enough, and no earlier batch is
   * unacknowledged.
   */
  #isDue({ open, unacknowledged }: Lane): boolean {
    return unacknowledged === 0 && (open?.builder.uncompressedSize ?? 0) >= this.#size.enoughBytes
  }

  #sendDue(): void {
    for (const lane of this.#lanes) if (this.#isDue(lane)) this.#finishBatch(lane)
    codecPool.finish()
  }

  /**
   * Schedules the sending of the batches that are due, because nothing else sends them if the input
   * has stalled. One call serves all partitions of a response.
   */
  #sendDueSoon(): void {
    if (this.#willSendDue) return
    this.#willSendDue = true
    setImmediate(() => {
      this.#willSendDue = false
      this.#sendDue()
    })
  }

  #lane(partition: number): Lane {
    const lane = this.#lanes[partition]
    if (lane === undefined) assert.fail(`no partition ${partition} of ${this.#lanes.length}`)
    return lane
  }

  /**
   * Sends the batches that are due, and waits while too many bytes are unacknowledged. Throws
   * BrokerRefusedError; the records that other partitions have acknowledged meanwhile are in
   * {@link totals}.
   */
  appendReady(): Promise<void> {
    return this.#sendDownTo(MAX_QUEUED_BYTES)
  }

  flush(): Promise<void> {
    for (const lane of this.#lanes) this.#finishBatch(lane)
    return this.#sendDownTo(0)
  }

  async #sendDownTo(bytes: number): Promise<void> {
    try {
      this.#sendDue()
      await this.#sender.drain(bytes)
    } catch (error) {
      for (const lane of this.#lanes) lane.open = undefined
      throw error
    }
  }
}
