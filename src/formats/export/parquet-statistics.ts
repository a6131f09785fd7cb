import type { ColumnMetaData, ParquetType } from 'hyparquet'
import { lastingCopy } from '../../base/bytes/lasting-copy.ts'
import { asDataView } from '../../base/bytes/views.ts'

/**
 * The number of leading bytes of a byte array that are compared and kept. hyparquet-writer shortens
 * a column's minimum and maximum to less than this.
 */
const BOUND_BYTES = 64

/**
 * Collects the minimum, the maximum and the null count of a Parquet column chunk, by which readers
 * skip row groups.
 */
export class Statistics {
  nullCount = 0
  #nanCount = 0
  #min = Infinity
  #max = -Infinity
  /**
   * The bounds of the bigints. They are kept apart from those of numbers, because a comparison that
   * sees both kinds is slow.
   */
  #bigints: { min: bigint; max: bigint } | undefined
  #minBytes: Uint8Array | undefined
  #maxBytes: Uint8Array | undefined

  addNumber(value: number): void {
    if (value < this.#min) this.#min = value
    if (value > this.#max) this.#max = value
    if (Number.isNaN(value)) this.#nanCount++
  }

  addBigint(value: bigint): void {
    const bounds = (this.#bigints ??= { min: value, max: value })
    if (value < bounds.min) bounds.min = value
    if (value > bounds.max) bounds.max = value
  }

  /**
   * Adds the signed numbers in a buffer of PLAIN values, or its booleans, which take a byte each.
   */
  addNumbers(type: ParquetType, plain: Buffer): void {
    if (type === 'BOOLEAN')
      for (const value of [0, 1]) if (plain.includes(value)) this.addNumber(value)
    const view = asDataView(plain)
    if (type === 'INT32' || type === 'FLOAT') {
      for (let at = 0; at < plain.length; at += 4)
        this.addNumber(type === 'FLOAT' ? view.getFloat32(at, true) : view.getInt32(at, true))
    }
    if (type !== 'DOUBLE' && type !== 'INT64') return
    for (let at = 0; at < plain.length; at += 8) {
      const value =
        type === 'DOUBLE'
          ? view.getFloat64(at, true)
          : view.getInt32(at + 4, true) * 2 ** 32 + view.getUint32(at, true)
      if (type === 'DOUBLE' || Math.abs(value) <= Number.MAX_SAFE_INTEGER) this.addNumber(value)
      else this.addBigint(view.getBigInt64(at, true))
    }
  }

  /** @param plain byte arrays that each begin with their int32 length */
  addByteArrays(plain: Buffer): void {
    if (plain.length === 0) return
    const view = asDataView(plain)
    let min = 0
    let max = 0
    for (let at = 0; at < plain.length; at += 4 + view.getInt32(at, true)) {
      if (isBefore(view, max, at)) max = at
      else if (isBefore(view, at, min)) min = at
    }
    const [low, high] = [boundAt(plain, min), boundAt(plain, max)]
    if (Buffer.compare(low, this.#minBytes ?? low) <= 0) this.#minBytes = low
    if (Buffer.compare(high, this.#maxBytes ?? high) >= 0) this.#maxBytes = high
  }

  /** Returns the statistics of a column of this type, in the form that hyparquet-writer takes. */
  of(type: ParquetType): NonNullable<ColumnMetaData['statistics']> {
    const [min, max] = this.#bounds()
    return {
      null_count: BigInt(this.nullCount),
      ...((type === 'FLOAT' || type === 'DOUBLE') && { nan_count: BigInt(this.#nanCount) }),
      ...(min !== undefined && max !== undefined && { min_value: min, max_value: max }),
    }
  }

  #bounds(): readonly (number | bigint | Uint8Array | undefined)[] {
    const [min, max, big] = [this.#min, this.#max, this.#bigints]
    if (big !== undefined) return [big.min < min ? big.min : min, big.max > max ? big.max : max]
    // Parquet requires a bound of zero to be -0 as the minimum and +0 as the maximum.
    if (min <= max) return [min === 0 ? -0 : min, max === 0 ? 0 : max]
    return [this.#minBytes, this.#maxBytes]
  }
}

/** Whether the byte array at position `first` sorts before that at `second`. */
function isBefore(plain: DataView, first: number, second: number): boolean {
  const firstLength = plain.getInt32(first, true)
  const secondLength = plain.getInt32(second, true)
  const end = 4 + Math.min(firstLength, secondLength, BOUND_BYTES)
  let i = 4
  // Big-endian numbers sort as their bytes do.
  for (; i + 4 <= end; i += 4) {
    const own = plain.getUint32(first + i)
    const other = plain.getUint32(second + i)
    if (own !== other) return own < other
  }
  for (; i < end; i++) {
    const difference = plain.getUint8(first + i) - plain.getUint8(second + i)
    if (difference !== 0) return difference < 0
  }
  return firstLength < secondLength
}

function boundAt(plain: Buffer, at: number): Uint8Array {
  const length = Math.min(plain.readInt32LE(at), BOUND_BYTES)
  return lastingCopy(plain.subarray(at + 4, at + 4 + length))
}
