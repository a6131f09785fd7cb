import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ERROR_CODES, type ErrorName } from '../../base/error-codes.ts'
import { ALTER_REPLICA_LOG_DIRS_REQUEST } from '../../kafka/protocol/messages/alter-replica-log-dirs-request.ts'
import {
  ALTER_REPLICA_LOG_DIRS_RESPONSE,
  type AlterReplicaLogDirPartitionResult,
} from '../../kafka/protocol/messages/alter-replica-log-dirs-response.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import { partitionKey } from '../replicas/partition.ts'
import type { BrokerServices } from '../services.ts'
import { int32Key } from '../../base/collections/safe-key.ts'

/**
 * The maximum length of a partition directory's name, including the suffix that Kafka adds while it
 * moves the partition.
 */
const MAX_DIR_NAME_LENGTH = 255
const FUTURE_SUFFIX = `.${'0'.repeat(32)}-future`

/**
 * Handles AlterReplicaLogDirs. kafkats never moves a partition, so a request for another log
 * directory than its current one gets POLICY_VIOLATION.
 *
 * Kafka: core/server/ReplicaManager.scala, alterReplicaLogDirs
 */
export function alterReplicaLogDirsHandler({ logs, replicas }: BrokerServices): ApiHandler {
  const outcome = (dir: string, topic: string, partition: number): ErrorName => {
    if (`${topic}-${partition}${FUTURE_SUFFIX}`.length > MAX_DIR_NAME_LENGTH) {
      return 'INVALID_TOPIC_EXCEPTION'
    }
    const directory = logs.directories.find(({ path }) => path === dir)
    if (directory === undefined) return 'LOG_DIR_NOT_FOUND'
    if (directory.failure !== undefined) return 'KAFKA_STORAGE_ERROR'
    const key = partitionKey(topic, partition)
    const isOpen = logs.logs.get(key)?.log.isOpen === true
    // The request succeeds only if the log is in the named directory already.
    if (isOpen) return directory.logs.has(key) ? 'NONE' : 'POLICY_VIOLATION'
    const found = replicas.partition(topic, partition)
    if (typeof found !== 'string') return 'NONE'
    return found === 'NOT_LEADER_OR_FOLLOWER' ? 'REPLICA_NOT_AVAILABLE' : found
  }
  return serveApi({
    api: APIS.AlterReplicaLogDirs,
    request: ALTER_REPLICA_LOG_DIRS_REQUEST,
    response: ALTER_REPLICA_LOG_DIRS_RESPONSE,
    writes: true,
    *handle({ dirs }, { rights }) {
      const isAllowed = rights.may('alter', 'cluster')
      // If a partition is named twice, the last directory counts.
      const wanted = new Map<string, Map<number, [partition: number, dir: string]>>()
      for (const { path, topics } of dirs) {
        for (const { name, partitions } of topics) {
          const own = wanted.get(name) ?? new Map<number, [number, string]>()
          wanted.set(name, own)
          for (const partition of partitions) own.set(int32Key(partition), [partition, path])
        }
      }
      const results = []
      for (const [topicName, own] of wanted) {
        const partitions: AlterReplicaLogDirPartitionResult[] = []
        for (const [partitionIndex, dir] of own.values()) {
          const error = isAllowed
            ? outcome(dir, topicName, partitionIndex)
            : 'CLUSTER_AUTHORIZATION_FAILED'
          partitions.push({ partitionIndex, errorCode: ERROR_CODES[error] })
          // Pause after each partition, because looking it up may have opened its log.
          yield
        }
        results.push({ topicName, partitions })
      }
      return { throttleTimeMs: 0, results }
    },
  })
}
