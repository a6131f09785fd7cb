/**
 * Wraps the record source of a partition so that its keys and values are decoded. A pass is one
 * ordered read of a source, which yields events such as batches and notes. Where it offers a
 * window, a table with the records of several batches, `DecodedWindow` decodes them together. Other
 * batches are decoded record by record.
 */
import { isBatchDamage } from '../../read/damage.ts'
import type { RecordFilter } from '../../read/filter/record-filter.ts'
import type { ReadEvent, SelectedBatch, PartitionPass } from '../../read/partition/listing-pass.ts'
import { derivedSource, type PartitionSource } from '../../read/partition-source.ts'
import { type NextView, viewsOfRecords } from '../../read/selection/record-view.ts'
import { windowOf } from '../../read/selection/selected-records.ts'
import type { RecordWindow } from '../../read/selection/record-window.ts'
import type { LogRecord } from '../../records/record.ts'
import { DecodedRecord } from './decoded-record.ts'
import { DecodedWindow } from './decoded-window.ts'
import {
  type Decoder,
  type PartitionDecoders,
  type PendingWork,
  RecordDecoder,
  type RecordDecoderOptions,
  untilDone,
} from './record-decoder.ts'
import type { SubjectTypes } from './types/subject-types.ts'
import { lostRecordsEvent } from '../../sources/omission.ts'

export type { Decoder, DecoderContext } from './record-decoder.ts'

/**
 * Returns the decoder for a partition, whose schemas may be stored beside it. Throws
 * InvalidArgumentError if the decoder needs schemas and finds no location for them.
 */
export interface DecoderFactory {
  (source: Pick<PartitionSource, 'partitionDir'>): Decoder
  /**
   * Looks up the column types of a subject's schemas. It is present only for decoders whose schemas
   * are stored outside the records, and returns undefined if the partition has no location for
   * them.
   */
  readonly typesOf?:
    | ((
        source: Pick<PartitionSource, 'partitionDir'>,
        subject: string,
      ) => Promise<SubjectTypes | undefined>)
    | undefined
}

/**
 * Returns a source whose keys and values are decoded. Each record has the decoded text in place of
 * the stored bytes, and the JSON beside it. Filters see the text.
 *
 * A part that cannot be decoded stays as it is, and the first such record of each partition is
 * reported. If its bytes name a schema and the filter needs them, the pass throws InvalidInputError
 * at that record.
 */
export function decodedSource(
  source: PartitionSource,
  decoders: PartitionDecoders,
  { needsKeys }: Pick<RecordDecoderOptions, 'needsKeys'> = {},
): PartitionSource {
  return derivedSource(source, {
    open: async ({ filter, ...selection }) => {
      const { key, value, headers } = decoders
      // The conditions on parts that are not decoded are applied first, to the stored records.
      const storedFilter = filter?.without({
        key: key !== undefined,
        value: value !== undefined,
        headers: headers !== undefined,
      })
      const pass = await source.open({ ...selection, filter: storedFilter })
      // `corrects` is set by the readers that skip damage, and those skip undecodable records too.
      const { maxDecompressedBytes, corrects: skipsFailures } = selection
      const options = { maxDecompressedBytes, filter, skipsFailures, needsKeys }
      const decoder = new RecordDecoder(source, decoders, options)
      return new DecodedPass(pass, decoder, filter)
    },
  })
}

/**
 * A pass that decodes the batches of a pass over stored records. A "report" is a note or an
 * omission about a record that could not be decoded, and is delivered before that record's batch.
 */
class DecodedPass implements PartitionPass {
  readonly #pass: PartitionPass
  readonly #decoder: RecordDecoder
  readonly #filter: RecordFilter | undefined
  #window: DecodedWindow | undefined
  /** Whether the stored window has rows that no event has delivered yet. */
  #hasRest = false
  /** The event that is postponed because a report had to be delivered before it. */
  #postponed: ReadEvent | undefined

  constructor(pass: PartitionPass, decoder: RecordDecoder, filter: RecordFilter | undefined) {
    this.#pass = pass
    this.#decoder = decoder
    this.#filter = filter
  }

  get isDone(): boolean {
    return this.#postponed === undefined && !this.#hasRest && this.#pass.isDone
  }

