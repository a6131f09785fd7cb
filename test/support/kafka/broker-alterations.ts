import type { ErrorName } from '../../../src/base/error-codes.ts'

const [SET, DELETE, APPEND, SUBTRACT] = [0, 1, 2, 3]

/** Changes for all brokers, and what a broker of Kafka answers. */
export const BROKER_ALTERATIONS: readonly (readonly [
  operation: number,
  name: string,
  value: string | null,
  error: ErrorName,
])[] = [
  [SET, 'log.retention.ms', '7d', 'INVALID_REQUEST'],
  [SET, 'log.retention.ms', '0', 'INVALID_REQUEST'],
  [SET, 'log.retention.ms', null, 'INVALID_REQUEST'],
  [SET, 'log.retention.ms', '-2', 'NONE'],
  [SET, 'min.insync.replicas', 'abc', 'INVALID_REQUEST'],
  [SET, 'min.insync.replicas', '1', 'NONE'],
  [SET, 'offsets.retention.minutes', '1', 'INVALID_REQUEST'],
  [DELETE, 'offsets.retention.minutes', null, 'NONE'],
  [SET, 'max.connections', '-1', 'INVALID_REQUEST'],
  [SET, 'num.replica.fetchers', '2', 'NONE'],
  [SET, 'leader.replication.throttled.rate', '1M', 'INVALID_REQUEST'],
  [SET, 'ssl.client.auth', 'none', 'INVALID_REQUEST'],
  [SET, 'super.users', 'User:admin', 'NONE'],
  [SET, 'of.a.plugin', 'any', 'NONE'],
  [APPEND, 'log.cleanup.policy', 'compact', 'NONE'],
  [APPEND, 'log.cleanup.policy', 'shred', 'INVALID_REQUEST'],
  [APPEND, 'log.retention.ms', '1', 'INVALID_CONFIG'],
  [SUBTRACT, 'metric.reporters', 'none', 'NONE'],
  [9, 'log.retention.ms', '1', 'INVALID_REQUEST'],
]
