import assert from 'node:assert/strict'
import {
  defaultPartitioner,
  type HasRoom,
  type Partitioner,
  type PartitionerFactory,
} from '../append/partitioner.ts'
import { DEFAULT_BATCH_BYTES, type PartitionTotals, type RecordSink } from '../append/sink.ts'
import { BatchBuilder } from '../../records/batch-builder.ts'
import type { CompressionType } from '../../records/compression.ts'
import { type EncodeLoop, findEncodeLoop } from '../../records/encode-loop.ts'
import { type InputPlace, namingInput } from '../../records/input-place.ts'
import type { InputRows, InputTable } from '../../records/input-table.ts'
import { batchAt } from '../../records/batches.ts'
import { RecordBatch } from '../../records/record-batch.ts'
import { incrementSequence } from '../../records/sequences.ts'
import { rewriteBatch } from '../../records/rewrite.ts'
import type { Cluster } from '../../client/cluster.ts'
import { newProducer, type Producer } from '../../client/producer-id.ts'
import { partitionsOfTopic } from '../../client/topic-partition.ts'
import { type PartitionProducer, TopicProducer } from '../../client/topic-producer.ts'
import { codecPool } from '../../records/codec-pool.ts'

export interface TopicAppenderOptions {
  /** All records go there; by default the partitioner decides. */
  readonly partition?: number | undefined
  /** That of Kafka's own producer by default. */
  readonly partitioner?: PartitionerFactory | undefined
  /** How large a batch may become before compression, {@link DEFAULT_BATCH_BYTES} by default; a larger record has its own. */
  readonly batchBytes?: number | undefined
  readonly compressionType: CompressionType
  /** A record whose batch is larger is compressed, if that makes it fit. */
  readonly compressAboveBytes?: number | undefined
  /** Called for each record, with the partition that the partitioner chose. */
  readonly onRecord?: (from: string | undefined, to: number | undefined) => void
}

/** The input is not read while more than this waits to be acknowledged. */
const MAX_QUEUED_BYTES = 4 * 1024 * 1024

/** A partition while it is appended to. */
interface Lane {
  readonly partition: PartitionProducer
  /** Undefined if the cluster gives out no producer id. */
  readonly producer: Producer | undefined
  nextSequence: number
  /** The rows that were chosen for it, and are not encoded yet. */
  rows: number[]
  builder: BatchBuilder | undefined
  /** What the builder was given to build in. */
  memory?: Buffer
  /** Where the builder's first record was read. */
  first?: InputPlace
  totals: PartitionTotals | undefined
}

/**
 * Appends records to a topic as a producer does, each to the partition that a partitioner chooses.
 * Batches carry a producer id and a sequence, so a broker keeps one
 * that is sent again only once.
 *
 * Kafka: clients/producer/internals/BuiltInPartitioner.java
 */
export class TopicAppender implements RecordSink {
  readonly #sender: TopicProducer
  /** By partition, or only the one that was chosen. */
  readonly #lanes: readonly Lane[]
  readonly #options: TopicAppenderOptions
  readonly #partitioner: Partitioner
  /** The memory of acknowledged batches. New buffers that wait for a response would cause full garbage collections. */
  readonly #spare: Buffer[] = []

  private constructor(
    topic: string,
    sender: TopicProducer,
    lanes: readonly Lane[],
    options: TopicAppenderOptions,
  ) {
    this.#sender = sender
    this.#lanes = lanes
    this.#options = options
    const { partitioner = defaultPartitioner, batchBytes = DEFAULT_BATCH_BYTES } = options
    this.#partitioner = partitioner({ topic, partitions: lanes.length, batchBytes })
  }

  /** Creates a missing topic, if the cluster allows it. */
  static async open(
    cluster: Cluster,
    topic: string,
    options: TopicAppenderOptions,
  ): Promise<TopicAppender> {
    const { partition } = options
    const partitions = await partitionsOfTopic(cluster, topic, { partition, create: true })
    const producer = await newProducer(cluster)
    const sender = new TopicProducer(cluster, producer !== undefined)
    const lanes = partitions.map((each) => ({
      partition: sender.to(each),
      producer,
      nextSequence: 0,
      rows: [],
      builder: undefined,
      totals: undefined,
    }))
    return new TopicAppender(topic, sender, lanes, options)
  }

  /** Of each partition that something was appended to. */
  get totals(): PartitionTotals[] {
    return this.#lanes.flatMap(({ totals }) => totals ?? [])
  }

  get hasPending(): boolean {
    return (
      codecPool.hasWaiting ||
      this.#sender.hasPending ||
      this.#lanes.some(({ builder }) => builder !== undefined)
    )
  }

