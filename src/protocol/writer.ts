import assert from 'node:assert/strict'
import { textBytes, Writer } from '../base/bytes/writer.ts'
import { InvalidArgumentError, KafkatsError } from '../base/errors.ts'
import { checkVersion, type MessageShape } from './message-shape.ts'

const MAX_STRING_BYTES = 0x7fff
const UUID_BYTES = 16
const TAG_CAPACITY = 64
/** The last element of a piece ends beyond it. */
const ROOM_BYTES = 1024

/**
 * Records that are stored elsewhere, such as in a segment's file. Their size is written into the message; they
 * themselves are sent between the bytes around them, see {@link ProtocolWriter.chunks}. Any object with a size will do.
 */
export interface RecordsSlice {
  readonly sizeInBytes: number
}

/** What a response's `records` field takes: bytes, which are copied, or a slice, which is not touched. */
export type Records = Buffer | RecordsSlice

/** Elements of an array that are not written yet. */
type Rest = (writer: ProtocolWriter) => void

/** The end of a long message. It was written once for its size, and is written again while it is sent. */
export interface Tail {
  readonly sizeInBytes: number
  /** Each takes a step to write. The message must not have changed since its size was taken. */
  readonly pieces: Iterable<readonly Records[]>
}

/**
 * Writes the fields of one message: the mirror of ProtocolReader, method by method.
 *
 * Slices of records leave a seam in what is written: `chunks()` returns bytes and slices in the order to send them in.
 */
export class ProtocolWriter extends Writer {
  readonly #seams: { readonly at: number; readonly slice: Records | Rest }[] = []
  readonly #pieceBytes: number
  #message: MessageShape | undefined
  #flexible = false
  #sliceBytes = 0

  /**
   * @param pieceBytes data that is as long is not copied, but left between seams as slices are; it must not change. Once
   * so much is written, the rest of an array is left to {@link chunksInSteps}.
   */
  constructor(capacity?: number, pieceBytes = Infinity) {
    super(capacity)
    this.#pieceBytes = pieceBytes
  }

  /** Makes sure of the version, and writes lengths from here on as it has them. */
  startMessage(message: MessageShape, version: number): void {
    checkVersion(message, version)
    this.#message = message
    this.#flexible = version >= message.flexibleFrom
  }

  /** Bytes of what was written and of the slices between; the rests of arrays do not count. */
  get totalBytes(): number {
    return this.length + this.#sliceBytes
  }

  bool(value: boolean): this {
    return this.int8(value ? 1 : 0)
  }

  uint16(value: number): this {
    assert(value >= 0 && value <= 0xffff, `${value} is no uint16`)
    return this.int16((value << 16) >> 16)
  }

  float64(value: number): this {
    const bytes = Buffer.allocUnsafe(8)
    bytes.writeDoubleBE(value)
    return this.bytes(bytes)
  }

  uuid(value: string): this {
    const bytes = Buffer.from(value, 'base64url')
    if (bytes.length !== UUID_BYTES) throw new InvalidArgumentError(`${value} is no uuid`)
    return this.bytes(bytes)
  }

  /** Not zigzag; up to 2^32 − 1. */
  unsignedVarint(value: number): this {
    let rest = value >>> 0
    if (rest !== value) assert.fail(`${value} is no uint32`)
    for (; rest > 0x7f; rest >>>= 7) this.int8(((rest | 0x80) << 24) >> 24)
    return this.int8(rest)
  }

  /** The length of what follows, −1 for null. */
  #writeLength(length: number): void {
    if (this.#flexible) this.unsignedVarint(length + 1)
    else this.int32(length)
  }

