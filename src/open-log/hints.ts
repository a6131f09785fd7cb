/**
 * Rewrites the hints of errors for the callers of `openLog`. A hint is the advice that comes with
 * an error, and most hints name flags of the command line, which an application does not have.
 */
import { type ErrorCode, KafkatsError } from '../base/errors.ts'
import { finishHint } from '../sources/hints.ts'
import { isOutOfSpace } from '../storage/index.ts'
import { shellQuoted } from '../base/text/shell-quoted.ts'

/**
 * The hints for callers of `openLog`, by error code. They replace hints that name the flags of a
 * command.
 */
const HINTS: Partial<Record<ErrorCode, string>> = {
  KAFKATS_LOSS_NOT_ACCEPTED:
    '"kafkats verify" on the directory names the repair; readOnly: true reads up to the damage, and acceptLoss: true accepts the loss',
  KAFKATS_RECORD_TOO_LARGE: 'raise max.message.bytes in the option config',
  KAFKATS_RECORD_LIST_TOO_LARGE: 'raise segment.bytes in the option config',
  KAFKATS_INVALID_TIMESTAMP:
    'timestamps are milliseconds; message.timestamp.before.max.ms and message.timestamp.after.max.ms in the option config set the limits',
  KAFKATS_OFFSET_OUT_OF_RANGE: 'logStartOffset and logEndOffset give the offsets of the log',
}

/**
 * Gives an error from opening, appending or reading the hint that suits an application, and returns
 * the same error.
 */
export function withLibraryHint(error: unknown): Error {
  if (!(error instanceof KafkatsError)) return error as Error
  finishHint(error, {})
  return Object.assign(error, { hint: HINTS[error.code] ?? error.hint })
}

/**
 * Like {@link withLibraryHint}, with a special hint for a full disk, because retention cannot free
 * space before the log is open.
 */
export function withOpeningHint(error: unknown, dir: string): Error {
  if (!isOutOfSpace(error)) return withLibraryHint(error)
  const hint = `opening needs about 2 MiB for the lock, the indexes and a backup of an incomplete batch, and runs retention only then; free that much, or remove old segments with "kafkats retain ${shellQuoted(dir)} --config retention.bytes=… --no-backup"`
  return Object.assign(error as Error, { hint })
}
