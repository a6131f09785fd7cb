import { RecordBatch } from './record-batch.ts'

/**
 * A v2 batch inside a scanner's window, which is the buffer into which the scanner has read many
 * batches of a file. Creating a Buffer for the batch's range costs more than all other work on a
 * small batch, so `buffer` is created on first use. A shallow copy of this view lacks `buffer`, so
 * the library does not hand it to its users.
 */
export class LazyBatch extends RecordBatch {
  #buffer: Buffer | undefined

  /**
   * Points this view at the batch from `start` up to `end` (excluded) of the window.
   * @param words a DataView of the whole window
   */
  within(words: DataView, start: number, end: number): this {
    this.narrow(words, start, end)
    this.#buffer = undefined
    return this
  }

  static {
    // TypeScript does not let an accessor override a property, so the accessor is defined on the
    // prototype by hand.
    Object.defineProperty(this.prototype, 'buffer', {
      get(this: LazyBatch): Buffer {
        return (this.#buffer ??= this.source.subarray(this.start, this.end))
      },
      // The constructor of `BatchView` assigns the whole window to `buffer`, which must be ignored.
      set: () => undefined,
    })
  }
}
