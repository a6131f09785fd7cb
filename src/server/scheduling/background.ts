/**
 * Runs the broker's work that no request is waiting for. The work is a generator, and at each
 * `yield` it may wait in a lane, which is one of the scheduler's queues
 * (server/scheduling/lanes.ts), so that requests go on being served.
 */
import { inLaterTurn, runSteps } from '../../base/concurrency/run-steps.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import type { BrokerLogs } from '../../storage/index.ts'
import { LANES } from './lanes.ts'

/**
 * Runs a generator in the background. Unlike a request, it never starts before a later turn of the
 * event loop.
 * @param isStopped checked before each step; once it is true, the remaining steps are dropped
 */
export function runInBackground(
  steps: Steps<unknown>,
  isStopped: () => boolean = () => false,
  lane = LANES.background,
): Promise<void> {
  function* untilStopped(): Steps<void> {
    while (!isStopped()) {
      const step = steps.next()
      if (step.done === true) return
      yield step.value
    }
  }
  return inLaterTurn(lane, () => runSteps(lane, untilStopped()))
}

/**
 * Calls `step` in the background until it returns false.
 * @param step returns true if there is more to do, or a promise to wait for before the next call
 */
export function repeatInBackground(step: () => boolean | Promise<void>): Promise<void> {
  function* repeat(): Steps<void> {
    for (let more = step(); more !== false; more = step()) yield more === true ? undefined : more
  }
  return runInBackground(repeat())
}

/** Opens the logs that no request has needed yet. Resolves when all are open or are being closed. */
export async function openRemainingLogs(
  logs: Pick<BrokerLogs, 'openNext' | 'waitingCount'>,
): Promise<void> {
  if (logs.waitingCount > 0) await repeatInBackground(() => logs.openNext())
}

/** Closes the logs one by one. `LogManager.close` must still be called, to write the checkpoints. */
export function closeLogsInBackground(logs: Pick<BrokerLogs, 'closeNext'>): Promise<void> {
  return repeatInBackground(() => logs.closeNext())
}
