import { MAX_INT32 } from '../../base/bytes/limits.ts'
import { StorageIoError } from '../../base/errors.ts'
import type { Batch } from '../../records/batch.ts'
import { BatchScanner } from './batch-scanner.ts'
import type { FileSystem, OpenFile } from '../files/file-system.ts'
import { unshare } from '../files/hard-links.ts'
import type { SegmentContext } from './context.ts'

/**
 * The `.log` file of a segment: batches one after the other up to `size`. A preallocated file is longer.
 *
 * Kafka: common/record/FileRecords.java
 */
export class LogFile {
  readonly #fs: FileSystem
  #path: string
  #file: OpenFile
  #size: number

  private constructor(fs: FileSystem, path: string, file: OpenFile, size: number) {
    this.#fs = fs
    this.#path = path
    this.#file = file
    this.#size = size
  }

  /**
   * Opens the file, and creates it unless the context is read-only. Throws StorageIoError if that
   * fails, or if the file has more than 2^31-1 bytes.
   */
  static open(context: SegmentContext, path: string, preallocate: boolean): LogFile {
    const file = context.fs.open(path, context.readOnly ? 'read' : 'create')
    try {
      const size = file.openedSize ?? file.size()
      if (size > MAX_INT32) {
        throw new StorageIoError(`${path} has ${size} bytes; a segment has at most ${MAX_INT32}`, {
          file: path,
          hint: 'Kafka does not open such a file either',
        })
      }
      if (size === 0 && preallocate) file.truncate(context.config.segmentBytes)
      return new LogFile(context.fs, path, file, size)
    } catch (error) {
      file.close()
      throw error
    }
  }

  /** The open file, which {@link unshare} may replace. */
  get file(): OpenFile {
    return this.#file
  }

  /** Sets the path after the file was renamed. */
  updatePath(path: string): void {
    this.#path = path
  }

  /**
   * Replaces the file with a copy if it has another hard link, so that changes do not affect the
   * other link. Removing this writer's own preallocated zeros or failed write needs no copy.
   */
  unshare(): void {
    this.#file = unshare(this.#fs, this.#path, this.#file)
  }

  /** The number of bytes that the batches take. */
  get size(): number {
    return this.#size
  }

  /**
   * Writes `bytes` after the last batch, completely or not at all. If the write fails, such as on a
   * full disk, the part that was written is truncated.
   */
  append(bytes: Buffer): void {
    const position = this.#size
    try {
      this.file.write(bytes, position)
    } catch (error) {
      this.file.truncate(position)
      throw error
    }
    this.#size = position + bytes.length
  }

  /** Like {@link append}, for several buffers, with as few system calls as possible. */
  appendAll(parts: readonly Buffer[]): void {
    const position = this.#size
    const [only] = parts
    if (only !== undefined && parts.length === 1) {
      this.append(only)
      return
    }
    try {
      this.file.writev(parts, position)
    } catch (error) {
      this.file.truncate(position)
      throw error
    }
    for (const { length } of parts) this.#size += length
  }

  /**
   * Truncates the file at `position`, and syncs it. If the truncation were lost in a power failure,
   * old bytes could follow newer batches as if they belonged there.
   */
  cut(position: number): void {
    this.unshare()
    this.file.truncate(position)
    this.#size = position
    this.file.sync()
  }

  /** Truncates the preallocated space after the last batch. */
  trim(): void {
    if (this.file.size() > this.#size) this.file.truncate(this.#size)
  }

  /**
   * Keeps the batches below `position`, and truncates whatever the file holds after them.
   * @param beforeCut called with the number of bytes that are about to be removed
   * @returns the number of bytes removed
   */
  keepUpTo(position: number, beforeCut: (bytes: number) => void): number {
    const excess = this.file.size() - position
    if (excess > 0) {
      // The copy may fail, so it is made before the caller deletes the later segments.
      this.unshare()
      beforeCut(excess)
      this.cut(position)
    }
    this.#size = position
    return excess
  }

  /** Treats `position` as the end of the batches, without changing the file. */
  leaveOutFrom(position: number): void {
    this.#size = position
  }

  /** Opens a scanner, which by default ends after the last batch. The caller must close it. */
  scanner(options: {
    readonly start?: number
    readonly end?: number
    readonly read: 'whole' | 'buffered' | 'headers'
    /** The file's name in error messages. */
    readonly name: string
  }): BatchScanner {
    return new BatchScanner(this.file, { end: this.#size, owner: this, ...options })
  }

  /**
   * Calls `visit` with the header of each batch from a position on, until it returns `stop`.
   * Returns the position of that batch, or else the position after the last one.
   */
  scan(
    from: { readonly start: number; readonly readTo?: number; readonly name: string },
    visit: (batch: Batch, position: number, scanner: BatchScanner) => 'stop' | undefined,
  ): number {
    const scanner = this.scanner({ read: 'headers', ...from })
    try {
      for (;;) {
        const { position } = scanner
        const batch = scanner.nextLazy()
        if (batch === undefined) return scanner.position
        if (visit(batch, position, scanner) === 'stop') return position
      }
    } finally {
      scanner.close()
    }
  }
}
