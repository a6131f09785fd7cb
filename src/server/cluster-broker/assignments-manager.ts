import { refusal } from '../../kafka/client/refusal.ts'
import { ERROR_CODES, errorName } from '../../base/error-codes.ts'
import { BrokerUnreachableError } from '../../base/errors.ts'
import { sleep } from '../../base/platform/timers.ts'
import type { DirectoryData } from '../../kafka/protocol/messages/assign-replicas-to-dirs-request.ts'
import { type ControllerChannel, isNotController } from './controller-channel.ts'
import { ASSIGN_DIRECTORIES } from './exchanges.ts'

/** The log directory that holds a replica. */
export interface DirectoryAssignment {
  readonly topicId: string
  readonly partition: number
  readonly directoryId: string
}

/**
 * The most assignments in one request, as Kafka's
 * `AssignReplicasToDirsRequest.MAX_ASSIGNMENTS_PER_REQUEST`.
 */
const MAX_ASSIGNMENTS = 2250
/** Assignments are collected for this long, so that they share one request. */
const GATHERING_MS = 100
const LONGEST_PAUSE_MS = 10_000
const TIMEOUT_MS = 30_000

/**
 * Tells the controllers which log directory holds a replica when the metadata names another one. They need this to
 * move the right leaders if a directory fails.
 *
 * Kafka: server/AssignmentsManager.java
 */
export class AssignmentsManager {
  readonly #channel: ControllerChannel
  readonly #broker: { readonly brokerId: number; readonly brokerEpoch: bigint }
  readonly #onFailure: (error: unknown) => void
  readonly #waiting = new Map<string, DirectoryAssignment>()
  #isSending = false
  #isStopped = false

  constructor(options: {
    readonly channel: ControllerChannel
    readonly brokerId: number
    readonly brokerEpoch: bigint
    readonly onFailure: (error: unknown) => void
  }) {
    const { brokerId, brokerEpoch } = options
    this.#channel = options.channel
    this.#broker = { brokerId, brokerEpoch }
    this.#onFailure = options.onFailure
  }

  report(assignment: DirectoryAssignment): void {
    this.#waiting.set(`${assignment.topicId}/${assignment.partition}`, assignment)
    if (this.#isSending) return
    this.#isSending = true
    void this.#send()
  }

  stop(): void {
    this.#isStopped = true
  }

  async #send(): Promise<void> {
    let pauseMs = GATHERING_MS
    while (this.#waiting.size > 0) {
      await sleep(pauseMs, { ref: false })
      if (this.#isStopped) return
      const sent = [...this.#waiting].slice(0, MAX_ASSIGNMENTS)
      try {
        const directories = byDirectory(sent.map(([, assignment]) => assignment))
        const { errorCode } = await this.#channel.send(
          ASSIGN_DIRECTORIES,
          { ...this.#broker, directories },
          { isFromInactiveController: isNotController, giveUpMs: TIMEOUT_MS },
        )
        if (errorCode !== ERROR_CODES.NONE) {
          throw refusal(errorName(errorCode), 'the controllers do not record log directories')
        }
        // An error for one partition is not retried: it was deleted or moved, or the next image shows the
        // difference again.
        for (const [key, assignment] of sent) {
          if (this.#waiting.get(key) === assignment) this.#waiting.delete(key)
        }
        pauseMs = GATHERING_MS
      } catch (error) {
        if (!this.#isStopped && !(error instanceof BrokerUnreachableError)) this.#onFailure(error)
        pauseMs = Math.min(2 * pauseMs, LONGEST_PAUSE_MS)
      }
    }
    this.#isSending = false
  }
}

function byDirectory(assignments: readonly DirectoryAssignment[]): DirectoryData[] {
  const ids = [...new Set(assignments.map(({ directoryId }) => directoryId))]
  return ids.map((id) => {
    const byTopic = new Map<string, { readonly partitionIndex: number }[]>()
    for (const { directoryId, topicId, partition } of assignments) {
      if (directoryId !== id) continue
      const partitions = byTopic.get(topicId) ?? []
      byTopic.set(topicId, partitions)
      partitions.push({ partitionIndex: partition })
    }
    const topics = Array.from(byTopic, ([topicId, partitions]) => ({ topicId, partitions }))
    return { id, topics }
  })
}
