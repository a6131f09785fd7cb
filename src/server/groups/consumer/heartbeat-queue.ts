import type { Steps } from '../../../base/concurrency/steps.ts'

/** A request in the queue of its group. `wake` resumes it once it is first. */
interface QueueEntry {
  readonly memberId: string
  wake?: () => void
}

/**
 * Serializes the heartbeats and joins of each consumer group. Their work pauses between steps
 * (base/concurrency/steps.ts), so the requests of one group would otherwise interleave. They are
 * handled one at a time, in the order of arrival.
 */
export class HeartbeatQueue {
  /** The unanswered requests, by group id. The first of each queue is being handled. */
  readonly #queues = new Map<string, QueueEntry[]>()

  /** Whether a request of the member is waiting or being handled. */
  has(groupId: string, memberId: string): boolean {
    return this.#queues.get(groupId)?.some((entry) => entry.memberId === memberId) === true
  }

  /**
   * Runs `steps` after the group's earlier requests have finished. A caller that starts the
   * returned steps must run them to their end, because later requests of the group wait for that.
   */
  *inOrder<Result>(
    { groupId, memberId }: { readonly groupId: string; readonly memberId: string },
    steps: Steps<Result>,
  ): Steps<Result> {
    const queue = this.#queues.get(groupId) ?? []
    this.#queues.set(groupId, queue)
    const entry: QueueEntry = { memberId }
    try {
      if (queue.push(entry) > 1) yield new Promise<void>((resolve) => (entry.wake = resolve))
      return yield* steps
    } finally {
      queue.splice(queue.indexOf(entry), 1)
      if (queue.length === 0) this.#queues.delete(groupId)
      else queue[0]?.wake?.()
    }
  }
}
