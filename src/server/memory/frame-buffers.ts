/**
 * Memory for the bytes of requests, which is used again. New memory is slow to fill, and V8 collects the whole heap for each
 * 64 MiB of it. A buffer from here holds the bytes of an earlier request until it is filled.
 */
import { unpooledBuffer } from '../../base/platform/allocation.ts'
import { freeBuffer } from '../../base/platform/free-buffer.ts'
import { clearTimeout, setTimeout } from '../../base/platform/timers.ts'

/** Smaller frames share Node's own pool. */
const LEAST_BYTES = 4096
/** Enough for what producers send by default. */
export const MAX_REUSED_BYTES = 1_100_000
/** The limit for all memory that waits to be used again. */
const KEPT_BYTES = 24 * 1024 * 1024
/** That memory is dropped this often, so that an idle broker has none, and a busy one has the sizes in use. */
const KEPT_MS = 10_000

const own = new WeakSet<ArrayBufferLike>()
/** By size. The memory that was used last is taken first, because the processor's cache still has it. */
const free = new Map<number, ArrayBufferLike[]>()
let freeBytes = 0
let expiry: NodeJS.Timeout | undefined

/** A buffer of `bytes`, whose memory is at most an eighth larger, or is a part of Node's pool. */
export function frameBuffer(bytes: number): Buffer {
  if (bytes < LEAST_BYTES || bytes > MAX_REUSED_BYTES) return Buffer.allocUnsafe(bytes)
  const step = 1 << (28 - Math.clz32(bytes))
  const size = Math.min(MAX_REUSED_BYTES, (bytes + step - 1) & -step)
  let memory = free.get(size)?.pop()
  if (memory === undefined) own.add((memory = unpooledBuffer(size).buffer))
  else freeBytes -= size
  return Buffer.from(memory, 0, bytes)
}

/** Takes back a buffer of which no view is used any more, and frees it if it is not kept. It must be called at most once for each. */
export function recycle(buffer: Buffer): void {
  if (buffer.length < LEAST_BYTES) return
  const memory = buffer.buffer
  if (!own.has(memory)) return freeBuffer(buffer)
  const size = memory.byteLength
  if (freeBytes + size > KEPT_BYTES) return freeBuffer(new Uint8Array(memory, 0))
  if (free.get(size)?.push(memory) === undefined) free.set(size, [memory])
  freeBytes += size
  expiry ??= setTimeout(freeKeptBuffers, KEPT_MS).unref()
}

export function freeKeptBuffers(): void {
  clearTimeout(expiry)
  for (const memory of [...free.values()].flat()) freeBuffer(new Uint8Array(memory, 0))
  free.clear()
  freeBytes = 0
  expiry = undefined
}
