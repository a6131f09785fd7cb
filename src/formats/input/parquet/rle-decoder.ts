import { readVarInt } from 'hyparquet/src/thrift.js'
import { type ThriftReader, readerOf } from '../../parquet/thrift.ts'

/**
 * Decodes Parquet's hybrid of run-length encoding and bit packing, which holds levels and
 * dictionary indexes, one number at a time. hyparquet would unpack a whole page, in which a few
 * bytes of a sparse column can stand for a million numbers. Each run begins with a varint:
 *
 *   count << 1            one number in whole bytes, which occurs `count` times
 *   count / 8 << 1 | 1    `count` numbers of `width` bits, lowest bit first
 *
 * Parquet: parquet-format, Encodings.md
 */
export class RleDecoder {
  readonly #bytes: Uint8Array
  readonly #reader: ThriftReader
  readonly #width: number
  #left = 0
  /** The number that the current run repeats, or -1 in a bit-packed run. */
  #repeated = 0
  #position = 0
  #bit = 0

  constructor(bytes: Uint8Array, width: number) {
    if (width > 32) throw new Error(`a page has indexes of ${width} bits`)
    this.#bytes = bytes
    this.#reader = readerOf(bytes)
    this.#width = width
  }

  next(): number {
    if (this.#width === 0) return 0
    while (this.#left === 0) this.#beginRun()
    this.#left--
    return this.#repeated === -1 ? this.#unpack() : this.#repeated
  }

  /**
   * Skips up to `max` further repetitions of the last number in its run, and returns how many it
   * has skipped.
   */
  skipRepeats(max: number): number {
    if (this.#width === 0) return max
    const count = this.#repeated === -1 ? 0 : Math.min(max, this.#left)
    this.#left -= count
    return count
  }

  #beginRun(): void {
    const reader = this.#reader
    const header = readVarInt(reader)
    const count = header >>> 1
    const isPacked = (header & 1) === 1
    this.#position = reader.offset
    this.#bit = 0
    this.#left = isPacked ? count * 8 : count
    this.#repeated = isPacked ? -1 : this.#unpack()
    reader.offset += isPacked ? count * this.#width : (this.#width + 7) >> 3
  }

  #unpack(): number {
    const bytes = this.#bytes
    const width = this.#width
    const bit = this.#bit
    let at = this.#position
    let value = (bytes[at] ?? 0) >> bit
    for (let done = 8 - bit; done < width; done += 8) value |= (bytes[++at] ?? 0) << done
    if (at >= bytes.length) throw new Error('a page has fewer values than it says')
    this.#position += (bit + width) >> 3
    this.#bit = (bit + width) & 7
    return (value << (32 - width)) >>> (32 - width)
  }
}
