import { isDamage } from '../read/damage.ts'
import type { RecordFilter } from '../read/filter.ts'
import type { ReadEvent, SelectedBatch, SourcePass } from '../read/record-pass.ts'
import { derivedSource, type RecordSource } from '../read/record-source.ts'
import type { LogRecord } from '../../records/record.ts'
import { messageOf } from '../../platform/system-errors.ts'
import { TypedValue } from './column-type.ts'
import type { Decoder } from './decoder.ts'
import { decodedBytesOf } from './json-text.ts'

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
        const decoded = await this.#record(record)
        if (this.#filter?.accepts(decoded) !== false) records.push(decoded)
      }
    } catch (error) {
      // Reported where the records are asked for.
      if (isDamage(error)) return event
      throw error
    }
    return { ...event, count: undefined, records: () => records }
  }

  async #record(record: LogRecord): Promise<LogRecord> {
    const key = await this.#part(record, 'key')
    const value = await this.#part(record, 'value')
    return {
      ...record,
      ...(key !== undefined && { key: key.text, keyJson: key.json }),
      ...(value !== undefined && { value: value.text, valueJson: value.json }),
      decoded: { key: key?.decoded, value: value?.decoded },
    }
  }

  async #part(record: LogRecord, part: 'key' | 'value'): Promise<DecodedPart | undefined> {
    const bytes = record[part]
    const decode = this.#decoders[part]
    if (bytes === null || decode === undefined) return undefined
    const { topic, name } = this.#source
    try {
      const decoded = await decode(bytes, { topic, part, headers: record.headers })
      const value = decoded instanceof TypedValue ? decoded.value : decoded
      return { decoded, ...decodedBytesOf(value, bytes) }
    } catch (error) {
      this.#problem ??= `the ${part} at offset ${record.offset} of ${name} cannot be decoded, and is left as it is, as others may be: ${messageOf(error)}`
      return undefined
    }
  }

  refresh(): void {
    this.#pass.refresh()
  }

  close(): void {
    this.#pass.close()
  }
}
