import { type ErrorCode, KafkatsError } from '../../base/errors.ts'
import { finishHint } from '../../sources/hints.ts'
import { isOutOfSpace } from '../../storage/index.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'

/** These take the place of hints that name the flags of a command. */
const HINTS: Partial<Record<ErrorCode, string>> = {
  KAFKATS_LOSS_NOT_ACCEPTED:
    '"kafkats verify" on the directory names the repair; readOnly: true reads up to the damage, and acceptLoss: true accepts the loss',
  KAFKATS_RECORD_TOO_LARGE: 'raise max.message.bytes in the option config',
  KAFKATS_RECORD_LIST_TOO_LARGE: 'raise segment.bytes in the option config',
  KAFKATS_INVALID_TIMESTAMP:
    'timestamps are milliseconds; message.timestamp.before.max.ms and message.timestamp.after.max.ms in the option config set the limits',
  KAFKATS_OFFSET_OUT_OF_RANGE: 'logStartOffset and logEndOffset give the offsets of the log',
}

/** Words the hint of an error of opening, appending or reading for a program. */
export function forProgram(error: unknown): Error {
  if (!(error instanceof KafkatsError)) return error as Error
  finishHint(error, {})
  return Object.assign(error, { hint: HINTS[error.code] ?? error.hint })
}

/** Retention cannot make room before the log is open. */
export function forOpening(error: unknown, dir: string): Error {
  if (!isOutOfSpace(error)) return forProgram(error)
  const hint = `opening needs about 2 MiB for the lock, the indexes and a backup of an incomplete batch, and runs retention only then; free that much, or remove old segments with "kafkats retain ${shellQuoted(dir)} --config retention.bytes=… --no-backup"`
  return Object.assign(error as Error, { hint })
}