  /**
   * Returns a promise only when it has to wait. Most decoders return at once, and awaiting each
   * record or batch would take longer than they do.
   */
  next(): ReadEvent | undefined | Promise<ReadEvent | undefined> {
    const postponed = this.#postponed
    this.#postponed = undefined
    if (postponed !== undefined) return this.#afterReports(postponed)
    const window = this.#hasRest ? this.#window : undefined
    if (window !== undefined) return this.#whenDecoded(window.fill(), { kind: 'window', window })
    const event = this.#pass.next()
    return event instanceof Promise
      ? event.then((each) => this.#decodeEvent(each))
      : this.#decodeEvent(event)
  }

  /**
   * Fetches the next stored window, but always returns undefined. Decoding may have to wait or to
   * report a note, so {@link next} delivers the rows as events.
   */
  nextWindow(): undefined {
    const stored = this.#hasRest ? undefined : this.#pass.nextWindow()
    if (stored === undefined) return
    this.#windowOver(stored)
    this.#hasRest = true
  }

  #windowOver(stored: RecordWindow): DecodedWindow {
    if (this.#window?.stored !== stored)
      this.#window = new DecodedWindow(stored, this.#decoder, this.#filter)
    return this.#window
  }

  /** Returns a batch event with its records decoded, and any other event unchanged. */
  #decodeEvent(event: ReadEvent | undefined): ReadEvent | undefined | Promise<ReadEvent> {
    if (event?.kind !== 'batch' || event.batch.isControl) return event
    // The filter rejects the whole batch by its header, so nothing needs decoding.
    if (this.#filter?.acceptsHeader(event.batch) === false)
      return { ...event, count: 0, records: () => [] }
    try {
      const stored = event.records()
      const inWindow = windowOf(stored)
      if (inWindow === undefined) return this.#decodeEachRecord(event, stored)
      const window = this.#windowOver(inWindow)
      // The window is its own iterator, so each call rewinds it to its first row.
      const records = (): DecodedWindow => Object.assign(window, { row: 0 })
      return this.#whenDecoded(window.fill(), { ...event, count: undefined, records })
    } catch (error) {
      // The caller meets the same damage when it asks for the records, and reports it then.
      if (isBatchDamage(error)) return event
      throw error
    }
  }

  #decodeEachRecord(
    event: SelectedBatch,
    stored: Iterable<LogRecord>,
  ): ReadEvent | Promise<ReadEvent> {
    const records: DecodedRecord[] = []
    const next = viewsOfRecords(event.batch, stored)
    this.#decoder.beginBatch()
    // The whole batch is decoded before its event is delivered, because `records` cannot wait.
    const pending = untilDone(() => this.#decodeSome(next, records))
    return this.#whenDecoded(pending, { ...event, count: undefined, records: () => records })
  }

  /**
   * Decodes records and adds those that the filter accepts, until the batch ends or a decoder has
   * to be awaited. In that case it returns the promise.
   */
  #decodeSome(next: NextView, records: DecodedRecord[]): PendingWork {
    for (let view = next(); view !== undefined; view = next()) {
      const record = new DecodedRecord(view)
      const pending = this.#decoder.decode(record)
      if (pending !== undefined) return pending.then(() => this.#keep(record, records))
      this.#keep(record, records)
    }
    return undefined
  }

  #keep(record: DecodedRecord, records: DecodedRecord[]): void {
    if (record.failure !== undefined) throw record.failure
    if (this.#filter?.accepts(record, record.schemaType) !== false) records.push(record)
  }

  /**
   * Waits until the records of `event` are decoded, and returns the event, or a report that has to
   * come before it.
   */
  #whenDecoded(pending: PendingWork, event: ReadEvent): ReadEvent | Promise<ReadEvent> {
    if (pending !== undefined) return pending.then(() => this.#whenDecoded(undefined, event))
    this.#hasRest &&= this.#window?.hasRest === true
    return this.#afterReports(event)
  }

  /** Returns a pending report and postpones `event`, or returns `event` if there is no report. */
  #afterReports(event: ReadEvent): ReadEvent {
    const error = this.#decoder.takeSkipped()
    const text = error === undefined ? this.#decoder.takeNote() : undefined
    const report: ReadEvent | undefined = error
      ? lostRecordsEvent(error)
      : text
        ? { kind: 'note', text }
        : undefined
    if (report !== undefined) this.#postponed = event
    return report ?? event
  }

  refresh(): void {
    this.#pass.refresh()
  }

  close(): void {
    this.#pass.close()
  }
}
