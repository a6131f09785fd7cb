import { type BigIntStats, rmSync } from 'node:fs'
import { dirname, sep } from 'node:path'
import { InvalidArgumentError, StorageIoError } from '../../base/errors.ts'
import {
  findEntry,
  findFile,
  inRealDirectory,
  linkChain,
} from '../../base/platform/file-identity.ts'
import { inputError, type Inputs } from '../../sources/locate/inputs.ts'
import {
  diskFileSystem,
  isDataRoot,
  makeDurableDirectory,
  type Origin,
  Readers,
} from '../../storage/index.ts'
import { DirectOutput, findDescriptor, lacksRedirection } from './direct-output.ts'
import { isJoinedByName, isLogFile } from './log-files.ts'
import { haveSameStart, PartialFile, partialPathOf } from './partial-file.ts'

const OTHER_NAME_HINT = 'name another file for the output'

/** An output that is being written. End it with `commit`, `discard` or `close`. */
export type OutputFile = PartialFile | DirectOutput

export interface OutputOptions {
  /** Replace the file, or the symbolic link, that has the name. */
  readonly force: boolean
  /** Continue the file, or the one that a symbolic link names. */
  readonly resume?: boolean
  /** Whether a hint may propose `resume`. */
  readonly isResumable?: boolean
  /** Ends the wait for the reader of a pipe. */
  readonly signal?: AbortSignal | undefined
}

/** What an output is made of. */
export interface OutputSource {
  origins(): readonly Origin[]
}

/** For an output that has nothing of a log. */
export const NO_LOG: OutputSource = { origins: () => [] }

/** The one place that decides whether and how a command writes a file that the user has named. */
export class OutputPath {
  readonly path: string
  /** It is a pipe, a device or an open descriptor, which is written into and never replaced or removed. */
  readonly isDirect: boolean
  readonly #inputs: Inputs
  readonly #source: OutputSource
  /** What the path led to when the command began. */
  readonly #found: BigIntStats | undefined

  /**
   * Changes nothing. Throws InvalidArgumentError for an input and for a file of a log.
   * @param source a new file is no more readable than its logs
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
  get isBegun(): boolean {
    return (this.#found ?? findFile(partialPathOf(this.path))) !== undefined
  }

  /** Whether the name is that of a directory, which need not exist. */
  get isDirectory(): boolean {
    return endsWithSeparator(this.path) || this.#found?.isDirectory() === true
  }

  /**
   * Creates the directories that are missing. Throws InvalidArgumentError for a file that exists without `force` or `resume`, and StorageIoError if another command is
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
    // Only `force` spares what a link leads to, and no hint may propose to write there.
    if (!force) this.#refuse(linkChain(path).slice(1))
    if (endsWithSeparator(path) || (force ? findEntry(path) : findFile(path))?.isDirectory()) {
      // Without a flag, every name that exists is wrong usage.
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

  /** Begins a further file for the directory that the path names, and keeps other commands from adding one meanwhile. */
  openInDirectory(): PartialFile {
    const dir = endsWithSeparator(this.path) ? this.path : this.path + sep
    this.#makeDirectory(dir)
    const realDir = dirname(inRealDirectory(partialPathOf(dir)))
    this.#refuse([dir, realDir].map(partialPathOf))
    return PartialFile.createFor({ dir, realDir }, this.#readersAt(partialPathOf(realDir)))
  }

  /** Writes a text that is made after the opening, so that nobody waits for it in vain. An error leaves nothing behind. */
  async writeWhole<T extends { readonly text: string }>(
    options: Pick<OutputOptions, 'force' | 'signal'>,
    make: () => T | Promise<T>,
  ): Promise<T & { readonly bytes: number }> {
    // What a killed command has left of a text is not worth keeping.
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

  /** Removes the file, unless its name has become that of a log's file meanwhile. */
  remove(): void {
    if (!this.isDirect && !isLogFile(this.path)) rmSync(this.path, { force: true })
  }

  #makeDirectory(dir: string): void {
    if (findEntry(dir) !== undefined) return
    let above = dirname(dir)
    while (findEntry(above) === undefined && above !== dirname(above)) above = dirname(above)
    if (isDataRoot(diskFileSystem, above)) {
      throw new InvalidArgumentError(
        `cannot create ${dir}: Kafka does not start if a log directory has other directories than partitions`,
        { file: dir, hint: 'name a directory outside it for the output' },
      )
    }
    makeDurableDirectory(diskFileSystem, dir)
    // A path such as `new/../orders-0/x` leads somewhere only now.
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

  #refuse(names: readonly string[]): void {
    const input = names.find((name) => this.#inputs.dependOn(name))
    if (input !== undefined) throw inputError(input, OTHER_NAME_HINT)
    const file = names.find(
      (name) => isLogFile(name) || (isJoinedByName(name) && this.#inputs.includes(dirname(name))),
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
    const begun = partialPathOf(path)
    this.#refuse([...linkChain(partialPathOf(target)), ...linkChain(begun)])
    if (target === path || findFile(begun) === undefined)
      return PartialFile.resume(target, this.#readersAt(target))
    // `force` and earlier releases leave their partial file beside the link. One with other records was meant to replace the link.
    return haveSameStart(begun, target)
      ? PartialFile.resume(target, this.#readersAt(target), path)
      : PartialFile.resume(path, this.#readersAt(path))
  }

  #readersAt(path: string): Readers {
    return new Readers(this.#source.origins(), path)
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
