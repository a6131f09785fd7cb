/**
 * Replaces the many fsyncs of a job on many partitions by one sync of their whole file system, with
 * syncfs(2) (storage/files/whole-disk.ts).
 */
import type { FileExtent } from '../../base/platform/file-holes.ts'
import { StorageIoError } from '../../base/errors.ts'
import { writeFileAgain } from './file-operations.ts'
import type { FileSystem, OpenDisk, OpenFile, OpenMode } from './file-system.ts'
import { ForwardingFile, ForwardingFileSystem } from './forwarding.ts'

/**
 * The number of partitions from which a command syncs the whole disk. It syncs fewer partitions one
 * by one, because a sync of the disk also waits for the data that other programs have written.
 */
export const MANY_PARTITIONS = 10

/**
 * Collects the files whose syncs are left to one later sync of their disk. The owner calls
 * {@link sync} or {@link close}.
 */
export class DeferredSyncs {
  readonly #fs: FileSystem
  /** The disk of the deferred syncs. It is undefined while no sync is deferred. */
  #disk: OpenDisk | undefined
  readonly #files = new Set<string>()

  constructor(fs: FileSystem) {
    this.#fs = fs
  }

  /**
   * Whether {@link sync} will cover a file or directory. It does not if the system cannot be
   * trusted to sync that disk, or if the path is on another disk than the earlier ones. The first
   * call opens the disk, and must precede the writes, because syncfs reports only later failures.
   */
  covers(path: string): boolean {
    this.#disk ??= this.#fs.openDisk?.(path)
    return this.#disk !== undefined && this.#disk.contains?.(path) !== false
  }

  /** Records a file whose own sync is skipped. {@link covers} must have returned true for it. */
  add(path: string): void {
    this.#files.add(path)
  }

  /**
   * Syncs the disk, and then closes it. A failure does not say which files lack their bytes, so all
   * recorded files are written again before it is thrown (storage/files/file-syncs.ts).
   */
  sync(): void {
    try {
      this.#disk?.sync()
    } catch (error) {
      for (const path of this.#files) {
        try {
          writeFileAgain(this.#fs, path)
        } catch (second) {
          // A second failure is ignored: the file may have been removed, and the caller must see
          // the first failure.
          if (!(second instanceof StorageIoError)) throw second
        }
      }
      throw error
    } finally {
      this.close()
    }
  }

  /** Drops the deferred syncs without making them, and closes the disk. */
  close(): void {
    const disk = this.#disk
    this.#disk = undefined
    this.#files.clear()
    disk?.close()
  }
}

/**
 * Wraps a file system and skips all its syncs. Use it only for paths that {@link DeferredSyncs}
 * covers.
 */
export class FileSystemWithoutSyncs extends ForwardingFileSystem {
  readonly #syncs: DeferredSyncs | undefined

  /**
   * @param syncs records each file whose sync is skipped. Without it, the caller must remove the
   * files if the sync of the disk fails.
   */
  constructor(below: FileSystem, syncs?: DeferredSyncs) {
    super(below)
    this.#syncs = syncs
  }

  override open(path: string, mode: OpenMode): OpenFile {
    return new FileWithoutSync(super.open(path, mode), this.#syncs)
  }

  override syncDirectory(): void {}

  override syncDirectoryInBackground(): undefined {}
}

/**
 * Wraps an open file and skips its sync. Use it only for a path that {@link DeferredSyncs} covers.
 */
export class FileWithoutSync extends ForwardingFile {
  readonly #syncs: DeferredSyncs | undefined

  constructor(file: OpenFile, syncs: DeferredSyncs | undefined) {
    super(file)
    this.#syncs = syncs
  }

  dataRanges(range: FileExtent): readonly FileExtent[] {
    return this.file.dataRanges?.(range) ?? [range]
  }

  override sync(): void {
    this.#syncs?.add(this.path)
  }
}
