import type { Steps } from '../../../base/concurrency/steps.ts'

interface Place {
  readonly memberId: string
  wake?: () => void
}

/** The heartbeats that are not answered yet. Those of one group are handled one after the other, as they came. */
export class HeartbeatQueue {
  /** By group; the first is being handled. */
  readonly #queues = new Map<string, Place[]>()

  has(groupId: string, memberId: string): boolean {
    return this.#queues.get(groupId)?.some((place) => place.memberId === memberId) === true
  }

  /** Who begins these steps must take them to their end: the group waits for that. */
  *inOrder<Result>(
    { groupId, memberId }: { readonly groupId: string; readonly memberId: string },
    steps: Steps<Result>,
  ): Steps<Result> {
    const queue = this.#queues.get(groupId) ?? []
    this.#queues.set(groupId, queue)
    const place: Place = { memberId }
    try {
      if (queue.push(place) > 1) yield new Promise<void>((resolve) => (place.wake = resolve))
      return yield* steps
    } finally {
      queue.splice(queue.indexOf(place), 1)
      if (queue.length === 0) this.#queues.delete(groupId)
      else queue[0]?.wake?.()
    }
  }
}
