import type { KafkatsError } from '../../base/errors.ts'
import type { Log } from '../../storage/index.ts'
import { inspectLog } from '../../sources/locate/partition/inspect-log.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import type { SoundLog } from './sound-log.ts'
import { findSegmentEnd } from '../../sources/scan/segment-end.ts'

/** A result that was read from a log, with the damage that makes it incomplete. */
export interface Inspected<T> {
  readonly result: T
  readonly damage?: KafkatsError | undefined
  /** The log, already closed, if the fast path of operations/summary/sound-log.ts could open it. */
  readonly sound?: SoundLog | undefined
}

/**
 * Runs `work` on a read-only `Log` as {@link inspectLog} does, and also returns any damage in the
 * log's last batches. It is for callers that report on the end of a log, because `Log` silently
 * ends before such damage.
 */
export function inspectToEnd<T>(partition: PartitionPath, work: (log: Log) => T): Inspected<T> {
  return inspectLog(partition, (log) => {
    const last = log.segments.at(-1)
    const end = last && findSegmentEnd(last, { read: 'headers' }).early
    return { result: work(log), damage: end?.kind === 'damage' ? end.error : undefined }
  })
}
