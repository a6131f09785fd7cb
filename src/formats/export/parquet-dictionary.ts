import { ByteStrings } from '../../base/bytes/byte-strings.ts'
import { asDataView } from '../../base/bytes/views.ts'
import { RleEncoder } from './parquet-rle.ts'

/**
 * If a page begins with this many values that are all new, the column is assumed to hold unique
 * ids, and the dictionary is abandoned.
 */
const SAMPLE_VALUES = 1000
const RECENT_BITS = 12
/**
 * A cache that is indexed by a value's hash: where the current page last had such a value, and that
 * value's index in the dictionary. Most values repeat, and this finds them faster than the
 * dictionary does.
 */
const recentPositions = new Int32Array(2 ** RECENT_BITS)
const recentIndexes = new Int32Array(2 ** RECENT_BITS)

/**
 * The dictionary of the distinct values of a Parquet column chunk. It is abandoned at the first
 * page whose new values take more than half of the page's size. That page and all later ones stay
 * PLAIN.
 */
export class Dictionary {
  readonly #values = new ByteStrings()
  #isAbandoned = false
  /** The number of entries that the encoded pages refer to. */
  count = 0

  /** The body of the dictionary page. */
  get page(): Buffer {
    return this.#values.joined(this.count)
  }

  /**
   * Converts the values of a PLAIN page to the encoding RLE_DICTIONARY. Returns undefined if the
   * page is to stay PLAIN.
   *
   * @param valueBytes the size of each value, or undefined if each begins with its length
   */
  encode(plain: Buffer, valueBytes: number | undefined): Buffer | undefined {
    const indexes = this.#isAbandoned ? undefined : this.#indexesOf(plain, valueBytes)
    this.#isAbandoned = indexes === undefined
    if (indexes === undefined) return undefined
    this.count = this.#values.count
    const runs = new RleEncoder(Math.max(this.count - 1, 1))
    for (let at = 0; at < indexes.length; at++) runs.add(indexes[at] ?? 0, 1)
    return Buffer.concat([Uint8Array.of(runs.bitWidth), runs.take()])
  }

  #indexesOf(plain: Buffer, valueBytes: number | undefined): Int32Array | undefined {
    const values = this.#values
    const maxBytes = values.sizeInBytes + plain.length / 2
    const indexes = new Int32Array(plain.length / (valueBytes ?? 4))
    let count = 0
    const view = asDataView(plain)
    recentPositions.fill(-1)
    for (let at = 0; at < plain.length;) {
      const size = valueBytes ?? 4 + view.getInt32(at, true)
      if (size > maxBytes) return undefined
      const slot = slotOf(view, at, size)
      if (isRepeated(view, recentPositions[slot] ?? -1, at, size)) {
        indexes[count++] = recentIndexes[slot] ?? 0
        at += size
        continue
      }
      recentPositions[slot] = at
      indexes[count++] = recentIndexes[slot] = values.add(plain, at, (at += size))
      const areIds = count === SAMPLE_VALUES && values.count === this.count + SAMPLE_VALUES
      if (areIds || values.sizeInBytes > maxBytes) return undefined
    }
    return count === 0 ? undefined : indexes.subarray(0, count)
  }
}

/** Returns the cache slot of a value, which is a hash of its middle and its end. */
function slotOf(view: DataView, at: number, size: number): number {
  if (size < 4) return 0
  const middle = view.getInt32(at + (((size - 1) >> 1) & ~3), true)
  return (
    Math.imul(Math.imul(middle, 31) + view.getInt32(at + size - 4, true), 0x9e3779b1) >>>
    (32 - RECENT_BITS)
  )
}

/**
 * Whether the value at `at` equals that at `earlier`. It compares four bytes at a time, so it
 * returns false for a shorter value, and also if `earlier` is -1.
 */
function isRepeated(view: DataView, earlier: number, at: number, size: number): boolean {
  const last = size - 4
  if (earlier === -1 || last < 0) return false
  for (let i = 0; i < last; i += 4)
    if (view.getInt32(earlier + i, true) !== view.getInt32(at + i, true)) return false
  return view.getInt32(earlier + last, true) === view.getInt32(at + last, true)
}
