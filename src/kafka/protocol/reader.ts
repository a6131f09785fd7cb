import { Reader } from '../../base/bytes/reader.ts'
import { textAt } from '../../base/bytes/recent-texts.ts'
import type { KafkatsError, Place } from '../../base/errors.ts'
import { MalformedMessageError } from './malformed-message-error.ts'
import { checkVersion, type MessageShape } from './message-shape.ts'

const MAX_STRING_BYTES = 0x7fff
const UUID_BYTES = 16
/**
 * The maximum number of tagged fields in one struct. Kafka's structs have fewer than ten, and newer
 * ones may have more.
 */
const MAX_TAGS = 100
/**
 * The maximum size of all strings of a message together, once {@link ProtocolReader.limitElements}
 * applies. It is more than the longest names of 25,000 topics take.
 */
const MAX_TEXT_BYTES = 8 * 1024 * 1024
/**
 * The size above which a string counts against {@link MAX_LONG_STRINGS}. V8 hashes a string above
 * 16,383 characters by its length alone, so a map of many such keys takes seconds, and a key may be
 * made of two strings.
 */
const LONG_STRING_BYTES = 8000
const MAX_LONG_STRINGS = 32
/** The number of array elements that {@link ProtocolReader.readSome} reads before it pauses. */
const ELEMENTS_AT_ONCE = 1000
/** The bytes of text that count as one more element towards a pause. */
const ELEMENT_TEXT_BYTES = 256
/** The number of tagged fields that count as one more element towards a pause. */
const ELEMENT_TAGS = 4
/**
 * The length from which an array's decoded elements are kept across a pause. A shorter array is
 * decoded again.
 */
const REMEMBERED_ELEMENTS = 16
/**
 * Once a message has had this many bytes of text, short arrays are kept across a pause too, because
 * nested short arrays can hold megabytes.
 */
const REREAD_TEXT_BYTES = 256 * 1024
/**
 * The exception that unwinds the generated readers at a pause, so that they need not know about
 * pauses.
 */
const PAUSE = new Error('a pause in reading')

/** A position in a message, with what is left of the reader's limits at that position. */
interface ReadPosition {
  readonly index: number
  readonly elementsLeft: number
  readonly textBytesLeft: number
  readonly longStringsLeft: number
}

/** The elements of an array that have been decoded so far, and the position after them. */
interface ReadElements {
  readonly elements: unknown[]
  readonly end: ReadPosition
}

/** The text form of the all-zero UUID, which stands for "no id". */
export const ZERO_UUID = 'AAAAAAAAAAAAAAAAAAAAAA'

/** An empty `bytes` field. */
export const NO_BYTES = Buffer.alloc(0)

/**
 * A type without its `readonly` modifiers, for a value that a generated reader is still filling in.
 */
export type Mutable<T> = { -readonly [K in keyof T]: T[K] }

/**
 * Reads the fields of one message from a frame. Lengths are compact (unsigned varint of length + 1) in flexible
 * versions and fixed before; {@link startMessage} sets which.
 *
 *   string       int16 length, −1 null; or compact. UTF-8, at most 32767 bytes
 *   data         int32 length, −1 null; or compact. `bytes` and `records` of the schemas
 *   array        int32 count, −1 null; or compact
 *   nullable     int8, negative is null, then the struct; in a tag an unsigned varint, 0 is null
 *   tags         unsigned varint count, then tag, size and payload of each; flexible versions only
 *
 * Every length is compared with the bytes that are left before anything is allocated, and the elements of all arrays
 * together with `maxElements`. Whatever is wrong throws a {@link MalformedMessageError} with the message's name and the
 * position in the frame. Kafka: common/protocol/ByteBufferAccessor.java and what its generator writes around it.
 */
