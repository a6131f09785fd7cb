import { SCHEDULER } from './scheduler.ts'

/**
 * The scheduler's lane in which the serial queues of this thread take turns. All other lanes are
 * defined in server/scheduling/lanes.ts.
 */
const LANE = SCHEDULER.lane('serial queues')

/** Runs asynchronous work one piece at a time, in the order in which it was enqueued. */
export class SerialQueue {
  /**
   * Resolves when the work that was enqueued last has ended. It never rejects, and is undefined if
   * the queue is empty.
   */
  #last: Promise<void> | undefined

  /** Resolves when all work that is in the queue now has ended, however it ends. Undefined if the queue is empty. */
  get drained(): Promise<void> | undefined {
    return this.#last
  }

  /** Runs `work` after all earlier work, and never inside this call. */
  enqueue<Result>(work: () => Promise<Result>): Promise<Result> {
    const result = (this.#last ?? Promise.resolve()).then(work)
    const leave = async (): Promise<void> => {
      // If more work has been enqueued since, that work starts only after a turn in the scheduler.
      if (this.#last === last) this.#last = undefined
      else await ownTurn()
    }
    const last = result.then(leave, leave)
    this.#last = last
    return result
  }
}

/**
 * Waits for a turn in the scheduler. One fsync can unblock hundreds of queues, whose work would
 * otherwise run without a pause.
 */
export function ownTurn(): Promise<void> {
  return new Promise((resolve) => LANE.defer(resolve))
}
