/**
 * Lets `import` read the column-oriented JSON that pandas writes by default, by rewriting it as one
 * object for each row.
 */
import {
  afterColon,
  afterString,
  afterValue,
  CLOSE_OBJECT,
  COMMA,
  NOT_JSON,
  OPEN_OBJECT,
} from '../../../base/text/json-scan.ts'
import { MAX_ROW_BYTES } from '../limits.ts'
import { LINE_FEED } from '../text-reader.ts'
import { isBlank } from './items.ts'

/**
 * Matches the start of the default output of `to_json` in pandas, which is one object without
 * blanks. It has an object for each column, whose names are the labels of the rows:
 *
 *   {"id":{"0":7,"1":8},"name":{"0":"Ada","1":"Bob"}}
 */
const START = /^\{"(?:[^"\\]|\\.)*":\{(?:"\d+":|\},")/
const LABEL = /^"\d+"$/
const CHUNK_LENGTH = 256 * 1024

export function mayBeColumnObject(start: Buffer): boolean {
  return START.test(start.toString('latin1'))
}

/**
 * Yields the rows of such a table, one object on each line. The input is buffered for as long as it
 * is a single line within the limit of a row. Any other text passes unchanged.
 */
export async function* asRowObjects(
  chunks: AsyncIterable<Buffer>,
): AsyncGenerator<Buffer, void, void> {
  let buffered: Buffer[] | undefined = []
  let bufferedBytes = 0
  let hasLineEnded = false
  for await (const chunk of chunks) {
    if (buffered === undefined) {
      yield chunk
      continue
    }
    buffered.push(Buffer.from(chunk))
    bufferedBytes += chunk.length
    const rest: number = hasLineEnded ? 0 : chunk.indexOf(LINE_FEED)
    hasLineEnded = rest !== -1
    if (bufferedBytes <= MAX_ROW_BYTES && (!hasLineEnded || chunk.subarray(rest).every(isBlank)))
      continue
    yield* buffered
    buffered = undefined
  }
  if (buffered === undefined) return
  const bytes = Buffer.concat(buffered.splice(0))
  const table = findTable(bytes)
  if (table === undefined) yield bytes
  else yield* rowsOf(bytes, table)
}

interface ColumnObject {
  readonly columns: readonly Member[]
  /** Whether the labels are 0, 1, 2 and so on, and therefore carry no information. */
  readonly isCounted: boolean
}

interface Member {
  /** The name as it is written, with its quotes, as Latin-1. */
  readonly name: string
  readonly start: number
  readonly end: number
}

/**
 * Parses the table. Returns undefined unless the bytes are one object of columns, all of which have
 * the same integers as labels.
 */
function findTable(bytes: Buffer): ColumnObject | undefined {
  const end = afterValue(bytes, 0, bytes.length)
  if (end === NOT_JSON || !bytes.subarray(end).every(isBlank)) return undefined
  const columns = [...membersOf(bytes, 0)]
  if (columns.at(-1)?.end !== end - 1) return undefined
  let labels: readonly string[] | undefined
  for (const column of columns) {
    if (bytes[column.start] !== OPEN_OBJECT) return undefined
    let last = column.start
    const own = Array.from(membersOf(bytes, column.start), (cell) => {
      last = cell.end
      return cell.name
    })
    const first = (labels ??= own)
    // `membersOf` stops at a blank, so it has seen all members only if the last one ends at the
    // closing brace.
    const isWhole = Math.max(last, column.start + 1) === column.end - 1
    const isAlike = own.length === first.length && own.every((label, row) => label === first[row])
    if (!isWhole || !isAlike) return undefined
  }
  if (labels?.every((label) => LABEL.test(label)) !== true) return undefined
  const isCounted = labels.every((label, row) => label === `"${row}"`)
  // pandas writes no line end. An object that has one is taken for the only line of NDJSON, unless
  // its labels show a table.
  const isEvident = labels.length > 0 && (isCounted || columns.length > 1)
  return isEvident || end === bytes.length ? { columns, isCounted } : undefined
}

/**
 * Yields the rows as NDJSON. Labels that carry information become a member with the empty name,
 * which they also have in the CSV of pandas.
 */
function* rowsOf(bytes: Buffer, table: ColumnObject): Generator<Buffer, void, void> {
  const cursors = table.columns.map(({ start }) => membersOf(bytes, start))
  let text = ''
  for (;;) {
    const cells = cursors.flatMap((cursor) => cursor.next().value ?? [])
    if (cells[0] === undefined) break
    const members = cells.map(
      ({ start, end }, column) =>
        `${table.columns[column]?.name}:${bytes.toString('latin1', start, end)}`,
    )
    text += `{${table.isCounted ? '' : `"":${cells[0].name},`}${members.join()}}\n`
    if (text.length < CHUNK_LENGTH) continue
    yield Buffer.from(text, 'latin1')
    text = ''
  }
  yield Buffer.from(text, 'latin1')
}

/** Yields the members of a valid object. It stops at the first blank between them. */
function* membersOf(bytes: Buffer, object: number): Generator<Member, void, void> {
  for (let at = object + 1; bytes[at] !== CLOSE_OBJECT && !isBlank(bytes[at]);) {
    const nameEnd = afterString(bytes, at, bytes.length)
    const start = afterColon(bytes, nameEnd, bytes.length)
    const end = afterValue(bytes, start, bytes.length)
    yield { name: bytes.toString('latin1', at, nameEnd), start, end }
    at = bytes[end] === COMMA ? end + 1 : end
  }
}
