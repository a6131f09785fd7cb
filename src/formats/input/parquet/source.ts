import { TemporaryFile } from '../../../sources/objects/temporary-file.ts'
import type { ParquetSource } from '../../parquet/file.ts'
import type { Input } from '../input.ts'

/** Holds Parquet from stdin or a pipe in a temporary file, which all readings of an import share. Close it. */
export class PipedParquet {
  #file: TemporaryFile | undefined
  #size: Promise<number> | undefined

  /** Whether a reading has found the input to be Parquet. A later one may not see its beginning any more. */
  get isHeld(): boolean {
    return this.#file !== undefined
  }

  /** The first call reads the input to its end. */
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
