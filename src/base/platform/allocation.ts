/**
 * Allocates buffers that are safe to pass to Node's fast API calls, which works around a crash of
 * Node.
 *
 * V8 keeps a new typed array of up to 64 bytes in its heap. `copy`, `equals`, `compare`, `indexOf`,
 * `write` and the like move it out, which can start a garbage collection, and Node 26.15 aborts if
 * that deoptimizes the caller. Pooled buffers and views are never in the heap. A lint rule refuses
 * the other ways to allocate. An array that a user passes in must reach those calls only as a view
 * or a copy.
 */
const MAX_IN_HEAP_BYTES = 64

/** Replaces `Buffer.alloc`. A hot path that fills a few bytes is faster with `Buffer.allocUnsafe`. */
export function zeroedBuffer(size: number): Buffer<ArrayBuffer> {
  return isInHeap(size) ? Buffer.from(new ArrayBuffer(size)) : Buffer.alloc(size)
}

/**
 * Replaces `Buffer.allocUnsafeSlow`: the buffer may be uninitialized, and shares its memory with no
 * other.
 */
export function unpooledBuffer(size: number): Buffer<ArrayBuffer> {
  return isInHeap(size) ? zeroedBuffer(size) : Buffer.allocUnsafeSlow(size)
}

function isInHeap(size: number): boolean {
  return size > 0 && size <= MAX_IN_HEAP_BYTES
}
