/**
 * The result of `work`, or undefined as soon as the signal is aborted. The work itself goes on, and how it ends is then ignored.
 */
export async function unlessAborted<T>(
  work: Promise<T>,
  signal: AbortSignal | undefined,
): Promise<T | undefined> {
  if (signal === undefined) return work
  let onAbort = (): void => undefined
  const aborted = new Promise<undefined>((resolve) => (onAbort = () => resolve(undefined)))
  if (signal.aborted) onAbort()
  signal.addEventListener('abort', onAbort)
  try {
    return await Promise.race([aborted, work])
  } finally {
    signal.removeEventListener('abort', onAbort)
  }
}
