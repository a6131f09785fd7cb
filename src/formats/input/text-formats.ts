/**
 * Detects the format of an input, and connects the input to the reader of a text format: CSV, JSON,
 * the output of kafka-console-consumer, or plain lines. `import` and `append` both read text
 * through this file.
 */
import { InvalidArgumentError, InvalidInputError } from '../../base/errors.ts'
import { ConsoleReader, isConsoleOutput } from './console-consumer.ts'
import type { CsvInputOptions } from './csv/dialect.ts'
import { CsvReader } from './csv/reader.ts'
import { formatOfName, type ImportFormat } from './format-names.ts'
import type { Input } from './input.ts'
import { asRowObjects, mayBeColumnObject } from './json/column-object.ts'
import { JsonReader } from './json/reader.ts'
import { type LineForm, LineReader, parseSeparator } from './lines.ts'
import { isEmptyLine, type RecordGroups, filterRows } from './record-groups.ts'
import type { TableOptions } from './table.ts'
import { TableFiller } from './table-filler.ts'
import {
  asUtf8,
  CARRIAGE_RETURN,
  LINE_END,
  LINE_FEED,
  recordsIn,
  type TextReader,
  withoutByteOrderMark,
  withoutReturns,
} from './text-reader.ts'

export interface TextOptions extends TableOptions {
  /**
   * The input's charset, as `parseCharset` returns it. The default is UTF-8, and a byte order mark
   * takes precedence.
   */
  readonly charset: string | undefined
  /**
   * Whether the user has said that in the output of kafka-console-consumer all extra tabs belong to
   * the values (`--tabs-in-values`).
   */
  readonly hasTabsInValues?: boolean | undefined
  readonly csv?: CsvInputOptions | undefined
  /**
   * Whether the format was guessed from the contents, because neither a flag nor the file's name
   * gives it.
   */
  readonly isGuessed?: boolean | undefined
}

/** The number of bytes at the start of an input from which its format is detected. */
export const FORMAT_BYTES = 512

/**
 * The magic bytes (as ISO 8859-1) of unsupported files that users mistake for tables, each with a
 * description and a hint.
 */
const OTHER_FILES = [
  ['PK\x03\x04', 'a ZIP archive or a workbook', 'unpack it, or save the sheet as CSV'],
  ['\xd0\xcf\x11\xe0', 'a workbook of Excel', 'save the sheet as CSV'],
  ['\xfd7zXZ\0', 'compressed with xz', 'unpack it with "xz -d"'],
  ['BZh91AY', 'compressed with bzip2', 'unpack it with "bzip2 -d"'],
  ['Obj\x01', 'a file of Avro', 'convert it to Parquet or JSON'],
] as const

/** Matches the start of the output of `kcat -J`. */
const KCAT = /^\{"topic":"[^"]*","partition":\d+,"offset":\d+,"(?:tstype|broker)"/

/**
 * Determines the format of an input from `given`, from its first bytes, or from its name. Text that
 * none of them identifies is read as CSV, unless it begins like JSON.
 *
 * Throws InvalidInputError for an unsupported kind of file, and InvalidArgumentError if CSV options
 * are given for another format.
 */
