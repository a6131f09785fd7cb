import type { KafkatsError } from '../../base/errors.ts'
import type { Log } from '../../storage/index.ts'
import { inspectLog } from '../../sources/locate/partition-log.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import type { SoundLog } from './sound-log.ts'
import { findSegmentEnd } from '../../sources/scan/segment-end.ts'

/** What was found in a log, and the damage that makes it incomplete. */
export interface Inspected<T> {
  readonly result: T
  readonly damage?: KafkatsError | undefined
  /** The closed log, if it was found to be sound. */
  readonly sound?: SoundLog | undefined
}

/** {@link inspectLog} for those who report on the end of a log. The engine ends a log silently before damage in its last batches. */
export function inspectToEnd<T>(partition: PartitionPath, work: (log: Log) => T): Inspected<T> {
  return inspectLog(partition, (log) => {
    const last = log.segments.at(-1)
    const end = last && findSegmentEnd(last, { read: 'headers' }).early
    return { result: work(log), damage: end?.kind === 'damage' ? end.error : undefined }
  })
}
