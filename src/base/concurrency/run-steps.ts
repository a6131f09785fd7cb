/**
 * Runs long work on the broker's event loop without blocking it. The work comes as steps, a
 * generator that yields where it may be paused (base/concurrency/steps.ts), and waits in a lane,
 * which is the scheduler's queue for one kind of work (base/concurrency/scheduler.ts).
 */
import { performance } from '../platform/timers.ts'
import { type Lane, TIME_SLICE_MS } from './scheduler.ts'
import type { Steps } from './steps.ts'

/**
 * Runs steps for one time slice at a time, starting at once. Between two slices, and after a step
 * that yields a promise, the work waits for its turn in `lane`. The steps always run to their end,
 * even if their client has gone, because other work may be waiting for them.
 *
 * @param now a clock in milliseconds
 * @returns the result, as a promise only if the steps did not finish in their first slice
 */
export function runSteps<Result>(
  lane: Pick<Lane, 'defer'>,
  steps: Steps<Result | Promise<Result>>,
  now: () => number = monotonicMs,
): Result | Promise<Result> {
  const first = runSlice(steps, now)
  if (first.done === true) return first.value
  return new Promise((resolve, reject) => {
    const resumeAfter = (awaited: void | Promise<void>): void => {
      if (awaited === undefined) lane.defer(resume)
      else awaited.then(() => lane.defer(resume), reject)
    }
    const resume = (): void => {
      try {
        const step = runSlice(steps, now)
        if (step.done === true) resolve(step.value)
        else resumeAfter(step.value)
      } catch (error) {
        reject(asError(error))
      }
    }
    resumeAfter(first.value)
  })
}

/** Runs `work` when its turn in `lane` has come, and never inside this call. */
export function inLaterTurn<Result>(
  lane: Pick<Lane, 'defer'>,
  work: () => Result | Promise<Result>,
): Promise<Result> {
  return new Promise((resolve, reject) => {
    lane.defer(() => {
      try {
        resolve(work())
      } catch (error) {
        reject(asError(error))
      }
    })
  })
}

/** Runs steps until they finish, one of them yields a promise, or the time slice is over. */
function runSlice<Result>(
  steps: Steps<Result>,
  now: () => number,
): IteratorResult<void | Promise<void>, Result> {
  const endMs = now() + TIME_SLICE_MS
  let step = steps.next()
  while (step.done !== true && step.value === undefined && now() < endMs) step = steps.next()
  return step
}

function monotonicMs(): number {
  return performance.now()
}

function asError(error: unknown): Error {
  return error instanceof Error ? error : new Error(String(error))
}
