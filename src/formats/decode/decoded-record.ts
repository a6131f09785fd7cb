/**
 * Defines the record that a read delivers if it has decoders. A "part" is the key or the value. A
 * part is decoded either by a decoder in TypeScript, whose result goes to `replace`, or in
 * WebAssembly (src/formats/decode/loop/decode-loop.ts), whose result goes to `setWasmParts`.
 *
 * A decoded part has three forms. `key` and `value` are its text, which filters search. `keyJson`
 * and `valueJson` are its JSON, which is printed. `decoded` has the decoder's result, from which an
 * export fills typed columns.
 */
import type { LogRecord, RecordHeader } from '../../records/record.ts'
import { RecordView, type ViewedRecord } from '../../read/selection/record-view.ts'
import { type ColumnType, TypedValue } from './types/column-type.ts'
import { decodedBytesOf, findJsonRange, isNullAt, type JsonValue } from './json-text.ts'

/**
 * A key or value that was decoded in WebAssembly, or undefined if it is null or has no decoder. It
 * is a `JsonValue` if it has no column type. Otherwise it is a `TypedValue`: a plain one for a
 * string, and the subclass `TypedJson`, which has a range of JSON, for anything else.
 */
type WasmPart = JsonValue | TypedValue | undefined

/**
 * The members that are added to a record's JSON if its key or value decodes to `null`, which would
 * otherwise look like a missing key or a tombstone.
 */
const NULL_MEMBERS = { key: ',"hasKey":true', value: ',"isTombstone":false' }

/**
 * A record whose key and value are replaced by their decoded text. The output formats read its
 * `view`, so bigints and buffers are created only when a getter is called.
 */
export class DecodedRecord implements ViewedRecord {
  readonly view: RecordView
  /**
   * The JSON of the key, unless `decoded.key` has a range of JSON, which the getter {@link keyJson}
   * prefers. `#valueJson` is the same for the value. The states are:
   *
   * - undefined: the part is null, has no decoder or could not be decoded, so the view has the
   *   stored bytes.
   * - `'text'`: the part is a string, and its JSON is the view's text, quoted and escaped.
   * - a Buffer: the part's JSON.
   */
  #keyJson: LogRecord['keyJson']
  #valueJson: LogRecord['valueJson']
  /**
   * All further members of the record's JSON, each after a comma, or undefined if there are none.
   * They are not only types. The key's members come first, and each part can have these, in this
   * order:
   *
   * 1. `keyType` or `valueType`, which names a union branch or a Protobuf message.
   * 2. `keySchemaId` or `valueSchemaId`, or else `keyDecoder` or `valueDecoder`.
   * 3. The member of {@link NULL_MEMBERS}, if the part decodes to `null`.
   *
   * src/formats/decode/key-identity.ts depends on this order.
   */
  typesJson: string | undefined
  /**
   * Set if the filter needs a part that could not be decoded, so that it is unknown whether the
   * record is selected. The reader throws this error when it reaches the record.
   */
  failure: Error | undefined
  /**
   * The results of the decoders: a `JsonValue` (unparsed JSON), a `TypedValue` (a value with its
   * column type), or any plain value. An entry is undefined if its part was not decoded.
   */
  readonly decoded: { key: unknown; value: unknown } = { key: undefined, value: undefined }

  /** Copies the view, because its owner reuses it for the next record. */
  constructor({ context, offset, timestamp, key, value, headers, sequence }: RecordView) {
    const view = (this.view = new RecordView(context))
    view.offset = offset
    view.timestamp = timestamp
    view.key.set(key.source, key.start, key.length)
    view.value.set(value.source, value.start, value.length)
    view.headers = headers
    view.sequence = sequence
    // The output formats get only the view, and reach the JSON and `decoded` through this link.
    view.record = this
  }

  /**
   * Replaces the key or value with the text of `decoded`, which a decoder has returned for the
   * stored `bytes`.
   *
   * @param idJson the member of the record's JSON that names the part's schema or decoder
   */
  replace(part: 'key' | 'value', bytes: Buffer, decoded: unknown, idJson?: string): void {
    const { text, json } = decodedBytesOf(decoded, bytes)
    if (part === 'key') this.#keyJson = json
    else this.#valueJson = json
    this.view[part].set(text, 0, text.length)
    this.decoded[part] = decoded
    if (decoded instanceof TypedValue && decoded.typeNames !== undefined)
      this.typesJson = `${this.typesJson ?? ''},"${part}Type":${decoded.typeNames}`
    if (idJson !== undefined) this.typesJson = (this.typesJson ?? '') + idJson
    if (json !== 'text' && isNullAt(json, 0, json.length))
      this.typesJson = (this.typesJson ?? '') + NULL_MEMBERS[part]
  }

  /**
   * Sets the key and value of a row that was decoded in WebAssembly. The view must have their text
   * already. It overwrites the parts of any earlier row, so one record can serve many rows.
   */
  setWasmParts(key: WasmPart, value: WasmPart, typesJson: string): void {
    this.decoded.key = key
    this.decoded.value = value
    // `'text'` takes effect only for a string. Any other decoded part has a range of JSON, which
    // the getters prefer, so no Buffer is created for it until one of them is called.
    this.#keyJson = key && 'text'
    this.#valueJson = value && 'text'
    this.typesJson = typesJson || undefined
  }

  /**
   * The key as JSON: a Buffer, `'text'` if it is the string in {@link key}, or undefined if the key
   * was not decoded. If the decoder's result is a range of JSON, or has one, that range is
   * returned. `#keyJson` serves all other results.
   */
  get keyJson(): LogRecord['keyJson'] {
    return findJsonRange(this.decoded.key)?.bytes ?? this.#keyJson
  }

  /** The value as JSON, with the same states and sources as {@link keyJson}. */
  get valueJson(): LogRecord['valueJson'] {
    return findJsonRange(this.decoded.value)?.bytes ?? this.#valueJson
  }

  /** The column type of the value, or undefined if its decoder gave it none. */
  get schemaType(): ColumnType | undefined {
    return this.decoded.value instanceof TypedValue ? this.decoded.value.type : undefined
  }

  /**
   * For a decoded windowed key of Kafka Streams, the text of the key without its window, which
   * `--key` can match. It is undefined for any other key.
   */
  get innerKey(): Buffer | undefined {
    return this.decoded.key instanceof TypedValue ? this.decoded.key.innerKey : undefined
  }

  get offset(): bigint {
    return BigInt(this.view.offset)
  }

  get timestamp(): bigint {
    return BigInt(this.view.timestamp)
  }

  get key(): Buffer | null {
    return this.view.key.toBuffer()
  }

  get value(): Buffer | null {
    return this.view.value.toBuffer()
  }

  get headers(): readonly RecordHeader[] {
    return this.view.headers
  }

  get sequence(): number {
    return this.view.sequence
  }
}
