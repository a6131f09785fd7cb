/**
 * The encoders of Avro's logical types for dates and times, and of those that Kafka Connect and
 * Debezium declare with `connect.name`. A numeric field accepts both its stored number and text in
 * ISO 8601.
 */
import type { TimeType } from '../../../read/where/time-type.ts'
import type { AvroObject } from '../../decode/avro/simplified-schema.ts'
import { findAvroTime, findConnectTime } from '../../decode/types/logical-types.ts'
import { parseScaledDecimal } from '../numbers.ts'
import { findPlainTime } from '../plain-times.ts'
import { checkTimeFormat, checkUnit, type Rfc3339Format } from '../time-checks.ts'
import {
  dateOf,
  localTimestampOf,
  refuseCompactTime,
  timeOfDayOf,
  utcTimestampOf,
} from '../times.ts'
import type { AvroEncoder } from './writer.ts'

const TIMES = {
  date: dateOf,
  time: timeOfDayOf,
  timestamp: utcTimestampOf,
  'local-timestamp': localTimestampOf,
}

const UNITS = { DAYS: 'millis', MILLIS: 'millis', MICROS: 'micros', NANOS: 'nanos' } as const

/**
 * Returns the encoder of a primitive type that is annotated as a date or time. Returns undefined if
 * it is not, or if the annotation does not suit the type.
 */
export function findTimeEncoder(type: AvroEncoder, object: AvroObject): AvroEncoder | undefined {
  const ofAvro = findAvroTime(object.logicalType, type.name)
  const time = ofAvro ?? findConnectTime(object['connect.name'], type.name)
  if (!time?.isText) return time && timeCountEncoder(type, time, ofAvro === undefined)
  // Debezium writes a zone after a date, which RFC 3339 does not allow, so the format of such a
  // text is not checked.
  if (time.kind === 'date') return undefined
  return timeTextEncoder(type, time.kind === 'time' ? 'time' : 'date-time')
}

function timeTextEncoder(string: AvroEncoder, format: Rfc3339Format): AvroEncoder {
  const type: AvroEncoder = {
    ...string,
    write(node, to) {
      string.write(node, to)
      checkTimeFormat(to.given, node, type, format)
    },
  }
  return type
}

/**
 * Returns the encoder of a time that is stored as a count of days or of time units.
 *
 * @param isInteger Whether only Connect declares the field a time. To Avro it is then a plain
 * integer, so no number is refused as ambiguous.
 */
function timeCountEncoder(integer: AvroEncoder, time: TimeType, isInteger: boolean): AvroEncoder {
  const what = time.kind === 'timestamp' && !time.isUtc ? 'local-timestamp' : time.kind
  const unit = UNITS[time.unit]
  const kind = what === 'time' || what === 'date' ? what : unit
  const type: AvroEncoder = {
    ...integer,
    ambiguityGroup: 'time',
    kinds: isInteger ? ['integer', kind] : [kind],
    write(node, to) {
      const { json } = to
      // The usual spellings of ISO 8601 take a fast path. A text counts as a conversion, because
      // `read` prints the stored number.
      const plain = kind === 'time' ? undefined : findPlainTime(json, node, kind)
      if (plain !== undefined) {
        to.conversions++
        return to.long(plain)
      }
      if (!isInteger && kind !== 'time' && json.kindOf(node) === 'string')
        refuseCompactTime(json.textOf(node))
      // A number, also in quotes, is stored as it is, with a note if it seems to be in another
      // unit.
      if (json.kindOf(node) === 'number' || parseScaledDecimal(json.textOf(node)) !== undefined) {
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
