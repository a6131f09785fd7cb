import { BrokerUnreachableError } from '../../base/errors.ts'
import { performance, sleep } from '../../base/platform/timers.ts'

const POLL_MS = 5
/** A longer time between two polls is a pause of the process, such as a breakpoint, and the rest of it does not count. */
const LONGEST_POLL_MS = 250

/**
 * Polls until nothing is pending.
 * @param pending says what is still waited for, or returns undefined
 * @throws BrokerUnreachableError with the last thing that it said
 */
export async function waitUntil(
  pending: () => Promise<string | undefined> | string | undefined,
  timeoutMs: number,
): Promise<void> {
  for (let waitedMs = 0; ;) {
    const polledAt = performance.now()
    const reason = await pending()
    if (reason === undefined) return
    if (waitedMs >= timeoutMs) throw new BrokerUnreachableError(`after ${timeoutMs} ms, ${reason}`)
    await sleep(POLL_MS)
    waitedMs += Math.min(performance.now() - polledAt, LONGEST_POLL_MS)
  }
}
