import { statfsSync } from 'node:fs'
import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ERROR_CODES } from '../../base/error-codes.ts'
import {
  type DescribeLogDirsRequest,
  DESCRIBE_LOG_DIRS_REQUEST,
} from '../../kafka/protocol/messages/describe-log-dirs-request.ts'
import {
  type DescribeLogDirsResponse,
  DESCRIBE_LOG_DIRS_RESPONSE,
  type DescribeLogDirsPartition,
  type DescribeLogDirsResult,
  type DescribeLogDirsTopic,
} from '../../kafka/protocol/messages/describe-log-dirs-response.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import { type ManagedLog, MAX_TOPIC_NAME_LENGTH } from '../../storage/index.ts'
import { eachInSteps, type Steps } from '../../base/concurrency/steps.ts'
import type { BrokerServices } from '../services.ts'
import { openRemainingLogs } from '../scheduling/background.ts'
import { partitionKey } from '../replicas/partition.ts'

/** First version with the size of the disk. */
const DISK_VERSION = 4

/** Kafka: core/server/ReplicaManager.scala, describeLogDirs */
export function describeLogDirsHandler({ logs }: BrokerServices): ApiHandler {
  return serveApi({
    api: APIS.DescribeLogDirs,
    request: DESCRIBE_LOG_DIRS_REQUEST,
    response: DESCRIBE_LOG_DIRS_RESPONSE,
    cost: { mayListMuch: true, namesPartitions: true },
    handle: async (request, { apiVersion, schedule, rights }) => {
      if (!rights.may('describe', 'cluster')) {
        const errorCode = ERROR_CODES.CLUSTER_AUTHORIZATION_FAILED
        return { throttleTimeMs: 0, errorCode, results: [] }
      }
      await openRemainingLogs(logs)
      return schedule.run(describe(request, apiVersion))
    },
  })

  function* describe(
    { topics }: DescribeLogDirsRequest,
    apiVersion: number,
  ): Steps<DescribeLogDirsResponse> {
    const wanted = new Set<string>()
    for (const { topic, partitions } of topics ?? []) {
      if (topic.length > MAX_TOPIC_NAME_LENGTH) continue
      yield* eachInSteps(partitions, (partition) => {
        const key = partitionKey(topic, partition)
        if (logs.logs.has(key)) wanted.add(key)
      })
      yield
    }
    const results: DescribeLogDirsResult[] = []
    for (const { path, logs: here, failure } of logs.directories) {
      results.push({
        errorCode: failure === undefined ? ERROR_CODES.NONE : ERROR_CODES.KAFKA_STORAGE_ERROR,
        logDir: path,
        topics: yield* topicsIn(here, topics === null ? [...here.keys()] : wanted),
        ...(apiVersion >= DISK_VERSION && failure === undefined && diskOf(path)),
      })
    }
    return { throttleTimeMs: 0, results }
  }
}

function* topicsIn(
  logs: ReadonlyMap<string, ManagedLog>,
  keys: Iterable<string>,
): Steps<DescribeLogDirsTopic[]> {
  const topics = new Map<string, DescribeLogDirsPartition[]>()
  yield* eachInSteps(keys, (key) => {
    const managed = logs.get(key)
    // The partition is in another log directory, or was deleted during a pause.
    if (managed === undefined) return
    const { topic, partition, log } = managed
    const partitions = topics.get(topic) ?? []
    topics.set(topic, partitions)
    partitions.push({
      partitionIndex: partition,
      partitionSize: BigInt(log.sizeInBytes),
      offsetLag: log.logEndOffset > log.highWatermark ? log.logEndOffset - log.highWatermark : 0n,
      isFutureKey: false,
    })
  })
  return Array.from(topics, ([name, partitions]) => ({ name, partitions }))
}

/**
 * Returns the total and usable bytes of a log directory's disk. The disk may have failed without
 * the broker having noticed yet, which gives a storage error.
 */
function diskOf(logDir: string): Partial<DescribeLogDirsResult> {
  try {
    const { blocks, bavail, bsize } = statfsSync(logDir, { bigint: true })
    return { totalBytes: blocks * bsize, usableBytes: bavail * bsize }
  } catch {
    return { errorCode: ERROR_CODES.KAFKA_STORAGE_ERROR, topics: [] }
  }
}
