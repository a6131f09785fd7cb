import { InvalidArgumentError } from '../../base/errors.ts'
import { shortList } from '../../base/text/short-list.ts'
import { type InputName, placeText } from '../../records/input-place.ts'
import { type Headers, type InputRows, type InputTable, VALUE } from '../../records/input-table.ts'

export const NO_HEADERS: Headers = []

/**
 * The records of one piece of an input. Rows are valid until the next ones are asked for, and an invalid record is thrown after
 * those before it were used.
 */
export type RecordGroup = Generator<InputRows, void, void>

/** The records of an input. Use up a group before you ask for the next. */
export type RecordGroups = AsyncGenerator<RecordGroup, void, void>

/** The rows that `takes` accepts by their kind. It is asked once for neighbours of the same kind, when those before them were used. */
export function* takenRows<Kind>(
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

/** Reads the first record, which stays part of the groups. */
export async function withFirst(groups: RecordGroups): Promise<{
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

/** Passes each note on once, because many files or rows would give the same. */
export function once(onNote: (text: string) => void): (text: string) => void {
  const noted = new Set<string>()
  return (text) => {
    if (!noted.has(text)) onNote(text)
    noted.add(text)
  }
}

export function isEmptyLine(table: InputTable, row: number): boolean {
  return table.lengthOf(row, VALUE) === 0 && !table.hasKey(row)
}

/** A line or row of the input is not a record. */
export class InvalidLineError extends InvalidArgumentError {
  /** From 1. */
  readonly lineNumber: number
  /** The message without its place. */
  readonly reason: string

  constructor(lineNumber: number, message: string, cause?: unknown, hint?: string) {
    super(`line ${lineNumber}: ${message}`, { cause, hint })
    this.lineNumber = lineNumber
    this.reason = message
  }
}

/** The error for a line or row whose contents are refused; any other error as it is. */
export function atLine(error: unknown, lineNumber: number): unknown {
  if (!(error instanceof InvalidArgumentError) || error instanceof InvalidLineError) return error
  return new InvalidLineError(lineNumber, error.message, error, error.hint)
}

/** Names the file and the unit of an error's line, unless it has a file already. Any other error stays as it is. */
export function inInput(error: unknown, { file, unit = 'line' }: InputName): unknown {
  if (!(error instanceof InvalidLineError) || error.file !== undefined) return error
  const place = placeText({ file, unit, line: error.lineNumber })
  return Object.assign(error, { file, message: `${place}: ${error.reason}` })
}

/** The same groups, with {@link inInput} for their errors. */
export async function* namingErrors(groups: RecordGroups, name: InputName): RecordGroups {
  function* recordsOf(group: RecordGroup): RecordGroup {
    try {
      yield* group
    } catch (error) {
      throw inInput(error, name)
    }
  }
  try {
    for await (const group of groups) yield recordsOf(group)
  } catch (error) {
    throw inInput(error, name)
  }
}

const MAX_QUOTED_LENGTH = 60
const MAX_LISTED = 20

/** A name or a field of the input for a message: in quotes, and of a long one only the beginning. */
export function quoted(text: string): string {
  const isLong = text.length > MAX_QUOTED_LENGTH
  return JSON.stringify(isLong ? `${text.slice(0, MAX_QUOTED_LENGTH)}…` : text)
}

/** Names for a message: of many only the first ones. */
export function listed(names: readonly string[]): string {
  return shortList(names.map(quoted), MAX_LISTED)
}
