import { isDamage } from '../../sources/read/damage.ts'
import type { RecordFilter } from '../../sources/read/filter.ts'
import type { ReadEvent, SelectedBatch, SourcePass } from '../../sources/read/record-pass.ts'
import { derivedSource, type RecordSource } from '../../sources/read/record-source.ts'
import { type NextView, viewsOfRecords } from '../../sources/read/record-view.ts'
import { windowOf } from '../../sources/read/selected-records.ts'
import type { RecordTable } from '../../records/record-table.ts'
import { DecodedRecord } from './decoded-record.ts'
import { findJsonRecords } from './json-in-place.ts'
import { decodeJson } from './json-text.ts'
import { type Decoder, type Decoders, type Pending, RecordDecoder } from './record-decoder.ts'

export type { Decoder, DecoderContext } from './record-decoder.ts'

/** Returns the decoder for a partition, whose schemas may lie beside it. Throws InvalidArgumentError if it has none. */
export type DecoderFactory = (source: Pick<RecordSource, 'folder'>) => Decoder

/**
 * A source whose keys and values are decoded: as text in place of the bytes, and as JSON beside it. Filters see the text. What
 * cannot be decoded stays as it is, and the first of each partition is reported.
 */
export function decodedSource(source: RecordSource, decoders: Decoders): RecordSource {
  return derivedSource(source, {
    open: async ({ filter, ...selection }) => {
      const { key, value, headers } = decoders
      // The rest of the filter needs nothing to be decoded.
      const first = filter?.without({
        key: key !== undefined,
        value: value !== undefined,
        headers: headers !== undefined,
      })
      const pass = await source.open({ ...selection, filter: first })
      const decoder = new RecordDecoder(source, decoders, selection.maxDecompressedBytes)
      return new DecodedPass(pass, decoder, decoders, filter)
    },
  })
}

class DecodedPass implements SourcePass {
  readonly #pass: SourcePass
  readonly #decoder: RecordDecoder
  readonly #filter: RecordFilter | undefined
  readonly #onlyDecodesJson: boolean
  /** Has the records of the batch at hand, unless they are objects. */
  #table: RecordTable | undefined
  #waiting: ReadEvent | undefined

  constructor(
    pass: SourcePass,
    decoder: RecordDecoder,
    decoders: Decoders,
    filter: RecordFilter | undefined,
  ) {
    this.#pass = pass
    this.#decoder = decoder
    this.#filter = filter
    this.#onlyDecodesJson =
      decoders.value === decodeJson && (decoders.key ?? decoders.headers ?? filter) === undefined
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
    this.#decoder.beginBatch()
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
    for (let view = next(); view !== undefined; view = next()) {
      const record = new DecodedRecord(view)
      const pending = this.#decoder.decode(record, this.#table)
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
    const text = this.#decoder.takeNote()
    if (text === undefined) return selected
    this.#waiting = selected
    return { kind: 'note', text }
  }

  refresh(): void {
    this.#pass.refresh()
  }

  close(): void {
    this.#pass.close()
  }
}
