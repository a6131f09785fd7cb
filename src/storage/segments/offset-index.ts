import { int32At, putInt32 } from '../../base/bytes/int32.ts'
import { InvalidOffsetError } from '../../base/errors.ts'
import { MAX_OFFSET_DELTA } from '../../records/layout.ts'
import type { FileSystem } from '../files/file-system.ts'
import { IndexFile, type IndexOptions, type OpenedIndex, openIndexFile } from './index-file.ts'

/**
 * A `.index` file: from offsets to byte positions in the `.log` beside it. Entries of 8 bytes, big-endian:
 *
 *   relativeOffset  int32   last offset of a batch, less the base offset of the segment
 *   position        int32   where that batch starts
 *
 * Kafka: storage/internals/log/OffsetIndex.java
 */
export const OFFSET_INDEX_ENTRY_BYTES = 8

export interface OffsetPosition {
  readonly offset: bigint
  /** The byte position in the `.log`. */
  readonly position: number
}

/**
 * The offset index of a segment. Its offsets strictly rise, each is within 2^31-1 of the base
 * offset, and `entries <= maxEntries`. Open it with {@link OffsetIndex.open}, and close it
 * afterwards.
 */
export class OffsetIndex extends IndexFile {
  #lastOffset: bigint

  private constructor(opened: OpenedIndex) {
    super(opened, OFFSET_INDEX_ENTRY_BYTES)
    this.#lastOffset = this.#readLastOffset()
  }

  /** Opens the index; a writable one is created and preallocated when absent. */
  static open(fileSystem: FileSystem, path: string, options: IndexOptions): OffsetIndex {
    const opened = openIndexFile(fileSystem, path, OFFSET_INDEX_ENTRY_BYTES, options)
    try {
      return new OffsetIndex(opened)
    } catch (error) {
      opened.file?.close()
      throw error
    }
  }

  /** The offset of the last entry, or the base offset if there is none. */
  get lastOffset(): bigint {
    return this.#lastOffset
  }

  /** Entry `n`, counted from 0. */
  entry(n: number): OffsetPosition {
    const { bytes, at } = this.slot(n)
    return {
      offset: this.baseOffset + BigInt(int32At(bytes, at)),
      position: int32At(bytes, at + 4),
    }
  }

  /** @internal Returns only the byte position of entry `n`, which needs no bigint. */
  positionOf(n: number): number {
    const { bytes, at } = this.slot(n)
    return int32At(bytes, at + 4)
  }

  /**
   * Returns the entry with the greatest offset that is not above `target`, or the base offset with
   * position 0 if there is none.
   * @param mayBeUntrimmed whether the file may end in unused slots, as after a crash or under a
   * running broker; those would otherwise draw every search to position 0
   */
  lookup(target: bigint, mayBeUntrimmed = false): OffsetPosition {
    const slot = this.#slotAtOrBelow(target, mayBeUntrimmed)
    return slot === -1 ? { offset: this.baseOffset, position: 0 } : this.entry(slot)
  }

  /**
   * Returns the number of the entry that {@link lookup} finds, or -1. This is for a reader of
   * scattered offsets, so the index caches the pages that it reads.
   * @internal
   */
  findScattered(target: bigint): number {
    this.keepPages()
    return this.#slotAtOrBelow(target)
  }

  #slotAtOrBelow(target: bigint, mayBeUntrimmed = false): number {
    // Numbers compare faster than bigints. Rounding does no harm, because a value outside int32
    // compares the same way with every entry.
    const relative = Math.min(Number(target - this.baseOffset), MAX_OFFSET_DELTA + 1)
    // An unused slot reads as the base offset at position 0. The search treats it as above every
    // target, and leaves out most such slots if the last slot is one.
    const isUntrimmed = mayBeUntrimmed && this.#lastOffset === this.baseOffset
    return this.lowerBound(
      (bytes, at) =>
        mayBeUntrimmed && int32At(bytes, at + 4) === 0 ? 1 : int32At(bytes, at) - relative,
      isUntrimmed ? this.usedSlotsBound : this.entries,
    )
  }

  /**
   * Returns an entry whose batch starts at or after `start.position + fetchBytes`. Its offset lies
   * outside the fetched range, though it need not be the smallest such offset. Returns undefined if
   * the index does not reach that far.
   */
  fetchUpperBoundOffset(start: OffsetPosition, fetchBytes: number): OffsetPosition | undefined {
    const end = start.position + fetchBytes
    const slot = this.upperBound((bytes, at) => bytes.readInt32BE(at + 4) - end)
    return slot === -1 ? undefined : this.entry(slot)
  }

  /**
   * Adds an entry. The index must not be full.
   * @param offset last offset of the batch at `position`
   * @throws InvalidOffsetError unless it is above {@link lastOffset}
   * @throws OffsetOverflowError when it is too far from the base offset
   */
  append(offset: bigint, position: number): void {
    this.requireRoom()
    if (this.entries > 0 && offset <= this.#lastOffset) {
      throw new InvalidOffsetError(
        `offset ${offset} is not above ${this.#lastOffset}, the last one in the index`,
        { file: this.path, offset },
      )
    }
    const relative = this.relativeOffset(offset)
    const slot = this.appendSlot()
    putInt32(slot.bytes, slot.at, relative)
    putInt32(slot.bytes, slot.at + 4, position)
    this.#lastOffset = offset
  }

  /** Removes the entries with offsets at or above `offset`. */
  override truncateTo(offset: bigint): void {
    const slot = this.#slotAtOrBelow(offset)
    const isExact = slot >= 0 && this.entry(slot).offset === offset
    this.truncateToEntries(isExact ? slot : slot + 1)
  }

  protected override entriesChanged(): void {
    this.#lastOffset = this.#readLastOffset()
  }

  #readLastOffset(): bigint {
    return this.entries === 0 ? this.baseOffset : this.entry(this.entries - 1).offset
  }
}
