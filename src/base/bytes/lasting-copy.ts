import { unpooledBuffer } from '../platform/allocation.ts'

/**
 * Copies bytes into memory of their own, to keep for long or to hand to another thread. A short
 * copy by `Buffer.from` lies in Node's shared pool, and would keep the whole pool alive or send all
 * of it.
 */
export function lastingCopy(bytes: Uint8Array): Buffer<ArrayBuffer> {
  const copy = unpooledBuffer(bytes.length)
  copy.set(bytes)
  return copy
}
