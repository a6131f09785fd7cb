import { RecordBatch } from './record-batch.ts'

/**
 * A batch that lies in a scanner's window. A Buffer for its range costs more than the rest of a small batch, so `buffer` is made on
 * first use. A copy of this view lacks `buffer`, so the library does not hand it to programs.
 */
export class LazyBatch extends RecordBatch {
  #buffer: Buffer | undefined

  /**
   * Shows the batch in this range of the window.
   * @param words all of the window
   */
  within(words: DataView, start: number, end: number): this {
    this.narrow(words, start, end)
    this.#buffer = undefined
    return this
  }

  static {
    // TypeScript lets no accessor override a property.
    Object.defineProperty(this.prototype, 'buffer', {
      get(this: LazyBatch): Buffer {
        return (this.#buffer ??= this.source.subarray(this.start, this.end))
      },
      // The constructor assigns the whole window.
      set: () => undefined,
    })
  }
}
