/**
 * The `copy` method of `transfer` (storage/transfer/transfer.ts), which works for any Writable. It
 * reads file ranges into buffers, and writes those to the stream.
 */
import { TransferFailedError } from '../../base/errors.ts'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import type { OpenFile } from '../files/file-system.ts'
import { PAGE_BYTES } from '../files/io-buffer.ts'
import type { LogSlice } from '../segments/segment.ts'
import { acquireCopyBuffer, COPY_BYTES, releaseCopyBuffer } from './buffers.ts'
import type { TransferTarget } from './target.ts'
import { yieldEvery } from '../../base/concurrency/yield-every.ts'

/** The number of chunks in flight: one is read while the other is written. */
const MAX_IN_FLIGHT = 2
/**
 * The longest time without yielding to the event loop, which a receiver that accepts everything at
 * once must not block.
 */
const MAX_STRETCH_MS = 2
/**
 * A range of at most this size gets a separate buffer that is just large enough, instead of one
 * from the pool.
 */
const SMALL_BYTES = 32 * 1024

/**
 * Copies file ranges and bytes to a stream, through reused, page-aligned buffers, and at most two
 * chunks ahead of the stream. Returns when the stream has accepted everything, or the target is
 * stopped.
 */
export async function copyParts(
  target: TransferTarget,
  parts: readonly (LogSlice | Uint8Array)[],
): Promise<void> {
  const copier = new Copier(target)
  for (const part of parts) {
    if (part instanceof Uint8Array) await copier.write(part)
    else await copySlice(copier, part)
    if (target.isStopped) return
  }
  await copier.finish()
}

async function copySlice(copier: Copier, { file, position, length }: LogSlice): Promise<void> {
  for (let done = 0; done < length;) {
    const at = position + done
    const wanted = Math.min(COPY_BYTES, length - done)
    await copier.roomForOne()
    if (copier.isStopped) return
    const isSmall = length <= SMALL_BYTES
    const buffer = isSmall ? Buffer.allocUnsafe(wanted) : acquireCopyBuffer()
    // Buffer address and file position agree modulo the page size.
    const start = isSmall ? 0 : at % PAGE_BYTES
    const read = file.read(buffer, start, wanted, at)
    if (read < wanted) throw copier.shortFile(file, at + read, position + length)
    copier.send(buffer.subarray(start, start + wanted), isSmall ? undefined : buffer)
    done += wanted
  }
}

/** The files that have ended a transfer early because they were shorter than its range. */
const shortFiles = new WeakSet<OpenFile>()

/**
 * Throws before a transfer if the range's file has already turned out too short once, because
 * another process truncated it, and still does not reach the end of the range.
 * @throws TransferFailedError
 */
export function ensureSendable({ file, position, length }: LogSlice): void {
  if (length === 0 || !shortFiles.has(file)) return
  const end = position + length
  if (file.read(zeroedBuffer(1), 0, 1, end - 1) === 0)
    throw shortFileError(file, file.size(), end, 0)
}

/**
 * Returns the error for a file that ends before the range that was to be sent. It also marks the
 * file, so that {@link ensureSendable} checks it from then on.
 */
export function shortFileError(
  file: OpenFile,
  end: number,
  expected: number,
  bytesSent: number,
): TransferFailedError {
  shortFiles.add(file)
  return new TransferFailedError(
    `${file.path} ends at byte ${end}, while it was to be sent up to byte ${expected}`,
    {
      bytesSent,
      file: file.path,
      position: end,
      kafkaError: 'KAFKA_STORAGE_ERROR',
      hint: 'the log was truncated meanwhile; what was sent ends inside a range',
    },
  )
}

class Copier {
  readonly #target: TransferTarget
  #inFlight = 0
  #onRoom: (() => void) | undefined
  readonly #yieldIfDue = yieldEvery(MAX_STRETCH_MS)

  constructor(target: TransferTarget) {
    this.#target = target
  }

  get isStopped(): boolean {
    return this.#target.isStopped
  }

  /** Waits until another chunk may be read. */
  async roomForOne(): Promise<void> {
    await this.#waitUntil(MAX_IN_FLIGHT - 1)
    await this.#yieldIfDue()
  }

  async write(bytes: Uint8Array): Promise<void> {
    if (bytes.length === 0) return
    await this.roomForOne()
    if (!this.isStopped) this.send(bytes, undefined)
  }

  /**
   * @param buffer the pooled buffer that holds `bytes`, if any; it returns to the pool when the
   * stream has accepted them, which may be after the transfer was cancelled
   */
  send(bytes: Uint8Array, buffer: Buffer | undefined): void {
    this.#inFlight++
    this.#target.bytesSent += bytes.length
    this.#target.stream.write(bytes, (error) => {
      this.#inFlight--
      if (error != null) {
        this.#target.bytesSent -= bytes.length
        this.#target.lose(error)
      } else if (buffer !== undefined) releaseCopyBuffer(buffer)
      this.#onRoom?.()
    })
  }

  /** Waits until the stream has accepted all chunks. */
  finish(): Promise<void> {
    return this.#waitUntil(0)
  }

  shortFile(file: OpenFile, end: number, expected: number): TransferFailedError {
    return shortFileError(file, end, expected, this.#target.bytesSent)
  }

  async #waitUntil(maxInFlight: number): Promise<void> {
    while (this.#inFlight > maxInFlight && !this.isStopped) {
      await this.#target.until<void>((resolve) => {
        this.#onRoom = resolve
      })
    }
  }
}