export class ProtocolReader extends Reader {
  readonly #buffer: Buffer
  readonly #context: { name: string; version: number }
  #elementsLeft = Infinity
  #elementLimit = { maxElements: Infinity, setting: '' }
  #textBytesLeft = Infinity
  #longStringsLeft = Infinity
  #flexible = false
  #hasLentBytes = false
  /** The number of elements that may still be read before {@link readSome} pauses. */
  #elementsToPause = Infinity
  /** The number of tagged fields read so far. */
  #tagsRead = 0
  /** The start of the message whose reading has paused, or undefined if none has. */
  #pausedStart: ReadPosition | undefined
  /** The start of the message of the last call of {@link readSome}. */
  #start: ReadPosition | undefined
  /**
   * The long arrays that {@link readSome} has decoded wholly or in part, by the buffer index of
   * their first element.
   */
  #arrays: Map<number, ReadElements> | undefined

  /**
   * @param options.maxElements the limit on the elements of all arrays together, which guards
   * against frames of nothing but empty elements. With it, the strings are limited too.
   */
  constructor(
    buffer: Buffer,
    options: { readonly start?: number; readonly end?: number; readonly maxElements?: number } = {},
  ) {
    const { start = 0, end = buffer.length } = options
    const context = { name: 'message', version: -1 }
    const fail = (message: string, place: Place): MalformedMessageError =>
      new MalformedMessageError(
        `${context.name}${context.version < 0 ? '' : ` ${context.version}`}: ${message}`,
        place,
      )
    super(buffer, { position: start }, { start, end, fail })
    this.#buffer = buffer
    this.#context = context
    if (options.maxElements !== undefined) this.limitElements(options.maxElements)
  }

  /** Whether any value that was read is a view of the buffer, which must then not be reused. */
  get hasLentBytes(): boolean {
    return this.#hasLentBytes
  }

  override bytes(length: number): Buffer {
    this.#hasLentBytes = true
    return super.bytes(length)
  }

  /**
   * Limits the array elements and the strings that are read from here on. This replaces any earlier
   * `maxElements`.
   *
   * @param setting the name of the setting that raises the limit, for the error message
   */
  limitElements(maxElements: number, setting = 'the limit'): void {
    this.#elementLimit = { maxElements, setting }
    this.#elementsLeft = maxElements
    this.#textBytesLeft = MAX_TEXT_BYTES
    this.#longStringsLeft = MAX_LONG_STRINGS
  }

  /** How many more elements arrays may have. */
  get elementsLeft(): number {
    return this.#elementsLeft
  }

  /**
   * Reads a message in steps, so that a huge request does not block the event loop. A call pauses
   * after {@link ELEMENTS_AT_ONCE} elements of long arrays. The next call decodes the message from
   * its start again, but skips the elements that it has kept.
   *
   * @param read the message's generated reader, which is called anew after each pause
   *
   * @returns the message, or undefined after a pause
   */
  readSome<T>(
    read: (reader: ProtocolReader, version: number) => T,
    version: number,
  ): T | undefined {
    const start = this.#pausedStart ?? this.#readPosition()
    this.#goTo(start)
    this.#start = start
    this.#elementsToPause = ELEMENTS_AT_ONCE
    try {
      const message = read(this, version)
      this.#pausedStart = this.#arrays = undefined
      return message
    } catch (error) {
      if (error !== PAUSE) throw error
      this.#pausedStart = start
      return undefined
    } finally {
      this.#elementsToPause = Infinity
    }
  }

  /** Frees the elements that {@link readSome} has kept. The next call begins that message again. */
  forgetSome(): void {
    this.#pausedStart = this.#start
    this.#arrays = undefined
  }

