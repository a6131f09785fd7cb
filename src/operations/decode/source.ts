import { isDamage } from '../read/damage.ts'
import type { RecordFilter } from '../read/filter.ts'
import type { ReadEvent, SelectedBatch, SourcePass } from '../read/record-pass.ts'
import { derivedSource, type RecordSource } from '../read/record-source.ts'
import type { LogRecord, RecordHeader } from '../../records/record.ts'
import { messageOf } from '../../platform/system-errors.ts'
import { TypedValue } from './column-type.ts'
import { decodedBytesOf } from './json-text.ts'
import { SchemaRegistryError } from './registry-error.ts'

/** What the function of a decoder module gets beside the bytes. */
export interface DecoderContext {
  readonly topic: string
  readonly part: 'key' | 'value'
  readonly headers: readonly RecordHeader[]
}

/** Returns anything that JSON can show; a bigint, a Date, a Map and bytes too. Throws for bytes that it cannot read. */
export type Decoder = (bytes: Buffer, context: DecoderContext) => unknown

/** Returns the decoder for a partition, whose schemas may lie beside it. Throws InvalidArgumentError if it has none. */
export type DecoderFactory = (source: Pick<RecordSource, 'folder'>) => Decoder

/** How keys and values are decoded; what has no decoder stays as it is. */
export interface Decoders {
  readonly key?: Decoder | undefined
  readonly value?: Decoder | undefined
}

/**
 * A source whose keys and values are decoded: as text in place of the bytes, and as JSON beside it. Filters see the text. What
 * cannot be decoded stays as it is, and the first of each partition is reported.
 */
export function decodedSource(source: RecordSource, decoders: Decoders): RecordSource {
  return derivedSource(source, {
    open: async ({ filter, ...selection }) => {
      const { key, value } = decoders
      // The rest of the filter needs nothing to be decoded.
      const first = filter?.without({ key: key !== undefined, value: value !== undefined })
      const pass = await source.open({ ...selection, filter: first })
      return new DecodedPass(pass, source, decoders, filter)
    },
  })
}

interface DecodedPart {
  readonly decoded: unknown
  readonly text: Buffer
  readonly json: Buffer | 'text'
}

type MaybePart = DecodedPart | undefined

function partOf(decoded: unknown, bytes: Buffer): DecodedPart {
  const { text, json } = decodedBytesOf(
    decoded instanceof TypedValue ? decoded.value : decoded,
    bytes,
  )
  return { decoded, text, json }
}

function isPromiseLike(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as Partial<PromiseLike<unknown>> | null | undefined)?.then === 'function'
}

function withParts(record: LogRecord, key: MaybePart, value: MaybePart): LogRecord {
  const { offset, timestamp, headers, sequence } = record
  return {
    offset,
    timestamp,
    headers,
    sequence,
    key: key?.text ?? record.key,
    value: value?.text ?? record.value,
    keyJson: key?.json,
    valueJson: value?.json,
    decoded: { key: key?.decoded, value: value?.decoded },
  }
}

class DecodedPass implements SourcePass {
  readonly #pass: SourcePass
  readonly #source: RecordSource
  readonly #decoders: Decoders
  readonly #filter: RecordFilter | undefined
  #waiting: ReadEvent | undefined
  #problem: string | undefined
  #isReported = false

  constructor(
    pass: SourcePass,
    source: RecordSource,
    decoders: Decoders,
    filter: RecordFilter | undefined,
  ) {
    this.#pass = pass
    this.#source = source
    this.#decoders = decoders
    this.#filter = filter
  }

  get isDone(): boolean {
    return this.#waiting === undefined && this.#pass.isDone
  }

  async next(): Promise<ReadEvent | undefined> {
    const waiting = this.#waiting
    this.#waiting = undefined
    if (waiting !== undefined) return waiting
    const event = await this.#pass.next()
    if (event?.kind !== 'batch') return event
    if (event.batch.isControl || this.#filter?.acceptsHeader(event.batch) === false) {
      return event.batch.isControl ? event : { ...event, count: 0, records: () => [] }
    }
    const decoded = await this.#decoded(event)
    if (this.#problem === undefined || this.#isReported) return decoded
    this.#isReported = true
    this.#waiting = decoded
    return { kind: 'note', text: this.#problem }
  }

  async #decoded(event: SelectedBatch): Promise<SelectedBatch> {
    const records: LogRecord[] = []
    try {
      for (const record of event.records()) {
        // Most decoders return at once, and waiting for each record would take longer than they do.
        const key = this.#part(record, 'key')
        const keyPart = key instanceof Promise ? await key : key
        const value = this.#part(record, 'value')
        const decoded = withParts(record, keyPart, value instanceof Promise ? await value : value)
        if (this.#filter?.accepts(decoded) !== false) records.push(decoded)
      }
    } catch (error) {
      // Reported where the records are asked for.
      if (isDamage(error)) return event
      throw error
    }
    return { ...event, count: undefined, records: () => records }
  }

  #part(record: LogRecord, part: 'key' | 'value'): MaybePart | Promise<MaybePart> {
    const bytes = record[part]
    const decode = this.#decoders[part]
    if (bytes === null || decode === undefined) return undefined
    const { topic, name } = this.#source
    const failed = (error: unknown): undefined => {
      // The record is not at fault, and a search without it would give a wrong result.
      if (error instanceof SchemaRegistryError) throw error
      this.#problem ??= `the ${part} at offset ${record.offset} of ${name} cannot be decoded, and is left as it is, as others may be: ${messageOf(error)}`
      return undefined
    }
    try {
      const decoded = decode(bytes, { topic, part, headers: record.headers })
      if (!isPromiseLike(decoded)) return partOf(decoded, bytes)
      return Promise.resolve(decoded)
        .then((value) => partOf(value, bytes))
        .catch(failed)
    } catch (error) {
      return failed(error)
    }
  }

  refresh(): void {
    this.#pass.refresh()
  }

  close(): void {
    this.#pass.close()
  }
}
