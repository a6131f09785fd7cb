import type { RecordsSlice } from '../../protocol/writer.ts'
import type { LogSlice } from '../../storage/index.ts'

/** Records of a response, which stay in their file until they are sent. */
export class FileRecords implements RecordsSlice {
  readonly slice: LogSlice
  #sizeInBytes: number | undefined

  constructor(slice: LogSlice) {
    this.slice = slice
  }

  /**
   * None if the file was closed since it was read, as by retention: the answer for many partitions is written in a later turn. The
   * client asks again, and learns what has become of them. Once it is written it stays the same.
   */
  get sizeInBytes(): number {
    return (this.#sizeInBytes ??= this.slice.file.isClosed === true ? 0 : this.slice.length)
  }
}
