import { FairQueue } from '../../base/collections/queues.ts'
import type { Work } from '../../base/concurrency/scheduler.ts'

/**
 * Lets several owners take turns at one place in a lane, which is a queue of the scheduler
 * (server/scheduling/lanes.ts). The backlog of one owner then does not delay the others.
 */
export class RoundRobin {
  readonly #queueUp: (work: Work) => void
  readonly #waiting = new FairQueue<object, Work>()

  /** @param queueUp queues work in the lane. It must never call back synchronously. */
  constructor(queueUp: (work: Work) => void) {
    this.#queueUp = queueUp
  }

  push(owner: object, work: Work): void {
    if (this.#waiting.isEmpty) this.#queueUp(this.#runNext)
    this.#waiting.push(owner, work)
  }

  readonly #runNext = (): void => {
    const work = this.#waiting.shift()
    if (!this.#waiting.isEmpty) this.#queueUp(this.#runNext)
    work?.()
  }
}
