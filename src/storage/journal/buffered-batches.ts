/**
 * Enforces the write-ahead rule of a journaled append (storage/journal/journaled-append.ts): a batch
 * reaches its segment only after its checksum is durable in the rollback journal. Batches are
 * buffered in memory, so that many share one sync of the journal.
 */
import { unpooledBuffer } from '../../base/platform/allocation.ts'
import { performance } from '../../base/platform/timers.ts'
import { CRC_POSITION, LOG_OVERHEAD_BYTES, SIZE_POSITION } from '../../records/layout.ts'
import { syncInBackground } from '../files/file-operations.ts'
import type { OpenFile } from '../files/file-system.ts'
import { ForwardingFile } from '../files/forwarding.ts'

/**
 * The most bytes that are buffered for one sync of the journal. The next constant limits the time
 * in the same way.
 */
const MAX_BUFFERED_BYTES = 16 * 1024 * 1024
const MAX_BUFFERED_MS = 250

/**
 * The size of a batch's entry in the journal, which has the lower 32 bits of its base offset,
 * followed by its checksum.
 */
export const BATCH_ENTRY_BYTES = 8

/** Returns the journal's entry for a batch as one number. */
export function batchEntryOf(baseOffset: bigint, crc: number): bigint {
  return (BigInt.asUintN(32, baseOffset) << 32n) | BigInt(crc >>> 0)
}

interface BatchJournal {
  /**
   * Makes the journal's entries for the partitions durable. It is called before a batch is
   * buffered, because from then on a partition's other files may refer to that batch.
   */
  beforeBuffering(): void
  /** Adds the entries of some batches to the journal, durably. */
  record(batches: Buffer): void
}

interface BufferedWrite {
  readonly to: OpenFile
  readonly bytes: Buffer
  readonly position: number
}

/**
 * Buffers the batches that are appended to some segments until the journal has them on the disk.
 * Any other use of such a file writes its batches first. If a write fails, each file that lacks a
 * batch fails from then on, so that no log counts as closed without it.
 */
export class BufferedBatches {
  readonly #journal: BatchJournal
  #memory: Buffer | undefined
  #writes: BufferedWrite[] = []
  #byteCount = 0
  #sinceMs = 0
  /** The files that have buffered batches. */
  readonly #waiting = new Set<OpenFile>()
  readonly #failures = new Map<OpenFile, unknown>()

  constructor(journal: BatchJournal) {
    this.#journal = journal
  }

  /**
   * Wraps an open segment so that its appends are buffered.
   * @param isAppended returns whether the file's writes are by now whole batches at its end. Until
   * then, as during recovery, they are passed on.
   */
  over(file: OpenFile, isAppended: () => boolean): OpenFile {
    return new BufferingFile(file, this, isAppended)
  }

  add(to: OpenFile, buffers: readonly Uint8Array[], position: number): void {
    if (this.#failures.has(to)) throw this.#failures.get(to)
    this.#journal.beforeBuffering()
    const length = buffers.reduce((sum, each) => sum + each.length, 0)
    if (this.#byteCount + length > MAX_BUFFERED_BYTES) this.#write()
    if (this.#writes.length === 0) this.#sinceMs = performance.now()
    const memory = (this.#memory ??= unpooledBuffer(MAX_BUFFERED_BYTES))
    const bytes =
      length > MAX_BUFFERED_BYTES
        ? Buffer.allocUnsafe(length)
        : memory.subarray(this.#byteCount, this.#byteCount + length)
    let at = 0
    for (const buffer of buffers) {
      bytes.set(buffer, at)
      at += buffer.length
    }
    this.#writes.push({ to, bytes, position })
    this.#byteCount += length
    this.#waiting.add(to)
    if (performance.now() - this.#sinceMs >= MAX_BUFFERED_MS) this.#write()
  }

  /**
   * Writes the buffered batches if a file has any, and throws the failure if the file lacks some.
   */
  flush(file: OpenFile): void {
    if (this.#waiting.has(file)) this.#write()
    if (this.#failures.has(file)) throw this.#failures.get(file)
  }

  isWaiting(file: OpenFile): boolean {
    return this.#waiting.has(file)
  }

  #write(): void {
    const writes = this.#writes
    this.#writes = []
    this.#byteCount = 0
    this.#waiting.clear()
    let done = 0
    try {
      if (writes.length > 0) this.#journal.record(batchEntriesOf(writes))
      for (const { to, bytes, position } of writes) {
        to.write(bytes, position)
        done++
      }
    } catch (error) {
      for (const { to } of writes.slice(done)) this.#failures.set(to, error)
      throw error
    }
  }
}

/** Returns the journal's entries for all batches in the writes. */
function batchEntriesOf(writes: readonly BufferedWrite[]): Buffer {
  const halves: number[] = []
  for (const { bytes } of writes)
    for (let at = 0; at < bytes.length;) {
      // A batch begins with its base offset of 8 bytes, whose lower half is at byte 4.
      halves.push(bytes.readUInt32BE(at + 4), bytes.readUInt32BE(at + CRC_POSITION))
      at += LOG_OVERHEAD_BYTES + bytes.readUInt32BE(at + SIZE_POSITION)
    }
  const entries = Buffer.allocUnsafe(4 * halves.length)
  halves.forEach((half, n) => entries.writeUInt32BE(half, 4 * n))
  return entries
}

class BufferingFile extends ForwardingFile {
  readonly #batches: BufferedBatches
  readonly #isAppended: () => boolean

  constructor(file: OpenFile, batches: BufferedBatches, isAppended: () => boolean) {
    super(file)
    this.#batches = batches
    this.#isAppended = isAppended
  }

  override write(bytes: Uint8Array, position: number): void {
    this.writev([bytes], position)
  }

  override writev(buffers: readonly Uint8Array[], position: number): void {
    if (this.#isAppended()) this.#batches.add(this.file, buffers, position)
    else this.file.writev(buffers, position)
  }

  get #flushed(): OpenFile {
    this.#batches.flush(this.file)
    return this.file
  }

  override read(target: Uint8Array, targetStart: number, length: number, position: number): number {
    return this.#flushed.read(target, targetStart, length, position)
  }

  override truncate(length: number): void {
    this.#flushed.truncate(length)
  }

  override size(): number {
    return this.#flushed.size()
  }

  override sync(): void {
    this.#flushed.sync()
  }

  async syncAhead(): Promise<void> {
    await syncInBackground(this.#flushed)
  }

  override close(): void {
    try {
      if (this.#batches.isWaiting(this.file)) this.#batches.flush(this.file)
    } finally {
      this.file.close()
    }
  }
}
