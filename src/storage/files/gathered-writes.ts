/**
 * Implements `OpenFile.writev` for the real disk. Small buffers are copied together and written
 * with one `write`. Large buffers are passed to writev(2) as they are.
 */
import { acquireIoBuffer, PAGE_BYTES, releaseIoBuffer } from './io-buffer.ts'

/**
 * The largest buffer that is copied together with its neighbours when the list has small buffers. A
 * larger one is written by itself.
 */
const MAX_GATHERED_BYTES = 65_536

/**
 * If all buffers have at least this size, writev(2) is used and nothing is copied. Measured with
 * 256 KiB a call: with buffers below 4 KiB, writev costs more than copying them together, and with
 * 16 KiB the copy costs 7 to 15 % more.
 */
const SCATTERED_FROM_BYTES = 8192

/**
 * The bytes in one system call, which also finishes the buffer that reaches this size. The page
 * cache takes such pieces more cheaply than single batches (0.28 instead of 0.53 CPU seconds a GiB
 * for batches of 16 KiB), and the bytes are still in the processor's caches.
 */
const CALL_BYTES = 262_144

/** Writes all bytes at a position, or throws. */
type WriteAll = (bytes: Uint8Array, position: number) => void

/** Writes buffers with one system call, and returns how many bytes were written. */
type WriteCall = (buffers: readonly Uint8Array[], position: number) => number

/**
 * Writes several buffers one after the other, with as few system calls as possible. It writes all
 * bytes or throws.
 */
export function writeBuffers(
  buffers: readonly Uint8Array[],
  position: number,
  write: WriteAll,
  writeCall: WriteCall,
): void {
  if (buffers.some(({ length }) => length < SCATTERED_FROM_BYTES)) {
    writeGathered(buffers, position, write)
  } else {
    writeScattered(buffers, position, write, writeCall)
  }
}

function writeScattered(
  buffers: readonly Uint8Array[],
  position: number,
  write: WriteAll,
  writeCall: WriteCall,
): void {
  let at = position
  for (let from = 0; from < buffers.length;) {
    const call: Uint8Array[] = []
    let bytes = 0
    for (let next = buffers[from]; next !== undefined; next = buffers[from]) {
      call.push(next)
      bytes += next.length
      from++
      if (bytes >= CALL_BYTES) break
    }
    const done = writeCall(call, at)
    // A call stops in the middle when the disk is full. The rest is then written buffer by buffer,
    // so that an error reports the reason.
    if (done < bytes) writeRest(call, at, done, write)
    at += bytes
  }
}

/** Writes the bytes of the buffers that follow the first `done`. */
function writeRest(
  buffers: readonly Uint8Array[],
  position: number,
  done: number,
  write: WriteAll,
): void {
  let start = 0
  for (const buffer of buffers) {
    const skip = Math.min(Math.max(done - start, 0), buffer.length)
    if (skip < buffer.length) write(buffer.subarray(skip), position + start + skip)
    start += buffer.length
  }
}

/**
 * Copies small buffers together before it writes them. One call with many buffers costs more than
 * the copy. The copy also begins at the same place in a memory page as in the file's page, which is
 * faster (storage/files/io-buffer.ts), and which a caller's buffers seldom do.
 */
function writeGathered(buffers: readonly Uint8Array[], position: number, write: WriteAll): void {
  const gathered = acquireIoBuffer()
  try {
    let at = position
    let start = at % PAGE_BYTES
    let end = start
    const flush = (): void => {
      if (end > start) write(gathered.subarray(start, end), at)
      at += end - start
      end = start = at % PAGE_BYTES
    }
    for (const buffer of buffers) {
      if (buffer.length > gathered.length - end) flush()
      if (buffer.length <= MAX_GATHERED_BYTES) {
        gathered.set(buffer, end)
        end += buffer.length
        if (end >= CALL_BYTES) flush()
      } else {
        flush()
        write(buffer, at)
        at += buffer.length
        end = start = at % PAGE_BYTES
      }
    }
    flush()
  } finally {
    releaseIoBuffer(gathered)
  }
}
