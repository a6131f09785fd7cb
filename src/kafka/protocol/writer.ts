/**
 * Encodes Kafka's messages, without copying large data and without encoding a huge response all at
 * once. These words have distinct meanings here:
 *
 * - A slice stands for records that are stored elsewhere, such as in a segment. Only its size is
 *   known here.
 * - A chunk is one thing to send: a Buffer or a slice. A message is sent as a list of chunks.
 * - An insertion is something that belongs at a position of the writer's buffer but is not written
 *   into it: a slice, large data, or the deferred elements of an array.
 * - A piece is the list of chunks that one step yields. It ends where the next deferred elements
 *   begin, so a step encodes only about `pieceBytes`.
 * - The tail is the pieces at the end of a message that are encoded only while it is sent.
 */
import assert from 'node:assert/strict'
import { textBytes, Writer } from '../../base/bytes/writer.ts'
import { InvalidArgumentError, KafkatsError } from '../../base/errors.ts'
import { checkVersion, type MessageShape } from './message-shape.ts'

const MAX_STRING_BYTES = 0x7fff
const UUID_BYTES = 16
const TAG_CAPACITY = 64
/**
 * The spare capacity of the buffer for a piece, because the last element of a piece ends beyond the
 * piece size.
 */
const SPARE_BYTES = 1024

/**
 * Records that are stored elsewhere, such as in a segment's file. Their size is written into the message; they
 * themselves are sent between the bytes around them, see {@link ProtocolWriter.chunks}. Any object with a size will do.
 */
export interface RecordsSlice {
  readonly sizeInBytes: number
}

/**
 * The value of a response's `records` field: bytes, which are copied, or a slice, which is only
 * referenced.
 */
export type Records = Buffer | RecordsSlice

/**
 * A function that writes the remaining elements of an array, which were deferred because the buffer
 * had reached `pieceBytes`. It can be called more than once, and may defer elements again. It is
 * the only function among the chunks that wait to be sent, so `typeof` identifies it.
 */
type DeferredElements = (writer: ProtocolWriter) => void

/**
 * The end of a long message that is not kept in memory. It has been encoded once to find its size,
 * and is encoded again while it is sent.
 */
export interface Tail {
  readonly sizeInBytes: number
  /**
   * The chunks of each piece, which is encoded when the iterator reaches it. The message must not
   * have changed since its size was computed.
   */
  readonly pieces: Iterable<readonly Records[]>
}

/**
 * Writes the fields of one message. Each method is the counterpart of the one in ProtocolReader
 * (src/kafka/protocol/reader.ts).
 *
 * Three things are not written into the buffer: slices of records, large data, and the rest of an
 * array once the buffer holds `pieceBytes`. Each becomes an insertion, which records the position
 * at which it belongs. {@link chunks} and {@link chunksInSteps} return the bytes and the slices in
 * the order in which to send them.
 */
export class ProtocolWriter extends Writer {
  /** The insertions, in the order of their positions `at` in the buffer. */
  readonly #insertions: { readonly at: number; readonly content: Records | DeferredElements }[] = []
  readonly #pieceBytes: number
  #message: MessageShape | undefined
  #flexible = false
  /** The size of the slices and the large data among the insertions. */
  #referencedBytes = 0

  /**
   * @param pieceBytes the size of a piece. Data of at least this length is referenced instead of
   * copied, and must not change. Once this many bytes are written, the rest of an array is deferred
   * to {@link chunksInSteps}.
   */
  constructor(capacity?: number, pieceBytes = Infinity) {
    super(capacity)
    this.#pieceBytes = pieceBytes
  }

  /**
   * Checks that the message has this version, and switches to that version's encoding of lengths.
   */
  startMessage(message: MessageShape, version: number): void {
    checkVersion(message, version)
    this.#message = message
    this.#flexible = version >= message.flexibleFrom
  }

