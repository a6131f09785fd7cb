import assert from 'node:assert/strict'
import { ERROR_CODES, errorName } from '../../error-codes.ts'
import { BrokerRefusedError } from '../../errors.ts'
import {
  defaultPartitioner,
  type Partitioner,
  type PartitionerFactory,
} from '../append/partitioner.ts'
import { DEFAULT_BATCH_BYTES, type PartitionTotals, type RecordSink } from '../append/sink.ts'
import { BatchBuilder } from '../../records/batch-builder.ts'
import type { CompressionType } from '../../records/compression.ts'
import type { RecordInput } from '../../records/record.ts'
import { incrementSequence } from '../../records/record-batch.ts'
import { type Cluster, isRetriable } from '../../client/cluster.ts'
import { INIT_PRODUCER_ID } from '../../client/exchanges.ts'
import { refusal } from '../../client/refusal.ts'
import { TopicPartition } from '../../client/topic-partition.ts'

export interface TopicAppenderOptions {
  /** All records go there; by default the partitioner decides. */
  readonly partition?: number | undefined
  /** That of Kafka's own producer by default. */
  readonly partitioner?: PartitionerFactory | undefined
  /** How large a batch may become before compression, {@link DEFAULT_BATCH_BYTES} by default; a larger record has its own. */
  readonly batchBytes?: number | undefined
  readonly compressionType: CompressionType
}

interface ReadyBatch {
  readonly bytes: Buffer
  readonly count: number
}

interface Producer {
  readonly producerId: bigint
  readonly producerEpoch: number
}

/** A partition while it is appended to. */
interface Lane {
  readonly partition: TopicPartition
  /** Undefined if the cluster gives out no producer id. */
  readonly producer: Producer | undefined
  nextSequence: number
  builder: BatchBuilder | undefined
  ready: ReadyBatch[]
  totals: PartitionTotals | undefined
}

/**
 * Appends records to a topic as a producer does, each to the partition that a partitioner chooses. One batch of a partition is under way at a time, so that
 * records stay in order and nothing follows a batch that was refused. Batches carry a producer id and a sequence, so a broker keeps one
 * that is sent again only once.
 *
 * Kafka: clients/producer/internals/BuiltInPartitioner.java
 */
export class TopicAppender implements RecordSink {
  readonly #lanes: readonly Lane[]
  readonly #options: TopicAppenderOptions
  readonly #partitioner: Partitioner

  private constructor(topic: string, lanes: readonly Lane[], options: TopicAppenderOptions) {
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
    const leaders = await cluster.leadersOf(topic, { create: true })
    const { partition } = options
    if (partition !== undefined && leaders[partition] === undefined) {
      throw refusal(
        'UNKNOWN_TOPIC_OR_PARTITION',
        `${topic} has ${leaders.length} partitions on ${cluster.bootstrap}, and no partition ${partition}`,
      )
    }
    const producer = cluster.settings.isIdempotent ? await newProducer(cluster) : undefined
    const lanes = leaders.map((leader, index) => ({
      partition: new TopicPartition(cluster, { topic, partition: index, leader }),
      producer,
      nextSequence: 0,
      builder: undefined,
      ready: [],
      totals: undefined,
    }))
    return new TopicAppender(topic, lanes, options)
  }

  /** Of each partition that something was appended to. */
  get totals(): PartitionTotals[] {
    return this.#lanes.flatMap(({ totals }) => totals ?? [])
  }

  get hasPending(): boolean {
    return this.#lanes.some(({ builder, ready }) => builder !== undefined || ready.length > 0)
  }

  add(timestamp: bigint, record: RecordInput): void {
    const { partition, batchBytes = DEFAULT_BATCH_BYTES, compressionType } = this.#options
    const hasRoom = ({ builder }: Lane): boolean =>
      builder !== undefined && builder.sizeWith(timestamp, record) <= batchBytes
    const lane = this.#lane(
      partition ?? this.#partitioner.partitionFor(record, (each) => hasRoom(this.#lane(each))),
    )
    if (!hasRoom(lane)) finishBatch(lane)
    const builder = (lane.builder ??= new BatchBuilder({
      compressionType,
      allowsBefore1970: true,
      ...(lane.producer && { ...lane.producer, baseSequence: lane.nextSequence }),
    }))
    builder.append(timestamp, record)
    if (builder.uncompressedSize >= batchBytes) finishBatch(lane)
  }

  #lane(partition: number): Lane {
    const lane = this.#lanes[partition]
    assert(lane !== undefined, `no partition ${partition} of ${this.#lanes.length}`)
    return lane
  }

  /** Throws BrokerRefusedError; what other partitions took meanwhile is in their totals. */
  async appendReady(): Promise<void> {
    const outcomes = await Promise.allSettled(this.#lanes.map(sendReady))
    const failed = outcomes.find((outcome) => outcome.status === 'rejected')
    if (failed === undefined) return
    for (const lane of this.#lanes) {
      lane.builder = undefined
      lane.ready = []
    }
    throw failed.reason
  }

  flush(): Promise<void> {
    for (const lane of this.#lanes) finishBatch(lane)
    return this.appendReady()
  }
}

/** Undefined if the cluster refuses for good, as a Kafka before 2.8 does to a user without IDEMPOTENT_WRITE. */
function newProducer(cluster: Cluster): Promise<Producer | undefined> {
  const attempt = async (): Promise<Producer> => {
    const {
      errorCode,
      producerId = -1n,
      producerEpoch,
    } = await cluster.sendToAny(INIT_PRODUCER_ID, {
      transactionalId: null,
      transactionTimeoutMs: 0x7fffffff,
      producerId: -1n,
      producerEpoch: -1,
      enable2Pc: false,
      keepPreparedTxn: false,
    })
    if (errorCode === ERROR_CODES.NONE) return { producerId, producerEpoch }
    throw refusal(errorName(errorCode), `${cluster.bootstrap} gives out no producer id`)
  }
  return cluster.retrying(attempt).catch((error: unknown) => {
    if (error instanceof BrokerRefusedError && !isRetriable(error)) return undefined
    throw error
  })
}

function finishBatch(lane: Lane): void {
  const { builder } = lane
  lane.builder = undefined
  const bytes = builder?.build()
  if (builder !== undefined && bytes !== undefined) {
    lane.ready.push({ bytes, count: builder.count })
    lane.nextSequence = incrementSequence(lane.nextSequence, builder.count)
  }
}

async function sendReady(lane: Lane): Promise<void> {
  const { ready, partition } = lane
  lane.ready = []
  for (const { bytes, count } of ready) {
    const firstOffset = await partition.produce(bytes, lane.producer !== undefined)
    const { totals } = lane
    lane.totals = {
      partition: partition.name,
      firstOffset: totals?.firstOffset ?? firstOffset,
      lastOffset: firstOffset + BigInt(count - 1),
      records: (totals?.records ?? 0) + count,
      batches: (totals?.batches ?? 0) + 1,
      bytes: (totals?.bytes ?? 0) + bytes.length,
    }
  }
}
