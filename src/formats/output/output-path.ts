import { type BigIntStats, rmSync } from 'node:fs'
import { dirname, sep } from 'node:path'
import { InvalidArgumentError, StorageIoError } from '../../base/errors.ts'
import {
  findEntry,
  findFile,
  inRealDirectory,
  linkChain,
} from '../../base/platform/file-identity.ts'
import { inputError, type Inputs } from '../../sources/locate/destinations/inputs.ts'
import {
  diskFileSystem,
  isLogDir,
  makeDurableDirectory,
  type SourcePartition,
  SourceReaders,
} from '../../storage/index.ts'
import { DirectOutput, findDescriptor, lacksRedirection } from './direct-output.ts'
import { wouldBeReadAsSegment, isLogFile } from './log-files.ts'
import { haveSameStart, PartialFile, partialPathOf } from './partial-file.ts'

const OTHER_NAME_HINT = 'name another file for the output'

/** An output that is being written. End it with `commit`, `discard` or `close`. */
export type OutputFile = PartialFile | DirectOutput

export interface OutputOptions {
  /** Whether to replace the file, or the symbolic link, that has the name. */
  readonly force: boolean
  /** Whether to continue the file, or the one that a symbolic link points to. */
  readonly resume?: boolean
  /** Whether an error's hint may suggest `--resume`. */
  readonly isResumable?: boolean
  /** Aborts the wait for the reader of a pipe. */
  readonly signal?: AbortSignal | undefined
}

/** The logs from which an output is made. Their permissions limit those of a new file. */
export interface OutputSource {
  origins(): readonly SourcePartition[]
}

/** The source of an output that contains no data of a log. */
export const NO_LOG: OutputSource = { origins: () => [] }

/**
 * Decides whether and how a command writes a file that the user has named. No other code makes that
 * decision. It never writes over one of the command's inputs or a file of a log. A regular file is
 * written as `NAME.partial`, and is renamed when it is complete.
 */
export class OutputPath {
  readonly path: string
  /**
   * Whether the path is a pipe, a device or an open descriptor, which is written into and never
   * replaced or removed.
   */
  readonly isDirect: boolean
  readonly #inputs: Inputs
  readonly #source: OutputSource
  /** The status of the path's target when the command began, or undefined if it did not exist. */
  readonly #found: BigIntStats | undefined

  /**
   * Checks the path without changing anything. Throws InvalidArgumentError if it is one of the
   * inputs or a file of a log.
   *
   * @param source the logs that the output is made from. A new file is no more readable than they
   * are.
   */
  constructor(path: string, inputs: Inputs, source: OutputSource) {
    const found = findFile(path)
    this.path = path
    this.#inputs = inputs
    this.#source = source
    this.#found = found
    this.isDirect =
      found !== undefined &&
      !found.isDirectory() &&
      (!found.isFile() || findDescriptor(path) !== undefined)
    this.#check()
  }

