import type { RecordsSlice } from '../../kafka/protocol/writer.ts'
import type { LogSlice } from '../../storage/index.ts'

/** Records in a fetch response that stay in their segment file until they are sent. */
export class SegmentRecords implements RecordsSlice {
  readonly slice: LogSlice
  #sizeInBytes: number | undefined

  constructor(slice: LogSlice) {
    this.slice = slice
  }

  /**
   * The size of the records. It is 0 if the file has been closed since the fetch read the log, for
   * example by retention, which can happen because a response for many partitions is encoded in a
   * later turn of the event loop. The client then fetches again, and learns what has become of the
   * records. The value is fixed at its first use.
   */
  get sizeInBytes(): number {
    return (this.#sizeInBytes ??= this.slice.file.isClosed === true ? 0 : this.slice.length)
  }
}
