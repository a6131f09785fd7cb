import type { LogRecord, RecordHeader } from '../../records/record.ts'
import { RecordView, type ViewedRecord } from '../../read/selection/record-view.ts'
import { type ColumnType, TypedValue } from './types/column-type.ts'
import { decodedBytesOf, findJsonRange, isNullAt, type JsonValue } from './json-text.ts'

/**
 * A key or value that was decoded in WebAssembly (formats/decode/loop/decode-loop.ts), or undefined if
 * it was not decoded.
 */
type LoopPart = JsonValue | TypedValue | undefined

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
  #keyJson: LogRecord['keyJson']
  #valueJson: LogRecord['valueJson']
  /**
   * Further members of the record's JSON, each after a comma, such as `valueType` and
   * `valueSchemaId`.
   */
  typesJson: string | undefined
  /**
   * Set if the filter needs a part that could not be decoded, so that it is unknown whether the
   * record is selected. The reader throws this error when it reaches the record.
   */
  failure: Error | undefined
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
   * already.
   */
  setParts(key: LoopPart, value: LoopPart, typesJson: string): void {
    this.decoded.key = key
    this.decoded.value = value
    this.#keyJson = key && 'text'
    this.#valueJson = value && 'text'
    this.typesJson = typesJson || undefined
  }

  get keyJson(): LogRecord['keyJson'] {
    return findJsonRange(this.decoded.key)?.bytes ?? this.#keyJson
  }

  get valueJson(): LogRecord['valueJson'] {
    return findJsonRange(this.decoded.value)?.bytes ?? this.#valueJson
  }

  /** The column type of the value, or undefined if its decoder gave it none. */
  get schemaType(): ColumnType | undefined {
    return this.decoded.value instanceof TypedValue ? this.decoded.value.type : undefined
  }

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
