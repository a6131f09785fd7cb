/**
 * Defines what a decoder is, applies decoders to one record at a time, and decides whether a
 * failure to decode is a note or an error. A "part" is the key, the value or the headers of a
 * record.
 */
import { InvalidInputError } from '../../base/errors.ts'
import { isFailedRead, throwIfMachineFailure } from '../../base/machine-failure.ts'
import { messageOf } from '../../base/platform/system-errors.ts'
import { DEFAULT_MAX_DECOMPRESSED_BYTES } from '../../records/compression.ts'
import type { RecordTable } from '../../records/record-table.ts'
import type { RecordHeader } from '../../records/record.ts'
import type { RecordFilter } from '../../read/filter/record-filter.ts'
import type { PartitionName } from '../../read/partition/listing-pass.ts'
import { WrongRecordsError } from '../../read/wrong-records-error.ts'
import type { TypedValue } from './types/column-type.ts'
import type { DecodedRecord } from './decoded-record.ts'
import type { DecompressionLimit } from './schemas/glue.ts'
import { decodedBytesOf } from './json-text.ts'
import type { FindPlanRule } from './loop/plan.ts'
import { NoSchemasError, SchemaRegistryError } from './schemas/errors.ts'
import { namesSchema, schemaIdJson } from './schemas/ids.ts'
import type { Part } from './part.ts'

/** The second argument of a decoder, which describes where the bytes come from. */
export interface DecoderContext {
  readonly topic: string
  readonly part: 'key' | 'value'
  readonly headers: readonly RecordHeader[]
  /**
   * @internal The schema id or GUID that the decoder has found with the bytes. The decoder sets it.
   */
  schemaId?: string | undefined
}

/**
 * Decodes a key or value. The result may be any JSON value, may contain a bigint, Date, Map or
 * bytes, and may be a promise. A decoder throws for bytes that it cannot read.
 */
export interface Decoder {
  (bytes: Buffer, context: DecoderContext, limit: DecompressionLimit): unknown
  /**
   * Present if WebAssembly can take over the decoding of similar records (formats/decode/loop/plan.ts).
   */
  readonly findPlanRule?: FindPlanRule | undefined
}

/** The decoders of one partition. A part without a decoder stays as it is stored. */
export interface PartitionDecoders {
  readonly key?: Decoder | undefined
  readonly value?: Decoder | undefined
  /** The decoders of headers, keyed by the header's name. */
  readonly headers?: ReadonlyMap<string, Decoder> | undefined
  /** The members `keyDecoder` and `valueDecoder` for the JSON of a record that names no schema, each after a comma. */
  readonly namesJson?: Readonly<Record<Part, string | undefined>> | undefined
}

/** The promise of work that has to wait, or undefined if the work is done already. */
export type PendingWork = Promise<void> | undefined

/**
 * Calls `doSome` until it returns undefined, and awaits each promise that it returns. Work that
 * never waits creates no promise.
 */
export function untilDone(doSome: () => PendingWork): PendingWork {
  const first = doSome()
  return first?.then(async () => {
    for (let pending = doSome(); pending !== undefined; pending = doSome()) await pending
  })
}

export function isPromiseLike(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as Partial<PromiseLike<unknown>> | null | undefined)?.then === 'function'
}

/** A part of a record that could not be decoded. */
interface Failure {
  readonly part: Part | 'headers'
  /**
   * The first half of the message, which names the part and the record. `why` is the second half.
   */
  readonly what: string
  readonly why: string
  /**
   * Whether the bytes name a schema, which shows that they are not simply in another format than
   * the decoder reads.
   */
  readonly hasSchema: boolean
}

export interface RecordDecoderOptions {
  readonly maxDecompressedBytes?: number | undefined
  /**
   * The filter of the read. A record gets a `failure` if the filter needs a part that names a
   * schema and cannot be decoded.
   */
  readonly filter?: RecordFilter | undefined
  /**
   * Whether such a record gets no `failure`, and is only reported by
   * {@link RecordDecoder.takeSkipped}.
   */
  readonly skipsFailures?: boolean | undefined
  /**
   * Whether to throw WrongRecordsError at a key that names a schema and cannot be decoded, as
   * `--latest-per-key` requires.
   */
  readonly needsKeys?: boolean | undefined
}

