/**
 * Sends a response of up to about a MiB with a single write, by copying its bytes and file ranges
 * into one of a few reused, page-aligned buffers.
 */
import type { Socket } from 'node:net'
import { alignedMemory, type LogSlice, PAGE_BYTES, shortFileError } from '../../storage/index.ts'

/** A part of a response: bytes, or a range of a segment file that is sent from the file. */
export type ResponsePart = Uint8Array | LogSlice

const BUFFER_BYTES = 1024 * 1024 + 64 * 1024
/**
 * The largest response that fits a buffer. That is enough for the 1 MiB of a partition that a
 * client asks for by default, and the response around it.
 */
export const MAX_WHOLE_RESPONSE_BYTES = BUFFER_BYTES - PAGE_BYTES
/** The number of buffers. While all are in use, further responses are sent in pieces. */
const MAX_BUFFERS = 8

const free: Buffer[] = []
let bufferCount = 0

/**
 * Copies a response with file ranges into one buffer, and writes it at once. Up to about a MiB this
 * is the cheapest way, because no thread is woken and the socket is called only once.
 * @returns a promise that resolves when the socket has taken the response; undefined if it is too
 * large, or no buffer is free
 */
export function writeWhole(
  socket: Socket,
  parts: readonly ResponsePart[],
  bytes: number,
): Promise<void> | undefined {
  const buffer = bytes > MAX_WHOLE_RESPONSE_BYTES ? undefined : takeBuffer()
  if (buffer === undefined) return undefined
  const start = startOf(parts)
  try {
    copyResponseParts(buffer, start, parts)
  } catch (error) {
    free.push(buffer)
    throw error
  }
  return new Promise((resolve, reject) => {
    socket.write(buffer.subarray(start, start + bytes), (error) => {
      free.push(buffer)
      if (error == null) resolve()
      else reject(error)
    })
  })
}

function takeBuffer(): Buffer | undefined {
  const found = free.pop()
  if (found !== undefined || bufferCount === MAX_BUFFERS) return found
  bufferCount++
  return Buffer.from(alignedMemory(BUFFER_BYTES), 0, BUFFER_BYTES)
}

/**
 * Returns the position in the buffer at which to begin, so that the first file range has the same
 * alignment to pages in the buffer as in the file.
 */
function startOf(parts: readonly ResponsePart[]): number {
  let before = 0
  for (const part of parts) {
    if (!(part instanceof Uint8Array)) {
      return (((part.position - before) % PAGE_BYTES) + PAGE_BYTES) % PAGE_BYTES
    }
    before += part.length
  }
  return 0
}

/**
 * Copies the parts to `buffer`, from `start` on.
 * @throws TransferFailedError if a file is too short
 */
export function copyResponseParts(
  buffer: Buffer,
  start: number,
  parts: readonly ResponsePart[],
): void {
  let at = start
  for (const part of parts) {
    if (part instanceof Uint8Array) {
      buffer.set(part, at)
    } else {
      const { file, position, length } = part
      const read = file.read(buffer, at, length, position)
      if (read < length) throw shortFileError(file, position + read, position + length, 0)
    }
    at += part.length
  }
}
