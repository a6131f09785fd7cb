import type { Socket } from 'node:net'
import { alignedMemory, type LogSlice, PAGE_BYTES, shortFileError } from '../../storage/index.ts'

/** A piece of a response: bytes, or a range of a log file that is sent from the file. */
export type ResponsePart = Uint8Array | LogSlice

const BUFFER_BYTES = 1024 * 1024 + 64 * 1024
/** With what a client asks for by default, 1 MiB of a partition, and the response around it. */
export const LARGEST_BYTES = BUFFER_BYTES - PAGE_BYTES
/** More responses than this at a time are sent in pieces. */
const MAX_BUFFERS = 8

const free: Buffer[] = []
let made = 0

/**
 * Copies a response with ranges of files into one buffer, and writes it at once. Up to a MiB or so that takes less than any
 * other way: no thread is woken, and the socket is called once.
 * @returns a promise that resolves when the socket has taken it; undefined if it is too large, or no buffer is free
 */
export function writeWhole(
  socket: Socket,
  parts: readonly ResponsePart[],
  bytes: number,
): Promise<void> | undefined {
  const buffer = bytes > LARGEST_BYTES ? undefined : takeBuffer()
  if (buffer === undefined) return undefined
  const start = startOf(parts)
  try {
    fill(buffer, start, parts)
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
  if (found !== undefined || made === MAX_BUFFERS) return found
  made++
  return Buffer.from(alignedMemory(BUFFER_BYTES), 0, BUFFER_BYTES)
}

/** Where to begin so that the first range of a file lies in the buffer's pages as it does in the file's. */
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

/** Copies the parts to `buffer`, from `start` on. @throws TransferFailedError if a file is too short */
export function fill(buffer: Buffer, start: number, parts: readonly ResponsePart[]): void {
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
