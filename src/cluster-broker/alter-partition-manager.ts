import { ERROR_CODES, errorName, type ErrorName } from '../error-codes.ts'
import { BrokerUnreachableError } from '../errors.ts'
import { sleep } from '../platform/timers.ts'
import type { TopicData } from '../protocol/messages/alter-partition-request.ts'
import type { AlterPartitionResponse } from '../protocol/messages/alter-partition-response.ts'
import type { ControllerChannel } from './controller-channel.ts'
import { ALTER_PARTITION } from './exchanges.ts'
import type { LeaderPartition } from './leader-partition.ts'

/** A led partition with its place in the cluster. */
export interface PlacedPartition {
  readonly topicId: string
  readonly partition: number
  readonly led: LeaderPartition
}

/** Partitions of one request, whose answer is taken in one turn. */
const MAX_AT_ONCE = 1000
const RETRY_MS = 50
const ANSWER_MS = 30_000
/** The controllers decided otherwise, and the metadata will say what; a proposal waits for that. */
const OVERTAKEN: readonly ErrorName[] = [
  'FENCED_LEADER_EPOCH',
  'INVALID_UPDATE_VERSION',
  'INVALID_REQUEST',
  'UNKNOWN_TOPIC_ID',
  'UNKNOWN_TOPIC_OR_PARTITION',
  'NEW_LEADER_ELECTED',
]
const DECLINED: readonly ErrorName[] = ['INELIGIBLE_REPLICA', 'OPERATION_NOT_ATTEMPTED']

/**
 * Asks the controllers for other in-sync replicas: one request at a time, with the partitions that have waited longest.
 *
 * Kafka: core/server/AlterPartitionManager.scala
 */
export class AlterPartitionManager {
  readonly #channel: ControllerChannel
  readonly #nodeId: number
  readonly #brokerEpoch: () => bigint
  readonly #onFailure: (error: unknown) => void
  readonly #waiting = new Map<string, PlacedPartition>()
  #isSending = false
  #isStopped = false

  constructor(options: {
    readonly channel: ControllerChannel
    readonly nodeId: number
    readonly brokerEpoch: () => bigint
    readonly onFailure: (error: unknown) => void
  }) {
    this.#channel = options.channel
    this.#nodeId = options.nodeId
    this.#brokerEpoch = options.brokerEpoch
    this.#onFailure = options.onFailure
  }

  /** The partition has a proposal. */
  submit(placed: PlacedPartition): void {
    this.#waiting.set(keyOf(placed.topicId, placed.partition), placed)
    if (this.#isSending) return
    this.#isSending = true
    void this.#send()
  }

  stop(): void {
    this.#isStopped = true
  }

  async #send(): Promise<void> {
    // What is submitted in the same turn goes together.
    await Promise.resolve()
    while (this.#waiting.size > 0 && !this.#isStopped) {
      const sent = new Map<string, PlacedPartition>()
      for (const [key, placed] of this.#waiting) {
        this.#waiting.delete(key)
        if (sent.set(key, placed).size === MAX_AT_ONCE) break
      }
      try {
        const topics = topicsOf(sent.values())
        if (topics.length === 0) continue
        const answer = await this.#channel.send(
          ALTER_PARTITION,
          { brokerId: this.#nodeId, brokerEpoch: this.#brokerEpoch(), topics },
          { isElsewhere: isNotController, giveUpMs: ANSWER_MS },
        )
        const left = answer.errorCode === ERROR_CODES.NONE ? take(answer, sent) : sent
        if (left.size > 0) await this.#again(left)
      } catch (error) {
        if (!(error instanceof BrokerUnreachableError)) this.#onFailure(error)
        await this.#again(sent)
      }
    }
    this.#isSending = false
  }

  async #again(sent: ReadonlyMap<string, PlacedPartition>): Promise<void> {
    await sleep(RETRY_MS)
    // One that has resigned must not take the place of its successor's proposal.
    for (const [key, placed] of sent) if (!this.#waiting.has(key)) this.#waiting.set(key, placed)
  }
}

/** @returns those that have to be sent again, also those that the answer leaves out */
function take(
  { topics }: AlterPartitionResponse,
  sent: ReadonlyMap<string, PlacedPartition>,
): ReadonlyMap<string, PlacedPartition> {
  const left = new Map(sent)
  for (const { topicId = '', partitions } of topics) {
    for (const { partitionIndex, errorCode, isr, leaderEpoch, partitionEpoch } of partitions) {
      const key = keyOf(topicId, partitionIndex)
      const placed = sent.get(key)
      if (placed === undefined) continue
      const name = errorName(errorCode)
      if (name === 'NONE') placed.led.accepted({ isr, leaderEpoch, partitionEpoch })
      else if (DECLINED.includes(name)) placed.led.declined()
      else if (!OVERTAKEN.includes(name)) continue
      left.delete(key)
    }
  }
  return left
}

function topicsOf(all: Iterable<PlacedPartition>): TopicData[] {
  const byTopic = new Map<string, TopicData['partitions'][number][]>()
  for (const { topicId, partition: partitionIndex, led } of all) {
    const { proposal } = led
    if (proposal === undefined) continue
    const partitions = byTopic.get(topicId) ?? []
    byTopic.set(topicId, partitions)
    const { isr, leaderEpoch, partitionEpoch } = proposal
    partitions.push({
      partitionIndex,
      leaderEpoch,
      partitionEpoch,
      newIsr: [],
      newIsrWithEpochs: isr,
      leaderRecoveryState: 0,
    })
  }
  return Array.from(byTopic, ([topicId, partitions]) => ({ topicId, partitions }))
}

/** In a partition's place it means that the leader knows more than this controller. */
function isNotController({ errorCode, topics }: AlterPartitionResponse): boolean {
  const codes = [
    errorCode,
    ...topics.flatMap(({ partitions }) => partitions.map((each) => each.errorCode)),
  ]
  return codes.includes(ERROR_CODES.NOT_CONTROLLER)
}

function keyOf(topicId: string, partition: number): string {
  return `${topicId}/${partition}`
}
