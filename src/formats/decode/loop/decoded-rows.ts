/**
 * Builds a table of decoded records with the decode loop, which is the decoder in WebAssembly
 * (formats/decode/loop/decode-loop.ts). The loop follows a plan, a compiled schema, for each key and
 * value. `DecodedWindow` is the caller.
 */
import { grownBuffer } from '../../../base/bytes/grown-buffer.ts'
import type { RecordTable } from '../../../records/record-table.ts'
import { DECODE_DECLINED, type DecodeLoop, STORED_FORM } from './decode-loop.ts'
import type { PlanChoice } from './plan-choice.ts'
import type { Plan } from './plan.ts'

/**
 * The loop's output is moved to the table when it reaches this size, while it is still in the
 * processor's cache.
 */
const FLUSH_BYTES = 256 * 1024
/** The size at which a table accepts no more rows, because its positions are int32. */
const MAX_BYTES = 256 * 1024 * 1024
/** The maximum length of the text of a mark, which stores that length in one byte. */
const MAX_MEMBERS_LENGTH = 255

/**
 * Returns the members of a record's JSON that name the types and schemas of its key and value, each
 * after a comma.
 */
export function typesJsonOf(key: Plan | undefined, value: Plan | undefined): string {
  // Most rows have the same plans as the previous row, and joining the strings for each would be
  // slow.
  if (key !== last.key || value !== last.value)
    last = { key, value, json: [membersOf('key', key), membersOf('value', value)].join('') }
  return last.json
}

let last: { key?: Plan | undefined; value?: Plan | undefined; json: string } = { json: '' }

function membersOf(part: 'key' | 'value', { typeNames, idJson = '' }: Partial<Plan> = {}): string {
  return typeNames === undefined ? idJson : `,"${part}Type":${typeNames}${idJson}`
}

/**
 * Fills a table with the decoded rows of a table of stored records. The bytes of a row are its key,
 * its value, a mark and its headers. The mark is read by `packages/loops/print.c`. It holds the
 * text of {@link typesJsonOf}, and a byte with the form of the key (low four bits) and of the
 * value: stored bytes, text or JSON.
 */
export class DecodedRows {
  /**
   * The plans of each row's key and value. An entry is undefined if the part is null or has no
   * decoder.
   */
  readonly plans: Record<'key' | 'value', (Plan | undefined)[]> = { key: [], value: [] }
  readonly #table: RecordTable
  readonly #loop: DecodeLoop
  readonly #keys: PlanChoice | undefined
  readonly #values: PlanChoice | undefined

  constructor(
    table: RecordTable,
    loop: DecodeLoop,
    keys: PlanChoice | undefined,
    values: PlanChoice | undefined,
  ) {
    this.#table = table
    this.#loop = loop
    this.#keys = keys
    this.#values = values
  }

  /** The number of bytes of all rows so far, including those that are not flushed yet. */
  get length(): number {
    return this.#table.end + this.#loop.length
  }

  /**
   * Decodes a row of `stored` and adds it. Returns false, and adds nothing, if the loop cannot
   * decode it or the table is full.
   */
  add(stored: RecordTable, row: number): boolean {
    if (this.#loop.length >= FLUSH_BYTES) this.flush()
    const before = this.#loop.length
    if (this.#table.end < MAX_BYTES && this.#add(stored, row)) return true
    this.#loop.length = before
    return false
  }

  #add(stored: RecordTable, row: number): boolean {
    const { key: keyPlans, value: valuePlans } = this.plans
    const keyStart = this.length
    const keyForm = this.#addPart(
      this.#keys,
      keyPlans,
      stored,
      row,
      stored.keyStart(row),
      stored.keyLength(row),
    )
    if (keyForm === DECODE_DECLINED) return false
    const valueStart = this.length
    const valueForm = this.#addPart(
      this.#values,
      valuePlans,
      stored,
      row,
      stored.valueStart(row),
      stored.valueLength(row),
    )
    const valueEnd = this.length
    const members = typesJsonOf(keyPlans[this.#table.rowCount], valuePlans[this.#table.rowCount])
    if (valueForm === DECODE_DECLINED || members.length > MAX_MEMBERS_LENGTH) return false
    this.#loop.addMark(keyForm | (valueForm << 4), members)
    const headers = stored.hasHeaders(row) ? this.length : -1
    if (
      headers !== -1 &&
      this.#loop.add(undefined, stored, stored.headersStart(row), stored.headersEnd(row)) ===
        DECODE_DECLINED
    )
      return false
    this.#table.addCopy(stored, row, keyStart, valueStart, valueEnd, headers)
    return true
  }

  /**
   * Adds a key or value to the loop's output, and stores its plan in `plans`. Returns its form, or
   * `DECODE_DECLINED`. `length` is negative for a null, and a part without a `choice` has no
   * decoder and is copied.
   */
  #addPart(
    choice: PlanChoice | undefined,
    plans: (Plan | undefined)[],
    stored: RecordTable,
    row: number,
    start: number,
    length: number,
  ): number {
    const rule = length < 0 ? undefined : choice?.find(stored, row, start, length)
    plans[this.#table.rowCount] = rule?.plan
    if (length < 0) return STORED_FORM
    if (choice !== undefined && rule === undefined) return DECODE_DECLINED
    return this.#loop.add(
      rule?.plan.root,
      stored,
      start + (rule?.prefix.length ?? 0),
      start + length,
    )
  }

  /** Returns the form of a flushed row's key or value, such as `TEXT_FORM`. */
  formOf(row: number, part: 'key' | 'value'): number {
    const table = this.#table
    const forms = table.bytes[table.valueStart(row) + Math.max(table.valueLength(row), 0)] ?? 0
    return part === 'key' ? forms & 15 : forms >> 4
  }

  /** Moves the loop's output to the table. */
  flush(): void {
    if (this.#loop.length === 0) return
    const table = this.#table
    if (this.length > table.bytes.length)
      table.bytes = grownBuffer(table.bytes, table.end, this.length)
    table.end += this.#loop.take().copy(table.bytes, table.end)
  }
}
