import type { ByteRange } from '../../base/platform/file-holes.ts'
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

  sync(): void {
    try {
      this.#disk?.sync()
    } finally {
      this.close()
    }
  }

  /** Gives up the deferred syncs. */
  close(): void {
    const disk = this.#disk
    this.#disk = undefined
    disk?.close()
  }
}

/** Another file system without any sync, for paths that {@link DeferredSyncs} has taken. */
export class FileSystemWithoutSyncs extends ForwardingFileSystem {
  override open(path: string, mode: OpenMode): OpenFile {
    return new FileWithoutSync(super.open(path, mode))
  }

  override syncDirectory(): void {}

  override syncDirectoryAside(): undefined {}
}

/** Another open file without its sync, for a path that {@link DeferredSyncs} has taken. */
export class FileWithoutSync extends ForwardingFile {
  dataRanges(range: ByteRange): readonly ByteRange[] {
    return this.file.dataRanges?.(range) ?? [range]
  }

  override sync(): void {}
}
