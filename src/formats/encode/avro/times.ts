import type { AvroObject } from '../../decode/avro-schema.ts'
import { parseDecimal } from '../numbers.ts'
import { findPlainTime } from '../plain-times.ts'
import { checkTimeFormat, checkUnit, type TimeFormat } from '../time-checks.ts'
import {
  dateOf,
  localTimestampOf,
  refuseCompactTime,
  timeOfDayOf,
  type TimestampKind,
  timestampOf,
} from '../times.ts'
import type { AvroEncoder } from './writer.ts'

const TIMES = {
  date: dateOf,
  time: timeOfDayOf,
  timestamp: timestampOf,
  'local-timestamp': localTimestampOf,
}

/** Connect and Debezium mark these logical types only by `connect.name`. */
const CONNECT_TIMES = new Map([
  ['org.apache.kafka.connect.data.Date', 'date'],
  ['org.apache.kafka.connect.data.Time', 'time-millis'],
  ['org.apache.kafka.connect.data.Timestamp', 'timestamp-millis'],
  ['io.debezium.time.Date', 'date'],
  ['io.debezium.time.Time', 'time-millis'],
  ['io.debezium.time.MicroTime', 'time-micros'],
  ['io.debezium.time.NanoTime', 'time-nanos'],
  ['io.debezium.time.Timestamp', 'local-timestamp-millis'],
  ['io.debezium.time.MicroTimestamp', 'local-timestamp-micros'],
  ['io.debezium.time.NanoTimestamp', 'local-timestamp-nanos'],
])

/** Debezium keeps these times in strings. */
const CONNECT_FORMATS = new Map<string, TimeFormat>([
  ['io.debezium.time.ZonedTimestamp', 'date-time'],
  ['io.debezium.time.ZonedTime', 'time'],
  ['io.debezium.time.IsoTimestamp', 'date-time'],
  ['io.debezium.time.IsoTime', 'time'],
])

/** A primitive type as a date or time; undefined if it is none, or if its logical type is misplaced. */
export function findTimeType(type: AvroEncoder, object: AvroObject): AvroEncoder | undefined {
  const { logicalType = '', 'connect.name': name = '' } = object
  const format = CONNECT_FORMATS.get(name)
  if (type.name === 'string') return format && textType(type, format)
  return (
    findCountType(type, logicalType, false) ??
    findCountType(type, CONNECT_TIMES.get(name) ?? '', true)
  )
}

function textType(string: AvroEncoder, format: TimeFormat): AvroEncoder {
  const type: AvroEncoder = {
    ...string,
    write(node, to) {
      string.write(node, to)
      checkTimeFormat(to.given, node, type, format)
    },
  }
  return type
}

/** @param isInteger the field is a plain integer to Avro, so no number is refused as ambiguous */
function findCountType(
  integer: AvroEncoder,
  logicalType: string,
  isInteger: boolean,
): AvroEncoder | undefined {
  if (!/^date$|^(?:time|(?:local-)?timestamp)-(?:millis|micros|nanos)$/.test(logicalType))
    return undefined
  if (integer.name !== (['date', 'time-millis'].includes(logicalType) ? 'int' : 'long'))
    return undefined
  const [what, unit = 'millis'] = logicalType.split(/-(?=[mn])/) as [
    keyof typeof TIMES,
    TimestampKind?,
  ]
  const kind = what === 'time' || what === 'date' ? what : unit
  const type: AvroEncoder = {
    ...integer,
    family: 'time',
    kinds: isInteger ? ['integer', kind] : [kind],
    write(node, to) {
      const { json } = to
      const plain = kind === 'time' ? undefined : findPlainTime(json, node, kind)
      if (plain !== undefined) {
        to.conversions++
        return to.long(plain)
      }
      if (!isInteger && kind !== 'time' && json.kindOf(node) === 'string')
        refuseCompactTime(json.textOf(node))
      if (json.kindOf(node) === 'number' || parseDecimal(json.textOf(node)) !== undefined) {
        integer.write(node, to)
        return checkUnit(to.given, node, type, what, unit)
      }
      const count = BigInt(TIMES[what](json, node, unit))
      if (count !== BigInt.asIntN(64, count))
        throw json.mismatch(node, 'is too far from 1970 for a 64-bit integer')
      to.conversions++
      to.long(count)
    },
  }
  return type
}
