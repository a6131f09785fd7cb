import { ByteStrings } from '../../bytes/byte-strings.ts'
import { Runs } from './parquet-runs.ts'

/** A column that begins with this many different values is taken for one of ids. */
const SAMPLE_VALUES = 1000

/** The different values of a column chunk. It ends at the first page that it would not halve, and later pages stay PLAIN. */
export class Dictionary {
  readonly #values = new ByteStrings()
  #isEnded = false
  /** How many values the pages refer to. */
  count = 0

  /** The page of the dictionary itself. */
  get page(): Buffer {
    return this.#values.joined(this.count)
  }

  /**
   * A PLAIN page in the encoding RLE_DICTIONARY, or undefined if it is to stay as it is.
   *
   * @param valueBytes the size of each value; undefined if each begins with its length
   */
  encode(plain: Buffer, valueBytes: number | undefined): Buffer | undefined {
    const indexes = this.#isEnded ? undefined : this.#indexesOf(plain, valueBytes)
    this.#isEnded = indexes === undefined
    if (indexes === undefined) return undefined
    this.count = this.#values.count
    const runs = new Runs(Math.max(this.count - 1, 1))
    for (const index of indexes) runs.add(index, 1)
    return Buffer.concat([Uint8Array.of(runs.bitWidth), runs.take()])
  }

  #indexesOf(plain: Buffer, valueBytes: number | undefined): number[] | undefined {
    const values = this.#values
    const maxBytes = values.sizeInBytes + plain.length / 2
    const indexes: number[] = []
    for (let at = 0; at < plain.length;) {
      const size = valueBytes ?? 4 + plain.readInt32LE(at)
      if (size > maxBytes) return undefined
      indexes.push(values.add(plain, at, (at += size)))
      const areIds = indexes.length === SAMPLE_VALUES && values.count === this.count + SAMPLE_VALUES
      if (areIds || values.sizeInBytes > maxBytes) return undefined
    }
    return indexes.length === 0 ? undefined : indexes
  }
}
