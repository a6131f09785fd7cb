import { KafkatsError } from '../base/errors.ts'
import { machineFailureOf } from '../base/machine-failure.ts'
import { isSystemError, messageOf, systemErrorReason } from '../base/platform/system-errors.ts'
import { hintFor } from './hints.ts'
import { adviceOf } from '../base/text/advice.ts'

/** The `error` object that `--json` prints. Fields that are not known are absent. */
export interface ErrorJson {
  readonly code: string
  readonly kafkaError?: string
  readonly message: string
  readonly file?: string
  readonly position?: number
  readonly offset?: bigint
  readonly hint?: string
}

/**
 * The entry that takes the place of a partition's result in a list of results, if the work on that
 * partition has failed.
 */
export interface PartitionError {
  readonly partition: string
  readonly error: ErrorJson
}

/**
 * Converts any thrown value to its JSON form. The commands in the hint are completed with the
 * directory of the error's file.
 */
export function errorJsonOf(error: unknown): ErrorJson {
  if (error instanceof KafkatsError) {
    const { code, kafkaError, message, file, position, offset } = error
    const hint = adviceOf(error)
    return {
      code,
      ...(kafkaError !== undefined && { kafkaError }),
      message,
      ...(file !== undefined && { file }),
      ...(position !== undefined && { position }),
      ...(offset !== undefined && { offset }),
      ...(hint !== undefined && { hint: hintFor(file, hint) }),
    }
  }
  if (isSystemError(error)) {
    const subject = error.path ?? error.syscall ?? 'the operating system'
    return {
      code: error.code,
      message: `${subject}: ${systemErrorReason(error)}`,
      ...(error.path !== undefined && { file: error.path }),
    }
  }
  const failure = machineFailureOf(error)
  if (failure !== undefined) return errorJsonOf(failure)
  return {
    code: 'KAFKATS_INTERNAL',
    message:
      messageOf(error) || (error instanceof Error ? error.name : 'an error without a message'),
    hint: 'This is unexpected. Run it again with DEBUG=* to see where it happened.',
  }
}
