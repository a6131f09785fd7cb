import { FairQueue } from '../../collections/queues.ts'
import type { Work } from '../../concurrency/scheduler.ts'

/** Work that takes one place in a lane. Its owners have that place in turns, so the crowd of one does not stand before the others. */
export class RoundRobin {
  readonly #queueUp: (work: Work) => void
  readonly #waiting = new FairQueue<object, Work>()

  /** @param queueUp takes a place in the lane, and calls back later */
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