  #readPosition(): ReadPosition {
    return {
      index: this.index,
      elementsLeft: this.#elementsLeft,
      textBytesLeft: this.#textBytesLeft,
      longStringsLeft: this.#longStringsLeft,
    }
  }

  #goTo(progress: ReadPosition): void {
    this.returnTo(progress.index)
    this.#elementsLeft = progress.elementsLeft
    this.#textBytesLeft = progress.textBytesLeft
    this.#longStringsLeft = progress.longStringsLeft
  }

  /**
   * Checks that the message has this version, and switches to that version's encoding of lengths.
   */
  startMessage(message: MessageShape, version: number): void {
    checkVersion(message, version)
    this.#context.name = message.name
    this.#context.version = version
    this.#flexible = version >= message.flexibleFrom
  }

  bool(): boolean {
    return this.int8() !== 0
  }

  uint16(): number {
    return this.int16() & 0xffff
  }

  float64(): number {
    return this.#buffer.readDoubleBE(this.#take(8))
  }

  /** Reads a UUID in Kafka's text form: base64url without padding, 22 characters. */
  uuid(): string {
    const at = this.#take(UUID_BYTES)
    return this.#buffer.toString('base64url', at, at + UUID_BYTES)
  }

  /** Skips `length` bytes and returns the index of the first. */
  #take(length: number): number {
    const at = this.index
    this.skip(length)
    return at
  }

  /** Reads the length of the following bytes or array, which is −1 for null. */
  #length(): number {
    return this.#flexible ? this.unsignedVarint() - 1 : this.int32()
  }

  #string(length: number): string | null {
    if (length < 0) return null
    if (length > MAX_STRING_BYTES) {
      throw this.error(`a string has ${length} bytes, at most ${MAX_STRING_BYTES} are allowed`)
    }
    this.#textBytesLeft -= length
    if (this.#textBytesLeft < 0) throw this.error('the strings are too long together')
    if (length > LONG_STRING_BYTES && --this.#longStringsLeft < 0) {
      throw this.error(
        `more than ${MAX_LONG_STRINGS} strings are longer than ${LONG_STRING_BYTES} bytes`,
      )
    }
    const at = this.#take(length)
    const text = textAt(this.#buffer, at, length)
    // An invalid byte is decoded to U+FFFD, which takes three bytes, so a response could not repeat
    // such a string within the limit.
    if (length > MAX_STRING_BYTES / 3 && Buffer.byteLength(text) > MAX_STRING_BYTES) {
      throw this.error(`a string of ${length} bytes is not UTF-8`)
    }
    return text
  }

  #present<T>(value: T | null): T {
    if (value === null) throw this.error('null, but a value is required')
    return value
  }

  string(): string {
    return this.#present(this.nullableString())
  }

  nullableString(): string | null {
    return this.#string(this.#flexible ? this.unsignedVarint() - 1 : this.int16())
  }

  /**
   * Reads a string that has an int16 length even in flexible versions. Only the client id of a
   * request header is such a string.
   */
  classicNullableString(): string | null {
    return this.#string(this.int16())
  }

  /** Reads length-prefixed bytes, as a view of the frame. */
  data(): Buffer {
    return this.#present(this.nullableData())
  }

  nullableData(): Buffer | null {
    const length = this.#length()
    return length < 0 ? null : this.bytes(length)
  }

  array<T>(readElement: (reader: ProtocolReader, version: number) => T, version: number): T[] {
    return this.#present(this.nullableArray(readElement, version))
  }

  nullableArray<T>(
    readElement: (reader: ProtocolReader, version: number) => T,
    version: number,
  ): T[] | null {
    const count = this.#length()
    if (count < 0) return null
    if (count > this.remaining) {
      throw this.error(`an array has ${count} elements, but ${this.remaining} bytes are left`)
    }
    this.#elementsLeft -= count
    if (this.#elementsLeft < 0) {
      const { maxElements, setting } = this.#elementLimit
      throw this.error(
        `all arrays together (of topics, partitions and the like) have too many elements: ${setting} is ${maxElements}`,
      )
    }
    const isAfterMuchText = this.#textBytesLeft < MAX_TEXT_BYTES - REREAD_TEXT_BYTES
    // `#elementsToPause` is finite only during `readSome`. An array that would be costly to decode
    // again is then read so that it can pause and resume.
    if ((count >= REMEMBERED_ELEMENTS || isAfterMuchText) && this.#elementsToPause !== Infinity) {
      return this.#longArray(count, readElement, version)
    }
    // Most arrays have one element, and the first push would make room for 17.
    if (count === 1) return [readElement(this, version)]
    const elements: T[] = []
    for (let i = 0; i < count; i++) elements.push(readElement(this, version))
    return elements
  }

  /**
   * Reads an array during {@link readSome}. It resumes after the elements that were read before a
   * pause, and may pause again.
   */
  #longArray<T>(
    count: number,
    readElement: (reader: ProtocolReader, version: number) => T,
    version: number,
  ): T[] {
    const start = this.index
    const arrays = (this.#arrays ??= new Map<number, ReadElements>())
    const known = arrays.get(start)
    const elements = (known?.elements ?? []) as T[]
    let end = known?.end ?? this.#readPosition()
    this.#goTo(end)
    try {
      while (elements.length < count) {
        if (this.#elementsToPause <= 0) throw PAUSE
        const tagsBefore = this.#tagsRead
        elements.push(readElement(this, version))
        this.#elementsToPause -= Math.floor((this.#tagsRead - tagsBefore) / ELEMENT_TAGS)
        // Without limits both values are Infinity, and their difference is NaN.
        const textBytes = end.textBytesLeft - this.#textBytesLeft || 0
        this.#elementsToPause -= 1 + Math.floor(textBytes / ELEMENT_TEXT_BYTES)
        end = this.#readPosition()
      }
    } finally {
      arrays.set(start, { elements, end })
    }
    return elements
  }

  nullable<T>(
    readStruct: (reader: ProtocolReader, version: number) => T,
    version: number,
  ): T | null {
    return this.int8() < 0 ? null : readStruct(this, version)
  }

  /**
   * A nullable struct as the payload of a tag: there 0 is null, and anything above is a struct.
   * Elsewhere Kafka's classes write -1 or 1. The only such field is `classicMemberMetadata` of
   * `ConsumerGroupMemberMetadataValue`. It defaults to an empty struct, so a null is written out.
   */
  taggedNullable<T>(
    readStruct: (reader: ProtocolReader, version: number) => T,
    version: number,
  ): T | null {
    return this.unsignedVarint() === 0 ? null : readStruct(this, version)
  }

  /** Reads the number of tagged fields that follow. Returns 0 in a version that is not flexible. */
  tagCount(): number {
    const count = this.#flexible ? this.unsignedVarint() : 0
    if (count > MAX_TAGS) {
      throw this.error(`a struct has ${count} tagged fields, at most ${MAX_TAGS} are allowed`)
    }
    this.#tagsRead += count
    return count
  }

  /**
   * Reads the header of the next tagged field, and returns its tag and the index after its payload.
   */
  tag(): { readonly tag: number; readonly end: number } {
    const tag = this.unsignedVarint()
    const size = this.unsignedVarint()
    if (size > this.remaining) {
      throw this.error(`tag ${tag} has ${size} bytes, but ${this.remaining} are left`)
    }
    return { tag, end: this.index + size }
  }

  /** The error for a tag that the message has in other versions only. */
  unknownTag(tag: number): KafkatsError {
    return this.error(`tag ${tag} is not valid in this version`)
  }

  /** Makes sure that the payload of a tag was read to its end. */
  endTag(tag: number, end: number): void {
    if (this.index !== end) {
      throw this.error(`tag ${tag} differs from its size by ${this.index - end} bytes`)
    }
  }

  /** Skips the tagged fields of a struct for which the schema defines none. */
  skipTags(): void {
    for (let left = this.tagCount(); left > 0; left--) this.skip(this.tag().end - this.index)
  }
}

/** The element readers to pass to `array` for elements that are not structs. */
export const readInt8 = (reader: ProtocolReader): number => reader.int8()
export const readInt16 = (reader: ProtocolReader): number => reader.int16()
export const readInt32 = (reader: ProtocolReader): number => reader.int32()
export const readInt64 = (reader: ProtocolReader): bigint => reader.int64()
export const readString = (reader: ProtocolReader): string => reader.string()
export const readUuid = (reader: ProtocolReader): string => reader.uuid()
