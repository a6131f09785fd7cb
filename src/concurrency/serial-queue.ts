// Not the global one, which a test beside the broker may replace.
import { setImmediate } from 'node:timers'
import { afterPromises } from './after-promises.ts'

/** How long those who have waited, in all lines together, may use the event loop before others get a turn. */
const TURN_MS = 5

/** Work that is done one after the other, in the order in which it came. */
export class SerialQueue {
  #last: Promise<void> | undefined

  /** Resolves when all who are in the line now are done, however that ends; undefined if it is empty. */
  get drained(): Promise<void> | undefined {
    return this.#last
  }

  /** Does `work` after all that came before, and never inside this call. */
  enqueue<Result>(work: () => Promise<Result>): Promise<Result> {
    const result = (this.#last ?? Promise.resolve()).then(work)
    const leave = async (): Promise<void> => {
      if (this.#last === last) this.#last = undefined
      else await ownTurn()
    }
    const last = result.then(leave, leave)
    this.#last = last
    return result
  }
}

/** What lets the lines go on that have more to do. */
const ready: (() => void)[] = []
let isLettingGo = false
/** Undefined before the first of a turn goes on. */
let turnEndMs: number | undefined

/** Lines go on one at a time: hundreds may be ready together. */
export function ownTurn(): Promise<void> {
  if (!isLettingGo) afterPromises(letNextGo)
  isLettingGo = true
  return new Promise((goOn) => ready.push(goOn))
}

function letNextGo(): void {
  isLettingGo = ready.length > 0
  if (!isLettingGo) return
  if (turnEndMs === undefined) {
    turnEndMs = performance.now() + TURN_MS
    setImmediate(() => (turnEndMs = undefined))
  } else if (performance.now() > turnEndMs) {
    setImmediate(letNextGo)
    return
  }
  ready.shift()?.()
  afterPromises(letNextGo)
}
