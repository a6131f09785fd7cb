import { setImmediate as nextTurn } from 'node:timers/promises'

/** How long those who have waited may use the event loop before others get a turn. */
const TURN_MS = 5

/** Work that is done one after the other, in the order in which it came. */
export class Line {
  #last: Promise<void> | undefined
  #turnEndMs = 0

  /** Resolves when all who are in the line now are done, however that ends; undefined if it is empty. */
  get end(): Promise<void> | undefined {
    return this.#last
  }

  /** Does `work` after all that came before, and never inside this call. */
  join<Result>(work: () => Promise<Result>): Promise<Result> {
    if (this.#last === undefined) this.#turnEndMs = performance.now() + TURN_MS
    const result = (this.#last ?? Promise.resolve()).then(work)
    const leave = async (): Promise<void> => {
      if (this.#last === last) this.#last = undefined
      else if (performance.now() > this.#turnEndMs) {
        await nextTurn()
        this.#turnEndMs = performance.now() + TURN_MS
      }
    }
    const last = result.then(leave, leave)
    this.#last = last
    return result
  }
}
