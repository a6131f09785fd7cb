import { TemporaryFile } from '../../sources/objects/temporary-file.ts'
import type { ParquetSource } from '../../formats/parquet/file.ts'
import type { Input } from '../../formats/input/input.ts'

/**
 * Spools Parquet from stdin or a pipe to a temporary file, because the format must be read from its
 * footer. All reads of one import share that file. The caller must close it.
 */
export class PipedParquet {
  #file: TemporaryFile | undefined
  #size: Promise<number> | undefined

  /**
   * Whether an earlier read has found the input to be Parquet. A later read may be unable to see
   * the input's beginning, and so to detect its format.
   */
  get isSpooled(): boolean {
    return this.#file !== undefined
  }

  /** Returns the spooled file as a source. The first call reads the input to its end. */
  async open(input: Input): Promise<ParquetSource> {
    const { name } = input
    const hint = 'name a file, or set TMPDIR to a directory with more room'
    const file = (this.#file ??= new TemporaryFile({ verb: 'copy', file: name, hint }))
    return {
      name,
      size: await (this.#size ??= copyAll(input, file)),
      copy: (target, position) => file.copy(target, position),
      close: () => undefined,
    }
  }

  close(): void {
    this.#file?.close()
    this.#file = undefined
  }
}

async function copyAll(input: Input, file: TemporaryFile): Promise<number> {
  let size = 0
  for await (const chunk of input.chunks()) {
    file.write(chunk, size)
    size += chunk.length
  }
  return size
}
