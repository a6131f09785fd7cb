import { ERROR_CODES, errorName, type ErrorName } from '../error-codes.ts'
import { BrokerUnreachableError, KafkatsError } from '../errors.ts'
import { performance } from '../platform/timers.ts'
import type { PartitionData } from '../protocol/messages/fetch-response.ts'
import type { ListOffsetsPartitionResponse } from '../protocol/messages/list-offsets-response.ts'
import type { PartitionProduceResponse } from '../protocol/messages/produce-response.ts'
import { ZERO_UUID } from '../bytes/uuid.ts'
import { type Cluster, reworded } from './cluster.ts'
import { FETCH, LIST_OFFSETS, PRODUCE } from './exchanges.ts'
import { refusal } from './refusal.ts'

/** Names in ListOffsets for the end and the start of a log. */
export const LATEST = -1n
export const EARLIEST = -2n
/** And for the record with the largest timestamp. */
const NEWEST = -3n

export type Isolation = 'read_uncommitted' | 'read_committed'

/** What a fetch asks for. */
export interface FetchWish {
  readonly offset: bigint
  readonly isolation: Isolation
  readonly maxBytes: number
  readonly maxWaitMs: number
}

/** How long a quota may hold back all records. */
const THROTTLED_MS = 60_000
/** The part of the time for a response in which a leader waits for its replicas, so that it answers before the client gives up. */
const REPLICATION_SHARE = 0.8
const ALL_REPLICAS = -1

/** After these errors a batch may be in the log all the same. */
const IN_DOUBT: readonly ErrorName[] = [
  'REQUEST_TIMED_OUT',
  'NOT_ENOUGH_REPLICAS_AFTER_APPEND',
  'NETWORK_EXCEPTION',
  'KAFKA_STORAGE_ERROR',
]

/** One partition of a topic in a cluster, and what can be asked of its leader. */
export class TopicPartition {
  readonly #cluster: Cluster
  readonly topic: string
  readonly partition: number
  #leader: number

  constructor(
    cluster: Cluster,
    place: { readonly topic: string; readonly partition: number; readonly leader: number },
  ) {
    this.#cluster = cluster
    this.topic = place.topic
    this.partition = place.partition
    this.#leader = place.leader
  }

  get name(): string {
    return `${this.topic}-${this.partition}`
  }

  /** The offset for a time, {@link LATEST} or {@link EARLIEST}; undefined if no record has that time or a later one. */
  async offsetFor(
    timestamp: bigint,
    isolation: Isolation = 'read_uncommitted',
  ): Promise<bigint | undefined> {
    const { offset = -1n } = await this.#listOffset(timestamp, isolation)
    return offset < 0n ? undefined : offset
  }

  /** The largest timestamp of the log; undefined if no record has one. */
  async largestTimestamp(): Promise<bigint | undefined> {
    const { timestamp = -1n } = await this.#listOffset(NEWEST, 'read_uncommitted')
    return timestamp < 0n ? undefined : timestamp
  }

