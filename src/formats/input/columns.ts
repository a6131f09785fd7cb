import { InvalidArgumentError } from '../../base/errors.ts'
import { COLUMNS, TOMBSTONE_COLUMN, UNDECODED } from '../export/row.ts'
import { listed, quoted } from './record.ts'

/** The fields of a record that a column can fill. */
const FIELDS = [
  ...(['key', 'value', 'timestamp', 'headers', 'keyEncoding', 'valueEncoding'] as const),
  'headerEncoding',
  ...(['topic', 'partition', 'isControl', 'undecodedKey', 'undecodedValue'] as const),
] as const

type Field = (typeof FIELDS)[number]

/** The fields that a flag can give another column. */
const CHOSEN_FIELDS = ['key', 'value', 'timestamp'] as const

export type ChosenField = (typeof CHOSEN_FIELDS)[number]

/** In lower case. They describe the log that a record was read from, and are of no use to another. */
const OF_EXPORTS: ReadonlySet<string> = new Set(
  [...FIELDS, ...COLUMNS].map((name) => name.toLowerCase()),
)
const OF_KCAT = /^(?:tstype|broker|(?:key|value)_schema_id)$/
const OF_KCL = /^(?:leader_epoch|delivery_count)$/
/** The names that pandas gives an index without a name, in CSV and in Parquet. */
const OF_INDEX = /^(?:__index_level_0__)?$/
const OF_DECODED_ROWS = /^(?:(?:key|value)(?:SchemaId|Decoder)|hasKey|isTombstone)$/
const KCAT_NAMES: Partial<Record<Field, string>> = { value: 'payload', timestamp: 'ts' }

/** What the user says about the columns of a table. Names match in any letter case. */
export interface ColumnChoice {
  readonly key?: string | undefined
  readonly value?: string | undefined
  /** An empty name takes no column. */
  readonly timestamp?: string | undefined
  /** Every row becomes a JSON value, even if the table has a column `value`. */
  readonly isWholeRow?: boolean | undefined
  /** The table is one object of JSON, which may lack a named column that other objects have. */
  readonly mayBeAbsent?: boolean | undefined
}

/** Which parts of the records have a schema. */
export interface InputSchemas {
  readonly key: boolean
  readonly value: boolean
  /** No value is a number or a text. */
  readonly areValuesNested: boolean
  /** The field of the values that a column's name means; undefined unless they are objects. */
  readonly findField: ((name: string) => string | undefined) | undefined
}

/** Which column fills each field of a record, -1 for none. */
export interface Layout extends Readonly<Record<Field, number>> {
  /** The columns that name the types of encoded keys and values. */
  readonly keyType: number
  readonly valueType: number
  /** The columns with the ids of the schemas that keys and values were decoded from. */
  readonly keySchemaId: number
  readonly valueSchemaId: number
  /** The columns that name the decoders of those without an id. */
  readonly keyDecoder: number
  readonly valueDecoder: number
  /** The columns in which kcl has the keys and values that are not UTF-8. */
  readonly base64: readonly number[]
  /** The columns that tell a decoded `null` from a missing key or value. */
  readonly hasKey: number
  readonly isTombstone: number
  /** `read` or `export` has written the table. */
  readonly isPrinted: boolean
  /** That, or another tool has printed its rows from a log. */
  readonly isFromLog: boolean
  /** The value is the whole row as JSON. */
  readonly isWholeRow: boolean
  /** A key or value may be any JSON. In a line that is written for `append`, it is text, null or `{"base64":"…"}`. */
  readonly takesJson: boolean
  /** The rows are records, but have no value, not even a null. */
  readonly lacksValue: boolean
  /** The column of an index of pandas, which is left out as long as it only numbers the rows. */
  readonly index: number
  /** Fields in which `{"base64":"…"}` is JSON like any other, because their column is not named `key` or `value`. */
  readonly plainJson: readonly Field[]
  /** The column of headers is named in other letters, in a table of the user's own. It may mean something else. */
  readonly areHeadersGuessed: boolean
  /** The columns whose contents reach no record. */
  readonly dropped: readonly string[]
  /** Those columns are the user's data, and nothing says that they may be left out. */
  readonly dropsData: boolean
}

const WHOLE_ROW = {
  ...fieldsOf(() => -1),
  keyType: -1,
  valueType: -1,
  keySchemaId: -1,
  valueSchemaId: -1,
  keyDecoder: -1,
  valueDecoder: -1,
  base64: [],
  hasKey: -1,
  isTombstone: -1,
  isPrinted: false,
  isFromLog: false,
  isWholeRow: true,
  takesJson: true,
  lacksValue: false,
  index: -1,
  areHeadersGuessed: false,
  dropped: [],
  dropsData: false,
}

