/**
 * Writes the dates and times in decoded keys and values as ISO 8601, for CSV with a column for each
 * field (formats/export/csv-table.ts).
 */
import assert from 'node:assert'
import { DAY_SECONDS, dateText, IsoTimeFormat, MAX_DAYS } from '../../base/text/iso-time.ts'
import {
  afterValue,
  LETTER_N,
  numberAt,
  OPEN_OBJECT,
  QUOTE,
  stringAt,
} from '../../base/text/json-scan.ts'
import type { TextBuffer } from '../../base/text/text-buffer.ts'
import type { TimeType } from '../../read/where/time-type.ts'
import {
  anyColumnTest,
  type ColumnType,
  type RecordColumnType,
} from '../decode/types/column-type.ts'
import { ABSENT, JsonMembers } from '../decode/json-members.ts'
import { exactNumberAt } from '../decode/types/inferred-type.ts'
import { doesNotFit } from './leaf-types.ts'
import {
  type Conversion,
  findConversion,
  INFINITE_COUNT,
  INFINITE_DAYS,
} from './time-conversion.ts'

const DIGITS = { DAYS: 0, MILLIS: 3, MICROS: 6, NANOS: 9 } as const
const PROTOBUF_FORMAT = new IsoTimeFormat(DIGITS.NANOS, true)
const protobufMembers = new JsonMembers(['seconds', 'nanos'])

/**
 * Writes a count of days or of fractions of a second in ISO 8601. A count that is outside the range
 * of a calendar or a clock stays a number.
 */
export class CsvTimeFormat {
  readonly #kind: TimeType['kind']
  readonly #format: IsoTimeFormat
  readonly #perSecond: number

  constructor({ kind, unit, isUtc = false }: TimeType) {
    this.#kind = kind
    // A time of day gets no zone, because not every program can read one. If it had a zone, it is
    // in UTC.
    this.#format = new IsoTimeFormat(DIGITS[unit], isUtc && kind === 'timestamp')
    this.#perSecond = 10 ** DIGITS[unit]
  }

