import { BrokerUnreachableError } from '../../base/errors.ts'
import { performance, sleep } from '../../base/platform/timers.ts'

const POLL_MS = 5
/**
 * The most time that one poll counts towards the timeout. A longer time between two polls is a
 * pause of the process, such as a breakpoint.
 */
const LONGEST_POLL_MS = 250

/**
 * Polls until nothing is pending.
 * @param pending returns a sentence on what is still waited for, or undefined
 * @throws BrokerUnreachableError with the last such sentence, after the timeout
 */
export async function waitUntil(
  pending: () => Promise<string | undefined> | string | undefined,
  timeoutMs: number,
): Promise<void> {
  const reason = await pollUntil(pending, timeoutMs)
  if (reason !== undefined) throw new BrokerUnreachableError(`after ${timeoutMs} ms, ${reason}`)
}

/** Like {@link waitUntil}, but it returns what is still pending when the time is over. */
export async function pollUntil(
  pending: () => Promise<string | undefined> | string | undefined,
  timeoutMs: number,
): Promise<string | undefined> {
  for (let waitedMs = 0; ;) {
    const polledAt = performance.now()
    const reason = await pending()
    if (reason === undefined || waitedMs >= timeoutMs) return reason
    await sleep(POLL_MS)
    waitedMs += Math.min(performance.now() - polledAt, LONGEST_POLL_MS)
  }
}
