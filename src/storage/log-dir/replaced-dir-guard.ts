/**
 * Builds the file system of a `LogManager`, which stops writing if somebody removes, moves or
 * replaces the open log directory.
 */
import { StorageIoError } from '../../base/errors.ts'
import { performance } from '../../base/platform/timers.ts'
import { DescriptorPool } from '../files/descriptor-pool.ts'
import { diskFileSystem } from '../files/disk.ts'
import type { FileSystem, OpenFile, OpenMode } from '../files/file-system.ts'
import { ForwardingFileSystem } from '../files/forwarding.ts'
import { descriptorShares } from '../files/open-file-limit.ts'

/**
 * How long one check of the directory's inode stays valid. No other broker can start in that time.
 */
const CHECK_INTERVAL_MS = 10

/**
 * Returns the inode of the directory that a path leads to, also through a link, or undefined if
 * there is none.
 */
export function dirInode(path: string): number | undefined {
  return diskFileSystem.stat(`${path}/.`)?.inode
}

/**
 * Returns the file system for the logs of a log directory: a descriptor pool over a
 * {@link ReplacedDirGuard}.
 */
export function pooledFileSystemOf(
  fs: FileSystem,
  logDir: string,
  maxOpen = descriptorShares().logs,
): DescriptorPool {
  return new DescriptorPool(new ReplacedDirGuard(fs, logDir), maxOpen)
}

/**
 * Refuses changes while the path of a log directory leads to another directory than at the start.
 * The lock has moved with the original directory, so the same paths may be another broker's files.
 */
class ReplacedDirGuard extends ForwardingFileSystem {
  readonly #logDir: string
  /** The inode of the log directory at the start, or undefined if it is not on the disk. */
  readonly #inode: number | undefined
  #checkedMs = -Infinity

  constructor(below: FileSystem, logDir: string) {
    super(below)
    this.#logDir = logDir
    this.#inode = dirInode(logDir)
  }

  override open(path: string, mode: OpenMode): OpenFile {
    if (mode !== 'read') this.#ensureSameDir()
    return super.open(path, mode)
  }

  override makeDirectory(dir: string): void {
    this.#ensureSameDir()
    super.makeDirectory(dir)
  }

  override rename(from: string, to: string): void {
    this.#ensureSameDir()
    super.rename(from, to)
  }

  override remove(path: string): void {
    this.#ensureSameDir()
    super.remove(path)
  }

  override removeDirectory(dir: string): void {
    this.#ensureSameDir()
    super.removeDirectory(dir)
  }

  override link(from: string, to: string): void {
    this.#ensureSameDir()
    super.link(from, to)
  }

  override copy(from: string, to: string): void {
    this.#ensureSameDir()
    super.copy(from, to)
  }

  override setModified(path: string, mtimeMs: number): void {
    this.#ensureSameDir()
    super.setModified(path, mtimeMs)
  }

  #ensureSameDir(): void {
    const now = performance.now()
    if (this.#inode === undefined || now - this.#checkedMs < CHECK_INTERVAL_MS) return
    const file = this.#logDir
    if (dirInode(file) !== this.#inode) {
      throw new StorageIoError(`${file} was removed, moved or replaced while it was open`, {
        file,
        hint: 'move the directory back, or restart the broker to continue with the files as they are',
      })
    }
    this.#checkedMs = now
  }
}
