import { type CheckedInfo, checkedInfoOf } from '../summary/info.ts'
import { type OperationOptions, walkToEnd } from './operation.ts'

/**
 * Says what a log directory, a partition directory or one of their files is, and what is wrong with it. Only small logs are verified.
 * Rejects with NotAPartitionError for a path that is nothing of Kafka's.
 */
export function info(path: string, options: OperationOptions = {}): Promise<CheckedInfo> {
  return walkToEnd(checkedInfoOf(path), options)
}
