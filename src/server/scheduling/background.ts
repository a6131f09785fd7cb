import type { BrokerLogs } from '../../storage/index.ts'
import type { Steps } from '../../concurrency/steps.ts'
import { TIME_SLICE_MS, SCHEDULER } from '../../concurrency/scheduler.ts'

const BACKGROUND = SCHEDULER.lane('background')

/** Opens the logs that nobody has asked for yet. Resolves when all are open, or are being closed. */
export async function openRest(logs: Pick<BrokerLogs, 'openNext' | 'waitingCount'>): Promise<void> {
  if (logs.waitingCount > 0) await inTurns(() => logs.openNext())
}

/** Closes each log; what `LogManager.close` does for all of them is left to do. */
export function closeEach(logs: Pick<BrokerLogs, 'closeNext'>): Promise<void> {
  return inTurns(() => logs.closeNext())
}

/**
 * Lets sockets and timers, and other work that is done so, have a turn between steps.
 * @param step returns whether there is more to do, or what to wait for before the next step
 */
export async function inTurns(
  step: () => boolean | Promise<void>,
  lane = BACKGROUND,
): Promise<void> {
  for (;;) {
    await new Promise<void>((goOn) => lane.defer(goOn))
    const end = performance.now() + TIME_SLICE_MS
    while (performance.now() < end) {
      const more = step()
      if (more === false) return
      if (more === true) continue
      await more
      break
    }
  }
}

/** Does steps so, until there are no more, or `isStopped`. */
export function runInBackground(
  steps: Steps<unknown>,
  isStopped: () => boolean,
  lane = BACKGROUND,
): Promise<void> {
  return inTurns(() => {
    const step = isStopped() ? undefined : steps.next()
    return step?.done === false && (step.value ?? true)
  }, lane)
}