  #string(value: string | null, flexible: boolean): this {
    const length = value === null ? -1 : textBytes(value)
    if (length > MAX_STRING_BYTES) {
      throw new InvalidArgumentError(
        `a string of ${length} bytes is too long for ${this.#message?.name ?? 'a message'}: ${MAX_STRING_BYTES} are allowed`,
      )
    }
    if (flexible) this.unsignedVarint(length + 1)
    else this.int16(length)
    return value === null ? this : this.text(value, length)
  }

  #present<T>(value: T | null): T {
    if (value === null) {
      throw new InvalidArgumentError(
        `${this.#message?.name ?? 'a message'}: null, but a value is required`,
      )
    }
    return value
  }

  string(value: string | null): this {
    return this.#string(this.#present(value), this.#flexible)
  }

  nullableString(value: string | null): this {
    return this.#string(value, this.#flexible)
  }

  /** With an int16 length in every version: only the client id of a request header. */
  classicNullableString(value: string | null): this {
    return this.#string(value, false)
  }

  data(value: Buffer | null): this {
    return this.nullableData(this.#present(value))
  }

  nullableData(value: Buffer | null): this {
    this.#writeLength(value === null ? -1 : value.length)
    if (value === null) return this
    return value.length < this.#pieceBytes ? this.bytes(value) : this.#leave(value)
  }

  #leave(slice: Records | Rest): this {
    if (typeof slice !== 'function') this.#sliceBytes += sizeOf(slice)
    this.#seams.push({ at: this.length, slice })
    return this
  }

  /** A slice leaves a seam here instead of its bytes. */
  records(value: Records | null): this {
    return this.nullableRecords(this.#present(value))
  }

  nullableRecords(value: Records | null): this {
    if (value === null) return this.nullableData(value)
    if (!Buffer.isBuffer(value)) {
      this.#writeLength(value.sizeInBytes)
      return this.#leave(value)
    }
    this.#writeLength(value.length)
    return this.bytes(value)
  }

  array<T>(
    elements: readonly T[] | null,
    writeElement: (writer: ProtocolWriter, element: T, version: number) => void,
    version: number,
  ): this {
    return this.nullableArray(this.#present(elements), writeElement, version)
  }

  nullableArray<T>(
    elements: readonly T[] | null,
    writeElement: (writer: ProtocolWriter, element: T, version: number) => void,
    version: number,
  ): this {
    this.#writeLength(elements === null ? -1 : elements.length)
    return this.#elements(elements ?? [], 0, writeElement, version)
  }

  #elements<T>(
    elements: readonly T[],
    from: number,
    writeElement: (writer: ProtocolWriter, element: T, version: number) => void,
    version: number,
  ): this {
    for (let i = from; i < elements.length; i++) {
      if (this.length >= this.#pieceBytes) {
        return this.#leave((next) => next.#elements(elements, i, writeElement, version))
      }
      writeElement(this, elements[i] as T, version)
    }
    return this
  }

  /** The struct itself, if null is not allowed. */
  struct<T>(
    value: T | null,
    writeStruct: (writer: ProtocolWriter, value: T, version: number) => void,
    version: number,
  ): this {
    writeStruct(this, this.#present(value), version)
    return this
  }

  nullable<T>(
    value: T | null,
    writeStruct: (writer: ProtocolWriter, value: T, version: number) => void,
    version: number,
  ): this {
    this.int8(value === null ? -1 : 1)
    if (value !== null) writeStruct(this, value, version)
    return this
  }

  /** A nullable struct as the payload of a tag. */
  taggedNullable<T>(
    value: T | null,
    writeStruct: (writer: ProtocolWriter, value: T, version: number) => void,
    version: number,
  ): this {
    this.unsignedVarint(value === null ? 0 : 1)
    if (value !== null) writeStruct(this, value, version)
    return this
  }

  /** How many tagged fields follow; nothing in a version without. */
  tagCount(count: number): this {
    return this.#flexible ? this.unsignedVarint(count) : this
  }

  /** One tagged field; they go in the order of their numbers. */
  tag(tag: number, writePayload: (writer: ProtocolWriter) => unknown): this {
    const payload = new ProtocolWriter(TAG_CAPACITY)
    payload.#message = this.#message
    payload.#flexible = this.#flexible
    writePayload(payload)
    assert.equal(payload.#seams.length, 0, 'a slice of records is in a tagged field')
    this.unsignedVarint(tag).unsignedVarint(payload.length)
    return this.bytes(payload.view())
  }

  /** The error for a field that holds more than its default and has no place in this version. */
  unsupported(field: string, version: number): KafkatsError {
    return new KafkatsError(
      'KAFKATS_UNSUPPORTED_VERSION',
      `${this.#message?.name ?? 'a message'} ${version} has no place for ${field}`,
    )
  }

  /**
   * What was written, cut where slices of records belong: views and slices in the order to send them in, none of them
   * empty. The views stay valid as long as nothing more is written.
   * @returns undefined if arrays are not complete: {@link chunksInSteps} writes their rests
   */
  chunks(): Records[] | undefined {
    if (this.#seams.length === 0 && this.length > 0) return [this.view()]
    return this.#seams.some(({ slice }) => typeof slice === 'function')
      ? undefined
      : (this.#parts() as Records[])
  }

  /**
   * {@link chunks} of everything; each step writes a piece.
   * @param keptBytes what follows about so many bytes in memory is left to the tail
   */
  *chunksInSteps(keptBytes = Infinity): Generator<void, { chunks: Records[]; tail?: Tail }, void> {
    const chunks: Records[] = []
    const coming = this.#parts().reverse()
    let room = keptBytes
    for (const piece of this.#pieces(coming)) {
      for (const chunk of piece) {
        chunks.push(chunk)
        if (Buffer.isBuffer(chunk)) room -= chunk.length
      }
      if (coming.length === 0) return { chunks }
      if (room <= 0) break
      yield
    }
    let sizeInBytes = 0
    for (const piece of this.#pieces([...coming])) {
      for (const chunk of piece) sizeInBytes += sizeOf(chunk)
      yield
    }
    return { chunks, tail: { sizeInBytes, pieces: this.#pieces(coming) } }
  }

  /** @param coming the next part last; it holds what follows each piece */
  *#pieces(coming: (Records | Rest)[]): Generator<Records[], void, void> {
    for (let part = coming.at(-1); part !== undefined; part = coming.at(-1)) {
      if (typeof part === 'function') {
        const next = new ProtocolWriter(this.#pieceBytes + ROOM_BYTES, this.#pieceBytes)
        next.#message = this.#message
        next.#flexible = this.#flexible
        part(next)
        coming.pop()
        for (const each of next.#parts().reverse()) coming.push(each)
      }
      const rest = coming.findLastIndex((each) => typeof each === 'function')
      yield coming.splice(rest + 1).reverse() as Records[]
    }
  }

  #parts(): (Records | Rest)[] {
    const written = this.view()
    const parts: (Records | Rest)[] = []
    let from = 0
    for (const { at, slice } of this.#seams) {
      if (at > from) parts.push(written.subarray(from, at))
      if (typeof slice === 'function' || sizeOf(slice) > 0) parts.push(slice)
      from = at
    }
    if (written.length > from) parts.push(written.subarray(from))
    return parts
  }
}

/** In bytes. */
export function sizeOf(records: Records): number {
  return Buffer.isBuffer(records) ? records.length : records.sizeInBytes
}

/** What `array` takes for elements that are not structs. */
export const writeInt8 = (writer: ProtocolWriter, value: number): unknown => writer.int8(value)
export const writeInt16 = (writer: ProtocolWriter, value: number): unknown => writer.int16(value)
export const writeInt32 = (writer: ProtocolWriter, value: number): unknown => writer.int32(value)
export const writeInt64 = (writer: ProtocolWriter, value: bigint): unknown => writer.int64(value)
export const writeString = (writer: ProtocolWriter, value: string): unknown => writer.string(value)
export const writeUuid = (writer: ProtocolWriter, value: string): unknown => writer.uuid(value)
