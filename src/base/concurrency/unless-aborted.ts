import { pendingSignals, yieldEvery } from './yield-every.ts'

/**
 * Resolves to the result of `work`, or to undefined as soon as the signal is aborted. The work
 * itself is not cancelled, and its outcome is then ignored.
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

/**
 * Yields the items until the signal is aborted, and then rejects with the signal's reason, without
 * waiting for the next item.
 */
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
  // Ctrl-C also ends the program that writes to our pipe. Wait for the signal, so that this is not
  // mistaken for the end of the input.
  await pendingSignals()
  signal?.throwIfAborted()
}
