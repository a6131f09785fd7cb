import { unpooledBuffer } from '../platform/allocation.ts'

/** A copy to keep, or to hand to another thread. A short one by `Buffer.from` would take Node's whole pool along. */
export function lastingCopy(bytes: Uint8Array): Buffer<ArrayBuffer> {
  const copy = unpooledBuffer(bytes.length)
  copy.set(bytes)
  return copy
}
