import { inLaterTurn, runSteps } from '../../base/concurrency/run-steps.ts'
import type { Lane, Work } from '../../base/concurrency/scheduler.ts'
import type { Steps } from '../../base/concurrency/steps.ts'

/**
 * One request's place in the scheduler. It holds the lane (the queue, see
 * server/scheduling/lanes.ts) in which the request waits whenever it has to give way to other work.
 * For a very large request it also holds the permit, which is one of the slots that limit how many
 * such requests of an API run at once.
 *
 * Most handlers never use this class. They return a generator, which `serveApi` runs with
 * {@link run}.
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

  /** Makes the request wait in `lane` from here on. */
  moveTo(lane: Lane): void {
    this.#lane = lane
  }

  /**
   * Runs a generator in time slices. Returns a promise only if it does not finish in the first one.
   */
  run<Result>(steps: Steps<Result | Promise<Result>>): Result | Promise<Result> {
    return runSteps(this, steps)
  }

  /** Runs `work` in a later turn of the event loop, so that it has a whole time slice. */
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
