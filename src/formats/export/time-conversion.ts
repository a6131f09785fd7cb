/**
 * Converts the times in decoded values to the unit of their exported column. That is needed if
 * versions of a schema use different units, and for Debezium's times that are text or infinite. It
 * also finds the values that overflow such a column.
 */
import {
  INFINITE_NANOS,
  nanosOfCount,
  parseNanos,
  type TimeType,
  UNIT_NANOS,
} from '../../read/where/time-type.ts'
import {
  anyColumnTest,
  type ColumnType,
  JSON_TYPE,
  type RecordColumnType,
} from '../decode/types/column-type.ts'
import { doesNotFit } from './leaf-types.ts'

/**
 * The numbers that stand for an infinite timestamp and an infinite date. DuckDB reads the largest
 * value and its negative that way.
 */
export const INFINITE_COUNT = 2n ** 63n - 1n
export const INFINITE_DAYS = 2 ** 31 - 1

/**
 * Returns a converted copy of a value that is not null. Throws InvalidInputError if a time does not
 * fit its column.
 */
export type Conversion = (value: unknown) => unknown

/**
 * Returns the function that converts the times in values of the type `from` to the units of the
 * column type `to`, or undefined if none needs converting.
 */
export function findConversion(
  from: ColumnType,
  to: ColumnType | undefined,
): Conversion | undefined {
  if (from.kind === 'list' && to?.kind === 'list') {
    const convert = findConversion(from.item, to.item)
    return (
      convert && ((items) => (items as unknown[]).map((it) => (it === null ? it : convert(it))))
    )
  }
  if (from.kind === 'record' && to?.kind === 'record') {
    const fields = [...from.fields].flatMap(([name, type]) => {
      const convert = findConversion(type, to.fields.get(name))
      return convert === undefined ? [] : [{ name, convert }]
    })
    if (fields.length === 0) return undefined
    return (value) => {
      const record = { ...(value as Record<string, unknown>) }
      for (const { name, convert } of fields)
        if (Object.hasOwn(record, name) && record[name] !== null)
          record[name] = convert(record[name])
      return record
    }
  }
  if (from.time === undefined || to?.time === undefined || to.kind === 'string') return undefined
  return from.needsConversion || to.units === 'converted'
    ? timeConversion(from.time, to.time, isTimeOfDay(to))
    : undefined
}

function timeConversion(from: TimeType, to: TimeType, needsOneDay: boolean): Conversion {
  const { kind, unit } = to
  const isInt32 = kind === 'date' || (kind === 'time' && unit === 'MILLIS')
  return (value) => {
    const count = findCount(value, from, to)
    if (count === undefined || (needsOneDay && !isInOneDay(count, to)))
      throw doesNotFit(String(value), `a ${kind} in ${unitName(unit)}`)
    return isInt32 ? Number(count) : count
  }
}

/**
 * Returns a stored time as a count in the column's unit, or undefined if it cannot be parsed or
 * does not fit into 64 bits.
 */
function findCount(value: unknown, from: TimeType, { kind, unit }: TimeType): bigint | undefined {
  const stored = value as string | number | bigint
  const nanos =
    typeof stored === 'string' ? parseNanos(stored, from.kind) : nanosOfCount(BigInt(stored), from)
  if (nanos === undefined) return undefined
  if (nanos === INFINITE_NANOS || nanos === -INFINITE_NANOS)
    return (nanos / INFINITE_NANOS) * (kind === 'date' ? BigInt(INFINITE_DAYS) : INFINITE_COUNT)
  const count = nanos / UNIT_NANOS[unit]
  return count === BigInt.asIntN(64, count) ? count : undefined
}

function isTimeOfDay({ kind, isDuration }: ColumnType): boolean {
  return kind === 'time' && isDuration !== true
}

/**
 * Whether a time of day is valid. That includes 24:00, which PostgreSQL and DuckDB accept as the
 * end of the day.
 */
function isInOneDay(count: bigint, { unit }: TimeType): boolean {
  return count >= 0n && count * UNIT_NANOS[unit] <= UNIT_NANOS.DAYS
}

/** Whether any column of a type converts the times of some schema to another unit. */
export const convertsTimeUnit = anyColumnTest(({ units }) => units === 'converted')

/** Whether any column of a type may be too narrow for a time or a long that its schemas allow. */
export const mayOverflow = anyColumnTest(
  (type) => convertsTimeUnit(type) || isTimeOfDay(type) || type.takesLongs === true,
)

/**
 * Returns `to`, changed where `value` would overflow it. A column whose unit is too fine keeps the
 * stored times instead, a time of day outside one day makes its column plain numbers, and a long
 * that a double cannot hold makes it JSON.
 *
 * @param from the type of the value in its own schema
 */
export function typeWithoutOverflow(value: unknown, from: ColumnType, to: ColumnType): ColumnType {
  if (value === null || value === undefined || !mayOverflow(to)) return to
  if (from.kind === 'list' && to.kind === 'list') {
    let { item } = to
    for (const each of value as unknown[]) item = typeWithoutOverflow(each, from.item, item)
    return item === to.item ? to : { ...to, item }
  }
  if (from.kind === 'record' && to.kind === 'record')
    return recordWithoutOverflow(value as Record<string, unknown>, from, to)
  if (to.takesLongs && typeof value === 'bigint' && BigInt(Number(value)) !== value)
    return JSON_TYPE
  if (!from.time || !to.time) return to
  const count = findCount(value, from.time, to.time)
  if (count !== undefined)
    return isTimeOfDay(to) && !isInOneDay(count, to.time) ? { ...to, isDuration: true } : to
  const areNumbers = [from, to].every(({ kind }) => kind === 'int' || kind === 'long')
  return { kind: areNumbers ? 'long' : 'json', units: 'mixed' }
}

function recordWithoutOverflow(
  record: Record<string, unknown>,
  from: RecordColumnType,
  to: RecordColumnType,
): ColumnType {
  let fields: Map<string, ColumnType> | undefined
  for (const [name, stored] of from.fields) {
    const known = to.fields.get(name)
    if (known === undefined || !Object.hasOwn(record, name)) continue
    const type = typeWithoutOverflow(record[name], stored, known)
    if (type !== known) (fields ??= new Map(to.fields)).set(name, type)
  }
  return fields === undefined ? to : { ...to, fields }
}

export function unitName(unit: TimeType['unit']): string {
  return unit === 'DAYS' ? 'days' : `${unit.toLowerCase()}econds`
}
