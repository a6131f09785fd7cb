import { clearTimeout, setTimeout } from '../../base/platform/timers.ts'

/** After this long, an operator wants to know what the start is waiting for. */
const SLOW_MS = 2000

/**
 * Waits for a step of the start, and reports what it is waiting for if that takes long.
 * @param reason is called only then
 */
export async function reportIfSlow<T>(
  step: Promise<T>,
  reason: () => string,
  onWait: (reason: string) => void,
): Promise<T> {
  const timer = setTimeout(() => onWait(reason()), SLOW_MS)
  try {
    return await step
  } finally {
    clearTimeout(timer)
  }
}