  add(rows: InputRows): void {
    const { table, start, end } = rows
    const { partition, batchBytes = DEFAULT_BATCH_BYTES, onRecord } = this.#options
    const loop = findEncodeLoop(rows)
    const hasRoom: HasRoom = (each, row) => {
      const lane = this.#lane(each)
      this.#encode(lane, table, loop)
      return (lane.builder?.sizeWithRow(table, row) ?? Infinity) <= batchBytes
    }
    const chosen: Lane[] = []
    try {
      for (let row = start; row < end; row++) {
        const to =
          partition === undefined ? this.#partitioner.partitionFor(table, row, hasRoom) : undefined
        onRecord?.(table.partitionOf(row), to)
        const lane = this.#lane(to ?? 0)
        if (lane.rows.push(row) === 1) chosen.push(lane)
      }
    } finally {
      // If a partitioner fails, the records before that are still appended.
      for (const lane of chosen) this.#encode(lane, table, loop)
    }
  }

  /** Moves the rows that were chosen for a partition into its batches. */
  #encode(lane: Lane, table: InputTable, loop: EncodeLoop | undefined): void {
    const { batchBytes = DEFAULT_BATCH_BYTES } = this.#options
    const rows = { table, order: lane.rows, end: lane.rows.length, loop }
    lane.rows = []
    for (let index = 0; index < rows.end;) {
      const builder = (lane.builder ??= this.#newBuilder(lane))
      if (builder.count === 0) lane.first = table.placeOf(rows.order[index] ?? 0)
      index = builder.appendRows(batchBytes, rows, index)
      if (index < rows.end || builder.uncompressedSize >= batchBytes)
        finishBatch(lane, this.#spare, this.#options)
    }
  }

  #newBuilder(lane: Lane): BatchBuilder {
    const { batchBytes = DEFAULT_BATCH_BYTES, compressionType } = this.#options
    const { producer } = lane
    lane.memory =
      this.#spare.pop() ?? Buffer.allocUnsafeSlow(Math.min(batchBytes, DEFAULT_BATCH_BYTES))
    return new BatchBuilder({
      memory: lane.memory,
      compressionType,
      allowsBefore1970: true,
      producerId: producer?.producerId,
      producerEpoch: producer?.producerEpoch,
      baseSequence: producer && lane.nextSequence,
    })
  }

  #lane(partition: number): Lane {
    const lane = this.#lanes[partition]
    if (lane === undefined) assert.fail(`no partition ${partition} of ${this.#lanes.length}`)
    return lane
  }

  /** Throws BrokerRefusedError; what other partitions took meanwhile is in their totals. */
  appendReady(): Promise<void> {
    return this.#sendDownTo(MAX_QUEUED_BYTES)
  }

  flush(): Promise<void> {
    for (const lane of this.#lanes) finishBatch(lane, this.#spare, this.#options)
    return this.#sendDownTo(0)
  }

  async #sendDownTo(bytes: number): Promise<void> {
    try {
      codecPool.finish()
      await this.#sender.drain(bytes)
    } catch (error) {
      for (const lane of this.#lanes) lane.builder = undefined
      throw error
    }
  }
}

/** Every client reads gzip, and zstd finds repetitions that are further apart. */
export function fitted(bytes: Buffer, maxBytes: number): Buffer {
  if (bytes.length <= maxBytes) return bytes
  const batch = batchAt(bytes)
  assert(batch instanceof RecordBatch)
  for (const type of ['gzip', 'zstd'] as const) {
    const compressed = rewriteBatch(batch, batch.payload(), type)
    if (compressed.length <= maxBytes) return Buffer.from(compressed)
  }
  return bytes
}

function finishBatch(
  lane: Lane,
  spare: Buffer[],
  { compressAboveBytes = Infinity }: TopicAppenderOptions,
): void {
  const { builder, memory, first } = lane
  lane.builder = undefined
  if (builder === undefined || memory === undefined || first === undefined) return
  const { count } = builder
  lane.nextSequence = incrementSequence(lane.nextSequence, count)
  builder.buildInPool((built) => {
    const bytes = count === 1 ? fitted(built, compressAboveBytes) : built
    send(lane, { bytes, count, memory, first }, spare)
  })
}

interface BuiltBatch {
  readonly bytes: Buffer
  readonly count: number
  readonly memory: Buffer
  readonly first: InputPlace
}

function send(lane: Lane, { bytes, count, memory, first }: BuiltBatch, spare: Buffer[]): void {
  // A batch that is compressed, or larger than the memory, has a buffer of its own.
  const isInMemory = bytes.buffer === memory.buffer
  if (!isInMemory) spare.push(memory)
  const onAppended = (firstOffset: bigint): void => {
    if (isInMemory) spare.push(memory)
    const { totals } = lane
    lane.totals = {
      partition: lane.partition.name,
      firstOffset: totals?.firstOffset ?? firstOffset,
      lastOffset: firstOffset + BigInt(count - 1),
      records: (totals?.records ?? 0) + count,
      batches: (totals?.batches ?? 0) + 1,
      bytes: (totals?.bytes ?? 0) + bytes.length,
    }
  }
  lane.partition.send(bytes, onAppended, (error) => namingInput(error, first, count))
}
