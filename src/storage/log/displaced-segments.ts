import { StorageIoError } from '../../base/errors.ts'
import type { FileSystem } from '../files/file-system.ts'
import { pathIn } from '../files/path-in.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import type { Log } from './log.ts'

interface KnownFile {
  readonly path: string
  readonly bytes: number
  readonly inode: number | undefined
}

/**
 * Remembers the `.log` files of a broker's log that has failed because another process moved,
 * removed or truncated them, and tells when they are all back. Reopening the log earlier, such as
 * in the middle of a copy, would assign some offsets a second time.
 */
export class DisplacedSegments {
  readonly #fs: FileSystem
  readonly #dir: string
  readonly #files: readonly KnownFile[]
  /**
   * The number of files plus their total size in the partition directory at the last check, which
   * shows whether a copy is still running.
   */
  #lastFingerprint: number | undefined

  private constructor(fs: FileSystem, { dir, segments }: Log, cutBytes: number) {
    this.#fs = fs
    this.#dir = dir
    this.#files = segments.map(({ logPath, size, file }, i) => ({
      path: logPath,
      inode: file.inode,
      bytes: i === segments.length - 1 ? size - cutBytes : size,
    }))
  }

  /**
   * Records the segments of a failed log.
   * @param cutBytes the number of bytes at the log's end that need not come back
   * @returns undefined if the last segment is still in place; the log has then failed for another
   * reason, and a failed sync, deletion or swap may have changed its files
   */
  static of(fs: FileSystem, log: Log, cutBytes = 0): DisplacedSegments | undefined {
    const last = log.segments.at(-1)
    if (last?.file.inode === undefined) return undefined
    try {
      if (!last.wasDisplaced && fs.stat(last.logPath)?.inode === last.file.inode) return undefined
    } catch (error) {
      if (!(error instanceof StorageIoError)) throw error
    }
    return new DisplacedSegments(fs, log, cutBytes)
  }

  /**
   * Checks, in short steps, that all files are back.
   * @throws StorageIoError if a file is missing or shorter than it was, or if the files are copies
   * (they have other inodes) and their directory has changed since the last call
   */
  *ensureRestored(): Steps<void> {
    let isCopy = false
    for (const { path, bytes, inode } of this.#files) {
      const stat = this.#fs.stat(path)
      if (stat === undefined || stat.size < bytes) {
        throw new StorageIoError(`${path} had ${bytes} bytes, and is gone or shorter`, {
          file: path,
          hint: 'put the file back, or restart the broker to continue without it',
        })
      }
      isCopy ||= stat.inode !== inode
      yield
    }
    if (isCopy && (yield* this.#hasChanged()))
      throw new StorageIoError(`the copy to ${this.#dir} may not have finished`, {
        file: this.#dir,
      })
  }

  /**
   * Whether the number or size of the directory's files differs from the last call. All files
   * count, because a copy may bring the indexes and snapshots after the segments.
   */
  *#hasChanged(): Steps<boolean> {
    const before = this.#lastFingerprint
    let fingerprint = 0
    for (const name of this.#fs.list(this.#dir)) {
      fingerprint += 1 + (this.#fs.stat(pathIn(this.#dir, name))?.size ?? 0)
      yield
    }
    this.#lastFingerprint = fingerprint
    return fingerprint !== before
  }
}
