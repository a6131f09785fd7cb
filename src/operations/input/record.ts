import { InvalidArgumentError } from '../../errors.ts'
import type { RecordInput } from '../../records/record.ts'

export type Headers = NonNullable<RecordInput['headers']>

export const NO_HEADERS: Headers = []

/** A record as a line or a row holds it. Its bytes are views of the reader's buffers, valid until the next record is read. */
export interface ParsedRecord extends RecordInput {
  /** Milliseconds since 1970; undefined if the input has none. */
  readonly timestamp: bigint | undefined
  readonly headers: Headers
  /** The partition that it was exported from, if the input names one. */
  readonly partition: string | undefined
}

/**
 * The records of an input, in a group for each piece that was read. A group parses each record when it is asked for it, so an invalid
 * one is thrown after those before it were used. Use up a group before you ask for the next.
 */
export type RecordGroups = AsyncGenerator<Generator<ParsedRecord, void, void>, void, void>

/** A line or row of the input is not a record. */
export class InvalidLineError extends InvalidArgumentError {
  /** From 1. */
  readonly lineNumber: number

  constructor(lineNumber: number, message: string, cause?: unknown, hint?: string) {
    super(`line ${lineNumber}: ${message}`, { cause, hint })
    this.lineNumber = lineNumber
  }
}

/** The error for a line or row whose contents are refused; any other error as it is. */
export function atLine(error: unknown, lineNumber: number): unknown {
  if (!(error instanceof InvalidArgumentError) || error instanceof InvalidLineError) return error
  return new InvalidLineError(lineNumber, error.message, error, error.hint)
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
  const list = names.slice(0, MAX_LISTED).map(quoted).join(', ')
  return names.length > MAX_LISTED ? `${list} and ${names.length - MAX_LISTED} more` : list
}