  /**
   * The bytes written so far, including referenced slices and data, but not the deferred elements
   * of arrays.
   */
  get totalBytes(): number {
    return this.length + this.#referencedBytes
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

  /** Writes a varint without zigzag encoding, up to 2^32 − 1. */
  unsignedVarint(value: number): this {
    let rest = value >>> 0
    if (rest !== value) assert.fail(`${value} is no uint32`)
    for (; rest > 0x7f; rest >>>= 7) this.int8(((rest | 0x80) << 24) >> 24)
    return this.int8(rest)
  }

  /** Writes the length of the following bytes or array, which is −1 for null. */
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

  /**
   * Writes a string that has an int16 length even in flexible versions. Only the client id of a
   * request header is such a string.
   */
  classicNullableString(value: string | null): this {
    return this.#string(value, false)
  }

  data(value: Buffer | null): this {
    return this.nullableData(this.#present(value))
  }

  nullableData(value: Buffer | null): this {
    this.#writeLength(value === null ? -1 : value.length)
    if (value === null) return this
    return value.length < this.#pieceBytes ? this.bytes(value) : this.#addInsertion(value)
  }

  #addInsertion(content: Records | DeferredElements): this {
    if (typeof content !== 'function') this.#referencedBytes += sizeOf(content)
    this.#insertions.push({ at: this.length, content })
    return this
  }

  /** Writes a `records` field. A slice becomes an insertion, whereas a Buffer is always copied. */
  records(value: Records | null): this {
    return this.nullableRecords(this.#present(value))
  }

  nullableRecords(value: Records | null): this {
    if (value === null) return this.nullableData(value)
    if (!Buffer.isBuffer(value)) {
      this.#writeLength(value.sizeInBytes)
      return this.#addInsertion(value)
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
      // The buffer is full, so the elements from `i` on are deferred. The fields after the array
      // are still written here, and the insertion puts the elements before them.
      if (this.length >= this.#pieceBytes) {
        return this.#addInsertion((next) => next.#elements(elements, i, writeElement, version))
      }
      writeElement(this, elements[i] as T, version)
    }
    return this
  }

  /** Writes a struct that must not be null. */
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

  /**
   * Writes the number of tagged fields that follow, or nothing in a version that is not flexible.
   */
  tagCount(count: number): this {
    return this.#flexible ? this.unsignedVarint(count) : this
  }

  /** Writes one tagged field. The fields must be written in ascending order of their tags. */
  tag(tag: number, writePayload: (writer: ProtocolWriter) => unknown): this {
    const payload = new ProtocolWriter(TAG_CAPACITY)
    payload.#message = this.#message
    payload.#flexible = this.#flexible
    writePayload(payload)
    assert.equal(payload.#insertions.length, 0, 'a slice of records is in a tagged field')
    this.unsignedVarint(tag).unsignedVarint(payload.length)
    return this.bytes(payload.view())
  }

  /**
   * Creates the error for a field that has a value other than its default, but does not exist in
   * this version.
   */
  unsupported(field: string, version: number): KafkatsError {
    return new KafkatsError(
      'KAFKATS_UNSUPPORTED_VERSION',
      `${this.#message?.name ?? 'a message'} ${version} has no place for ${field}`,
    )
  }

  /**
   * Returns the message as views of the written bytes and the slices between them, in the order in
   * which to send them. No chunk is empty. The views stay valid as long as nothing more is written.
   *
   * @returns undefined if elements of arrays were deferred, which {@link chunksInSteps} writes
   */
  chunks(): Records[] | undefined {
    if (this.#insertions.length === 0 && this.length > 0) return [this.view()]
    return this.#insertions.some(({ content }) => typeof content === 'function')
      ? undefined
      : (this.#chunksAndDeferred() as Records[])
  }

  /**
   * Like {@link chunks}, but also writes the deferred elements of arrays, and yields after each
   * piece.
   *
   * @param keptBytes roughly the most encoded bytes to keep in memory. The rest of the message
   * becomes the tail.
   */
  *chunksInSteps(keptBytes = Infinity): Generator<void, { chunks: Records[]; tail?: Tail }, void> {
    const chunks: Records[] = []
    const remaining = this.#chunksAndDeferred().reverse()
    // First, pieces are encoded and kept until the message ends or `keptBytes` are used up. Slices
    // take no memory, so they do not count.
    let bytesLeftToKeep = keptBytes
    for (const piece of this.#pieces(remaining)) {
      for (const chunk of piece) {
        chunks.push(chunk)
        if (Buffer.isBuffer(chunk)) bytesLeftToKeep -= chunk.length
      }
      if (remaining.length === 0) return { chunks }
      if (bytesLeftToKeep <= 0) break
      yield
    }
    // The rest becomes the tail, whose size is needed first because a frame begins with its size.
    // This pass encodes the tail only to measure it, and drops the bytes. It consumes a copy of
    // `remaining`, so that the tail can encode the same pieces again when it is sent.
    let sizeInBytes = 0
    for (const piece of this.#pieces([...remaining])) {
      for (const chunk of piece) sizeInBytes += sizeOf(chunk)
      yield
    }
    return { chunks, tail: { sizeInBytes, pieces: this.#pieces(remaining) } }
  }

  /**
   * Yields the chunks of one piece at a time, and encodes deferred elements when it reaches them.
   *
   * @param remaining a stack of the chunks and deferred elements that are not yielded yet, with the
   * next one last. Each piece is removed from it, so a later call continues where this one has
   * stopped.
   */
  *#pieces(remaining: (Records | DeferredElements)[]): Generator<Records[], void, void> {
    for (let entry = remaining.at(-1); entry !== undefined; entry = remaining.at(-1)) {
      // Deferred elements come next. A new writer encodes them, and its output takes their place on
      // the stack.
      if (typeof entry === 'function') {
        const next = new ProtocolWriter(this.#pieceBytes + SPARE_BYTES, this.#pieceBytes)
        next.#message = this.#message
        next.#flexible = this.#flexible
        entry(next)
        remaining.pop()
        for (const each of next.#chunksAndDeferred().reverse()) remaining.push(each)
      }
      // The piece is all chunks up to the next deferred elements, or up to the end if there are
      // none.
      const rest = remaining.findLastIndex((each) => typeof each === 'function')
      yield remaining.splice(rest + 1).reverse() as Records[]
    }
  }

  /**
   * Splits the buffer at the insertions, and returns its ranges and the insertions in the order of
   * the message. Empty ones are left out.
   */
  #chunksAndDeferred(): (Records | DeferredElements)[] {
    const written = this.view()
    const entries: (Records | DeferredElements)[] = []
    let from = 0
    for (const { at, content } of this.#insertions) {
      if (at > from) entries.push(written.subarray(from, at))
      if (typeof content === 'function' || sizeOf(content) > 0) entries.push(content)
      from = at
    }
    if (written.length > from) entries.push(written.subarray(from))
    return entries
  }
}

/** Returns the size of bytes or of a slice, in bytes. */
export function sizeOf(records: Records): number {
  return Buffer.isBuffer(records) ? records.length : records.sizeInBytes
}

/** The element writers to pass to `array` for elements that are not structs. */
export const writeInt8 = (writer: ProtocolWriter, value: number): unknown => writer.int8(value)
export const writeInt16 = (writer: ProtocolWriter, value: number): unknown => writer.int16(value)
export const writeInt32 = (writer: ProtocolWriter, value: number): unknown => writer.int32(value)
export const writeInt64 = (writer: ProtocolWriter, value: bigint): unknown => writer.int64(value)
export const writeString = (writer: ProtocolWriter, value: string): unknown => writer.string(value)
export const writeUuid = (writer: ProtocolWriter, value: string): unknown => writer.uuid(value)
