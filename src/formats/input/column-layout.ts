/**
 * Decides from the column names of an input table which column fills which field of a record, for
 * `import` and `append`. A table is either a list of records, such as an export of kafkats, kcat,
 * kcl or rpk, or the user's own data, of which each whole row becomes a JSON value. A JSON object
 * counts as a table whose columns are its members.
 */
import { InvalidArgumentError } from '../../base/errors.ts'
import {
  EXPORT_COLUMN_NAMES,
  TOMBSTONE_COLUMN,
  UNDECODED_COLUMNS,
} from '../export/export-writer.ts'
import { quotedList, quotedExcerpt } from './record-groups.ts'

/** The fields of a record that a column can fill. */
const FIELDS = [
  ...(['key', 'value', 'timestamp', 'headers', 'keyEncoding', 'valueEncoding'] as const),
  'headerEncoding',
  ...(['topic', 'partition', 'isControl', 'undecodedKey', 'undecodedValue'] as const),
] as const

type Field = (typeof FIELDS)[number]

/** The fields whose column the user can choose with a flag, such as `--key-column`. */
const CHOSEN_FIELDS = ['key', 'value', 'timestamp'] as const

export type ChosenField = (typeof CHOSEN_FIELDS)[number]

/**
 * The names of an export's columns, in lower case. Those that fill no field describe the log that
 * the record was read from, and may be dropped.
 */
const EXPORT_AND_FIELD_NAMES: ReadonlySet<string> = new Set(
  [...FIELDS, ...EXPORT_COLUMN_NAMES].map((name) => name.toLowerCase()),
)
const KCAT_COLUMNS = /^(?:tstype|broker|(?:key|value)_schema_id)$/
const KCL_COLUMNS = /^(?:leader_epoch|delivery_count)$/
/**
 * Matches the names that pandas gives to an unnamed index: empty in CSV, and `__index_level_0__` in
 * Parquet.
 */
const PANDAS_INDEX = /^(?:__index_level_0__)?$/
const DECODING_COLUMNS = /^(?:(?:key|value)(?:SchemaId|Decoder)|hasKey|isTombstone)$/
const KCAT_NAMES: Partial<Record<Field, string>> = { value: 'payload', timestamp: 'ts' }

/** The columns that the user has chosen with flags. Names match in any letter case. */
export interface ColumnChoice {
  readonly key?: string | undefined
  readonly value?: string | undefined
  /** The column of the timestamps. An empty name means that no column is used. */
  readonly timestamp?: string | undefined
  /** Whether every row becomes a JSON value, even if the table has a column `value`. */
  readonly isWholeRow?: boolean | undefined
  /**
   * Whether a chosen column may be missing. That is so for one JSON object, which may lack a member
   * that other objects have.
   */
  readonly mayBeAbsent?: boolean | undefined
}

/**
 * The facts about the schemas of an append that the input's readers need. `key` and `value` say
 * whether that part has a schema.
 */
export interface InputSchemas {
  readonly key: boolean
  readonly value: boolean
  /** Whether the value schema accepts only objects, lists and null. */
  readonly areValuesNested: boolean
  /**
   * Finds the field of the value schema that a column's name refers to. Undefined unless the values
   * are objects with fields.
   */
  readonly findField: ((name: string) => string | undefined) | undefined
}

/**
 * The roles of a table's columns. Each number is the index of the column that fills the field, or
 * -1 for none.
 */
