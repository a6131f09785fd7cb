import { encodeVarint, sizeOfVarint } from '../bytes/varint.ts'
import { asDataView, Views } from '../bytes/views.ts'

/** Up to this length a loop copies bytes faster than a view and a call of `set` do. */
const MAX_LOOP_BYTES = 200

/**
 * A record without headers whose key and value are parts of one buffer. A reader moves it from record to record, and the encoder
 * copies the parts from where they are. So there are views of them only for a caller that asks, such as a partitioner.
 */
export class RecordSpans {
  keyStart = 0
  /** -1 for a null key. */
  keyLength = -1
  valueStart = 0
  valueLength = 0
  readonly #views: Views
  readonly #source: DataView
  #targetBytes: Buffer
  #target: DataView | undefined

  constructor(bytes: Buffer) {
    this.#views = new Views(bytes)
    this.#targetBytes = bytes
    this.#source = asDataView(bytes)
  }

  get key(): Uint8Array | null {
    return this.keyLength < 0 ? null : this.#part(this.keyStart, this.keyLength)
  }

  get value(): Uint8Array {
    return this.#part(this.valueStart, this.valueLength)
  }

  /** The size of what {@link encodeFields} writes. */
  get fieldsSize(): number {
    const { keyLength, valueLength } = this
    return (
      sizeOfVarint(keyLength) + Math.max(keyLength, 0) + sizeOfVarint(valueLength) + valueLength + 1
    )
  }

  /** Writes key, value and the count of headers as a record has them, and returns the index after them. */
  encodeFields(target: Buffer, at: number): number {
    // Where each record goes to another partition's batch, a DataView for the loop would cost more than it saves.
    this.#target = target === this.#targetBytes ? (this.#target ?? asDataView(target)) : undefined
    this.#targetBytes = target
    const keyEnd = this.#encodePart(at, this.keyStart, this.keyLength)
    return encodeVarint(target, this.#encodePart(keyEnd, this.valueStart, this.valueLength), 0)
  }

  #encodePart(position: number, start: number, length: number): number {
    const at = encodeVarint(this.#targetBytes, position, length)
    const target = this.#target
    if (length <= 0) return at
    if (target === undefined || length > MAX_LOOP_BYTES) {
      this.#targetBytes.set(this.#part(start, length), at)
      return at + length
    }
    const source = this.#source
    let i = 0
    for (; i + 8 <= length; i += 8) {
      target.setInt32(at + i, source.getInt32(start + i, true), true)
      target.setInt32(at + i + 4, source.getInt32(start + i + 4, true), true)
    }
    for (; i < length; i++) target.setUint8(at + i, source.getUint8(start + i))
    return at + i
  }

  #part(start: number, length: number): Uint8Array {
    return this.#views.of(start, start + length)
  }
}
