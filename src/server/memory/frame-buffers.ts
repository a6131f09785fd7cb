/**
 * A process-wide pool of buffers for request frames. Reuse matters because new memory is slow to
 * fill, and because V8 collects the whole heap for each 64 MiB that is allocated. A buffer from the
 * pool is not zeroed: it holds the bytes of an earlier request until it is filled.
 */
import { unpooledBuffer } from '../../base/platform/allocation.ts'
import { freeBuffer } from '../../base/platform/free-buffer.ts'
import { clearTimeout, setTimeout } from '../../base/platform/timers.ts'

/** The size of the smallest pooled buffer. Smaller frames use Node's own pool. */
const MIN_REUSED_BYTES = 4096
/** The size of the largest pooled buffer, which is enough for a producer's default request size. */
export const MAX_REUSED_BYTES = 1_100_000
/** The limit on the total size of the free buffers. */
const KEPT_BYTES = 24 * 1024 * 1024
/**
 * The interval at which the free buffers are dropped, so that an idle broker has none, and a busy
 * one has only the sizes in use.
 */
const KEPT_MS = 10_000

/** The memory that this pool has allocated, whether it is free or in use. */
const pooled = new WeakSet<ArrayBufferLike>()
/**
 * The free memory, by size. The most recently used is taken first, because it is still in the
 * processor's cache.
 */
const free = new Map<number, ArrayBufferLike[]>()
let freeBytes = 0
let expiry: NodeJS.Timeout | undefined

/**
 * Returns an uninitialized buffer of `bytes`. Its underlying memory is at most an eighth larger, or
 * is a part of Node's pool.
 */
export function frameBuffer(bytes: number): Buffer {
  if (bytes < MIN_REUSED_BYTES || bytes > MAX_REUSED_BYTES) return Buffer.allocUnsafe(bytes)
  // Round the size up to one of eight classes per power of two.
  const step = 1 << (28 - Math.clz32(bytes))
  const size = Math.min(MAX_REUSED_BYTES, (bytes + step - 1) & -step)
  let memory = free.get(size)?.pop()
  if (memory === undefined) pooled.add((memory = unpooledBuffer(size).buffer))
  else freeBytes -= size
  return Buffer.from(memory, 0, bytes)
}

/**
 * Returns a buffer to the pool, or frees it if the pool does not keep it. No view of the buffer may
 * be used afterwards, and it must be recycled at most once.
 */
export function recycle(buffer: Buffer): void {
  if (buffer.length < MIN_REUSED_BYTES) return
  const memory = buffer.buffer
  if (!pooled.has(memory)) return freeBuffer(buffer)
  const size = memory.byteLength
  if (freeBytes + size > KEPT_BYTES) return freeBuffer(new Uint8Array(memory, 0))
  if (free.get(size)?.push(memory) === undefined) free.set(size, [memory])
  freeBytes += size
  expiry ??= setTimeout(freeKeptBuffers, KEPT_MS).unref()
}

/** Releases the memory of all buffers in the pool that are not in use. */
export function freeKeptBuffers(): void {
  clearTimeout(expiry)
  for (const memory of [...free.values()].flat()) freeBuffer(new Uint8Array(memory, 0))
  free.clear()
  freeBytes = 0
  expiry = undefined
}
