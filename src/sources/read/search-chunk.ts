import { MAGIC_VALUE_V2, SIZE_POSITION } from '../../records/layout.ts'
import type { Batch } from '../../records/batch.ts'
import { RecordBatch } from '../../records/record-batch.ts'
import { BatchScanner, type OpenFile } from '../../storage/index.ts'
import type { ChunkTask } from '../parallel/chunk-walk.ts'
import { findStart, MAX_CHUNK_BATCH_BYTES } from '../parallel/prefix.ts'
import { isDamage } from './damage.ts'
import { type FilterMessage, RecordFilter } from './filter.ts'
import { RecordWindow } from './record-window.ts'
import { mayHoldSelected } from './selected-records.ts'
import type { TimeRange } from './time-range.ts'

/** What threads look for; plain data. */
export interface SearchCriteria extends TimeRange {
  readonly filter: FilterMessage
  readonly control: boolean
  readonly maxDecompressedBytes: number | undefined
  /** The selection ends here, or the records whose transactions are decided. */
  readonly endOffset: bigint
}

/**
 * Bytes of a log that a search may pass: intact batches without a selected record, each with higher offsets than the one
 * before.
 */
export interface QuietRange {
  readonly position: number
  /** Byte position after it. */
  readonly end: number
  readonly firstOffset: bigint
  /** Included. */
  readonly lastOffset: bigint
}

/** Of a range in memory: the four fields, 8 bytes each. */
export const QUIET_RANGE_BYTES = 32

export function readQuietRange(bytes: Buffer, at: number): QuietRange {
  return {
    position: bytes.readDoubleLE(at),
    end: bytes.readDoubleLE(at + 8),
    firstOffset: bytes.readBigInt64LE(at + 16),
    lastOffset: bytes.readBigInt64LE(at + 24),
  }
}

/** Finds the quiet ranges of a chunk. What is damaged is in none of them, and is left to the walk. */
export function searchTask(criteria: SearchCriteria): ChunkTask {
  const search = { ...criteria, filter: RecordFilter.of(criteria.filter) }
  const window = new RecordWindow({ ...search, startOffset: 0n, onEnd: () => undefined })
  return (file, { baseOffset }, range, slot) => {
    const start = findStart(file, baseOffset, range)
    const ranges = new QuietRanges(slot)
    if (start === undefined) return { start: 0, bytes: 0 }
    const scanner = new BatchScanner(file, {
      read: 'buffered',
      start,
      end: range.end,
      readTo: range.to,
    })
    try {
      for (let { position } = scanner; position < range.to; { position } = scanner) {
        const batch = scanner.nextLazy()
        if (batch === undefined || batch.sizeInBytes > MAX_CHUNK_BATCH_BYTES) break
        if (scanner.computeCrc(batch) !== batch.crc) break
        // The pass needs a first batch, from which it guesses a missing decoder.
        const isQuiet =
          position > 0 && isWithoutSelected(batch, () => scanner.whole(batch), search, window)
        ranges.add(batch, position, isQuiet)
      }
    } catch (error) {
      if (!isDamage(error)) throw error
    } finally {
      scanner.close()
    }
    return { start, bytes: ranges.end(file, range.end) }
  }
}

function isWithoutSelected(
  batch: Batch,
  whole: () => Batch,
  search: Omit<SearchCriteria, 'filter'> & { readonly filter: RecordFilter },
  window: RecordWindow,
): boolean {
  if (batch.magic !== MAGIC_VALUE_V2 || batch.lastOffset >= search.endOffset) return false
  if (!mayHoldSelected(batch, search)) return true
  try {
    const found = whole()
    if (!(found instanceof RecordBatch) || !window.open(found)) return false
    const { table } = window
    for (let row = 0; row < table.rowCount; row++)
      if (search.filter.mayAccept(table, row)) return false
    return true
  } catch (error) {
    if (isDamage(error)) return false
    throw error
  }
}

interface Mark {
  readonly end: number
  readonly lastOffset: bigint
}

/**
 * Puts quiet batches together. After a gap in the offsets, only the next batch shows that this one's are right, which no checksum
 * covers.
 */
class QuietRanges {
  readonly #slot: Buffer
  #bytes = 0
  /** Where the range at hand begins; undefined if there is none. */
  #first: { readonly position: number; readonly offset: bigint } | undefined
  /** Its last batch whose offsets are right. */
  #last: Mark | undefined
  /** The batch after that. */
  #unsure: Mark | undefined

  constructor(slot: Buffer) {
    this.#slot = slot
  }

  add({ baseOffset, lastOffset, sizeInBytes }: Batch, position: number, isQuiet: boolean): void {
    if (this.#unsure !== undefined && !this.#confirm(baseOffset)) this.#write()
    if (!isQuiet || lastOffset < baseOffset) {
      this.#write()
      return
    }
    if (this.#last !== undefined && baseOffset <= this.#last.lastOffset) this.#write()
    const mark = { end: position + sizeInBytes, lastOffset }
    this.#first ??= { position, offset: baseOffset }
    if (baseOffset - 1n === this.#last?.lastOffset) this.#last = mark
    else this.#unsure = mark
  }

  /** @param next offset of the batch after the one that is not sure */
  #confirm(next: bigint): boolean {
    const unsure = this.#unsure
    this.#unsure = undefined
    if (unsure === undefined || next <= unsure.lastOffset) return false
    this.#last = unsure
    return true
  }

  #write(): void {
    const [first, last] = [this.#first, this.#last]
    this.#first = undefined
    this.#last = undefined
    this.#unsure = undefined
    if (first === undefined || last === undefined) return
    if (this.#bytes + QUIET_RANGE_BYTES > this.#slot.length) return
    let at = this.#slot.writeDoubleLE(first.position, this.#bytes)
    at = this.#slot.writeDoubleLE(last.end, at)
    at = this.#slot.writeBigInt64LE(first.offset, at)
    this.#bytes = this.#slot.writeBigInt64LE(last.lastOffset, at)
  }

  /** Returns how many bytes the ranges take. */
  end(file: OpenFile, logEnd: number): number {
    const position = this.#unsure?.end ?? logEnd
    if (position + SIZE_POSITION <= logEnd) {
      const next = Buffer.alloc(SIZE_POSITION)
      if (file.read(next, 0, next.length, position) === next.length) {
        this.#confirm(next.readBigInt64BE())
      }
    }
    this.#write()
    return this.#bytes
  }
}