/**
 * Decodes the keys, values and headers of one partition's records. A part that cannot be decoded
 * stays as it is stored.
 */
export class RecordDecoder {
  readonly #source: PartitionName
  readonly decoders: PartitionDecoders
  readonly #limit: DecompressionLimit
  readonly #options: RecordDecoderOptions
  /** The failures of the record that is being decoded. */
  readonly #failures: Failure[] = []
  #note: string | undefined
  #isNoteReported = false
  #skippedError: InvalidInputError | undefined
  #isSkippedReported = false

  constructor(
    source: PartitionName,
    decoders: PartitionDecoders,
    options: RecordDecoderOptions = {},
  ) {
    this.#source = source
    this.decoders = decoders
    this.#options = options
    const maxBytes = options.maxDecompressedBytes ?? DEFAULT_MAX_DECOMPRESSED_BYTES
    this.#limit = { maxBytes, usedBytes: 0 }
  }

  /** Resets the decompression budget, which applies to each batch. */
  beginBatch(): void {
    this.#limit.usedBytes = 0
  }

  decode(record: DecodedRecord): PendingWork {
    const pending =
      this.#decode(record, 'key')?.then(() => this.#decode(record, 'value')) ??
      this.#decode(record, 'value')
    // Headers come last, because they can name the schemas of the key and the value.
    const all = this.decoders.headers === undefined ? pending : this.#decodeHeaders(record, pending)
    if (all !== undefined) return all.then(() => this.#handleFailures(record))
    this.#handleFailures(record)
    return undefined
  }

  /**
   * Returns the note on the first record that could not be decoded. It is returned only once, and
   * the result is undefined otherwise.
   */
  takeNote(): string | undefined {
    if (this.#isNoteReported) return undefined
    this.#isNoteReported = this.#note !== undefined
    return this.#note
  }

  /**
   * Returns the error for the first record that was skipped because of `skipsFailures`. It is
   * returned only once, and the result is undefined otherwise.
   */
  takeSkipped(): InvalidInputError | undefined {
    if (this.#isSkippedReported) return undefined
    this.#isSkippedReported = this.#skippedError !== undefined
    return this.#skippedError
  }

  /**
   * Decodes a stored key or value again, which WebAssembly has already turned into JSON by a plan
   * with a type. Its schema is therefore loaded, and the decoder does not wait.
   */
  valueAt(table: RecordTable, row: number, part: Part): unknown {
    const bytes = table[part](row)
    const context = { topic: this.#source.topic, part, headers: table.headers(row) }
    return bytes && (this.decoders[part]?.(bytes, context, this.#limit) as TypedValue).value
  }

  #decode(record: DecodedRecord, part: Part): PendingWork {
    const decode = this.decoders[part]
    if (decode === undefined) return undefined
    const bytes = part === 'key' ? record.key : record.value
    if (bytes === null) return undefined
    const context: DecoderContext = { topic: this.#source.topic, part, headers: record.headers }
    try {
      const decoded = decode(bytes, context, this.#limit)
      if (isPromiseLike(decoded)) {
        return Promise.resolve(decoded)
          .then((value) => record.replace(part, bytes, value, this.#idJsonOf(context)))
          .catch((error: unknown) =>
            this.#recordFailure(record, part, error, namesSchema(bytes, context)),
          )
      }
      record.replace(part, bytes, decoded, this.#idJsonOf(context))
    } catch (error) {
      this.#recordFailure(record, part, error, namesSchema(bytes, context))
    }
    return undefined
  }

  /**
   * Returns the member of the record's JSON that names the part's schema id, or else its decoder.
   */
  #idJsonOf({ part, schemaId }: DecoderContext): string | undefined {
    return schemaIdJson(part, schemaId) ?? this.decoders.namesJson?.[part]
  }

  async #decodeHeaders(record: DecodedRecord, before: PendingWork): Promise<void> {
    await before
    const headers = [...record.headers]
    for (const [index, { key, value }] of headers.entries()) {
      const decode = this.decoders.headers?.get(key.toString())
      if (decode === undefined || value === null) continue
      const context: DecoderContext = { topic: this.#source.topic, part: 'value', headers: [] }
      try {
        const { text } = decodedBytesOf(await decode(value, context, this.#limit), value)
        headers[index] = { key, value: text, isDecoded: true }
      } catch (error) {
        this.#recordFailure(record, `header ${key.toString()}`, error, namesSchema(value, context))
      }
    }
    record.view.headers = headers
  }

  #recordFailure(
    { offset }: DecodedRecord,
    name: string,
    error: unknown,
    hasSchema: boolean,
  ): void {
    // These errors are not the record's fault, and a search that skipped the record would give a
    // wrong result.
    if (error instanceof SchemaRegistryError || error instanceof WrongRecordsError) throw error
    if (isFailedRead(error)) throw error
    // A key that only looks like Avro, such as a long, must not end a search of values.
    if (error instanceof NoSchemasError && name === 'value') throw error
    throwIfMachineFailure(error)
    this.#failures.push({
      part: name === 'key' || name === 'value' ? name : 'headers',
      what: `the ${name} at offset ${offset} of ${this.#source.name} cannot be decoded`,
      why: messageOf(error),
      hasSchema,
    })
  }

  /**
   * Turns the failures of a record into an error or a note, depending on whether the read needs the
   * parts that failed.
   */
  #handleFailures(record: DecodedRecord): void {
    const [first] = this.#failures
    if (first === undefined) return
    const failures = this.#failures.splice(0)
    const { filter, skipsFailures, needsKeys } = this.#options
    // The key is decoded first, so its failure can only be the first one.
    if (needsKeys === true && first.part === 'key' && first.hasSchema) {
      throw new WrongRecordsError(
        `${first.what}, so --latest-per-key cannot compare it with the keys of other schemas: ${first.why}`,
        { hint: 'give the schemas of all keys with --key-schema DIR or --schema-registry URL' },
      )
    }
    const needed = filter && findNeeded(failures, record, filter)
    // If the filter can judge the record without the failed parts, a note is enough. Otherwise the
    // result may lack the record, which is an omission if failures are skipped, and else an error.
    if (needed === undefined) {
      this.#note ??= `${first.what}, and is left as it is, as others may be: ${first.why}`
    } else if (skipsFailures === true) {
      this.#skippedError ??= new InvalidInputError(
        `${needed.what}, so the filter may miss it, and others like it: ${needed.why}`,
      )
    } else {
      record.failure = new InvalidInputError(
        `${needed.what}, so the filter cannot judge it: ${needed.why}`,
        {
          hint: 'check the decoder, and that it has the schema of each id; with --skip-damaged, read and export search the other records',
        },
      )
    }
  }
}

/**
 * Returns the first failed part that names a schema and that the filter needs. Returns undefined if
 * there is none, or if the filter rejects the record for its other parts anyway.
 */
function findNeeded(
  failures: readonly Failure[],
  record: DecodedRecord,
  filter: RecordFilter,
): Failure | undefined {
  const { keys, keyPattern, valuePattern, conditions, headers } = filter.options
  const looksInto = {
    key: (keys ?? keyPattern) !== undefined,
    value: valuePattern !== undefined || conditions.length > 0,
    headers: headers.length > 0,
  }
  const needed = failures.filter(({ part, hasSchema }) => hasSchema && looksInto[part])
  if (needed.length === 0) return undefined
  const lacks = (part: Failure['part']): boolean => needed.some((it) => it.part === part)
  const rest = filter.without({
    key: lacks('key'),
    value: lacks('value'),
    headers: lacks('headers'),
  })
  return rest?.accepts(record, record.schemaType) === false ? undefined : needed[0]
}
