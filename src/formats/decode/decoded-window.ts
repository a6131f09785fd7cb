/**
 * Decodes a window, which is a table with the records of several batches. Avro and Protobuf become
 * JSON here, so the code that prints, filters and fills columns needs to know only JSON.
 *
 * Most rows are decoded by the loop in WebAssembly (formats/decode/loop/decode-loop.ts), which follows a
 * plan, a compiled schema. The decoders in TypeScript read the first record of each schema and
 * every record that the loop declines, so only they look up schemas and report errors.
 */
import type { LogRecord } from '../../records/record.ts'
import type { RecordFilter } from '../../read/filter/record-filter.ts'
import type { RecordView } from '../../read/selection/record-view.ts'
import { RecordWindow } from '../../read/selection/record-window.ts'
import { TypedValue } from './types/column-type.ts'
import { findDecodeLoop, TEXT_FORM } from './loop/decode-loop.ts'
import { DecodedRecord } from './decoded-record.ts'
import { DecodedRows, typesJsonOf } from './loop/decoded-rows.ts'
import { JsonValue, TypedJson } from './json-text.ts'
import { PlanChoice } from './loop/plan-choice.ts'
import type { Plan } from './loop/plan.ts'
import { type PendingWork, type RecordDecoder, untilDone } from './record-decoder.ts'

/**
 * The decoded size at which a window accepts no further batch. A limit is needed because JSON can
 * be many times as large as Avro.
 */
const WINDOW_BYTES = 256 * 1024

/**
 * The selected rows of a window of stored records, decoded. The table holds the text of the rows
 * that the loop decodes. Any other row is empty in the table, and is decoded to a `DecodedRecord`
 * in TypeScript.
 *
 * Those decoders may wait, fail or print a note, which must not happen for a batch that the reader
 * never reaches. They therefore run only on the first batch of the window, and the window ends
 * before any later batch that needs them.
 */
export class DecodedWindow extends RecordWindow implements Iterable<LogRecord> {
  /**
   * Each row's value is followed by a mark, which says in which form its key and value are printed
   * (src/formats/decode/loop/decoded-rows.ts).
   */
  override readonly hasMarks = true
  readonly stored: RecordWindow
  readonly #decoder: RecordDecoder
  /**
   * The chooser of each key's plan, and `#values` that of each value's. Each is undefined if its
   * part has no decoder or the loop cannot be used.
   */
  readonly #keys: PlanChoice | undefined
  readonly #values: PlanChoice | undefined
  /**
   * The writer of the rows that the loop decodes. It is undefined if the loop cannot be used: a
   * decoder has no plans, headers are decoded, or WebAssembly cannot run.
   */
  readonly #rows: DecodedRows | undefined
  readonly #storedRows: number[] = []
  /**
   * The records that were decoded in TypeScript, indexed by row. The array ends at the last such
   * row.
   */
  readonly #decodedRecords: (DecodedRecord | undefined)[] = []
  /** The record that {@link viewOf} reuses for all rows that the loop has decoded. */
  #shared: DecodedRecord | undefined

  constructor(stored: RecordWindow, decoder: RecordDecoder, filter: RecordFilter | undefined) {
    super({ ...stored.range, filter }, stored.isCommitted)
    this.stored = stored
    this.isWhole = filter === undefined
    this.#decoder = decoder
    const { key, value, headers, namesJson } = decoder.decoders
    const hasPlans = !headers && [key, value].every((each) => !each || each.findPlanRule)
    const loop = hasPlans ? findDecodeLoop() : undefined
    this.#keys =
      loop && key?.findPlanRule && new PlanChoice('key', key.findPlanRule, namesJson?.key)
    this.#values =
      loop && value?.findPlanRule && new PlanChoice('value', value.findPlanRule, namesJson?.value)
    this.#rows = loop && new DecodedRows(this.table, loop, this.#keys, this.#values)
  }

