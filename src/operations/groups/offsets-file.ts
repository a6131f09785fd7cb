/**
 * Writes and reads the CSV file of `groups --reset-offsets` with `--export` and `--from-file`. It
 * is written without a header, with a row for each offset:
 *
 *    topic,partition,offset         if one group is named
 *    group,topic,partition,offset   otherwise
 *
 * Kafka: tools/consumer/group/CsvUtils.java
 */
import { asBuffer, Views } from '../../base/bytes/views.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import type { TopicPartition } from '../../storage/index.ts'
import { readTextFile } from '../../base/text/text-file.ts'
import { type CsvDialect, DELIMITERS, dialectOf } from '../../formats/input/csv/dialect.ts'
import { CsvRowScanner } from '../../formats/input/csv/row-scanner.ts'
import { quotedExcerpt } from '../../formats/input/record-groups.ts'
import { RowBuffer } from '../../formats/input/row-buffer.ts'
import { partitionNameOf } from './new-offset.ts'

interface GroupOffset extends TopicPartition {
  /** The group, or '' in a file without a group column. */
  readonly groupId: string
  readonly offset: bigint
}

export interface OffsetRow extends GroupOffset {
  /** The line number, from 1. */
  readonly line: number
}

export interface OffsetsFile {
  readonly path: string
  readonly hasGroups: boolean
  /** The rows. There is at least one, and no two have the same group and partition. */
  readonly rows: readonly OffsetRow[]
  readonly notes: readonly string[]
}

const COLUMNS_OF_ONE_GROUP = ['topic', 'partition', 'offset']
const COLUMNS = ['group', ...COLUMNS_OF_ONE_GROUP]
/**
 * The other names that a header may use: those of the columns in a printed plan and in its JSON.
 */
const SYNONYMS = new Map([
  ['groupid', 'group'],
  ['newoffset', 'offset'],
])
const MAXIMA = { partition: 2n ** 31n - 1n, offset: 2n ** 63n - 1n }
const FORMAT_HINT =
  'the rows are group,topic,partition,offset, or topic,partition,offset for one group'

/** Returns the text of a file with these offsets. */
export function offsetsCsv(
  offsets: readonly GroupOffset[],
  { hasGroups }: Pick<OffsetsFile, 'hasGroups'>,
): string {
  const rows = offsets.map(({ groupId, topic, partition, offset }) => {
    const row = `${topic},${partition},${offset}\n`
    return hasGroups ? `${/^[\w.-]+$/.test(groupId) ? groupId : inQuotes(groupId)},${row}` : row
  })
  return rows.join('')
}

/**
 * Reads a file as Kafka's tool writes it, or as an editor or a spreadsheet saves it. A header may
 * put the columns in another order.
 *
 * Throws InvalidArgumentError, which names the line, and the errors of {@link readTextFile}.
 */
export function readOffsetsFile(path: string): OffsetsFile {
  const notes: string[] = []
  const text = readTextFile(path)
  const rows = new Map<string, OffsetRow>()
  let columns: readonly string[] | undefined
  for (const { line, cells, written } of filledRows(Buffer.from(text), path)) {
    atLineOf(path, line, () => {
      if (columns === undefined) {
        columns = findColumnNames(cells)
        if (columns !== undefined) return
        columns = cells.length < COLUMNS.length ? COLUMNS_OF_ONE_GROUP : COLUMNS
      }
      const row = { line, ...offsetOf(cells, columns) }
      // An empty group must be written in quotes. Old clients used a group with an empty name.
      if (columns.includes('group') && row.groupId === '' && !written.includes('""')) {
        throw new InvalidArgumentError('the group is empty', {
          hint: 'name the group in every row',
        })
      }
      const key = `${partitionNameOf(row)} ${row.groupId}`
      const earlier = rows.get(key)
      if (earlier === undefined) rows.set(key, row)
      else if (earlier.offset === row.offset) {
        notes.push(`line ${line} of ${path} repeats line ${earlier.line}, and is left out`)
      } else {
        throw new InvalidArgumentError(
          `${partitionNameOf(row)} gets offset ${row.offset}, but offset ${earlier.offset} in line ${earlier.line}`,
          { hint: 'remove one of the two lines' },
        )
      }
    })
  }
  if (columns === undefined || rows.size === 0) {
    throw new InvalidArgumentError(`${path} has no offsets`, { file: path, hint: FORMAT_HINT })
  }
  return { path, hasGroups: columns.includes('group'), rows: [...rows.values()], notes }
}

/**
 * Returns the rows of each of these groups that has any, and the names of the file's other groups.
 */
export function rowsByGroup(
  { hasGroups, rows }: OffsetsFile,
  groupIds: readonly string[],
): {
  readonly chosen: ReadonlyMap<string, readonly OffsetRow[]>
  readonly others: readonly string[]
} {
  // A script with Windows line ends leaves a carriage return in a group's name, and `readTextFile`
  // turns that into a line feed.
  const byName = Map.groupBy(groupIds, (id) => (hasGroups ? id.replace(/\r\n?/g, '\n') : ''))
  const chosen = new Map<string, readonly OffsetRow[]>()
  const others: string[] = []
  for (const [name, own] of Map.groupBy(rows, ({ groupId }) => groupId)) {
    const [groupId, twin] = byName.get(name) ?? []
    if (groupId === undefined) others.push(name)
    else if (twin === undefined) chosen.set(groupId, own)
    else {
      throw new InvalidArgumentError(
        `a file cannot tell the groups ${quotedExcerpt(groupId)} and ${quotedExcerpt(twin)} apart`,
        {
          hint: 'give each of them its own file',
        },
      )
    }
  }
  return { chosen, others }
}