/**
 * Decides what the columns of a table are. A table with a column of values has a record in each row, and one with nothing but keys
 * and record fields lacks its values. Of any other table the whole row becomes the value, and its other columns are data like the rest.
 *
 * Throws InvalidArgumentError for a chosen column that is missing, and for a record whose data would be lost for want of a value.
 *
 * @param names undefined for an empty column
 * @param choice undefined where only records are accepted, and no other tables
 * @param schemas the fields of the values tell a table whose own columns are named like `key` or `value`.
 */
export function layoutOf(
  names: readonly (string | undefined)[],
  choice: ColumnChoice | undefined,
  schemas?: InputSchemas,
): Layout {
  const lowerNames = names.map((name) => name?.toLowerCase())
  const namesOf = (test: (column: number) => boolean): string[] =>
    names.flatMap((name, column) => (name !== undefined && test(column) ? [name] : []))
  const find = (name: string): number => {
    const exact = names.lastIndexOf(name)
    return exact === -1 ? lowerNames.indexOf(name.trim().toLowerCase()) : exact
  }
  const isDump = ['topic', 'partition', 'offset'].every((name) => names.includes(name))
  const isKcat = isDump && find('value') === -1 && names.includes('payload')
  const columns = fieldsOf((field) => find((isKcat ? KCAT_NAMES[field] : undefined) ?? field))
  for (const field of CHOSEN_FIELDS) {
    const name = choice?.[field]
    if (name === undefined || (field === 'timestamp' && name === '')) continue
    const column = find(name)
    if (column === -1 && choice?.mayBeAbsent !== true) throw absentColumn(name, names)
    if (field !== 'timestamp' && column !== columns[field]) {
      // The encodings of an export belong to its own columns of keys and values, whatever those are taken for.
      const own = (['key', 'value'] as const).find((each) => find(each) === column)
      columns[`${field}Encoding`] = own === undefined ? -1 : find(`${own}Encoding`)
      columns[UNDECODED[field]] = -1
    }
    columns[field] = column
  }
  const base64 = (['key', 'value'] as const).flatMap((field) => {
    const column = isDump && (choice?.[field] ?? field) === field ? find(`${field}_base64`) : -1
    if (column === -1) return []
    columns[columns[field] === -1 ? field : UNDECODED[field]] = column
    return column
  })
  const used = new Set(Object.values(columns))
  const takesTimes = choice?.timestamp !== ''
  if (!takesTimes) columns.timestamp = -1
  const has = (...all: string[]): boolean => all.every((name) => lowerNames.includes(name))
  const isPrinted = has('timestamptype')
  const unused = namesOf((column) => !used.has(column)).filter(
    (name) => !(isPrinted && OF_DECODED_ROWS.test(name)),
  )
  const foreign = unused.filter(
    (name) =>
      !OF_EXPORTS.has(name.toLowerCase()) &&
      !(isKcat && OF_KCAT.test(name)) &&
      !(isDump && OF_KCL.test(name)),
  )
  const isChosen = choice?.key !== undefined || choice?.value !== undefined
  // Any table may have a column such as "offset" or "sequence". Only together do they show records that were read from a log.
  const isFromLog = has('timestamptype') || has('topic', 'partition', 'offset')
  const isOfRecords = isFromLog || has('offset', 'timestamp') || has('offset', 'partition')
  const hasData =
    foreign.length > 0 || (!isOfRecords && (unused.length > 0 || has('topic') !== has('partition')))
  const lacksValues = choice !== undefined && choice.value === undefined && columns.value === -1
  const plainJson = (['key', 'value'] as const).filter(
    (field) => !/^(?:key|value)$/i.test(choice?.[field] ?? field),
  )
  const isField = (name: string): boolean => schemas?.findField?.(name) !== undefined
  const areFields =
    !isOfRecords && schemas?.findField !== undefined && namesOf(() => true).every(isField)
  const isType = (name: string): boolean => isPrinted && /^(?:key|value)Type$/.test(name)
  const fillsFields =
    choice?.value === undefined &&
    (lacksValues
      ? areFields
      : isField('value') &&
        (foreign.some((name) => isField(name) && !isType(name)) || (areFields && has('timestamp'))))
  // An export with a column for each field has lost the bytes of its records, even if one of its columns is `value`.
  const hasFieldColumns =
    isPrinted &&
    names.includes(TOMBSTONE_COLUMN) &&
    has('controltype') &&
    !has('keyencoding', 'valueencoding')
  const isNoRecord = columns.key === -1 && !isOfRecords
  const isCertain =
    choice !== undefined &&
    (choice.isWholeRow === true || fillsFields || (hasFieldColumns && choice.value === undefined))
  if (isCertain || (lacksValues && (isChosen || hasData || isNoRecord))) {
    const { key, timestamp, keyEncoding, undecodedKey } = columns
    const kept = {
      key,
      keyEncoding,
      undecodedKey: hasFieldColumns ? -1 : undecodedKey,
      ...(choice.timestamp !== undefined && { timestamp }),
    }
    return { ...WHOLE_ROW, ...kept, base64, plainJson, isFromLog }
  }
  if (!isChosen) refuseIncomplete(columns, foreign, choice !== undefined)
  const isExport = has('offset')
  const isLost = (name: string): boolean => !isExport || /^(?:key|value|timestamp)$/i.test(name)
  const lostTopic = columns.partition === -1 ? namesOf((column) => column === columns.topic) : []
  const typeOf = (part: 'key' | 'value'): number =>
    schemas?.[part] === true && !plainJson.includes(part) ? names.indexOf(`${part}Type`) : -1
  const [keyType, valueType] = [typeOf('key'), typeOf('value')]
  const about = (part: 'key' | 'value', name: string): number =>
    isPrinted && names[columns[part]] === part ? names.indexOf(name) : -1
  const dropped = [...new Set([...foreign, ...[...unused, ...lostTopic].filter(isLost)])].filter(
    (name) => name !== names[keyType] && name !== names[valueType],
  )
  const keepsAll = choice !== undefined && choice.value === undefined && !lacksValues && !isFromLog
  // Only beside a column `key` does a column `topic` show where records were read from.
  const unneeded = find('key') === -1 ? [] : lostTopic
  const index = keepsAll ? dropped.find((name) => OF_INDEX.test(name)) : undefined
  // The JSON of rpk and kcl states a tombstone by leaving out the value.
  const isObject = choice === undefined || choice.mayBeAbsent === true
  const omitsNullValue =
    isObject && isDump && has('timestamp') && !isPrinted && !plainJson.includes('value')
  return {
    ...columns,
    base64,
    keyType,
    valueType,
    keySchemaId: about('key', 'keySchemaId'),
    valueSchemaId: about('value', 'valueSchemaId'),
    keyDecoder: about('key', 'keyDecoder'),
    valueDecoder: about('value', 'valueDecoder'),
    hasKey: about('key', 'hasKey'),
    isTombstone: about('value', TOMBSTONE_COLUMN),
    isPrinted,
    isFromLog,
    isWholeRow: false,
    takesJson: choice !== undefined || isOfRecords,
    lacksValue: columns.value === -1 && !omitsNullValue,
    index: index === undefined ? -1 : names.indexOf(index),
    plainJson,
    areHeadersGuessed: isChosen && !isKcat && !names.includes('headers'),
    dropped,
    dropsData:
      choice === undefined
        ? !isFromLog && dropped.some((name) => foreign.includes(name))
        : keepsAll && dropped.some((name) => name !== index && !unneeded.includes(name)),
  }
}

function fieldsOf(columnOf: (field: Field) => number): Record<Field, number> {
  return Object.fromEntries(FIELDS.map((field) => [field, columnOf(field)])) as Record<
    Field,
    number
  >
}

function refuseIncomplete(
  columns: Record<Field, number>,
  foreign: readonly string[],
  hasFlags: boolean,
): void {
  if (columns.value !== -1) return
  const hint = hasFlags
    ? '--whole-row makes a JSON value of each row'
    : '"kafkats import" makes a value of any JSON object'
  if (columns.key === -1)
    throw new InvalidArgumentError('it has neither "key" nor "value"', { hint })
  if (foreign[0] === undefined) return
  throw new InvalidArgumentError(
    `it has no "value" field, and ${quoted(foreign[0])} is not a field of a record; to append a null value, write "value":null`,
    { hint },
  )
}

/** @param more continues the hint */
export function absentColumn(
  name: string,
  names: readonly (string | undefined)[],
  more = '',
): InvalidArgumentError {
  return new InvalidArgumentError(`there is no column ${quoted(name)}`, {
    hint: `the columns are ${listed(names.filter((each) => each !== undefined))}${more}`,
  })
}
