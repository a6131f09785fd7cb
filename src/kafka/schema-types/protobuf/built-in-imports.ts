/**
 * The `.proto` files that a schema may import without listing them as references: Google's
 * well-known and common types, and Confluent's. Those that protobufjs lacks are generated here from
 * short lists of their fields.
 */
import type protobuf from 'protobufjs'

/** The full name of Kafka Connect's decimal, whose `value` is the unscaled integer. */
export const CONFLUENT_DECIMAL = '.confluent.type.Decimal'

/** Declares the fields of a message, numbered from 1. */
const fields = (...list: string[]): string =>
  list.map((field, i) => `${field} = ${i + 1};`).join(' ')
const message = (name: string, ...list: string[]): string =>
  `message ${name} { ${fields(...list)} }`
const all = (type: string, names: string): string[] =>
  names.split(' ').map((name) => `${type} ${name}`)
/** Declares an enum, whose values are numbered from 0. */
const enumOf = (name: string, values: string): string =>
  `enum ${name} { ${values
    .split(' ')
    .map((value, i) => `${value} = ${i};`)
    .join(' ')} }`
const importOf = (name: string): string => `import "google/protobuf/${name}.proto";`

/** The declarations of the files in `google/type/`, by their base names. */
const GOOGLE_TYPES: Readonly<Record<string, string>> = {
  calendar_period: enumOf(
    'CalendarPeriod',
    'CALENDAR_PERIOD_UNSPECIFIED DAY WEEK FORTNIGHT MONTH QUARTER HALF YEAR',
  ),
  color:
    importOf('wrappers') +
    message('Color', ...all('float', 'red green blue'), 'google.protobuf.FloatValue alpha'),
  date: message('Date', ...all('int32', 'year month day')),
  datetime: `${importOf('duration')} ${message('TimeZone', ...all('string', 'id version'))}
    message DateTime {
      ${fields(...all('int32', 'year month day hours minutes seconds nanos'))}
      oneof time_offset { google.protobuf.Duration utc_offset = 8; TimeZone time_zone = 9; }
    }`,
  dayofweek: enumOf(
    'DayOfWeek',
    'DAY_OF_WEEK_UNSPECIFIED MONDAY TUESDAY WEDNESDAY THURSDAY FRIDAY SATURDAY SUNDAY',
  ),
  decimal: message('Decimal', 'string value'),
  expr: message('Expr', ...all('string', 'expression title description location')),
  fraction: message('Fraction', ...all('int64', 'numerator denominator')),
  interval:
    importOf('timestamp') +
    message('Interval', ...all('google.protobuf.Timestamp', 'start_time end_time')),
  latlng: message('LatLng', ...all('double', 'latitude longitude')),
  localized_text: message('LocalizedText', ...all('string', 'text language_code')),
  money: message('Money', 'string currency_code', 'int64 units', 'int32 nanos'),
  month: enumOf(
    'Month',
    'MONTH_UNSPECIFIED JANUARY FEBRUARY MARCH APRIL MAY JUNE JULY AUGUST SEPTEMBER OCTOBER NOVEMBER DECEMBER',
  ),
  phone_number: `message PhoneNumber {
      ${message('ShortCode', ...all('string', 'region_code number'))}
      oneof kind { string e164_number = 1; ShortCode short_code = 2; }
      string extension = 3;
    }`,
  postal_address: message(
    'PostalAddress',
    'int32 revision',
    ...all('string', 'region_code language_code postal_code sorting_code'),
    ...all('string', 'administrative_area locality sublocality'),
    ...all('repeated string', 'address_lines recipients'),
    'string organization',
  ),
  quaternion: message('Quaternion', ...all('double', 'x y z w')),
  timeofday: message('TimeOfDay', ...all('int32', 'hours minutes seconds nanos')),
}

/**
 * The text of `confluent/meta.proto`: the options in which Connect keeps docs, tags and the
 * precision of decimals.
 */
const META = [
  `package confluent; ${importOf('descriptor')}`,
  message('Meta', 'string doc', 'map<string, string> params', 'repeated string tags'),
  ...Object.entries({
    File: 'file',
    Message: 'message',
    Field: 'field',
    Enum: 'enum',
    EnumValue: 'enum_value',
  }).map(([kind, name]) => `extend google.protobuf.${kind}Options { Meta ${name}_meta = 1088; }`),
].join(' ')

const DECIMAL = 'confluent/type/decimal.proto'
const TEXTS: ReadonlyMap<string, string> = new Map([
  ...Object.entries(GOOGLE_TYPES).map(
    ([name, text]) => [`google/type/${name}.proto`, `package google.type; ${text}`] as const,
  ),
  [
    DECIMAL,
    `package confluent.type; ${message('Decimal', 'bytes value', 'uint32 precision', 'int32 scale')}`,
  ],
  ['confluent/types/decimal.proto', `import "${DECIMAL}";`],
  [
    'confluent/type/variant.proto',
    `package confluent.type; ${message('Variant', 'bytes metadata', 'bytes value')}`,
  ],
  ['confluent/meta.proto', META],
])

/** The files of `google/protobuf/` that protobufjs ships, but does not load by itself. */
const SHIPPED: ReadonlyMap<string, () => Promise<{ default: unknown }>> = new Map([
  [
    'google/protobuf/api.proto',
    (): Promise<{ default: unknown }> =>
      import('protobufjs/google/protobuf/api.json', { with: { type: 'json' } }),
  ],
  [
    'google/protobuf/descriptor.proto',
    () => import('protobufjs/google/protobuf/descriptor.json', { with: { type: 'json' } }),
  ],
  [
    'google/protobuf/source_context.proto',
    () => import('protobufjs/google/protobuf/source_context.json', { with: { type: 'json' } }),
  ],
  [
    'google/protobuf/type.proto',
    () => import('protobufjs/google/protobuf/type.json', { with: { type: 'json' } }),
  ],
])

/**
 * Looks up a file that Confluent's serializers take for granted, so that a registry never lists it
 * among a schema's references.
 *
 * @returns The file's text, or its types in the JSON form of protobufjs. Undefined if the file is
 * not built in.
 */
export async function builtInImport(
  path: string,
  library: typeof protobuf,
): Promise<string | protobuf.INamespace | undefined> {
  const text = TEXTS.get(path)
  if (text !== undefined) return `syntax = "proto3"; ${text}`
  return (
    library.common.get(path) ??
    ((await SHIPPED.get(path)?.())?.default as protobuf.INamespace | undefined)
  )
}
