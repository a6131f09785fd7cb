/**
 * Maps the logical types of Avro, Kafka Connect and Debezium for dates, times and decimals to
 * column types (formats/decode/types/column-type.ts).
 */
import type { TimeType } from '../../../read/where/time-type.ts'
import type { ColumnType } from './column-type.ts'

export const CONNECT_DECIMAL = 'org.apache.kafka.connect.data.Decimal'
export const VARIABLE_DECIMAL = 'io.debezium.data.VariableScaleDecimal'

const DATE: TimeType = { kind: 'date', unit: 'DAYS' }

/** The time types of Avro, keyed by `logicalType`. */
const AVRO_TIMES = new Map<string | undefined, TimeType>([
  ['date', DATE],
  ...(['MILLIS', 'MICROS', 'NANOS'] as const).flatMap((unit): [string, TimeType][] => [
    [`time-${unit.toLowerCase()}`, { kind: 'time', unit }],
    [`timestamp-${unit.toLowerCase()}`, { kind: 'timestamp', unit, isUtc: true }],
    [`local-timestamp-${unit.toLowerCase()}`, { kind: 'timestamp', unit }],
  ]),
])

/**
 * The date type of Connect and Debezium. `infinities` maps the stored numbers of PostgreSQL's
 * infinite dates to their signs, because they overflow 32 bits in Debezium and their own signs mean
 * nothing. The first pair occurs in change events. The others occur in snapshots, where the day
 * depends on the time zone.
 */
const CONNECT_DATE: TimeType = {
  ...DATE,
  infinities: new Map([
    [-2_147_472_692n, 1n],
    [-2_147_472_691n, -1n],
    [-622_191_234n, 1n],
    [-622_191_233n, 1n],
    [-625_821_272n, -1n],
    [-625_821_271n, -1n],
  ]),
}

/**
 * Returns the timestamp type of Connect and Debezium in a unit. Its infinite values are those of
 * PostgreSQL's JDBC driver, which in milliseconds also occur divided by 1,000.
 */
function connectTimestamp(unit: TimeType['unit']): TimeType {
  const infinities = new Map<bigint, bigint>()
  for (const divisor of unit === 'MILLIS' ? [1n, 1000n] : [1n]) {
    infinities.set(9_223_372_036_825_200_000n / divisor, 1n)
    infinities.set(-9_223_372_036_832_400_000n / divisor, -1n)
  }
  if (unit === 'NANOS') infinities.set(2n ** 63n - 1n, 1n).set(-(2n ** 63n), -1n)
  return { kind: 'timestamp', unit, infinities }
}

/**
 * The time types of Connect and Debezium, keyed by their `name` in JSON, which is `connect.name` in
 * Avro.
 */
const CONNECT_TIMES = new Map<string | undefined, TimeType>([
  ['org.apache.kafka.connect.data.Date', CONNECT_DATE],
  ['org.apache.kafka.connect.data.Time', { kind: 'time', unit: 'MILLIS' }],
  ['org.apache.kafka.connect.data.Timestamp', { ...connectTimestamp('MILLIS'), isUtc: true }],
  ['io.debezium.time.Date', CONNECT_DATE],
  ['io.debezium.time.Time', { kind: 'time', unit: 'MILLIS' }],
  ['io.debezium.time.MicroTime', { kind: 'time', unit: 'MICROS' }],
  ['io.debezium.time.NanoTime', { kind: 'time', unit: 'NANOS' }],
  ['io.debezium.time.Timestamp', connectTimestamp('MILLIS')],
  ['io.debezium.time.MicroTimestamp', connectTimestamp('MICROS')],
  ['io.debezium.time.NanoTimestamp', connectTimestamp('NANOS')],
  ['io.debezium.time.ZonedTime', { kind: 'time', unit: 'MICROS', isText: true, isUtc: true }],
  [
    'io.debezium.time.ZonedTimestamp',
    { kind: 'timestamp', unit: 'MICROS', isText: true, isUtc: true },
  ],
  ['io.debezium.time.IsoDate', { ...DATE, isText: true }],
  ['io.debezium.time.IsoTime', { kind: 'time', unit: 'MICROS', isText: true }],
  ['io.debezium.time.IsoTimestamp', { kind: 'timestamp', unit: 'MICROS', isText: true }],
])

/**
 * Returns the time type of an Avro logical type, or undefined if it is no time.
 *
 * @param primitive Avro's name of the stored type. A logical type on the wrong primitive is
 * ignored.
 */
export function findAvroTime(
  logicalType: string | undefined,
  primitive: unknown,
): TimeType | undefined {
  return ifStoredAs(AVRO_TIMES.get(logicalType), primitive)
}

/** Works like {@link findAvroTime} for the name of a logical type in Connect. */
export function findConnectTime(
  name: string | undefined,
  primitive: unknown,
): TimeType | undefined {
  return ifStoredAs(CONNECT_TIMES.get(name), primitive)
}

function ifStoredAs(time: TimeType | undefined, primitive: unknown): TimeType | undefined {
  if (time === undefined) return undefined
  const isInt = time.kind === 'date' || (time.kind === 'time' && time.unit === 'MILLIS')
  return primitive === (time.isText ? 'string' : isInt ? 'int' : 'long') ? time : undefined
}

/**
 * The set of logical types that a decoder interprets. `debezium` interprets all types of Debezium.
 * `avro` and `connect` interpret only some, and leave the others as they are stored.
 */
export type Dialect = 'avro' | 'connect' | 'debezium'

/**
 * The initial column type of a decimal whose values each have their own scale. The values widen it.
 */
export const VARIABLE_DECIMAL_TYPE: ColumnType = {
  kind: 'decimal',
  precision: 1,
  scale: 0,
  isVariable: true,
}

/**
 * Returns the column type of a primitive. That is a time type if its name in Connect or its Avro
 * logical type says so and the dialect interprets it, and otherwise the `stored` type.
 */
export function primitiveColumn(
  stored: ColumnType,
  {
    name,
    logicalType,
  }: { readonly name?: string | undefined; readonly logicalType?: string | undefined },
  dialect: Dialect,
): ColumnType {
  const ofAvro = findAvroTime(logicalType, stored.kind)
  const ofConnect = findConnectTime(name, stored.kind)
  // If both name a time in the same unit, Connect's type is used, which knows the infinite values.
  const time = ofAvro && ofAvro.unit !== ofConnect?.unit ? ofAvro : ofConnect
  if (time === undefined) return stored
  const { isText = false, isUtc = false } = time
  if (dialect === 'debezium') {
    // Debezium uses Connect's Timestamp only for columns without a zone.
    const column = timeColumn({ ...time, isUtc: isUtc && (isText || ofConnect === undefined) })
    return { ...column, time, needsConversion: true, isVariable: isText }
  }
  // The other dialects interpret only their own dates and timestamps, and not in nanoseconds or as
  // text. Any other time keeps its stored type.
  const dialectTime = dialect === 'avro' ? ofAvro : ofConnect
  return dialectTime === undefined ||
    isText ||
    dialectTime.kind === 'time' ||
    dialectTime.unit === 'NANOS'
    ? { ...stored, time, needsDebezium: ofConnect !== undefined }
    : { ...timeColumn(dialectTime), time }
}

function timeColumn({ kind, unit, isUtc = false }: TimeType): ColumnType {
  return kind === 'date' || unit === 'DAYS' ? { kind: 'date' } : { kind, unit, isUtc }
}
