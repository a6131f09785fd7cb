import { ERROR_CODES, errorName, type ErrorName } from '../../base/error-codes.ts'
import { BrokerUnreachableError } from '../../base/errors.ts'
import { sleep } from '../../base/platform/timers.ts'
import type { TopicData } from '../../kafka/protocol/messages/alter-partition-request.ts'
import type { AlterPartitionResponse } from '../../kafka/protocol/messages/alter-partition-response.ts'
import type { ControllerChannel } from './controller-channel.ts'
import { ALTER_PARTITION } from './exchanges.ts'
import type { LeaderPartition } from './leader-partition.ts'

/** A partition that this broker leads, with the ids by which the controllers know it. */
export interface IdentifiedLeaderPartition {
  readonly topicId: string
  readonly partition: number
  readonly leaderPartition: LeaderPartition
}

/** The most partitions in one request. Its response is processed without yielding. */
const MAX_AT_ONCE = 1000
const RETRY_MS = 50
const TIMEOUT_MS = 30_000
/**
 * The errors after which a proposal is not sent again: the controllers have already changed the
 * partition, so the leader waits for the new metadata.
 */
const SUPERSEDED: readonly ErrorName[] = [
  'FENCED_LEADER_EPOCH',
  'INVALID_UPDATE_VERSION',
  'INVALID_REQUEST',
  'UNKNOWN_TOPIC_ID',
  'UNKNOWN_TOPIC_OR_PARTITION',
  'NEW_LEADER_ELECTED',
]
/**
 * The errors with which the controllers reject a proposal. The leader drops it, and may propose
 * again later.
 */
const DECLINED: readonly ErrorName[] = ['INELIGIBLE_REPLICA', 'OPERATION_NOT_ATTEMPTED']

/**
 * Sends the ISR changes that leaders propose to the controllers. One request is in flight at a time, and it takes
 * the partitions that have waited longest.
 *
 * Kafka: core/server/AlterPartitionManager.scala
 */
export class AlterPartitionManager {
  readonly #channel: ControllerChannel
  readonly #nodeId: number
  readonly #brokerEpoch: () => bigint
  readonly #onFailure: (error: unknown) => void
  readonly #waiting = new Map<string, IdentifiedLeaderPartition>()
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

  /** Queues a partition whose leader has a new proposal. */
  submit(partitionToAlter: IdentifiedLeaderPartition): void {
    this.#waiting.set(keyOf(partitionToAlter.topicId, partitionToAlter.partition), partitionToAlter)
    if (this.#isSending) return
    this.#isSending = true
    void this.#send()
  }

  stop(): void {
    this.#isStopped = true
  }

  async #send(): Promise<void> {
    // Proposals that are submitted in the same tick share one request.
    await Promise.resolve()
    while (this.#waiting.size > 0 && !this.#isStopped) {
      const sent = new Map<string, IdentifiedLeaderPartition>()
      for (const [key, partitionToAlter] of this.#waiting) {
        this.#waiting.delete(key)
        if (sent.set(key, partitionToAlter).size === MAX_AT_ONCE) break
      }
      try {
        const topics = topicsOf(sent.values())
        if (topics.length === 0) continue
        const response = await this.#channel.send(
          ALTER_PARTITION,
          { brokerId: this.#nodeId, brokerEpoch: this.#brokerEpoch(), topics },
          { isFromInactiveController: isNotController, giveUpMs: TIMEOUT_MS },
        )
        const left = response.errorCode === ERROR_CODES.NONE ? applyResponse(response, sent) : sent
        if (left.size > 0) await this.#requeue(left)
      } catch (error) {
        if (!(error instanceof BrokerUnreachableError)) this.#onFailure(error)
        await this.#requeue(sent)
      }
    }
    this.#isSending = false
  }

  async #requeue(sent: ReadonlyMap<string, IdentifiedLeaderPartition>): Promise<void> {
    await sleep(RETRY_MS)
    // A leader that has resigned meanwhile must not replace the proposal of its successor.
    for (const [key, partitionToAlter] of sent)
      if (!this.#waiting.has(key)) this.#waiting.set(key, partitionToAlter)
  }
}

/**
 * Applies a response.
 * @returns the partitions to send again, including those that the response leaves out
 */
function applyResponse(
  { topics }: AlterPartitionResponse,
  sent: ReadonlyMap<string, IdentifiedLeaderPartition>,
): ReadonlyMap<string, IdentifiedLeaderPartition> {
  const left = new Map(sent)
  for (const { topicId = '', partitions } of topics) {
    for (const { partitionIndex, errorCode, isr, leaderEpoch, partitionEpoch } of partitions) {
      const key = keyOf(topicId, partitionIndex)
      const partitionToAlter = sent.get(key)
      if (partitionToAlter === undefined) continue
      const name = errorName(errorCode)
      if (name === 'NONE')
        partitionToAlter.leaderPartition.accepted({ isr, leaderEpoch, partitionEpoch })
      else if (DECLINED.includes(name)) partitionToAlter.leaderPartition.declined()
      // Any other error may be transient, so the partition is sent again.
      else if (!SUPERSEDED.includes(name)) continue
      left.delete(key)
    }
  }
  return left
}

function topicsOf(all: Iterable<IdentifiedLeaderPartition>): TopicData[] {
  const byTopic = new Map<string, TopicData['partitions'][number][]>()
  for (const { topicId, partition: partitionIndex, leaderPartition } of all) {
    const { proposal } = leaderPartition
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

/** NOT_CONTROLLER for a single partition means that the leader has newer metadata than this controller. */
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
