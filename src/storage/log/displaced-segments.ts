import { StorageIoError } from '../../errors.ts'
import type { FileSystem } from '../files/file-system.ts'
import type { Steps } from '../segments/in-one-go.ts'
import type { Log } from './log.ts'

/**
 * The `.log` files of a log that somebody else has moved, removed or cut. To open it before all are back, as during a copy, would give out
 * offsets a second time.
 */
export class DisplacedSegments {
  readonly #fs: FileSystem
  readonly #files: readonly { readonly path: string; readonly bytes: number }[]

  private constructor(fs: FileSystem, { segments }: Log, cutBytes: number) {
    this.#fs = fs
    this.#files = segments.map(({ logPath, size }, i) => ({
      path: logPath,
      bytes: i === segments.length - 1 ? size - cutBytes : size,
    }))
  }

  /**
   * @param log has failed
   * @param cutBytes at its end, which need not come back
   * @returns undefined if it is in place: then a failed deletion or swap may have changed its files
   */
  static of(fs: FileSystem, log: Log, cutBytes = 0): DisplacedSegments | undefined {
    try {
      if (log.segments.at(-1)?.isInPlace !== false) return undefined
    } catch (error) {
      if (!(error instanceof StorageIoError)) throw error
    }
    return new DisplacedSegments(fs, log, cutBytes)
  }

  /** @throws StorageIoError for the first that is missing or shorter than it was */
  *ensureBack(): Steps<void> {
    for (const { path, bytes } of this.#files) {
      if ((this.#fs.stat(path)?.size ?? -1) < bytes) {
        throw new StorageIoError(`${path} had ${bytes} bytes, and is gone or shorter`, {
          file: path,
          hint: 'put the file back, or restart to continue with what is there',
        })
      }
      yield
    }
  }
}
