import { isDamage } from '../../sources/read/damage.ts'
import type { RecordFilter } from '../../sources/read/filter.ts'
import type { ReadEvent, SelectedBatch, SourcePass } from '../../sources/read/record-pass.ts'
import { derivedSource, type RecordSource } from '../../sources/read/record-source.ts'
import { type NextView, viewsOfRecords } from '../../sources/read/record-view.ts'
import { windowOf } from '../../sources/read/selected-records.ts'
import type { RecordTable } from '../../records/record-table.ts'
import type { RecordHeader } from '../../records/record.ts'
import { messageOf } from '../../base/platform/system-errors.ts'
import { DecodedRecord } from './decoded-record.ts'
import { findJsonRecords, findJsonValue } from './json-in-place.ts'
import { decodeJson } from './json-text.ts'
import { SchemaRegistryError } from './registry-error.ts'
import { throwIfMachineFailure } from '../../base/machine-failure.ts'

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

type Part = DecoderContext['part']
/** Undefined if the work is done already. */
type Pending = Promise<void> | undefined

function isPromiseLike(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as Partial<PromiseLike<unknown>> | null | undefined)?.then === 'function'
}

class DecodedPass implements SourcePass {
  readonly #pass: SourcePass
  readonly #source: RecordSource
  readonly #decoders: Decoders
  readonly #filter: RecordFilter | undefined
  readonly #onlyDecodesJson: boolean
  /** Has the records of the batch at hand, unless they are objects. */
  #table: RecordTable | undefined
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
    this.#onlyDecodesJson = decoders.value === decodeJson && (decoders.key ?? filter) === undefined
  }

  get isDone(): boolean {
    return this.#waiting === undefined && this.#pass.isDone
  }

  /** Most decoders return at once, and waiting for each record or batch would take longer than they do. */
  next(): ReadEvent | undefined | Promise<ReadEvent | undefined> {
    const waiting = this.#waiting
    this.#waiting = undefined
    if (waiting !== undefined) return waiting
    const event = this.#pass.next()
    return event instanceof Promise
      ? event.then((each) => this.#decoded(each))
      : this.#decoded(event)
  }

  #decoded(event: ReadEvent | undefined): ReadEvent | undefined | Promise<ReadEvent> {
    if (event?.kind !== 'batch' || event.batch.isControl) return event
    if (this.#filter?.acceptsHeader(event.batch) === false)
      return { ...event, count: 0, records: () => [] }
    const records: DecodedRecord[] = []
    try {
      const stored = event.records()
      const window = windowOf(stored)
      const json = window && this.#onlyDecodesJson ? findJsonRecords(window) : undefined
      if (json !== undefined) return { ...event, count: undefined, records: json }
      const next = window?.next ?? viewsOfRecords(event.batch, stored)
      this.#table = window?.table
      const pending = this.#decodeSome(next, records)
      return pending === undefined
        ? this.#selected(event, records)
        : this.#decodedLater(event, next, records, pending)
    } catch (error) {
      // Reported where the records are asked for.
      if (isDamage(error)) return event
      throw error
    }
  }

  async #decodedLater(
    event: SelectedBatch,
    next: NextView,
    records: DecodedRecord[],
    first: Pending,
  ): Promise<ReadEvent> {
    for (let pending = first; pending !== undefined; pending = this.#decodeSome(next, records))
      await pending
    return this.#selected(event, records)
  }

  /** Adds the records that the filter accepts, up to the end or to the first one for which a decoder has to be awaited. */
  #decodeSome(next: NextView, records: DecodedRecord[]): Pending {
    const { key, value } = this.#decoders
    for (let view = next(); view !== undefined; view = next()) {
      const record = new DecodedRecord(view)
      const pending =
        this.#decode(record, 'key', key)?.then(() => this.#decode(record, 'value', value)) ??
        this.#decode(record, 'value', value)
      if (pending !== undefined) return pending.then(() => this.#keep(record, records))
      this.#keep(record, records)
    }
    return undefined
  }

  #keep(record: DecodedRecord, records: DecodedRecord[]): void {
    if (this.#filter?.accepts(record) !== false) records.push(record)
  }

  /** The batch with these records, or the note that has to come before it. */
  #selected(event: SelectedBatch, records: readonly DecodedRecord[]): ReadEvent {
    const selected = { ...event, count: undefined, records: () => records }
    if (this.#problem === undefined || this.#isReported) return selected
    this.#isReported = true
    this.#waiting = selected
    return { kind: 'note', text: this.#problem }
  }

  #decode(record: DecodedRecord, part: Part, decode: Decoder | undefined): Pending {
    if (decode === undefined) return undefined
    const { start, end } = record.view[part]
    const json =
      decode === decodeJson ? this.#table && findJsonValue(this.#table, start, end) : undefined
    if (json === undefined) return this.#callDecoder(record, part, decode)
    record.replaceByJson(part, json)
    return undefined
  }

  #callDecoder(record: DecodedRecord, part: Part, decode: Decoder): Pending {
    const bytes = part === 'key' ? record.key : record.value
    if (bytes === null) return undefined
    try {
      const decoded = decode(bytes, { topic: this.#source.topic, part, headers: record.headers })
      if (isPromiseLike(decoded)) {
        return Promise.resolve(decoded)
          .then((value) => record.replace(part, bytes, value))
          .catch((error: unknown) => this.#failed(record, part, error))
      }
      record.replace(part, bytes, decoded)
    } catch (error) {
      this.#failed(record, part, error)
    }
    return undefined
  }

  #failed({ offset }: DecodedRecord, part: Part, error: unknown): void {
    // The record is not at fault, and a search without it would give a wrong result.
    if (error instanceof SchemaRegistryError) throw error
    throwIfMachineFailure(error)
    this.#problem ??= `the ${part} at offset ${offset} of ${this.#source.name} cannot be decoded, and is left as it is, as others may be: ${messageOf(error)}`
  }

  refresh(): void {
    this.#pass.refresh()
  }

  close(): void {
    this.#pass.close()
  }
}
