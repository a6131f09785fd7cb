import type { LogRecord, RecordHeader } from '../../records/record.ts'
import { RecordView, type ViewedRecord } from '../../sources/read/record-view.ts'
import { type ColumnType, TypedValue } from './column-type.ts'
import { decodedBytesOf, findJsonRange, isNullAt, type JsonValue } from './json-text.ts'

type LoopPart = JsonValue | TypedValue | undefined

/** In JSON a decoded `null` looks like a missing key or value, so its record gets one of these members. */
const NULL_MEMBERS = { key: ',"hasKey":true', value: ',"isTombstone":false' }

/** A record with decoded parts. The formats take its view, so bigints and buffers are made only for a caller that asks. */
export class DecodedRecord implements ViewedRecord {
  readonly view: RecordView
  #keyJson: LogRecord['keyJson']
  #valueJson: LogRecord['valueJson']
  typesJson: string | undefined
  /** Why it is unknown whether the filter selects it. Whoever comes to the record throws this. */
  failure: Error | undefined
  readonly decoded: { key: unknown; value: unknown } = { key: undefined, value: undefined }

  /** Copies the view, which moves on to the next record. */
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
   * Puts the text of what a decoder has made of `bytes` in their place.
   * @param idJson the member of the record's JSON that names their schema or decoder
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

  /** Takes the parts of a row that the loop has decoded. The view has their texts already. */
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

  /** The type that a schema gives the value. */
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
