import { clearTimeout, setTimeout } from '../platform/timers.ts'

/** Who waits for longer wants to know what for. */
const PATIENCE_MS = 2000

/**
 * Says what a step of the start waits for if it takes long.
 * @param reason is asked when it does
 */
export async function reportIfSlow<T>(
  step: Promise<T>,
  reason: () => string,
  onWait: (reason: string) => void,
): Promise<T> {
  const timer = setTimeout(() => onWait(reason()), PATIENCE_MS)
  try {
    return await step
  } finally {
    clearTimeout(timer)
  }
}
