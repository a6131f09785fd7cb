import { Queue, type Work } from '../network/turns.ts'

/** Work that takes one place in a lane. Its owners have that place in turns, so the crowd of one does not stand before the others. */
export class Rotation {
  readonly #queueUp: (work: Work) => void
  /** By owner, the next one first. None is empty. */
  readonly #queues = new Map<object, Queue>()

  /** @param queueUp takes a place in the lane, and calls back later */
  constructor(queueUp: (work: Work) => void) {
    this.#queueUp = queueUp
  }

  push(owner: object, work: Work): void {
    if (this.#queues.size === 0) this.#queueUp(this.#runNext)
    const queue = this.#queues.get(owner) ?? new Queue()
    this.#queues.set(owner, queue)
    queue.push(work)
  }

  readonly #runNext = (): void => {
    const [next] = this.#queues
    if (next === undefined) return
    const [owner, queue] = next
    const work = queue.shift()
    this.#queues.delete(owner)
    if (queue.size > 0) this.#queues.set(owner, queue)
    if (this.#queues.size > 0) this.#queueUp(this.#runNext)
    work?.()
  }
}
