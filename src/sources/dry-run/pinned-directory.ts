/**
 * A frozen view of a directory that another process is writing to, for dry runs
 * (sources/dry-run/disk.ts). Its files are pinned, which means that they are kept open so that they
 * stay readable if the writer deletes them (sources/scan/pinned-files.ts).
 */
import { join } from 'node:path'
import { StorageIoError } from '../../base/errors.ts'
import {
  type FileStat,
  type FileSystem,
  ForwardingFile,
  type OpenFile,
  systemError,
} from '../../storage/index.ts'
import type { PinnedFiles } from '../scan/pinned-files.ts'

/** A file as a dry run sees it. */
export interface VisibleFile {
  /**
   * The name that the file had on the disk when it was pinned. The dry run may see it under another
   * name.
   */
  readonly pinnedName: string
  readonly stat: () => FileStat
  /** Whether the file reads as zeros, whatever is on the disk. */
  readonly isBlank?: boolean
}

/**
 * The regular files of a directory as they were at one moment. Its other entries, such as
 * subdirectories, are read from the disk.
 */
export class PinnedDirectory {
  readonly dirStat: FileStat | undefined
  readonly #pinned: PinnedFiles
  readonly #dir: string
  readonly #files: ReadonlyMap<string, VisibleFile>
  readonly #others: ReadonlySet<string>

  /**
   * @param files the regular files, by the name under which the dry run sees them
   * @param others the names of the entries that are not regular files, such as directories and
   * links
   */
  constructor(
    pinned: PinnedFiles,
    dir: string,
    files: ReadonlyMap<string, VisibleFile>,
    others: Iterable<string>,
  ) {
    this.dirStat = pinned.stat(dir)
    this.#pinned = pinned
    this.#dir = dir
    this.#files = files
    this.#others = new Set(others)
  }

  /**
   * Whether {@link stat} and {@link open} are authoritative for this name. If false, the caller
   * must ask the disk.
   */
  decides(name: string): boolean {
    return !this.#others.has(name)
  }

  list(): string[] {
    return [...this.#files.keys(), ...this.#others].sort()
  }

  stat(name: string): FileStat | undefined {
    return this.#files.get(name)?.stat()
  }

  open(name: string, path: string): OpenFile {
    const visible = this.#files.get(name)
    if (visible === undefined) throw systemError('open', path, 'ENOENT')
    const { size, inode } = visible.stat()
    const file = openSame(this.#pinned, join(this.#dir, visible.pinnedName), inode)
    return new FixedFile(file, path, size, visible.isBlank === true)
  }

  release(): void {
    this.#pinned.release()
  }
}

/**
 * Opens a file, and throws if it has been replaced. That can happen because a file is not really
 * kept open if the process lacks file descriptors.
 */
function openSame(fs: FileSystem, path: string, inode: number | undefined): OpenFile {
  if (fs.stat(path)?.inode !== inode) throw changedWhileReadError(path)
  return fs.open(path, 'read')
}

export function changedWhileReadError(path: string): StorageIoError {
  return new StorageIoError(`${path} was replaced or truncated while it was read`, {
    file: path,
    hint: 'a broker is changing the directory: try again',
  })
}

/** A fixed-size prefix of a file that may still be growing. */
class FixedFile extends ForwardingFile {
  readonly #path: string
  readonly #size: number
  readonly #isBlank: boolean

  constructor(file: OpenFile, path: string, size: number, isBlank: boolean) {
    super(file)
    this.#path = path
    this.#size = size
    this.#isBlank = isBlank
  }

  override get path(): string {
    return this.#path
  }

  /**
   * Returns no descriptor, because reading through the real one would expose the bytes beyond the
   * fixed size.
   */
  override get fd(): number {
    return -1
  }

  override get openedSize(): number {
    return this.#size
  }

  override size(): number {
    return this.#size
  }

  override read(target: Uint8Array, targetStart: number, length: number, position: number): number {
    const total = Math.max(0, Math.min(length, this.#size - position))
    if (this.#isBlank) target.fill(0, targetStart, targetStart + total)
    else if (super.read(target, targetStart, total, position) < total)
      throw changedWhileReadError(this.path)
    return total
  }
}
