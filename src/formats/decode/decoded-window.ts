/**
 * Avro and Protobuf are decoded to JSON for many batches at once, so the loops that print, filter
 * and fill columns need to know only JSON. The decoders read the first record of each schema and
 * all that the loop declines, so only they find schemas and name errors.
 */
import type { LogRecord } from '../../records/record.ts'
import type { RecordFilter } from '../../sources/read/filter.ts'
import type { RecordView } from '../../sources/read/record-view.ts'
import { RecordWindow } from '../../sources/read/record-window.ts'
import { TypedValue } from './column-type.ts'
import { findDecodeLoop, TEXT } from './decode-loop.ts'
import { DecodedRecord } from './decoded-record.ts'
import { DecodedRows, typesJsonOf } from './decoded-rows.ts'
import { JsonValue, TypedJson } from './json-text.ts'
import { PlanChoice } from './plan-choice.ts'
import type { Plan } from './plan.ts'
import { type Pending, type RecordDecoder, untilDone } from './record-decoder.ts'

/** A window takes no further batch at this size, because JSON can be many times as large as Avro. */
const WINDOW_BYTES = 256 * 1024

/**
 * The selected rows of a stored window, decoded. The table has the text of what the loop decodes.
 * Any other row is empty there, and the decoders make an object of it. They may wait, fail or give
 * a note, so they see a batch only when it is the first of the window, and is certainly wanted.
 */
export class DecodedWindow extends RecordWindow implements Iterable<LogRecord> {
  override readonly hasMarks = true
  readonly stored: RecordWindow
  readonly #decoder: RecordDecoder
  readonly #keys: PlanChoice | undefined
  readonly #values: PlanChoice | undefined
  /** Undefined if a decoder has no plans. */
  readonly #rows: DecodedRows | undefined
  readonly #storedRows: number[] = []
  /** The objects by row, up to the last one. */
  readonly #objects: (DecodedRecord | undefined)[] = []
  #shared: DecodedRecord | undefined

  constructor(stored: RecordWindow, decoder: RecordDecoder, filter: RecordFilter | undefined) {
    super({ ...stored.range, filter }, stored.isCommitted)
    this.stored = stored
    this.isWhole = filter === undefined
    this.#decoder = decoder
    const { key, value, headers, namesJson } = decoder.decoders
    const hasPlans = !headers && [key, value].every((each) => !each || each.findPlanUse)
    const loop = hasPlans ? findDecodeLoop() : undefined
    this.#keys = loop && key?.findPlanUse && new PlanChoice('key', key.findPlanUse, namesJson?.key)
    this.#values =
      loop && value?.findPlanUse && new PlanChoice('value', value.findPlanUse, namesJson?.value)
    this.#rows = loop && new DecodedRows(this.table, loop, this.#keys, this.#values)
  }

  /** Takes the next batches of the stored window, at least one. */
  fill(): Pending {
    this.table.clearFor(this.stored.table)
    this.row = this.#objects.length = 0
    this.#decoder.beginBatch()
    return untilDone(() => this.#addSome())
  }

  /** The row of {@link stored} that a row was decoded from. */
  storedRowOf(row: number): number {
    return this.#storedRows[row] ?? 0
  }

  /** The stored window has further rows for {@link fill}. */
  get hasRest(): boolean {
    return this.stored.row < this.stored.table.rowCount
  }

  /** Adds rows up to the end, or up to one for which a decoder has to be awaited. */
  #addSome(): Pending {
    const { stored, table } = this
    const rows = this.#rows
    let batchStart = 0
    for (let row = stored.nextRow(); row >= 0; row = stored.nextRow()) {
      const count = table.rowCount
      const isNewBatch = count > 0 && stored.table.batchIndex(row) !== table.batchIndex(count - 1)
      if (isNewBatch) batchStart = count
      this.#storedRows[count] = row
      if (rows && !(isNewBatch && rows.length >= WINDOW_BYTES) && rows.add(stored.table, row))
        continue
      rows?.flush()
      if (batchStart > 0) {
        stored.row = this.#storedRows[batchStart] ?? row
        table.rowCount = batchStart
        break
      }
      const pending = this.#addObject(row)
      if (pending !== undefined) return pending
    }
    rows?.flush()
    this.sizeInBytes = this.hasRest ? 0 : stored.sizeInBytes
    return undefined
  }

  #addObject(row: number): Pending {
    const { stored, table } = this
    const record = (this.#objects[table.rowCount] = new DecodedRecord(stored.viewOf(row)))
    table.addCopy(stored.table, row, table.end, table.end, table.end, -1)
    const learn = (): undefined => {
      this.#keys?.learn(stored.table, row, record.decoded.key)
      this.#values?.learn(stored.table, row, record.decoded.value)
    }
    return this.#decoder.decode(record)?.then(learn) ?? learn()
  }

  #objectAt(row: number): DecodedRecord | undefined {
    return row < this.#objects.length ? this.#objects[row] : undefined
  }

  override get rowsInTable(): number {
    for (let { row } = this; row < this.#objects.length; row++)
      if (this.#objects[row] !== undefined) return row - this.row
    return super.rowsInTable
  }

  override nextRow(): number {
    const { table } = this
    const { filter } = this.range
    while (this.row < table.rowCount) {
      const row = this.row++
      if (filter === undefined) return row
      const object = this.#objectAt(row)
      if (object?.failure !== undefined) throw object.failure
      const type = object ? object.schemaType : this.#rows?.plans.value[row]?.type
      if (
        object
          ? filter.accepts(object, type)
          : filter.mayAccept(table, row, type) && filter.confirms(table, row, type)
      )
        return row
    }
    return -1
  }

  override viewOf(row: number): RecordView {
    const object = this.#objectAt(row)
    if (object !== undefined) return object.view
    this.#shared ??= new DecodedRecord(super.viewOf(row))
    this.#shared.view.moveTo(this.table, row)
    return this.#withParts(this.#shared, row).view
  }

  /** The views share one record. A caller that iterates gets one for each row, because it may keep them. */
  *[Symbol.iterator](): Generator<DecodedRecord, void, void> {
    for (let row = this.nextRow(); row >= 0; row = this.nextRow())
      yield this.#objectAt(row) ?? this.#withParts(new DecodedRecord(super.viewOf(row)), row)
  }

  #withParts(record: DecodedRecord, row: number): DecodedRecord {
    const key = this.#rows?.plans.key[row]
    const value = this.#rows?.plans.value[row]
    record.setParts(
      key && this.#partOf(key, record.view, row, 'key'),
      value && this.#partOf(value, record.view, row, 'value'),
      typesJsonOf(key, value),
    )
    return record
  }

  #partOf(
    { type }: Plan,
    view: RecordView,
    row: number,
    part: 'key' | 'value',
  ): JsonValue | TypedValue {
    const { source, start, end } = part === 'key' ? view.key : view.value
    const json = new JsonValue(source, start, end, this.table)
    if (type === undefined) return json
    if (this.#rows?.formOf(row, part) === TEXT)
      return new TypedValue(() => json.bytes.toString(), type)
    // JSON does not tell bytes from a text, so whoever needs the value gets it from the decoder.
    const read = (): unknown =>
      this.#decoder.valueAt(this.stored.table, this.storedRowOf(row), part)
    return new TypedJson(read, type, json)
  }
}
