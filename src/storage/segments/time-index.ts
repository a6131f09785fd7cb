import { int64At, putInt64 } from '../../base/bytes/int64.ts'
import { CorruptIndexError, InvalidOffsetError } from '../../base/errors.ts'
import { MAX_OFFSET_DELTA } from '../../records/layout.ts'
import type { FileSystem } from '../files/file-system.ts'
import { IndexFile, type IndexOptions, type OpenedIndex, openIndexFile } from './index-file.ts'
import { advice, kafkats } from '../../base/text/advice.ts'

/**
 * A `.timeindex` file: from timestamps to offsets. Entries of 12 bytes, big-endian:
 *
 *   timestamp       int64   the largest in the segment up to the offset
 *   relativeOffset  int32   last offset of the earliest batch that reached it, less the base offset of the segment
 *
 * Kafka: storage/internals/log/TimeIndex.java
 */
export const TIME_INDEX_ENTRY_BYTES = 12

const NO_TIMESTAMP = -1n

export interface TimestampOffset {
  /** Milliseconds since 1970; -1 for none. */
  readonly timestamp: bigint
  readonly offset: bigint
}

/**
 * The time index of a segment. Open it with {@link TimeIndex.open}, and close it afterwards.
 *
 * Its timestamps strictly rise, and its offsets do not fall. Each offset is within 2^31-1 of the
 * base offset. `entries <= maxEntries`, and the last slot is reserved for the entry that is added
 * when the segment is closed.
 */
export class TimeIndex extends IndexFile {
  #lastEntry: TimestampOffset

  private constructor(opened: OpenedIndex) {
    super(opened, TIME_INDEX_ENTRY_BYTES)
    this.#lastEntry = this.#lastOf(this.entries)
  }

  /** Opens the index; a writable one is created and preallocated when absent. */
  static open(fileSystem: FileSystem, path: string, options: IndexOptions): TimeIndex {
    const opened = openIndexFile(fileSystem, path, TIME_INDEX_ENTRY_BYTES, options)
    try {
      return new TimeIndex(opened)
    } catch (error) {
      opened.file?.close()
      throw error
    }
  }

  /** The last entry; timestamp -1 and the base offset when there is none. */
  get lastEntry(): TimestampOffset {
    return this.#lastEntry
  }

  /**
   * The number of entries that can still be added, not counting the slot for the closing entry.
   * When only that slot is left, the segment must roll.
   */
  override get room(): number {
    return this.maxEntries - this.entries - 1
  }

  /** Entry `n`, counted from 0. */
  entry(n: number): TimestampOffset {
    const { bytes, at } = this.slot(n)
    return {
      timestamp: int64At(bytes, at),
      offset: this.baseOffset + BigInt(bytes.readInt32BE(at + 8)),
    }
  }

  /** The entry with the greatest timestamp not above `target`; timestamp -1 and the base offset when there is none. */
  lookup(target: bigint): TimestampOffset {
    const slot = this.lowerBound((bytes, at) => {
      const timestamp = int64At(bytes, at)
      return timestamp < target ? -1 : timestamp > target ? 1 : 0
    })
    return slot === -1 ? { timestamp: NO_TIMESTAMP, offset: this.baseOffset } : this.entry(slot)
  }

  /**
   * Adds an entry if `timestamp` is above that of the last entry, and does nothing if it is the same.
   * @param offset last offset of the batch that brought the timestamp
   * @param options.skipFullCheck also fill the slot reserved for the closing entry
   * @throws InvalidOffsetError when the offset is below that of the last entry
   * @throws OffsetOverflowError when it is too far from the base offset
   * @throws CorruptIndexError when the last entry has a higher timestamp
   */
  maybeAppend(timestamp: bigint, offset: bigint, options: { skipFullCheck?: boolean } = {}): void {
    const last = this.#lastEntry
    if (options.skipFullCheck !== true) {
      this.requireRoom()
    }
    if (this.entries > 0 && offset < last.offset) {
      throw new InvalidOffsetError(
        `offset ${offset} is below ${last.offset}, the last one in the time index`,
        { file: this.path, offset },
      )
    }
    if (this.entries > 0 && timestamp < last.timestamp) {
      throw new CorruptIndexError(
        `timestamp ${timestamp} is below ${last.timestamp}, the last one in the time index`,
        {
          file: this.path,
          offset,
          ...advice`${kafkats('reindex')} rebuilds the indexes from the log`,
        },
      )
    }
    if (timestamp <= last.timestamp) return
    const relative = this.relativeOffset(offset)
    const slot = this.appendSlot()
    putInt64(slot.bytes, slot.at, timestamp)
    slot.bytes.writeInt32BE(relative, slot.at + 8)
    this.#lastEntry = { timestamp, offset }
  }

  /** Removes the entries with offsets at or above `offset`. */
  override truncateTo(offset: bigint): void {
    this.truncateToEntries(this.#countBelow(offset))
  }

  /**
   * Returns the entry that would be the {@link lastEntry} after {@link truncateTo} with this
   * offset.
   */
  lastBelow(offset: bigint): TimestampOffset {
    return this.#lastOf(this.#countBelow(offset))
  }

  #countBelow(offset: bigint): number {
    const relative = Math.min(Number(offset - this.baseOffset), MAX_OFFSET_DELTA + 1)
    const slot = this.lowerBound((bytes, at) => bytes.readInt32BE(at + 8) - relative)
    const isExact = slot >= 0 && this.entry(slot).offset === offset
    return isExact ? slot : slot + 1
  }

  protected override entriesChanged(): void {
    this.#lastEntry = this.#lastOf(this.entries)
  }

  #lastOf(count: number): TimestampOffset {
    return count === 0
      ? { timestamp: NO_TIMESTAMP, offset: this.baseOffset }
      : this.entry(count - 1)
  }
}
