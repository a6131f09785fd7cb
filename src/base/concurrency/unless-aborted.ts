import { pendingSignals, yieldEvery } from './yield-every.ts'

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

/** The same items, until the signal is aborted. Then it rejects with the reason, without waiting for the next item. */
export async function* untilAborted<T>(
  items: AsyncIterable<T>,
  signal: AbortSignal | undefined,
): AsyncGenerator<T, void, void> {
  const iterator = items[Symbol.asyncIterator]()
  const pause = yieldEvery(50)
  // One listener serves all items, because adding and removing one costs more than reading a chunk.
  let endWait: ((result: undefined) => void) | undefined
  const onAbort = (): void => endWait?.(undefined)
  signal?.addEventListener('abort', onAbort)
  try {
    while (signal?.aborted !== true) {
      const next = await new Promise<IteratorResult<T> | undefined>((resolve, reject) => {
        endWait = resolve
        iterator.next().then(resolve, reject)
      })
      if (next === undefined || next.done === true) break
      yield next.value
      await pause()
    }
  } finally {
    signal?.removeEventListener('abort', onAbort)
    if (signal?.aborted !== true) await iterator.return?.()
  }
  // Ctrl-C also ends the program that fills a pipe, which must not count as the end of the input.
  await pendingSignals()
  signal?.throwIfAborted()
}
