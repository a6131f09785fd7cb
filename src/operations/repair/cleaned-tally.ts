import { asBuffer } from '../../base/bytes/views.ts'
import { SIZE_POSITION, LOG_OVERHEAD_BYTES, MAGIC_POSITION } from '../../records/layout.ts'
import {
  CLEANED_SUFFIX,
  ForwardingFile,
  ForwardingFileSystem,
  LOG_SUFFIX,
  type OpenFile,
  type OpenMode,
  writeEach,
} from '../../storage/index.ts'

/** Where a v2 batch has its count of records. */
const COUNT_POSITION = 57

/**
 * A file system that counts what the log cleaner writes and drops the bytes, so that a pass over a partition of any
 * size can be tried in memory: of a cleaned `.log` only the size is true. {@link begin} comes before the pass.
 */
export class CleanedTally extends ForwardingFileSystem {
  #isCounting = false
  /** Of the batch that is being written. */
  #bytesToCome = 0
  batches = 0
  records = 0

  begin(): void {
    this.#isCounting = true
  }

  override open(path: string, mode: OpenMode): OpenFile {
    const file = super.open(path, mode)
    return this.#isCounting && path.endsWith(LOG_SUFFIX + CLEANED_SUFFIX)
      ? new SizeOnlyFile(file, (piece) => this.#count(piece))
      : file
  }

  /** The cleaner begins a write with each batch, and writes a large one in several pieces. */
  #count(piece: Uint8Array): void {
    const view = asBuffer(piece)
    const isRest = this.#bytesToCome > 0
    if (!isRest) this.#bytesToCome = LOG_OVERHEAD_BYTES + view.readInt32BE(SIZE_POSITION)
    this.#bytesToCome -= view.length
    if (isRest) return
    this.batches++
    if (view.readInt8(MAGIC_POSITION) >= 2) this.records += view.readInt32BE(COUNT_POSITION)
  }
}

/** A file that grows by what is written, and keeps none of it. */
class SizeOnlyFile extends ForwardingFile {
  readonly #onWrite: (bytes: Uint8Array) => void

  constructor(file: OpenFile, onWrite: (bytes: Uint8Array) => void) {
    super(file)
    this.#onWrite = onWrite
  }

  override write(bytes: Uint8Array, position: number): void {
    this.#onWrite(bytes)
    // No log begins with this byte: a comparison with another log finds no beginning that they share.
    if (position === 0) this.file.write(Buffer.from([0xff]), 0)
    this.file.truncate(Math.max(this.file.size(), position + bytes.length))
  }

  override writev(buffers: readonly Uint8Array[], position: number): void {
    writeEach(this, buffers, position)
  }
}
