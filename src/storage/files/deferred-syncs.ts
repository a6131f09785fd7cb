import type { ByteRange } from '../../base/platform/file-holes.ts'
import { StorageIoError } from '../../base/errors.ts'
import { writeFileAgain } from './file-operations.ts'
import type { FileSystem, OpenDisk, OpenFile, OpenMode } from './file-system.ts'
import { ForwardingFile, ForwardingFileSystem } from './forwarding.ts'

/**
 * A command syncs fewer partitions than this one by one, because a sync of the disk also waits for
 * what other programs have written.
 */
export const MANY_PARTITIONS = 10

/** Many syncs that one sync of their disk replaces. The owner calls {@link sync} or {@link close}. */
export class DeferredSyncs {
  readonly #fs: FileSystem
  /** Undefined while no sync is deferred. */
  #disk: OpenDisk | undefined
  readonly #files = new Set<string>()

  constructor(fs: FileSystem) {
    this.#fs = fs
  }

  /**
   * Whether {@link sync} will cover a file or directory. It does not if the system cannot be
   * trusted to sync that disk, or if the path is on another disk than the earlier ones.
   */
  takes(path: string): boolean {
    this.#disk ??= this.#fs.openDisk?.(path)
    return this.#disk !== undefined && this.#disk.holds?.(path) !== false
  }

  /** Notes a file whose sync is left out, because {@link takes} has said yes. */
  add(path: string): void {
    this.#files.add(path)
  }

  /** A failure does not say which files lack their bytes, so all are written again. */
  sync(): void {
    try {
      this.#disk?.sync()
    } catch (error) {
      for (const path of this.#files) {
        try {
          writeFileAgain(this.#fs, path)
        } catch (second) {
          // The file may have been removed, and the caller is to see the first failure.
          if (!(second instanceof StorageIoError)) throw second
        }
      }
      throw error
    } finally {
      this.close()
    }
  }

  /** Gives up the deferred syncs. */
  close(): void {
    const disk = this.#disk
    this.#disk = undefined
    this.#files.clear()
    disk?.close()
  }
}

/** Another file system without any sync, for paths that {@link DeferredSyncs} has taken. */
export class FileSystemWithoutSyncs extends ForwardingFileSystem {
  readonly #syncs: DeferredSyncs | undefined

  /** @param syncs is told of each file. Without it, the caller removes the files if the sync of the disk fails. */
  constructor(below: FileSystem, syncs?: DeferredSyncs) {
    super(below)
    this.#syncs = syncs
  }

  override open(path: string, mode: OpenMode): OpenFile {
    return new FileWithoutSync(super.open(path, mode), this.#syncs)
  }

  override syncDirectory(): void {}

  override syncDirectoryAside(): undefined {}
}

/** Another open file without its sync, for a path that {@link DeferredSyncs} has taken. */
export class FileWithoutSync extends ForwardingFile {
  readonly #syncs: DeferredSyncs | undefined

  constructor(file: OpenFile, syncs: DeferredSyncs | undefined) {
    super(file)
    this.#syncs = syncs
  }

  dataRanges(range: ByteRange): readonly ByteRange[] {
    return this.file.dataRanges?.(range) ?? [range]
  }

  override sync(): void {
    this.#syncs?.add(this.path)
  }
}