  write(out: TextBuffer, count: number | bigint): void {
    const isDate = this.#kind === 'date'
    const perSecond = this.#perSecond
    const isBig = typeof count === 'bigint'
    const fraction = isBig ? Number(count % BigInt(perSecond)) : count % perSecond
    const whole = isBig ? Number(count / BigInt(perSecond)) : (count - fraction) / perSecond
    if (this.#kind === 'time') {
      if (count < 0 || count > DAY_SECONDS * perSecond) out.int64(count)
      else out.bytes(this.#format.clock(whole, fraction))
    } else if (isInfinite(count, isDate)) out.ascii(count < 0 ? '-infinity' : 'infinity')
    else if (Math.abs(whole) > (isDate ? MAX_DAYS : MAX_DAYS * DAY_SECONDS)) out.int64(count)
    else if (isDate) out.ascii(dateText(whole))
    else out.bytes(this.#format.dateTime(whole, fraction))
  }
}

function isInfinite(count: number | bigint, isDate: boolean): boolean {
  if (isDate) return Math.abs(Number(count)) === INFINITE_DAYS
  return typeof count === 'bigint' && (count < 0n ? -count : count) === INFINITE_COUNT
}

/**
 * Writes a range of decoded JSON that is not null, with its times converted to text.
 *
 * @param from the value's type in its own record's schema, whose unit may differ from the column's
 */
export type TimesWriter = (
  out: TextBuffer,
  bytes: Buffer,
  start: number,
  end: number,
  from: ColumnType | undefined,
) => void

/**
 * Returns the time type of a column, or undefined if it is no time. That includes times that are
 * plain numbers in Parquet.
 */
function timeOf(type: ColumnType): TimeType | undefined {
  if (type.kind === 'date') return { kind: 'date', unit: 'DAYS' }
  if ('unit' in type) return type
  return type.kind === 'int' || type.kind === 'long' ? type.time : undefined
}

/** Whether a type has a time in any column, not counting those inside JSON columns. */
export const hasTimeColumns = anyColumnTest((type) => timeOf(type) !== undefined)

/**
 * Returns the writer of a time column, which writes the text without quotes, or undefined for any
 * other column.
 */
export function findTimeWriter(type: ColumnType): TimesWriter | undefined {
  const time = timeOf(type)
  if (time === undefined) return undefined
  const format = staysNumber(type) ? undefined : new CsvTimeFormat(time)
  let schema: ColumnType | undefined
  let convert: Conversion | undefined
  return (out, bytes, start, end, from) => {
    // The only time that is an object is Protobuf's Timestamp.
    if (bytes[start] === OPEN_OBJECT) return writeProtobufTime(out, bytes, start, end)
    // The conversion is looked up again only when the record's schema changes.
    if (from !== schema) convert = (schema = from) && findConversion(schema, type)
    const stored =
      bytes[start] === QUOTE ? stringAt(bytes, start, end) : exactNumberAt(bytes, start, end)
    const value = convert === undefined ? stored : (convert(stored) as number | bigint)
    // A `Date` from a decoder module is in ISO 8601 already.
    if (typeof value === 'string') out.text(value)
    else if (format === undefined) out.int64(value)
    else format.write(out, value)
  }
}

/**
 * Whether a time column is written as plain numbers, which formats/export/column-notes.ts reports.
 * That applies to durations, and to Debezium's times unless the decoder is `debezium`, which alone
 * knows their zones and infinite values.
 */
function staysNumber({ isDuration, needsDebezium }: ColumnType): boolean {
  return isDuration === true || needsDebezium === true
}

function writeProtobufTime(out: TextBuffer, bytes: Buffer, start: number, end: number): void {
  const { starts, ends } = protobufMembers
  protobufMembers.find(bytes, start, end)
  const partAt = (index: number): number =>
    starts[index] === ABSENT ? 0 : numberAt(bytes, starts[index] ?? 0, ends[index] ?? 0)
  const [seconds, nanos] = [partAt(0), partAt(1)]
  if (Math.abs(seconds) >= MAX_DAYS * DAY_SECONDS || Math.abs(nanos) >= 1e9)
    throw doesNotFit(bytes.toString('utf8', start, end), 'a timestamp')
  out.bytes(PROTOBUF_FORMAT.dateTime(seconds, nanos))
}

/**
 * Returns a writer that copies JSON and turns the times in it into ISO 8601 strings. This writer
 * accepts a null too.
 */
export function jsonTimesWriter(type: ColumnType): TimesWriter {
  const copy: TimesWriter = (out, bytes, start, end) => out.bytes(bytes, start, end)
  if (!hasTimeColumns(type)) return copy
  const write =
    type.kind === 'list'
      ? listWriter(jsonTimesWriter(type.item))
      : type.kind === 'record'
        ? objectWriter(type)
        : quoting(findTimeWriter(type) ?? copy, staysNumber(type) ? '' : '"')
  return (out, bytes, start, end, from) =>
    (bytes[start] === LETTER_N ? copy : write)(out, bytes, start, end, from)
}

function quoting(write: TimesWriter, quote: string): TimesWriter {
  return (out, bytes, start, end, from) => {
    out.ascii(quote)
    write(out, bytes, start, end, from)
    out.ascii(quote)
  }
}

function listWriter(writeItem: TimesWriter): TimesWriter {
  return (out, bytes, start, end, from) => {
    const item = from?.kind === 'list' ? from.item : undefined
    out.ascii('[')
    for (let at = start + 1; at < end - 1; at++) {
      if (at > start + 1) out.ascii(',')
      writeItem(out, bytes, at, (at = afterValue(bytes, at, end)), item)
    }
    out.ascii(']')
  }
}

function objectWriter({ fields }: RecordColumnType): TimesWriter {
  const members = new JsonMembers([...fields.keys()])
  const writers = Array.from(fields, ([name, type]) => ({
    name,
    head: Buffer.from(`${JSON.stringify(name)}:`),
    write: jsonTimesWriter(type),
  }))
  return (out, bytes, start, end, from) => {
    assert(members.find(bytes, start, end), 'an object has a field that its type lacks')
    out.ascii('{')
    const first = out.length
    for (const [index, { name, head, write }] of writers.entries()) {
      const at = members.starts[index] ?? ABSENT
      if (at === ABSENT) continue
      if (out.length > first) out.ascii(',')
      out.bytes(head)
      write(out, bytes, at, members.ends[index] ?? at, fieldTypeOf(from, name))
    }
    out.ascii('}')
  }
}

export function fieldTypeOf(record: ColumnType | undefined, name: string): ColumnType | undefined {
  return record?.kind === 'record' ? record.fields.get(name) : undefined
}
