import { accessSync, constants, statSync } from 'node:fs'
import { InvalidArgumentError } from '../../base/errors.ts'
import { Input, isStdin, type InputOptions, type OpenInput } from './input.ts'

export interface InputFilesOptions extends InputOptions {
  /**
   * The function that opens each input for reading, if pipes must be readable twice. The default is
   * `Input.open`.
   */
  readonly open?: OpenInput | undefined
  /**
   * Throws if the beginning of a file shows that it cannot be used. It is not called for a pipe.
   */
  readonly checkStart?: ((input: Input) => Promise<void>) | undefined
}

/**
 * The input files of an `append`, which are read one after the other. Only one is open at a time.
 * The caller must close it.
 */
export class InputFiles implements Iterable<Input> {
  /** The total size of the files; undefined if one is a pipe. */
  readonly sizeInBytes: number | undefined
  readonly #laterPaths: readonly string[]
  readonly #open: (path: string | undefined) => Input
  #input: Input
  #earlierBytes = 0

  private constructor(paths: readonly string[], options: InputFilesOptions, totalBytes: number) {
    this.#open = (path) => options.open?.(path, options) ?? Input.open(path, options)
    this.#input = this.#open(paths[0])
    this.#laterPaths = paths.slice(1)
    const size = paths.length > 1 ? totalBytes : this.#input.sizeInBytes
    this.sizeInBytes = Number.isNaN(size) ? undefined : size
  }

  /**
   * Checks all files, and opens the first. Throws if any of them cannot be read, so that the caller
   * fails before it has appended the others.
   *
   * @param paths The files. `-`, or an empty list, stands for stdin.
   */
  static async open(
    paths: readonly string[],
    options: InputFilesOptions = {},
  ): Promise<InputFiles> {
    if (paths.filter(isStdin).length > 1)
      throw new InvalidArgumentError('stdin can be read only once, but - is given several times')
    let totalBytes = 0
    if (paths.length > 1) for (const path of paths) totalBytes += await checkedSize(path, options)
    const files = new InputFiles(paths, options, totalBytes)
    try {
      if (files.#input.sizeInBytes !== undefined) await options.checkStart?.(files.#input)
      return files
    } catch (error) {
      files.close()
      throw error
    }
  }

  get doneBytes(): number {
    return this.#earlierBytes + this.#input.doneBytes
  }

  *[Symbol.iterator](): Generator<Input, void, void> {
    yield this.#input
    for (const path of this.#laterPaths) {
      this.close()
      this.#earlierBytes = this.doneBytes
      yield (this.#input = this.#open(path))
    }
  }

  close(): void {
    this.#input.close()
  }
}

/**
 * Checks that a file can be read, and returns its size. Returns NaN for a pipe, which is not
 * opened, because closing it would end its writer.
 */
async function checkedSize(path: string, options: InputFilesOptions): Promise<number> {
  if (isStdin(path)) return NaN
  const stat = statSync(path)
  if (stat.isFIFO() || stat.isCharacterDevice()) {
    accessSync(path, constants.R_OK)
    return NaN
  }
  const input = Input.open(path, options)
  await input.check(options.checkStart).finally(() => input.close())
  return input.sizeInBytes ?? NaN
}
