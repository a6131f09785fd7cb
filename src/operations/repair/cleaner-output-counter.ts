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

/** The byte position of the record count in a v2 batch. */
const COUNT_POSITION = 57

/**
 * A file system that counts the batches and records that the log cleaner writes to `.log.cleaned`
 * files, and discards their bytes. `compact` and `erase` use it to try their work in memory on a
 * partition of any size. A cleaned file then has the right size, but no valid content. Call
 * {@link begin} before the cleaner runs.
 */
export class CleanerOutputCounter extends ForwardingFileSystem {
  #isCounting = false
  /** The number of bytes of the current batch that have not been written yet. */
  #batchBytesLeft = 0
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

  /**
   * Counts one write. The cleaner starts a new write for each batch, and splits a large batch into
   * several writes.
   */
  #count(piece: Uint8Array): void {
    const view = asBuffer(piece)
    const isContinuation = this.#batchBytesLeft > 0
    if (!isContinuation) this.#batchBytesLeft = LOG_OVERHEAD_BYTES + view.readInt32BE(SIZE_POSITION)
    this.#batchBytesLeft -= view.length
    if (isContinuation) return
    this.batches++
    if (view.readInt8(MAGIC_POSITION) >= 2) this.records += view.readInt32BE(COUNT_POSITION)
  }
}

/** A file that grows with each write, but does not store the bytes. */
class SizeOnlyFile extends ForwardingFile {
  readonly #onWrite: (bytes: Uint8Array) => void

  constructor(file: OpenFile, onWrite: (bytes: Uint8Array) => void) {
    super(file)
    this.#onWrite = onWrite
  }

  override write(bytes: Uint8Array, position: number): void {
    this.#onWrite(bytes)
    // No log begins with 0xff, so code that compares this file with a real segment finds no common
    // prefix.
    if (position === 0) this.file.write(Buffer.from([0xff]), 0)
    this.file.truncate(Math.max(this.file.size(), position + bytes.length))
  }

  override writev(buffers: readonly Uint8Array[], position: number): void {
    writeEach(this, buffers, position)
  }
}
