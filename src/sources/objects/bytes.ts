import { unpooledBuffer } from '../../base/platform/allocation.ts'

/** The content of a read-only file, which may be fetched and decoded only when it is read. */
export interface Bytes {
  readonly size: number
  /**
   * Fills all of `target` with the bytes from `position` on. The caller must keep the range inside
   * the content.
   */
  copy(target: Uint8Array, position: number): void
}

export const EMPTY_CONTENT: Bytes = bytesOf(Buffer.alloc(0))

export function bytesOf(buffer: Buffer): Bytes {
  return {
    size: buffer.length,
    copy: (target, position) => void buffer.copy(target, 0, position, position + target.length),
  }
}

/** Copies a range into a new buffer. By default the range is the whole content. */
export function bufferOf(bytes: Bytes, position = 0, length = bytes.size - position): Buffer {
  const buffer = unpooledBuffer(length)
  bytes.copy(buffer, position)
  return buffer
}

/** Returns a view of the first `size` bytes, followed by `tail`. */
export function prefixOf(bytes: Bytes, size: number, tail: Buffer = Buffer.alloc(0)): Bytes {
  return {
    size: size + tail.length,
    copy(target, position) {
      const length = Math.max(0, Math.min(target.length, size - position))
      if (length > 0) bytes.copy(target.subarray(0, length), position)
      if (length < target.length) tail.copy(target, length, position + length - size)
    },
  }
}