  #listOffset(timestamp: bigint, isolation: Isolation): Promise<ListOffsetsPartitionResponse> {
    return this.#sendToLeader('returns no offset of', async (leader) => {
      const { topics } = await this.#cluster.send(leader, LIST_OFFSETS, {
        replicaId: -1,
        isolationLevel: levelOf(isolation),
        timeoutMs: 0,
        topics: [
          {
            name: this.topic,
            partitions: [{ partitionIndex: this.partition, currentLeaderEpoch: -1, timestamp }],
          },
        ],
      })
      return topics[0]?.partitions[0]
    })
  }

  /** Batches from an offset, as the log holds them; the first may begin before it. */
  async fetch(wish: FetchWish): Promise<PartitionData> {
    const end = performance.now() + THROTTLED_MS
    for (;;) {
      const { data } = await this.#sendToLeader('returns no records of', (leader) =>
        this.#fetchFrom(leader, wish),
      )
      if (data !== undefined) return data
      // The broker lets us wait by itself.
      if (performance.now() > end) {
        throw this.#refused(ERROR_CODES.THROTTLING_QUOTA_EXCEEDED, 'returns no records of')
      }
    }
  }

  /** @returns no data if a quota holds it back */
  async #fetchFrom(
    leader: number,
    { offset, isolation, maxBytes, maxWaitMs }: FetchWish,
  ): Promise<{ readonly errorCode: number; readonly data?: PartitionData } | undefined> {
    const answer = await this.#cluster.send(leader, FETCH, {
      clusterId: null,
      replicaId: -1,
      replicaState: { replicaId: -1, replicaEpoch: -1n },
      maxWaitMs,
      minBytes: 1,
      maxBytes,
      isolationLevel: levelOf(isolation),
      sessionId: 0,
      sessionEpoch: -1,
      topics: [
        {
          topic: this.topic,
          topicId: ZERO_UUID,
          partitions: [
            {
              partition: this.partition,
              currentLeaderEpoch: -1,
              fetchOffset: offset,
              lastFetchedEpoch: -1,
              logStartOffset: -1n,
              partitionMaxBytes: maxBytes,
              replicaDirectoryId: ZERO_UUID,
              highWatermark: 9223372036854775807n,
            },
          ],
        },
      ],
      forgottenTopicsData: [],
      rackId: '',
    })
    const { responses, errorCode = ERROR_CODES.NONE, throttleTimeMs = 0 } = answer
    if (errorCode !== ERROR_CODES.NONE) throw this.#refused(errorCode, 'returns no records of')
    const data = responses[0]?.partitions[0]
    if (data !== undefined) return { errorCode: data.errorCode, data }
    return throttleTimeMs > 0 ? { errorCode } : undefined
  }

  /**
   * Appends one batch, waits until all in-sync replicas have it, and returns the offset of its first record.
   * @param isIdempotent the batch has a producer id. One without it is not sent again if it may have arrived.
   */
  async produce(batch: Buffer, isIdempotent: boolean): Promise<bigint> {
    const cluster = this.#cluster
    const request = {
      transactionalId: null,
      acks: ALL_REPLICAS,
      timeoutMs: Math.floor(REPLICATION_SHARE * cluster.settings.requestTimeoutMs),
      topicData: [
        {
          name: this.topic,
          topicId: ZERO_UUID,
          partitionData: [{ index: this.partition, records: batch }],
        },
      ],
    }
    let mayHaveArrived = false
    const send = async (leader: number): Promise<PartitionProduceResponse | undefined> => {
      await cluster.reach(leader)
      const { responses } = await cluster.send(leader, PRODUCE, request).catch((error: unknown) => {
        mayHaveArrived ||= error instanceof BrokerUnreachableError
        throw error
      })
      const response = responses[0]?.partitionResponses[0]
      mayHaveArrived ||= response !== undefined && IN_DOUBT.includes(errorName(response.errorCode))
      return response
    }
    try {
      const mayRepeat = (): boolean => isIdempotent || !mayHaveArrived
      return (await this.#sendToLeader('refuses an append to', send, mayRepeat)).baseOffset
    } catch (error) {
      if (!(error instanceof KafkatsError) || !mayHaveArrived) throw error
      const doubt = `the last batch may be in ${this.name} although it is not counted`
      throw reworded(error, error.message, [doubt, error.hint ?? []].flat().join('; '))
    }
  }

  /** Sends a request to the leader, and after a retriable failure to whichever broker leads then. */
  #sendToLeader<T extends { readonly errorCode: number }>(
    what: string,
    send: (leader: number) => Promise<T | undefined>,
    mayRepeat: () => boolean = () => true,
  ): Promise<T> {
    const attempt = async (): Promise<T> => {
      if (this.#leader < 0) {
        this.#leader = (await this.#cluster.currentLeadersOf(this.topic))[this.partition] ?? -1
      }
      if (this.#leader < 0) throw refusal('LEADER_NOT_AVAILABLE', `${this.name} has no leader`)
      try {
        const response = await send(this.#leader)
        if (response?.errorCode === ERROR_CODES.NONE) return response
        throw this.#refused(response?.errorCode ?? ERROR_CODES.LEADER_NOT_AVAILABLE, what, response)
      } catch (error) {
        this.#leader = -1
        throw error
      }
    }
    // Damage in a log stays, and Kafka's consumer too reports it at once.
    return this.#cluster.retrying(
      attempt,
      (error) => error.kafkaError !== 'CORRUPT_MESSAGE' && mayRepeat(),
    )
  }

  #refused(code: number, what: string, answer?: object): Error {
    return refusal(
      errorName(code),
      `${this.#cluster.bootstrap} ${what} ${this.name}${reasonOf(answer)}`,
    )
  }
}

/**
 * The partitions of a topic, in order. Throws BrokerRefusedError for a topic or a partition that does not exist.
 * @param options.partition only this one
 * @param options.create creates a missing topic, if the cluster allows it
 */
export async function partitionsOfTopic(
  cluster: Cluster,
  topic: string,
  {
    partition,
    create = false,
  }: { readonly partition?: number | undefined; readonly create?: boolean } = {},
): Promise<TopicPartition[]> {
  const leaders = await cluster.leadersOf(topic, { create })
  if (partition !== undefined && leaders[partition] === undefined) {
    throw refusal(
      'UNKNOWN_TOPIC_OR_PARTITION',
      `${topic} has ${leaders.length} partitions on ${cluster.bootstrap}, and no partition ${partition}`,
    )
  }
  return leaders
    .map((leader, index) => new TopicPartition(cluster, { topic, partition: index, leader }))
    .filter((each) => partition === undefined || each.partition === partition)
}

/** What a broker adds to the error of a produce. */
function reasonOf(answer: Partial<PartitionProduceResponse> = {}): string {
  const { errorMessage, recordErrors = [] } = answer
  const reasons = [errorMessage, ...recordErrors.map((each) => each.batchIndexErrorMessage)]
  const text = reasons.filter((each) => typeof each === 'string' && each !== '').join('; ')
  return text === '' ? '' : `: ${text.slice(0, 1000)}`
}

function levelOf(isolation: Isolation): number {
  return isolation === 'read_committed' ? 1 : 0
}