export interface Layout extends Readonly<Record<Field, number>> {
  /**
   * The columns that name the types, such as union branches, with which keys and values are to be
   * encoded.
   */
  readonly keyType: number
  readonly valueType: number
  /** The columns with the ids of the schemas that keys and values were decoded from. */
  readonly keySchemaId: number
  readonly valueSchemaId: number
  /** The columns that name the decoders of keys and values that had no schema id. */
  readonly keyDecoder: number
  readonly valueDecoder: number
  /** The columns in which kcl writes, in base64, the keys and values that are not UTF-8. */
  readonly base64: readonly number[]
  /** The columns that distinguish a decoded `null` from a missing key or value. */
  readonly hasKey: number
  readonly isTombstone: number
  /** Whether `read` or `export` has written the table. */
  readonly isPrinted: boolean
  /** Whether the rows were printed from a log, by kafkats or by another tool. */
  readonly isFromLog: boolean
  /** Whether the value is the whole row as JSON. */
  readonly isWholeRow: boolean
  /**
   * Whether a key or value may be any JSON. Otherwise, as in a line that is written for `append`,
   * it is text, null or `{"base64":"…"}`.
   */
  readonly takesJson: boolean
  /** Whether the rows are records that have no value, not even a null. */
  readonly lacksValue: boolean
  /** The column of a pandas index, which is left out as long as it only numbers the rows. */
  readonly index: number
  /**
   * The fields in which `{"base64":"…"}` is ordinary JSON and not bytes, because their column is
   * not named `key` or `value`.
   */
  readonly plainJson: readonly Field[]
  /**
   * Whether the headers column was matched only by ignoring letter case, in the user's own table,
   * where it may mean something else.
   */
  readonly areHeadersGuessed: boolean
  /** The names of the columns whose contents reach no record. */
  readonly dropped: readonly string[]
  /** Whether some dropped column is the user's data, and nothing shows that it may be left out. */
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
 * Decides the roles of a table's columns. In a table with a value column, each row is a record. A
 * table with only keys and other record fields holds records that lack their values. In any other
 * table the whole row becomes the value, and columns such as `offset` are data like the rest.
 *
 * Throws InvalidArgumentError for a chosen column that is missing, and for a record whose data
 * would be lost because it has no value.
 *
 * @param names The names of the columns; undefined for an empty column.
 *
 * @param choice The user's flags. Undefined where only records are accepted, as in `append`, and no
 * other tables.
 *
 * @param schemas The schemas, if any. The value schema's fields reveal a table whose own data
 * columns are named like `key` or `value`.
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
  // A dump is the JSON in which kcat, kcl or rpk prints records. kcat calls the value `payload`.
  const isDump = ['topic', 'partition', 'offset'].every((name) => names.includes(name))
  const isKcat = isDump && find('value') === -1 && names.includes('payload')
  const columns = fieldsOf((field) => find((isKcat ? KCAT_NAMES[field] : undefined) ?? field))
  for (const field of CHOSEN_FIELDS) {
    const name = choice?.[field]
    if (name === undefined || (field === 'timestamp' && name === '')) continue
    const column = find(name)
    if (column === -1 && choice?.mayBeAbsent !== true) throw missingColumnError(name, names)
    if (field !== 'timestamp' && column !== columns[field]) {
      // An export's encoding columns describe its own `key` and `value` columns, whichever field
      // those are chosen for.
      const own = (['key', 'value'] as const).find((each) => find(each) === column)
      columns[`${field}Encoding`] = own === undefined ? -1 : find(`${own}Encoding`)
      columns[UNDECODED_COLUMNS[field]] = -1
    }
    columns[field] = column
  }
  // kcl's `key_base64` or `value_base64` fills the field if there is no plain column. Otherwise it
  // is the fallback for rows in which that column is null.
  const base64 = (['key', 'value'] as const).flatMap((field) => {
    const column = isDump && (choice?.[field] ?? field) === field ? find(`${field}_base64`) : -1
    if (column === -1) return []
    columns[columns[field] === -1 ? field : UNDECODED_COLUMNS[field]] = column
    return column
  })
  const used = new Set(Object.values(columns))
  const takesTimes = choice?.timestamp !== ''
  if (!takesTimes) columns.timestamp = -1
  const has = (...all: string[]): boolean => all.every((name) => lowerNames.includes(name))
  const isPrinted = has('timestamptype')
  const unused = namesOf((column) => !used.has(column)).filter(
    (name) => !(isPrinted && DECODING_COLUMNS.test(name)),
  )
  // These unused columns are not part of any known export, so they must be the user's data.
  const dataColumns = unused.filter(
    (name) =>
      !EXPORT_AND_FIELD_NAMES.has(name.toLowerCase()) &&
      !(isKcat && KCAT_COLUMNS.test(name)) &&
      !(isDump && KCL_COLUMNS.test(name)),
  )
  const hasChosenColumn = choice?.key !== undefined || choice?.value !== undefined
  // Any table may have a column such as "offset" or "sequence". Only a combination of them shows
  // that the rows were read from a log. A weaker combination still shows that they are meant as
  // records.
  const isFromLog = has('timestamptype') || has('topic', 'partition', 'offset')
  const looksLikeRecords = isFromLog || has('offset', 'timestamp') || has('offset', 'partition')
  // The table has the user's own data if a column is unknown. Unless the rows look like records,
  // any unused column counts too, and so does `topic` or `partition` without the other.
  const hasData =
    dataColumns.length > 0 ||
    (!looksLikeRecords && (unused.length > 0 || has('topic') !== has('partition')))
  const lacksValues = choice !== undefined && choice.value === undefined && columns.value === -1
  const plainJson = (['key', 'value'] as const).filter(
    (field) => !/^(?:key|value)$/i.test(choice?.[field] ?? field),
  )
  const isField = (name: string): boolean => schemas?.findField?.(name) !== undefined
  const areAllSchemaFields =
    !looksLikeRecords && schemas?.findField !== undefined && namesOf(() => true).every(isField)
  const isType = (name: string): boolean => isPrinted && /^(?:key|value)Type$/.test(name)
  // The columns are named like the value schema's fields, so the whole row is the value. A table
  // with a `value` column needs a schema field of that name, and more columns that are fields.
  const fillsFields =
    choice?.value === undefined &&
    (lacksValues
      ? areAllSchemaFields
      : isField('value') &&
        (dataColumns.some((name) => isField(name) && !isType(name)) ||
          (areAllSchemaFields && has('timestamp'))))
  // An export with a column for each field has lost the bytes of its records, even if one of its columns is `value`.
  const hasFieldColumns =
    isPrinted &&
    names.includes(TOMBSTONE_COLUMN) &&
    has('controltype') &&
    !has('keyencoding', 'valueencoding')
  const isNoRecord = columns.key === -1 && !looksLikeRecords
  const isSurelyWholeRow =
    choice !== undefined &&
    (choice.isWholeRow === true || fillsFields || (hasFieldColumns && choice.value === undefined))
  // The whole row becomes the value. Without a value column that is so if a flag chose the key, or
  // if the table does not look like records that merely lack their values.
  if (isSurelyWholeRow || (lacksValues && (hasChosenColumn || hasData || isNoRecord))) {
    const { key, timestamp, keyEncoding, undecodedKey } = columns
    const keyAndTimeColumns = {
      key,
      keyEncoding,
      undecodedKey: hasFieldColumns ? -1 : undecodedKey,
      ...(choice.timestamp !== undefined && { timestamp }),
    }
    return { ...WHOLE_ROW, ...keyAndTimeColumns, base64, plainJson, isFromLog }
  }
  // From here on each row is a record, and the rest decides which columns are dropped.
  if (!hasChosenColumn) refuseIncomplete(columns, dataColumns, choice !== undefined)
  const isExport = has('offset')
  // An export's unused columns describe its log and are dropped silently, except a key, value or
  // timestamp that a flag has replaced.
  const isReportedIfDropped = (name: string): boolean =>
    !isExport || /^(?:key|value|timestamp)$/i.test(name)
  const lostTopic = columns.partition === -1 ? namesOf((column) => column === columns.topic) : []
  const typeColumnOf = (part: 'key' | 'value'): number =>
    schemas?.[part] === true && !plainJson.includes(part) ? names.indexOf(`${part}Type`) : -1
  const [keyType, valueType] = [typeColumnOf('key'), typeColumnOf('value')]
  const describingColumn = (part: 'key' | 'value', name: string): number =>
    isPrinted && names[columns[part]] === part ? names.indexOf(name) : -1
  const dropped = [
    ...new Set([...dataColumns, ...[...unused, ...lostTopic].filter(isReportedIfDropped)]),
  ].filter((name) => name !== names[keyType] && name !== names[valueType])
  // An import of the user's own table must not drop columns, unless the user has chosen the value
  // column.
  const mustKeepAllColumns =
    choice !== undefined && choice.value === undefined && !lacksValues && !isFromLog
  // A `topic` column can be dropped as the records' source only if there is also a `key` column.
  // Otherwise it may be the user's data.
  const droppableTopic = find('key') === -1 ? [] : lostTopic
  const index = mustKeepAllColumns ? dropped.find((name) => PANDAS_INDEX.test(name)) : undefined
  // The JSON of rpk and kcl shows a tombstone by leaving out the value.
  const isObject = choice === undefined || choice.mayBeAbsent === true
  const omitsNullValue =
    isObject && isDump && has('timestamp') && !isPrinted && !plainJson.includes('value')
  return {
    ...columns,
    base64,
    keyType,
    valueType,
    keySchemaId: describingColumn('key', 'keySchemaId'),
    valueSchemaId: describingColumn('value', 'valueSchemaId'),
    keyDecoder: describingColumn('key', 'keyDecoder'),
    valueDecoder: describingColumn('value', 'valueDecoder'),
    hasKey: describingColumn('key', 'hasKey'),
    isTombstone: describingColumn('value', TOMBSTONE_COLUMN),
    isPrinted,
    isFromLog,
    isWholeRow: false,
    takesJson: choice !== undefined || looksLikeRecords,
    lacksValue: columns.value === -1 && !omitsNullValue,
    index: index === undefined ? -1 : names.indexOf(index),
    plainJson,
    areHeadersGuessed: hasChosenColumn && !isKcat && !names.includes('headers'),
    dropped,
    dropsData:
      choice === undefined
        ? !isFromLog && dropped.some((name) => dataColumns.includes(name))
        : mustKeepAllColumns &&
          dropped.some((name) => name !== index && !droppableTopic.includes(name)),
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
  dataColumns: readonly string[],
  hasFlags: boolean,
): void {
  if (columns.value !== -1) return
  const hint = hasFlags
    ? '--whole-row makes a JSON value of each row'
    : '"kafkats import" makes a value of any JSON object'
  if (columns.key === -1)
    throw new InvalidArgumentError('it has neither "key" nor "value"', { hint })
  if (dataColumns[0] === undefined) return
  throw new InvalidArgumentError(
    `it has no "value" field, and ${quotedExcerpt(dataColumns[0])} is not a field of a record; to append a null value, write "value":null`,
    { hint },
  )
}

/**
 * Returns the error for a chosen column that the table lacks.
 *
 * @param more Text to append to the hint.
 */
export function missingColumnError(
  name: string,
  names: readonly (string | undefined)[],
  more = '',
): InvalidArgumentError {
  return new InvalidArgumentError(`there is no column ${quotedExcerpt(name)}`, {
    hint: `the columns are ${quotedList(names.filter((each) => each !== undefined))}${more}`,
  })
}
