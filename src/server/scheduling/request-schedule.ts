import { inLaterTurn, runSteps } from '../../base/concurrency/run-steps.ts'
import type { Lane, Work } from '../../base/concurrency/scheduler.ts'
import type { Steps } from '../../base/concurrency/steps.ts'

/**
 * One request's place in the scheduler: the lane in which it waits whenever it has to give way, and
 * the permit that it holds if it is large. Most handlers never touch it. They return steps, and
 * `serveApi` runs those here.
 */
export class RequestSchedule {
  #lane: Lane
  #releasePermit: (() => void) | undefined

  constructor(lane: Lane) {
    this.#lane = lane
  }

  get lane(): Lane {
    return this.#lane
  }

  /** From now on the request waits in `lane`. */
  moveTo(lane: Lane): void {
    this.#lane = lane
  }

  /** Runs steps in time slices. Returns a promise only if they do not finish in the first one. */
  run<Result>(steps: Steps<Result | Promise<Result>>): Result | Promise<Result> {
    return runSteps(this, steps)
  }

  /** Runs `work` in a later turn, so that it has a whole time slice. */
  runLater<Result>(work: () => Result | Promise<Result>): Promise<Result> {
    return inLaterTurn(this, work)
  }

  /** Runs `work` at once if the lane has time, and otherwise in a later turn. */
  runSoon(work: Work): void {
    this.#lane.run(work)
  }

  /** Queues `work` in the lane that the request is in at this moment. */
  defer(work: Work): void {
    this.#lane.defer(work)
  }

  /** After a long wait, queues the request behind others again, so that only a few resume at a time. */
  readmit(): Promise<void> {
    return new Promise((resolve) => this.#lane.readmit(resolve))
  }

  /** Keeps further requests of this lane from starting until `resumed` resolves. */
  pauseLaneUntil(resumed: Promise<unknown>): void {
    void resumed.then(this.#lane.pause())
  }

  /** Records that the request holds one of its API's permits for large requests. */
  holdPermit(release: () => void): void {
    this.#releasePermit = release
  }

  /**
   * Lets another large request of this API start. A handler calls it before a long wait during
   * which it keeps its frame; `Connection.releaseFrame` implies it. Small requests hold no permit.
   */
  releasePermit(): void {
    this.#releasePermit?.()
  }
}
