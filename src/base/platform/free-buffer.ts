/** A smaller buffer is mostly collected with the young objects, which costs less. */
const LEAST_BYTES = 32 * 1024

/**
 * Gives the memory of a large buffer back at once, unless it shares that with others. The buffer and all views of it are empty afterwards.
 * V8 would collect the whole heap for each 64 MiB of buffers, and until then the process would have them all.
 */
export function freeBuffer({ length, buffer }: Uint8Array, leastBytes = LEAST_BYTES): void {
  if (length >= leastBytes && length === buffer.byteLength) (buffer as ArrayBuffer).transfer(0)
}