/**
 * Runs `work`, and puts the file and the line before the message of any InvalidArgumentError that
 * it throws.
 *
 * @param hint replaces the error's own hint
 */
export function atLineOf<T>(path: string, line: number, work: () => T, hint?: string): T {
  try {
    return work()
  } catch (cause) {
    if (!(cause instanceof InvalidArgumentError)) throw cause
    throw new InvalidArgumentError(`${path}, line ${line}: ${cause.message}`, {
      file: path,
      cause,
      hint: hint ?? cause.hint,
    })
  }
}

/**
 * Yields the rows that are not blank, without the empty cells at their ends. `written` is the row's
 * original text.
 */
function* filledRows(
  bytes: Buffer,
  path: string,
): Generator<
  { readonly line: number; readonly cells: readonly string[]; readonly written: string },
  void
> {
  const dialect = findDialect(bytes)
  if (dialect === undefined) return
  const fields = new CsvRowScanner({ ...dialect.syntax, skipsBlanks: true }, new RowBuffer())
  const views = new Views(bytes)
  for (let { position, line } = dialect.start; position < bytes.length; line += fields.lines) {
    const hint = 'put a name with a quote in quotes, and double its own quote'
    const next = atLineOf(path, line, () => fields.scan(views, position, true), hint)
    const written = bytes.toString('utf8', position, next)
    const cells = Array.from({ length: fields.extent }, (_, field) => {
      const cell = asBuffer(fields.bytesOf(field)).toString()
      // Spaces inside quotes belong to a group's name, so only unquoted cells are trimmed.
      return written.includes(inQuotes(cell))
        ? cell
        : cell.replace(/^[ \t]+|(?<![ \t])[ \t]+$/g, '')
    })
    const extent = cells.findLastIndex((cell) => cell.trim() !== '') + 1
    if (extent > 0) yield { line, cells: cells.slice(0, extent), written }
    position = next
  }
}

/**
 * Detects the delimiter. Kafka does not quote a group such as `a;b;c;d`, so equal numbers of
 * columns prove nothing. The right delimiter is the one that makes the last cell a number.
 */
function findDialect(bytes: Buffer): CsvDialect | undefined {
  const options = { hasHeader: false, columns: undefined, onNote: (): void => undefined }
  const all = DELIMITERS.flatMap(
    (delimiter) => dialectOf(bytes, true, delimiter, { ...options, delimiter }) ?? [],
  )
  const wide = all.filter(
    ({ rows: [first] }) => (first?.extent ?? 0) >= COLUMNS_OF_ONE_GROUP.length,
  )
  const endsWithNumber = ({ rows: [first] }: CsvDialect): boolean =>
    /^\s*\d+\s*$/.test(first?.cells[first.extent - 1] ?? '')
  return wide.find(endsWithNumber) ?? wide[0] ?? all[0]
}

/** Returns the column names of a header row, or undefined if the row is not a header. */
function findColumnNames(cells: readonly string[]): readonly string[] | undefined {
  const names = cells
    .map((cell) => cell.toLowerCase().replace(/[\s#._-]/g, ''))
    .map((name) => SYNONYMS.get(name) ?? name)
  if (cells.some((cell) => /\d/.test(cell)) || !names.some((name) => COLUMNS.includes(name)))
    return undefined
  const expected = names.includes('group') ? COLUMNS : COLUMNS_OF_ONE_GROUP
  if (names.length === expected.length && expected.every((name) => names.includes(name)))
    return names
  throw new InvalidArgumentError(
    `the header names the columns ${cells.map(quotedExcerpt).join(', ')}, but ${expected.join()} are expected`,
    { hint: FORMAT_HINT },
  )
}

function offsetOf(cells: readonly string[], columns: readonly string[]): GroupOffset {
  if (cells.length !== columns.length) {
    throw new InvalidArgumentError(
      `it has ${cells.length} ${cells.length === 1 ? 'field' : 'fields'}, but ${columns.join()} are expected`,
      { hint: FORMAT_HINT },
    )
  }
  const cellOf = (column: string): string => cells[columns.indexOf(column)] ?? ''
  const numberOf = (column: keyof typeof MAXIMA): bigint => {
    const text = cellOf(column).trim()
    if (/^\d+$/.test(text) && BigInt(text) <= MAXIMA[column]) return BigInt(text)
    throw new InvalidArgumentError(
      `the ${column} ${quotedExcerpt(text)} is not a whole number from 0 to ${MAXIMA[column]}`,
      {
        hint: /^\d/.test(text)
          ? 'write all its digits and nothing else; in a spreadsheet, format the column as text'
          : FORMAT_HINT,
      },
    )
  }
  const topic = cellOf('topic').trim()
  if (topic === '') throw new InvalidArgumentError('the topic is empty', { hint: FORMAT_HINT })
  return {
    groupId: cellOf('group'),
    topic,
    partition: Number(numberOf('partition')),
    offset: numberOf('offset'),
  }
}

function inQuotes(text: string): string {
  return `"${text.replaceAll('"', '""')}"`
}
