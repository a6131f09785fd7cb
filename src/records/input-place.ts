import { KafkatsError } from '../base/errors.ts'

/** What a message calls an input and its parts. */
export interface InputName {
  readonly file?: string | undefined
  /** It is absent if the whole file is one record. */
  readonly unit?: 'line' | 'record' | 'row' | 'value' | undefined
}

/** Where a record was read. */
export interface InputPlace extends InputName {
  /** It counts the units from 1. */
  readonly line: number
}

/** Such as `orders.txt, line 7`. It is empty if nothing is known. */
export function placeText({ file, unit, line }: InputPlace): string {
  return [file, unit && `${unit} ${line}`].filter((part) => part !== undefined).join(', ')
}

/** A smaller batch does not help a record that is too large by itself. */
const HINTS_FOR_ONE: Partial<Record<KafkatsError['code'], string>> = {
  KAFKATS_RECORD_TOO_LARGE:
    'raise max.message.bytes (--config max.message.bytes=…); it counts the bytes after --compression',
  KAFKATS_RECORD_LIST_TOO_LARGE: 'raise segment.bytes (--config segment.bytes=…)',
  KAFKATS_BROKER_REFUSED:
    "the topic's max.message.bytes and segment.bytes limit a record after compression: raise them, or try --compression zstd",
}

/** Whether a log or a broker has refused a batch for its size. */
export function isTooLarge(error: unknown): error is KafkatsError {
  return (
    error instanceof KafkatsError &&
    (error.kafkaError === 'MESSAGE_TOO_LARGE' ||
      error.kafkaError === 'RECORD_LIST_TOO_LARGE' ||
      error.code === 'KAFKATS_DECOMPRESSED_TOO_LARGE')
  )
}

/**
 * Makes the error of a batch that is too large or has an invalid record name the input, because the batch has no position or offset in any log.
 * Any other error stays as it is.
 * @param placeOf gets the index of a record in the batch
 */
export function namingInput(
  error: unknown,
  placeOf: (index: number) => InputPlace,
  recordCount: number,
): unknown {
  if (!(error instanceof KafkatsError)) return error
  const refused = error.rejection?.named ?? error.rejection?.records[0]
  const at = placeOf(refused?.batchIndex ?? 0)
  const place = placeText(at)
  const fields = { file: at.file, position: undefined, offset: undefined }
  if (refused !== undefined && place !== '')
    return Object.assign(error, fields, { message: `${place}: ${refused.message}` })
  if (!isTooLarge(error)) return error
  const isOne = recordCount === 1
  const fact = isOne
    ? 'the record is too large'
    : `the next ${recordCount} records are too large for one batch`
  return Object.assign(error, fields, {
    message: place === '' ? error.message : `${place}: ${fact}: ${error.message}`,
    hint: (isOne ? HINTS_FOR_ONE[error.code] : undefined) ?? error.hint,
  })
}
