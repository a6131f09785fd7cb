import { randomUUID } from 'node:crypto'
import { closeSync, openSync, readSync, statfsSync, unlinkSync, writeSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { StoreError } from '../../base/errors.ts'
import { unpooledBuffer } from '../../base/platform/allocation.ts'
import { systemErrorReason } from '../../base/platform/system-errors.ts'
import { isZeroBytes } from '../../storage/index.ts'

const OWNER_ONLY = 0o600

/** The words for the error that is thrown if the bytes cannot be stored. */
export interface TemporaryUse {
  readonly verb: 'copy' | 'decompress'
  readonly file: string
  readonly hint: string
}

/**
 * A temporary file for a stream, or for the decompressed contents of a file. It is unlinked at
 * once, so that it disappears however the process ends. It takes at most half of the free space,
 * because a broker may be using the same disk. Buffers of only zeros are not written, and become
 * holes.
 */
export class TemporaryFile {
  use: TemporaryUse
  readonly #fd: number
  #roomBytes: number

  constructor(use: TemporaryUse) {
    this.use = use
    const path = join(tmpdir(), `kafkats-${randomUUID()}`)
    this.#fd = this.#attempt(() => openSync(path, 'wx+', OWNER_ONLY))
    unlinkSync(path)
    const { bavail, bsize } = statfsSync(tmpdir())
    this.#roomBytes = (bavail * bsize) / 2
  }

  write(bytes: Buffer, position: number): void {
    if (isZeroBytes(bytes)) return
    this.#roomBytes -= bytes.length
    if (this.#roomBytes < 0) throw this.#failure('it would take more than half of the free space')
    for (let done = 0; done < bytes.length;) {
      done += this.#attempt(() => writeSync(this.#fd, bytes, done, undefined, position + done))
    }
  }

  read(position: number, length: number): Buffer {
    const bytes = unpooledBuffer(length)
    this.copy(bytes, position)
    return bytes
  }

  copy(target: Uint8Array, position: number): void {
    const { length } = target
    let done = 0
    for (let count = -1; done < length && count !== 0; done += count) {
      count = this.#attempt(() => readSync(this.#fd, target, done, length - done, position + done))
    }
    target.fill(0, done)
  }

  close(): void {
    closeSync(this.#fd)
  }

  #attempt<T>(operation: () => T): T {
    try {
      return operation()
    } catch (cause) {
      throw this.#failure(systemErrorReason(cause))
    }
  }

  #failure(reason: string): StoreError {
    const { verb, file, hint } = this.use
    const message = `cannot ${verb} ${file} into a temporary file in ${tmpdir()}: ${reason}`
    return new StoreError(message, { file, hint })
  }
}
