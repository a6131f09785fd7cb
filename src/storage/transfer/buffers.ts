/**
 * A pool of page-aligned buffers, through which storage/transfer/copy.ts copies files to a stream.
 * The buffers are slots of larger allocations, called slabs.
 */
import { alignedMemory, PAGE_BYTES } from '../files/io-buffer.ts'

/**
 * The size of a chunk, which is read and written at a time. It is large enough to keep system calls
 * rare, and small enough for the second-level cache.
 */
export const COPY_BYTES = 256 * 1024
/** The size of a buffer, which has room for a chunk that begins anywhere in a page. */
const SLOT_BYTES = COPY_BYTES + PAGE_BYTES
/**
 * Several buffers share a slab, because aligned memory is WebAssembly memory, of which an address
 * space holds only some hundred, and many sockets may be copied to at once.
 */
const SLOTS_PER_SLAB = 8
const MAX_KEPT = 2 * SLOTS_PER_SLAB

const free: Buffer[] = []

/**
 * Returns a page-aligned buffer for a chunk. Give it back with {@link releaseCopyBuffer} when it is
 * no longer used.
 */
export function acquireCopyBuffer(): Buffer {
  const found = free.pop()
  if (found !== undefined) return found
  const slab = alignedMemory(SLOTS_PER_SLAB * SLOT_BYTES)
  for (let i = 1; i < SLOTS_PER_SLAB; i++) free.push(slotOf(slab, i))
  return slotOf(slab, 0)
}

export function releaseCopyBuffer(buffer: Buffer): void {
  if (free.length < MAX_KEPT) free.push(buffer)
}

function slotOf(slab: ArrayBuffer, index: number): Buffer {
  return Buffer.from(slab, index * SLOT_BYTES, SLOT_BYTES)
}