export async function formatOf(
  input: Input,
  given: ImportFormat | undefined,
  csv: CsvInputOptions = {},
): Promise<{ readonly format: ImportFormat; readonly isGuessed: boolean }> {
  const start = (await input.start(FORMAT_BYTES)).subarray(0, FORMAT_BYTES)
  const [, kind, hint] =
    OTHER_FILES.find(([magic]) => start.toString('latin1').startsWith(magic)) ?? []
  if (kind !== undefined)
    throw new InvalidInputError(`${input.name} is ${kind}, which is not read`, {
      file: input.name,
      hint,
    })
  const hasCsvOptions = Object.values(csv).some((value) => value !== undefined)
  const byContent = start.toString('latin1').startsWith('PAR1\x15') ? 'parquet' : undefined
  const format =
    given ?? byContent ?? formatOfName(input.name) ?? (hasCsvOptions ? 'csv' : undefined)
  const isTable = format === 'csv' || format === 'tsv'
  if (hasCsvOptions && !isTable) {
    throw new InvalidArgumentError(
      `the flags for delimiters, quotes and the header are for CSV and TSV, and this is ${format}`,
    )
  }
  const isGuessed = format === undefined
  // Without CSV flags, even an input that is named as CSV or TSV may be the output of
  // kafka-console-consumer, which is checked below.
  if (!isGuessed && (hasCsvOptions || !isTable)) return { format, isGuessed }
  const text = asciiOf(start)
  if (isConsoleOutput(text)) return { format: 'console', isGuessed }
  return { format: format ?? (/^\s*(?:[{[]|$)/.test(String(text)) ? 'ndjson' : 'csv'), isGuessed }
}

/**
 * Returns only the ASCII characters of a text in any charset, which drops a byte order mark and the
 * NULs of UTF-16.
 */
export function asciiOf(start: Buffer): Buffer {
  return Buffer.from(start.filter((byte) => byte > 0 && byte < 0x80))
}

/** Reads the records of an input in a text format. */
export async function* textRecords(
  input: Input,
  format: Exclude<ImportFormat, 'parquet'>,
  options: TextOptions,
): RecordGroups {
  const start = (await input.start()).subarray(0, FORMAT_BYTES)
  // kafka-console-consumer and kcat print a record's bytes as they are, even if they are not text,
  // so no charset is applied.
  const isBytes =
    format === 'console' ? isConsoleOutput(start) : KCAT.test(start.toString('latin1'))
  let chunks =
    isBytes && options.charset === undefined ? input.chunks() : asUtf8(input, options.charset)
  const isAnyJson = format === 'json' || (format === 'ndjson' && options.isGuessed === true)
  // JSON that has one member for each column is transposed into an object for each row.
  if (isAnyJson && mayBeColumnObject(start)) chunks = asRowObjects(chunks)
  const filler = new TableFiller(options.onNote, { file: input.name, unit: 'line' })
  yield* recordsIn(chunks, readerOf(format, { ...options, onNote: filler.onNote }), filler)
}

function readerOf(format: Exclude<ImportFormat, 'parquet'>, options: TextOptions): TextReader {
  if (format === 'console') return new ConsoleReader(options)
  if (format === 'json' || format === 'ndjson') return new JsonReader(options)
  return new CsvReader(format === 'csv' ? ',' : '\t', { ...options, ...options.csv })
}

/**
 * Makes a record of each line of an input. Keys and values keep their bytes, in any encoding,
 * unless the form is `text`.
 *
 * @param options.form How the bytes are treated. A charset forces `text`.
 *
 * @param options.separator The key separator as the user typed it, with escapes such as `\t`. The
 * delimiter is given in the same way.
 */
export async function* lineRecords(
  input: Input,
  options: Omit<TextOptions, 'columns'> & {
    readonly form: LineForm
    readonly separator: string | undefined
    readonly delimiter?: string | undefined
  },
): RecordGroups {
  // If the schema expects objects, the lines are text, and an empty line is skipped because it
  // cannot be a record.
  const hasObjects = options.schemas?.findField !== undefined
  const form = hasObjects || options.charset !== undefined ? 'text' : options.form
  const separator = options.separator === undefined ? undefined : parseSeparator(options.separator)
  const delimiter = otherDelimiter(options.delimiter)
  const filler = new TableFiller(options.onNote, {
    file: input.name,
    unit: unitOf(options.delimiter),
  })
  const reader = new LineReader({ ...options, form, delimiter, separator, onNote: filler.onNote })
  // Without a charset, a NUL in the first line would be refused as a sign of UTF-16.
  const hasNuls = delimiter?.includes(0) === true || separator?.includes(0) === true
  const charset = options.charset ?? (hasNuls ? 'utf-8' : undefined)
  let chunks =
    form === 'text'
      ? asUtf8(input, charset)
      : form === 'bytes'
        ? input.chunks()
        : withoutByteOrderMark(input)
  // With a custom delimiter the reader drops no CR itself, so CR LF becomes LF here, unless the
  // delimiter contains a CR.
  const hasLines = form === 'text' || (form === 'clean' && delimiter?.includes(LINE_FEED) === true)
  if (hasLines && delimiter?.includes(CARRIAGE_RETURN) === false) chunks = withoutReturns(chunks)
  const groups = recordsIn(chunks, reader, filler)
  if (!hasObjects) return yield* groups
  for await (const group of groups) yield filterRows(group, isEmptyLine, (isEmpty) => !isEmpty)
}

/**
 * Returns the unit in which messages give a position in an input: lines, or records if the user has
 * typed another delimiter.
 */
export function unitOf(delimiter: string | undefined): 'line' | 'record' {
  return otherDelimiter(delimiter) === undefined ? 'line' : 'record'
}

/** Parses the delimiter as the user typed it. Returns undefined for the default, a line feed. */
function otherDelimiter(typed: string | undefined): Buffer | undefined {
  const delimiter = typed === undefined ? LINE_END : parseSeparator(typed)
  return delimiter.equals(LINE_END) ? undefined : delimiter
}
