import { Views } from './views.ts'

const STEP_BYTES = 16
/** Up to this length a loop copies bytes faster than a view and a call of `set` do. */
const MAX_LOOP_BYTES = 160

/**
 * Copies `length` bytes from `start` in `source` to `at` in `target`, and returns the index after
 * them. Short ranges are copied 16 bytes at a time, so the 15 bytes from the returned index on may
 * be overwritten too.
 */
export function copyRange(
  source: Views,
  start: number,
  length: number,
  target: Views,
  at: number,
): number {
  let done = 0
  const reach = length + STEP_BYTES
  if (length <= MAX_LOOP_BYTES && start + reach <= source.length && at + reach <= target.length) {
    const from = source.words
    const to = target.words
    for (; done < length; done += STEP_BYTES) {
      const first = from.getFloat64(start + done, true)
      const second = from.getFloat64(start + done + 8, true)
      // The bytes are moved as float64s, and JavaScript need not preserve the bits of a NaN, so
      // fall back to `set`.
      if (Number.isNaN(first) || Number.isNaN(second)) break
      to.setFloat64(at + done, first, true)
      to.setFloat64(at + done + 8, second, true)
    }
  }
  if (done < length) target.bytes.set(source.of(start, start + length), at)
  return at + length
}

/**
 * Copies `bytes` into a buffer with the spare room at its end that the fast loop of
 * {@link copyRange} needs. Use it for a source that is copied often.
 */
export function padded(bytes: Uint8Array): Views {
  return new Views(Buffer.concat([bytes], bytes.length + STEP_BYTES))
}
