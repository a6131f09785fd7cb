/**
 * The minimum size of a buffer that is freed explicitly. A smaller one is mostly collected with the
 * young generation, which costs less.
 */
const LEAST_BYTES = 32 * 1024

/**
 * Frees the memory of a large buffer at once, unless the buffer is only a part of its ArrayBuffer.
 * The buffer and all views of it are empty afterwards. Without this, V8 would collect the whole
 * heap for each 64 MiB of buffers, and the process would keep them all until then.
 */
export function freeBuffer({ length, buffer }: Uint8Array, leastBytes = LEAST_BYTES): void {
  if (length >= leastBytes && length === buffer.byteLength) (buffer as ArrayBuffer).transfer(0)
}