  /** Whether there is a file, complete or not, that `resume` would continue. */
  get hasFileToResume(): boolean {
    return (this.#found ?? findFile(partialPathOf(this.path))) !== undefined
  }

  /** Whether the path names a directory, which need not exist. */
  get isDirectory(): boolean {
    return endsWithSeparator(this.path) || this.#found?.isDirectory() === true
  }

  /**
   * Opens the output, and creates any missing directories. Throws InvalidArgumentError if the file
   * exists and neither `force` nor `resume` is set, and StorageIoError if another command is
   * writing it.
   */
  async open(options: OutputOptions): Promise<OutputFile> {
    const { path } = this
    const { force, resume = false, isResumable = false } = options
    this.#check()
    if (this.isDirect) {
      if (resume) {
        throw new InvalidArgumentError(`--resume needs a file, and ${path} is a pipe or a device`, {
          file: path,
        })
      }
      if (this.#found?.isBlockDevice() === true && !force)
        throw existsError(path, 'is a disk', false)
      return DirectOutput.open(path, options.signal)
    }
    if (!endsWithSeparator(path)) this.#makeDirectory(dirname(path))
    // `force` replaces a link and leaves its target alone. Otherwise the target is checked too, so
    // that no hint suggests writing there.
    if (!force) this.#refuse(linkChain(path).slice(1))
    if (endsWithSeparator(path) || (force ? findEntry(path) : findFile(path))?.isDirectory()) {
      // Without either flag, any name that exists is a usage error.
      const Refusal = force || resume ? StorageIoError : InvalidArgumentError
      throw new Refusal(`cannot write ${path}: it is a directory`, {
        file: path,
        hint: 'name a file in it',
      })
    }
    if (resume) return this.#resume()
    const existing = [path, partialPathOf(path)].find((name) => findFile(name) !== undefined)
    if (existing !== undefined && !force)
      throw existsError(
        existing,
        existing === path ? 'exists already' : 'is an unfinished export',
        isResumable,
      )
    return PartialFile.create(path, this.#found, this.#readersAt(path))
  }

  /**
   * Opens a new file for the directory that the path names, and keeps other commands from adding
   * one meanwhile.
   */
  openInDirectory(): PartialFile {
    const dir = endsWithSeparator(this.path) ? this.path : this.path + sep
    this.#makeDirectory(dir)
    const realDir = dirname(inRealDirectory(partialPathOf(dir)))
    this.#refuse([dir, realDir].map(partialPathOf))
    return PartialFile.createFor({ dir, realDir }, this.#readersAt(partialPathOf(realDir)))
  }

  /**
   * Opens the output, writes the text that `make` returns, and commits it. The output is opened
   * first, so that a bad path fails before the slow work. An error leaves no file behind.
   */
  async writeWhole<T extends { readonly text: string }>(
    options: Pick<OutputOptions, 'force' | 'signal'>,
    make: () => T | Promise<T>,
  ): Promise<T & { readonly bytes: number }> {
    // A partial file that a killed command has left is not worth keeping, so it is replaced without
    // `force`.
    const file = await this.open({
      ...options,
      force: options.force || findFile(this.path) === undefined,
    })
    try {
      const made = await make()
      await file.write(Buffer.from(made.text))
      file.commit()
      return { ...made, bytes: file.size }
    } finally {
      if (!file.isClosed) file.discard()
    }
  }

  /** Removes the file, unless it is a direct output or has become a file of a log meanwhile. */
  remove(): void {
    if (!this.isDirect && !isLogFile(this.path)) rmSync(this.path, { force: true })
  }

  #makeDirectory(dir: string): void {
    if (findEntry(dir) !== undefined) return
    let above = dirname(dir)
    while (findEntry(above) === undefined && above !== dirname(above)) above = dirname(above)
    if (isLogDir(diskFileSystem, above)) {
      throw new InvalidArgumentError(
        `cannot create ${dir}: Kafka does not start if a log directory has other directories than partitions`,
        { file: dir, hint: 'name a directory outside it for the output' },
      )
    }
    makeDurableDirectory(diskFileSystem, dir)
    // The check is repeated, because a path such as `new/../orders-0/x` can be resolved only once
    // the directory exists.
    this.#check()
  }

  #check(): void {
    const { path } = this
    // A directory is never replaced, so it may have an input below it.
    if (endsWithSeparator(path) && !isLogFile(path)) return
    if (!this.isDirect) return this.#refuse([path, partialPathOf(path)])
    if (lacksRedirection(path)) {
      throw new InvalidArgumentError(`cannot write ${path}: it was not opened for output`, {
        file: path,
        hint: 'redirect that descriptor in the shell, or name a file',
      })
    }
    // A terminal or a null device can be read and written at once.
    if (this.#found?.isCharacterDevice() === true) return
    if (this.#inputs.includes(path)) throw inputError(path, OTHER_NAME_HINT)
    this.#refuse(linkChain(path))
  }

  /**
   * Throws InvalidArgumentError if the inputs depend on one of these paths, or one is a file of a
   * log.
   */
  #refuse(names: readonly string[]): void {
    const input = names.find((name) => this.#inputs.dependOn(name))
    if (input !== undefined) throw inputError(input, OTHER_NAME_HINT)
    const file = names.find(
      (name) =>
        isLogFile(name) || (wouldBeReadAsSegment(name) && this.#inputs.includes(dirname(name))),
    )
    if (file === undefined) return
    const what =
      findFile(file) === undefined ? 'would be taken for a file of a log' : 'belongs to a log'
    throw new InvalidArgumentError(`cannot write ${file}: it ${what}`, {
      file,
      hint: OTHER_NAME_HINT,
    })
  }

  #resume(): PartialFile {
    const { path } = this
    const last = linkChain(path).slice(1).at(-1)
    const target = last === undefined ? path : inRealDirectory(last)
    const partialBesideLink = partialPathOf(path)
    this.#refuse([...linkChain(partialPathOf(target)), ...linkChain(partialBesideLink)])
    if (target === path || findFile(partialBesideLink) === undefined)
      return PartialFile.resume(target, this.#readersAt(target))
    // `force` and older releases leave their partial file beside the link. If it has other records
    // than the target, it was meant to replace the link.
    return haveSameStart(partialBesideLink, target)
      ? PartialFile.resume(target, this.#readersAt(target), path)
      : PartialFile.resume(path, this.#readersAt(path))
  }

  #readersAt(path: string): SourceReaders {
    return new SourceReaders(this.#source.origins(), path)
  }
}

function endsWithSeparator(path: string): boolean {
  return path.endsWith('/') || path.endsWith(sep)
}

function existsError(file: string, what: string, isResumable: boolean): InvalidArgumentError {
  return new InvalidArgumentError(`${file} ${what}`, {
    file,
    hint: isResumable
      ? '--resume continues after its last record, --force starts again'
      : '--force overwrites it',
  })
}
