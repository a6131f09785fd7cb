/**
 * Describes where in the user's input (such as a line of a CSV file) a record to be appended was
 * read, and puts that place into the error if the record is rejected.
 */
import { KafkatsError } from '../base/errors.ts'

/** The name of an input and of its parts, for messages. */
export interface InputName {
  readonly file?: string | undefined
  /**
   * The word for the part of the input that holds one record. It is absent if the whole file is one
   * record.
   */
  readonly unit?: 'line' | 'record' | 'row' | 'value' | undefined
}

/** The place in an input at which a record was read. */
export interface InputPlace extends InputName {
  /** The number of the line, or of the input's other `unit`, counted from 1. */
  readonly line: number
}

/**
 * Formats a place, such as `orders.txt, line 7`. The text is empty if neither file nor unit is
 * known.
 */
export function inputPlaceText({ file, unit, line }: InputPlace): string {
  return [file, unit && `${unit} ${line}`].filter((part) => part !== undefined).join(', ')
}

/**
 * The hints, by error code, for a single record that is too large. The usual advice to use smaller
 * batches would not help there.
 */
const SINGLE_RECORD_HINTS: Partial<Record<KafkatsError['code'], string>> = {
  KAFKATS_RECORD_TOO_LARGE:
    'raise max.message.bytes (--config max.message.bytes=…); it counts the bytes after --compression',
  KAFKATS_RECORD_LIST_TOO_LARGE: 'raise segment.bytes (--config segment.bytes=…)',
  KAFKATS_BROKER_REFUSED:
    "the topic's max.message.bytes and segment.bytes limit a record after compression: raise them, or try --compression zstd",
}

/** Whether a log or a broker has refused a batch for its size. */
export function isBatchTooLargeError(error: unknown): error is KafkatsError {
  return (
    error instanceof KafkatsError &&
    (error.kafkaError === 'MESSAGE_TOO_LARGE' ||
      error.kafkaError === 'RECORD_LIST_TOO_LARGE' ||
      error.code === 'KAFKATS_DECOMPRESSED_TOO_LARGE')
  )
}

/**
 * Changes the error of a batch that is too large or has an invalid record, so that it names the
 * place in the input. A rejected batch has no position or offset in any log to name instead.
 * Returns the same error object, and leaves any other error unchanged.
 * @param placeOf returns the place of the batch's record with the given index
 */
export function withInputPlace(
  error: unknown,
  placeOf: (index: number) => InputPlace,
  recordCount: number,
): unknown {
  if (!(error instanceof KafkatsError)) return error
  // If validation has rejected single records, the error is placed at the one that its message
  // names, or else at the first of them. Any other error is placed at the batch's first record.
  const rejectedRecord = error.rejection?.named ?? error.rejection?.records[0]
  const at = placeOf(rejectedRecord?.batchIndex ?? 0)
  const place = inputPlaceText(at)
  const fields = { file: at.file, position: undefined, offset: undefined }
  if (rejectedRecord !== undefined && place !== '')
    return Object.assign(error, fields, { message: `${place}: ${rejectedRecord.message}` })
  if (!isBatchTooLargeError(error)) return error
  const isOne = recordCount === 1
  const fact = isOne
    ? 'the record is too large'
    : `the next ${recordCount} records are too large for one batch`
  return Object.assign(error, fields, {
    message: place === '' ? error.message : `${place}: ${fact}: ${error.message}`,
    hint: (isOne ? SINGLE_RECORD_HINTS[error.code] : undefined) ?? error.hint,
  })
}
