import { freeBuffer } from '../../base/platform/free-buffer.ts'
import { CorruptObjectError } from '../../base/errors.ts'
import { bufferOf, type Bytes } from './bytes.ts'
import { Inflater } from './inflater.ts'
import { TemporaryFile, type TemporaryUse } from './temporary-file.ts'

/** The number of bytes at the start of a file from which its kind is recognized. */
export const HEAD_BYTES = 256 * 1024

const HINT = 'set TMPDIR to a directory with more room, or name an uncompressed file on the disk'

/**
 * Gives random access to streams and gzipped files by copying their bytes to a temporary file,
 * which they all share. Each must be added completely before the next. The owner must close the
 * spool.
 */
export class Spool {
  #file: TemporaryFile | undefined
  #end = 0

  /**
   * Copies a stream to the temporary file, and returns its bytes.
   * @param limitOf receives the first bytes, and returns the size after which the rest is left
   * unread
   */
  async addStream(
    name: string,
    stream: AsyncIterable<Buffer>,
    limitOf: (head: Buffer) => number,
  ): Promise<Bytes> {
    const bytes = this.#begin(name, 'copy')
    let limit: number | undefined
    for await (const chunk of stream) {
      bytes.append(chunk)
      freeBuffer(chunk)
      if (bytes.size < HEAD_BYTES) continue
      if (bytes.size > (limit ??= limitOf(bufferOf(bytes, 0, HEAD_BYTES)))) break
    }
    return bytes
  }

  /**
   * Decompresses a gzipped file up to its end, the first damage, or just beyond `limit` bytes.
   * @returns the bytes, and a generator that does the work and yields the number of input bytes
   * consumed. The bytes are complete only when the generator has finished.
   */
  addGzipped(
    name: string,
    input: Bytes,
    {
      limit,
      onDamage,
    }: { readonly limit: number; readonly onDamage: (error: CorruptObjectError) => void },
  ): { readonly bytes: Bytes; readonly walk: Generator<number, void, void> } {
    const bytes = this.#begin(name, 'decompress')
    function* inflate(): Generator<number, void, void> {
      using inflater = new Inflater('gzip', input, name)
      try {
        for (let piece; bytes.size <= limit && (piece = inflater.next(Infinity)) !== undefined;) {
          bytes.append(piece)
          yield inflater.inputPosition
        }
      } catch (error) {
        if (!(error instanceof CorruptObjectError)) throw error
        onDamage(error)
      }
    }
    return { bytes, walk: inflate() }
  }

  close(): void {
    this.#file?.close()
    this.#file = undefined
  }

  #begin(name: string, verb: TemporaryUse['verb']): Bytes & { append(piece: Buffer): void } {
    const use = { verb, file: name, hint: HINT }
    const file = (this.#file ??= new TemporaryFile(use))
    file.use = use
    const start = this.#end
    const bytes = {
      size: 0,
      copy: (target: Uint8Array, position: number) => file.copy(target, start + position),
      append: (piece: Buffer) => {
        file.write(piece, this.#end)
        this.#end += piece.length
        bytes.size += piece.length
      },
    }
    return bytes
  }
}
