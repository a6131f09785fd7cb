import { type BigIntStats, fstatSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { InvalidArgumentError } from '../../../base/errors.ts'
import {
  findEntry,
  findFile,
  inRealDirectory,
  isSameFile,
  linkChain,
} from '../../../base/platform/file-identity.ts'

const STDIN_NAME = '-'

/**
 * The files and directories that a command reads. A command asks this class before it writes or
 * removes a destination, so that it never destroys its own input.
 */
export class Inputs {
  readonly #paths: readonly string[]
  #files: readonly (BigIntStats | undefined)[] | undefined

  /** @param paths files, directories, paths into archives, and `-` for stdin; those that are not on the disk are ignored */
  constructor(paths: readonly (string | undefined)[]) {
    // A JavaScript caller may pass null or false for an absent path.
    this.#paths = paths.filter((path) => typeof path === 'string')
  }

  /**
   * Whether `path` is the same file or directory as an input, so that writing to it would change
   * that input.
   */
  includes(path: string): boolean {
    const file = findFile(path)
    this.#files ??= this.#paths.map((each) => (each === STDIN_NAME ? stdin() : findFile(each)))
    return this.#files.some((each) => isSameFile(each, file))
  }

  /**
   * Whether removing the directory entry `path` would make an input unreachable. That is so if the
   * entry is an input, or is an archive, a directory or a link on the way to an input.
   */
  dependOn(path: string): boolean {
    const entry = findEntry(path)
    if (entry === undefined) return false
    if (this.#paths.includes(STDIN_NAME) && isSameFile(entry, stdin())) return true
    const placeOf = (name: string): string => inRealDirectory(name).toLowerCase()
    const hasOneName = entry.isDirectory() || entry.nlink === 1n
    const names = new Set(this.#paths.flatMap((each) => [each, resolve(each)]))
    for (const name of names) {
      // Removing another hard link to an input is harmless, so a file with several links is also
      // compared by its location.
      if (isSameFile(entry, findEntry(name)) && (hasOneName || placeOf(name) === placeOf(path)))
        return true
      for (const next of [dirname(name), ...linkChain(name)]) names.add(next)
    }
    return false
  }
}

/** Creates the error that refuses a destination which is also an input. */
export function inputError(path: string, hint: string): InvalidArgumentError {
  return new InvalidArgumentError(`cannot write ${path}: it is a source of this command`, {
    file: path,
    hint,
  })
}

function stdin(): BigIntStats {
  return fstatSync(0, { bigint: true })
}
