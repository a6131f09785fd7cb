/**
 * The stream of records that every input reader yields to `append` and `import`, and the errors and
 * helpers that the readers share. Records are not objects, but ranges of rows in a reused
 * `InputTable` (records/input-table.ts).
 */
import { InvalidArgumentError } from '../../base/errors.ts'
import { shortList } from '../../base/text/short-list.ts'
import { type InputName, inputPlaceText } from '../../records/input-place.ts'
import { type Headers, type InputRows, type InputTable, VALUE } from '../../records/input-table.ts'

export const NO_HEADERS: Headers = []

/**
 * The records that one chunk of the input holds, as ranges of rows. Each range is valid only until
 * the next one is requested. If a record is invalid, the rows before it are yielded first, and then
 * the error is thrown.
 */
export type RecordGroup = Generator<InputRows, void, void>

/** All records of an input. Consume each group completely before requesting the next. */
export type RecordGroups = AsyncGenerator<RecordGroup, void, void>

/**
 * Filters a group. `kindOf` classifies each row, and `takes` decides for each run of consecutive
 * rows of one kind. It is called only after the rows before that run have been consumed.
 */
export function* filterRows<Kind>(
  group: RecordGroup,
  kindOf: (table: InputTable, row: number) => Kind,
  takes: (kind: Kind) => boolean,
): RecordGroup {
  for (const rows of group) {
    const { table } = rows
    for (let { start } = rows, end = start; start < rows.end; start = end) {
      const kind = kindOf(table, end++)
      while (end < rows.end && kindOf(table, end) === kind) end++
      if (takes(kind)) yield { table, start, end }
    }
  }
}

/**
 * Peeks at the first record. The returned `groups` replace the given ones, and still include that
 * record.
 */
export async function peekFirst(groups: RecordGroups): Promise<{
  readonly first: (InputRows & { readonly partition: string | undefined }) | undefined
  readonly groups: RecordGroups
}> {
  for (let next = await groups.next(); next.done !== true; next = await groups.next()) {
    const group = next.value
    const first = group.next()
    if (first.done === true) continue
    function* whole(rows: InputRows): RecordGroup {
      yield rows
      yield* group
    }
    async function* all(rows: InputRows): RecordGroups {
      yield whole(rows)
      yield* groups
    }
    const { table, start } = first.value
    return {
      first: { ...first.value, partition: table.partitionOf(start) },
      groups: all(first.value),
    }
  }
  return { first: undefined, groups }
}

/**
 * Wraps `onNote` so that each distinct note is passed on only once, because many files or rows
 * would repeat it.
 */
export function withoutRepeatedNotes(onNote: (text: string) => void): (text: string) => void {
  const noted = new Set<string>()
  return (text) => {
    if (!noted.has(text)) onNote(text)
    noted.add(text)
  }
}

export function isEmptyLine(table: InputTable, row: number): boolean {
  return table.lengthOf(row, VALUE) === 0 && !table.hasKey(row)
}

/** The error for a line or row of the input that is not a valid record. */
export class InvalidLineError extends InvalidArgumentError {
  /** The number of the line or row, counted from 1. */
  readonly lineNumber: number
  /** The message without the file and line. */
  readonly reason: string

  constructor(lineNumber: number, message: string, cause?: unknown, hint?: string) {
    super(`line ${lineNumber}: ${message}`, { cause, hint })
    this.lineNumber = lineNumber
    this.reason = message
  }
}

/**
 * Converts an InvalidArgumentError to an InvalidLineError at this line. Any other error is returned
 * as it is.
 */
export function atLine(error: unknown, lineNumber: number): unknown {
  if (!(error instanceof InvalidArgumentError) || error instanceof InvalidLineError) return error
  return new InvalidLineError(lineNumber, error.message, error, error.hint)
}

/**
 * Adds the file, and the unit in which the input is counted (line, row or record), to an
 * InvalidLineError that has no file yet. Any other error is returned as it is.
 */
export function withInputName(error: unknown, { file, unit = 'line' }: InputName): unknown {
  if (!(error instanceof InvalidLineError) || error.file !== undefined) return error
  const place = inputPlaceText({ file, unit, line: error.lineNumber })
  return Object.assign(error, { file, message: `${place}: ${error.reason}` })
}

/** Passes the groups through, and applies {@link withInputName} to their errors. */
export async function* namingErrors(groups: RecordGroups, name: InputName): RecordGroups {
  function* recordsOf(group: RecordGroup): RecordGroup {
    try {
      yield* group
    } catch (error) {
      throw withInputName(error, name)
    }
  }
  try {
    for await (const group of groups) yield recordsOf(group)
  } catch (error) {
    throw withInputName(error, name)
  }
}

const MAX_QUOTED_LENGTH = 60
const MAX_LISTED = 20

/** Quotes a name or a field of the input for a message. A long one is cut to its beginning. */
export function quotedExcerpt(text: string): string {
  const isLong = text.length > MAX_QUOTED_LENGTH
  return JSON.stringify(isLong ? `${text.slice(0, MAX_QUOTED_LENGTH)}…` : text)
}

/** Lists quoted names for a message. A long list is cut to its first names. */
export function quotedList(names: readonly string[]): string {
  return shortList(names.map(quotedExcerpt), MAX_LISTED)
}
