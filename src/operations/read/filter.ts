import type { Batch } from '../../records/batch.ts'
import type { LogRecord, RecordCursor } from '../../records/record.ts'
import { parseCondition, type Condition } from './condition.ts'
import { parseJsonExact } from '../../text/exact-json.ts'

/** A header that a record must have. */
export interface WantedHeader {
  readonly name: Buffer
  /** Undefined: any value, and null. */
  readonly value: Buffer | undefined
}

/** What a record must have to be selected; what is absent does not matter. */
export interface FilterOptions {
  /** The key is one of them. */
  readonly keys?: readonly Buffer[] | undefined
  readonly keyPattern?: RegExp | undefined
  readonly valuePattern?: RegExp | undefined
  readonly headers: readonly WantedHeader[]
  readonly producerId?: bigint | undefined
  readonly transactional: boolean
  /** The value is null. */
  readonly tombstones: boolean
  /** On the value as JSON. */
  readonly conditions: readonly Condition[]
}

/** A filter as plain data, for another thread. */
export interface FilterMessage extends Omit<FilterOptions, 'conditions'> {
  readonly conditions: readonly string[]
}

/**
 * Selects records by what is in them. It asks first what costs least: the header of a batch, then the lengths and the key of a
 * record, and decodes only what passes.
 */
export class RecordFilter {
  readonly #options: FilterOptions
  readonly #isExact: boolean

  constructor(options: FilterOptions) {
    this.#options = options
    this.#isExact = options.conditions.some(({ isExact }) => isExact)
  }

  /** Undefined if the options select all records. */
  static from(options: FilterOptions): RecordFilter | undefined {
    const { keys, keyPattern, valuePattern, producerId, headers, conditions } = options
    const isGiven =
      options.tombstones ||
      options.transactional ||
      headers.length + conditions.length > 0 ||
      (keys ?? keyPattern ?? valuePattern ?? producerId) !== undefined
    return isGiven ? new RecordFilter(options) : undefined
  }

  /** The filter of a message; its buffers have become plain bytes on their way. */
  static of(message: FilterMessage): RecordFilter {
    const { keys, headers, conditions } = message
    return new RecordFilter({
      ...message,
      keys: keys?.map((key) => Buffer.from(key)),
      headers: headers.map(({ name, value }) => ({
        name: Buffer.from(name),
        value: bufferOf(value),
      })),
      conditions: conditions.map((text) => parseCondition(text)),
    })
  }

  get message(): FilterMessage {
    const { conditions, ...others } = this.#options
    return { ...others, conditions: conditions.map(({ text }) => text) }
  }

  /** What is left of the filter if keys, or values, are decoded later; undefined if nothing is. */
  without(decoded: { readonly key: boolean; readonly value: boolean }): RecordFilter | undefined {
    return RecordFilter.from({
      ...this.#options,
      ...(decoded.key && { keys: undefined, keyPattern: undefined }),
      ...(decoded.value && { valuePattern: undefined, conditions: [] }),
    })
  }

  /** Whether it selects only values that are JSON. */
  get needsJson(): boolean {
    return this.#options.conditions.length > 0
  }

  /** Whether a batch can hold such records, by its header. */
  acceptsHeader(batch: Batch): boolean {
    const { producerId, transactional } = this.#options
    if (transactional && !batch.isTransactional) return false
    return producerId === undefined || batch.producerId === producerId
  }

  /** Whether the record at a cursor can be selected: false for most records, without decoding them. */
  mayAccept(cursor: RecordCursor): boolean {
    const { keys, keyPattern, valuePattern, headers, tombstones, conditions } = this.#options
    if (tombstones && cursor.valueLength >= 0) return false
    if (headers.length > 0 && cursor.headersCount === 0) return false
    if (keys?.some((key) => cursor.hasKey(key)) === false) return false
    if (keyPattern !== undefined && !matches(cursor.key(), keyPattern)) return false
    if (valuePattern !== undefined && !matches(cursor.value(), valuePattern)) return false
    if (conditions.length === 0) return true
    const value = cursor.value()
    return value !== null && conditions.every((condition) => condition.mayHold(value))
  }

  /** Whether a record is selected, if its batch is. */
  accepts(record: LogRecord): boolean {
    const { keys, keyPattern, valuePattern, headers, tombstones, conditions } = this.#options
    if (tombstones && record.value !== null) return false
    if (keys?.some((key) => record.key?.equals(key)) === false) return false
    if (!headers.every((header) => hasHeader(record, header))) return false
    if (keyPattern !== undefined && !matches(record.key, keyPattern)) return false
    if (valuePattern !== undefined && !matches(record.value, valuePattern)) return false
    return conditions.length === 0 || this.#holds(record.value)
  }

  #holds(value: Buffer | null): boolean {
    if (value === null) return false
    const text = value.toString()
    let json: unknown
    try {
      json = this.#isExact ? parseJsonExact(text) : JSON.parse(text)
    } catch {
      return false
    }
    return this.#options.conditions.every((condition) => condition.holds(json))
  }
}

function bufferOf(bytes: Uint8Array | undefined): Buffer | undefined {
  return bytes && Buffer.from(bytes)
}

function hasHeader({ headers }: LogRecord, { name, value }: WantedHeader): boolean {
  return headers.some(
    (header) =>
      header.key.equals(name) && (value === undefined || header.value?.equals(value) === true),
  )
}

function matches(bytes: Buffer | null, pattern: RegExp): boolean {
  return bytes !== null && pattern.test(bytes.toString())
}
