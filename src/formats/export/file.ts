import {
  closeSync,
  constants,
  copyFileSync,
  existsSync,
  fstatSync,
  fsyncSync,
  ftruncateSync,
  openSync,
  readSync,
  renameSync,
  rmSync,
  statSync,
  writeSync,
} from 'node:fs'
import { dirname } from 'node:path'
import { InvalidArgumentError } from '../../base/errors.ts'
import { diskFileSystem } from '../../storage/index.ts'

/** Ends the name of an export that is not complete. */
const PARTIAL_SUFFIX = '.partial'
const PIECE_BYTES = 1024 * 1024

/** A file that gets its name when it is complete; until then it is `NAME.partial`. */
export class ExportFile {
  readonly path: string
  /** There was no unfinished export before. */
  readonly isNew: boolean
  readonly #fd: number
  #position: number
  #isClosed = false

  private constructor(path: string, isNew: boolean, fd: number, position: number) {
    this.path = path
    this.isNew = isNew
    this.#fd = fd
    this.#position = position
  }

  /**
   * Begins a file. `resume` keeps what exists of it, and copies a complete one first; `force` keeps nothing.
   *
   * Throws InvalidArgumentError for a file that exists without one of the two.
   */
  static open(
    path: string,
    options: {
      readonly resume: boolean
      readonly force: boolean
      /** Whether `resume` can be proposed. */
      readonly isResumable: boolean
    },
  ): ExportFile {
    const partial = path + PARTIAL_SUFFIX
    const { resume, force, isResumable } = options
    const existing = [path, partial].find((name) => existsSync(name))
    if (existing !== undefined && !resume && !force) {
      throw new InvalidArgumentError(
        existing === path ? `${path} exists already` : `${partial} is an unfinished export`,
        {
          file: existing,
          hint: isResumable
            ? '--resume continues after its last record, --force starts again'
            : '--force overwrites it',
        },
      )
    }
    const isNew = force || !existsSync(partial) || (existing === path && isCutCopy(partial, path))
    if (resume && existing === path && isNew) {
      copyFileSync(path, partial, constants.COPYFILE_FICLONE)
    }
    const flags = constants.O_RDWR | constants.O_CREAT | (resume ? 0 : constants.O_TRUNC)
    const fd = openSync(partial, flags, 0o666)
    return new ExportFile(path, isNew, fd, fstatSync(fd).size)
  }

  /** Name of the file until it is complete. */
  get partialPath(): string {
    return this.path + PARTIAL_SUFFIX
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** In bytes. */
  get size(): number {
    return this.#position
  }

  /** Fewer bytes at the end of the file. */
  bytesAt(position: number, length: number): Buffer {
    return readAt(this.#fd, position, length)
  }

  /** Cuts the file, after its last whole record. */
  cut(size: number): void {
    ftruncateSync(this.#fd, size)
    this.#position = size
  }

  write(bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length;) {
      const written = writeSync(this.#fd, bytes, at, bytes.length - at, this.#position)
      at += written
      this.#position += written
    }
  }

  /** The contents are on the disk before the file gets its name, and the name before this returns. */
  commit(): void {
    fsyncSync(this.#fd)
    this.close()
    renameSync(this.partialPath, this.path)
    diskFileSystem.syncDirectory(dirname(this.path))
  }

  /** Keeps `NAME.partial`. */
  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    closeSync(this.#fd)
  }

  /** Removes `NAME.partial`. */
  discard(): void {
    this.close()
    rmSync(this.partialPath, { force: true })
  }
}

function readAt(fd: number, position: number, length: number): Buffer {
  const bytes = Buffer.allocUnsafe(length)
  let size = 0
  while (size < length) {
    const read = readSync(fd, bytes, size, length - size, position + size)
    if (read === 0) break
    size += read
  }
  return bytes.subarray(0, size)
}

/** Whether a run was killed while it copied the complete file. To continue that copy would lose the records that have expired since. */
function isCutCopy(partial: string, path: string): boolean {
  const { size } = statSync(partial)
  if (size >= statSync(path).size) return false
  const [copy, whole] = [openSync(partial, 'r'), openSync(path, 'r')]
  try {
    for (let position = 0; position < size; position += PIECE_BYTES) {
      const piece = readAt(copy, position, PIECE_BYTES)
      if (!piece.equals(readAt(whole, position, piece.length))) return false
    }
    return true
  } finally {
    closeSync(copy)
    closeSync(whole)
  }
}
