import { int64At } from '../../base/bytes/int64.ts'
import { type OpenFile, usedSlots } from '../../storage/index.ts'

const CHUNK_ENTRIES = 5000

/**
 * Gives the checks of `verify` access to the raw entries of an index file, by number. It reads the
 * file through one small buffer, whatever its size. The unused slots of zeros at the end do not
 * count as entries.
 */
export class IndexEntries {
  readonly file: OpenFile
  readonly entryBytes: number
  /** The size of the file when it was opened, in bytes. */
  readonly size: number
  /** The number of entries, without the zeroed slots at the end. */
  readonly count: number
  /** The number of zeroed slots at the end. */
  readonly zeroSlots: number
  readonly #chunk: Buffer
  #chunkFirst = 0
  #chunkCount = 0

  /**
   * @param options.mayBeZero whether a single slot of zeros counts as an entry. In a time index it
   * means timestamp 0 at the base offset.
   */
  constructor(
    file: OpenFile,
    entryBytes: number,
    size: number,
    options: { readonly mayBeZero: boolean } = { mayBeZero: false },
  ) {
    this.file = file
    this.entryBytes = entryBytes
    this.size = size
    this.#chunk = Buffer.allocUnsafe(CHUNK_ENTRIES * entryBytes)
    const slots = Math.floor(size / entryBytes)
    const used = usedSlots(file, slots, entryBytes)
    this.count = options.mayBeZero && used === 0 && slots === 1 ? 1 : used
    this.zeroSlots = slots - this.count
  }

  /** The number of bytes after the last whole slot. */
  get partialBytes(): number {
    return this.size % this.entryBytes
  }

  /**
   * Returns the bytes of entry `n`, which are valid until the next call. The buffer is efficient
   * for calls that move forward, or at most two entries back.
   */
  entry(n: number): Buffer {
    const at = this.#locate(n)
    return this.#chunk.subarray(at, at + this.entryBytes)
  }

  /** Returns the int32 at byte `at` of entry `n`. It is cheaper than {@link entry}. */
  int32(n: number, at: number): number {
    return this.#chunk.readInt32BE(this.#locate(n) + at)
  }

  /** Returns the int64 at byte `at` of entry `n`. */
  int64(n: number, at: number): bigint {
    return int64At(this.#chunk, this.#locate(n) + at)
  }

  /** Loads entry `n` into the buffer if necessary, and returns its position there. */
  #locate(n: number): number {
    if (n < this.#chunkFirst || n >= this.#chunkFirst + this.#chunkCount) this.#load(n)
    return (n - this.#chunkFirst) * this.entryBytes
  }

  #load(first: number): void {
    const start = Math.max(0, first - 2)
    const wanted = Math.max(0, Math.min(CHUNK_ENTRIES, this.count - start)) * this.entryBytes
    const read = this.file.read(this.#chunk, 0, wanted, start * this.entryBytes)
    this.#chunk.fill(0, read)
    this.#chunkFirst = start
    this.#chunkCount = CHUNK_ENTRIES
  }
}
