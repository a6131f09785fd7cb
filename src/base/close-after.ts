/**
 * Runs `work`, and closes `handle` when that has returned, thrown, or settled its promise.
 *
 * It takes the place of `using` where closing can fail, as with a file. If both fail, the failure to close is thrown, whereas
 * `using` would throw a `SuppressedError`, which no caller recognizes as one of our errors.
 */
export function closeAfter<Handle extends { close(): void }, Result>(
  handle: Handle,
  work: (handle: Handle) => Result,
): Result {
  let result: Result | undefined
  try {
    result = work(handle)
    return result instanceof Promise ? (result.finally(() => handle.close()) as Result) : result
  } finally {
    if (!(result instanceof Promise)) handle.close()
  }
}