  /**
   * Replaces the rows with the next batches of the stored window, at least one. Returns a promise
   * if a decoder has to wait.
   */
  fill(): PendingWork {
    this.table.clearFor(this.stored.table)
    this.row = this.#decodedRecords.length = 0
    this.#decoder.beginBatch()
    return untilDone(() => this.#addSome())
  }

  /** Returns the row of {@link stored} from which a row was decoded. */
  storedRowOf(row: number): number {
    return this.#storedRows[row] ?? 0
  }

  /** Whether the stored window has further rows for {@link fill}. */
  get hasRest(): boolean {
    return this.stored.row < this.stored.table.rowCount
  }

  /**
   * Adds rows until the window is complete, or until a decoder has to be awaited. In that case it
   * returns the promise, and must be called again afterwards.
   */
  #addSome(): PendingWork {
    const { stored, table } = this
    const rows = this.#rows
    let batchStart = 0
    for (let row = stored.nextRow(); row >= 0; row = stored.nextRow()) {
      const count = table.rowCount
      const isNewBatch = count > 0 && stored.table.batchIndex(row) !== table.batchIndex(count - 1)
      if (isNewBatch) batchStart = count
      this.#storedRows[count] = row
      // The loop decodes the row, unless it declines it or the row begins a batch in a full window.
      if (rows && !(isNewBatch && rows.length >= WINDOW_BYTES) && rows.add(stored.table, row))
        continue
      rows?.flush()
      // The row is not in the first batch, so the window ends before the row's batch. That batch's
      // rows are dropped, and the next `fill` begins with them.
      if (batchStart > 0) {
        stored.row = this.#storedRows[batchStart] ?? row
        table.rowCount = batchStart
        break
      }
      const pending = this.#addDecodedRecord(row)
      if (pending !== undefined) return pending
    }
    rows?.flush()
    // The stored window's size is counted once, with its last rows.
    this.sizeInBytes = this.hasRest ? 0 : stored.sizeInBytes
    return undefined
  }

  /**
   * Adds an empty row to the table, and decodes its record in TypeScript. The result teaches the
   * plan choosers which plan the loop can use for similar records.
   */
  #addDecodedRecord(row: number): PendingWork {
    const { stored, table } = this
    const record = (this.#decodedRecords[table.rowCount] = new DecodedRecord(stored.viewOf(row)))
    table.addCopy(stored.table, row, table.end, table.end, table.end, -1)
    const learn = (): undefined => {
      this.#keys?.learn(stored.table, row, record.decoded.key)
      this.#values?.learn(stored.table, row, record.decoded.value)
    }
    return this.#decoder.decode(record)?.then(learn) ?? learn()
  }

  #decodedRecordAt(row: number): DecodedRecord | undefined {
    return row < this.#decodedRecords.length ? this.#decodedRecords[row] : undefined
  }

  /**
   * The number of next rows whose text is in the table. They end before a row that was decoded in
   * TypeScript.
   */
  override get rowsInTable(): number {
    for (let { row } = this; row < this.#decodedRecords.length; row++)
      if (this.#decodedRecords[row] !== undefined) return row - this.row
    return super.rowsInTable
  }

  override nextRow(): number {
    const { table } = this
    const { filter } = this.range
    while (this.row < table.rowCount) {
      const row = this.row++
      if (filter === undefined) return row
      const record = this.#decodedRecordAt(row)
      if (record?.failure !== undefined) throw record.failure
      const type = record ? record.schemaType : this.#rows?.plans.value[row]?.type
      if (
        record
          ? filter.accepts(record, type)
          : filter.mayAccept(table, row, type) && filter.confirms(table, row, type)
      )
        return row
    }
    return -1
  }

  override viewOf(row: number): RecordView {
    const object = this.#decodedRecordAt(row)
    if (object !== undefined) return object.view
    this.#shared ??= new DecodedRecord(super.viewOf(row))
    this.#shared.view.moveTo(this.table, row)
    return this.#withParts(this.#shared, row).view
  }

  /**
   * Yields a separate record for each selected row, because the caller may keep them.
   * {@link viewOf} reuses one record instead.
   */
  *[Symbol.iterator](): Generator<DecodedRecord, void, void> {
    for (let row = this.nextRow(); row >= 0; row = this.nextRow())
      yield this.#decodedRecordAt(row) ?? this.#withParts(new DecodedRecord(super.viewOf(row)), row)
  }

  /** Gives a record the decoded key and value of a row that the loop has decoded. */
  #withParts(record: DecodedRecord, row: number): DecodedRecord {
    const key = this.#rows?.plans.key[row]
    const value = this.#rows?.plans.value[row]
    record.setWasmParts(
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
    // Plain JSON has no column type.
    if (type === undefined) return json
    // The part is a string, so the range has its bare text and not JSON.
    if (this.#rows?.formOf(row, part) === TEXT_FORM)
      return new TypedValue(() => json.bytes.toString(), type)
    // The JSON does not distinguish bytes from text, so the value is read again by the decoder if
    // it is needed.
    const read = (): unknown =>
      this.#decoder.valueAt(this.stored.table, this.storedRowOf(row), part)
    return new TypedJson(read, type, json)
  }
}
