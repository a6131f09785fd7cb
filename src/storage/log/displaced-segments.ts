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
 * The `.log` files of a log that somebody else has moved, removed or cut. To open it before all are back, as during a copy, would give out
 * offsets a second time.
 */
export class DisplacedSegments {
  readonly #fs: FileSystem
  readonly #dir: string
  readonly #files: readonly KnownFile[]
  /** Of the last look at a copy. */
  #extent: number | undefined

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
   * @param log has failed
   * @param cutBytes at its end, which need not come back
   * @returns undefined if it is in place: then a failed sync, deletion or swap may have changed its files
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

  /** @throws StorageIoError if one is missing or shorter than it was, or if they are copies and their directory has grown since the last call */
  *ensureBack(): Steps<void> {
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

  /** Indexes and snapshots may come after the segments. */
  *#hasChanged(): Steps<boolean> {
    const before = this.#extent
    let extent = 0
    for (const name of this.#fs.list(this.#dir)) {
      extent += 1 + (this.#fs.stat(pathIn(this.#dir, name))?.size ?? 0)
      yield
    }
    this.#extent = extent
    return extent !== before
  }
}
