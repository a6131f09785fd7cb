/** Asks the brokers of a running cluster for the sizes of their replicas. */
import { memoized } from '../../../base/collections/memoized.ts'
import { ERROR_CODES, errorName } from '../../../base/error-codes.ts'
import { BrokerUnreachableError, KafkatsError } from '../../../base/errors.ts'
import { clearTimeout, setTimeout } from '../../../base/platform/timers.ts'
import { escapeLine } from '../../../base/text/escape.ts'
import type { Cluster } from '../../../kafka/client/cluster.ts'
import { refusal } from '../../../kafka/client/refusal.ts'
import type { DescribeLogDirsResult } from '../../../kafka/protocol/messages/describe-log-dirs-response.ts'
import type { TopicPartition } from '../../../storage/index.ts'
import type { MeasuringObstacle } from '../../summary/replica-size-notes.ts'
import type {
  ReplicaAssignment,
  SizedBroker,
  SizedLogDir,
  SizedReplica,
} from '../../summary/replica-sizes.ts'
import { DESCRIBE_LOG_DIRS } from './exchanges.ts'
import type { NamedTopic, readTopics } from './partitions.ts'

/**
 * How long a list of topics waits for the sizes from a follower. The list is useful without them,
 * so the wait is shorter than for a leader.
 */
export const FOLLOWER_WAIT_MS = 3000

/** Redpanda lists its bucket under this prefix as a further log directory, with the same partitions. */
const BUCKET_PREFIX = 'remote://'

export interface DescribedBroker extends SizedBroker {
  readonly id: number
  /** The broker's replicas in a bucket, which does not count among its log directories. */
  readonly remote: readonly SizedReplica[]
}

/**
 * Sends DescribeLogDirs to each broker at most once. A failure is not retried, and becomes a
 * `MeasuringObstacle` in the result, which is the reason why sizes are missing.
 */
export class LogDirSizes {
  /** Returns the sizes of one broker, and waits for it until the request times out. */
  readonly of: (id: number) => Promise<DescribedBroker>
  readonly #running: ReadonlySet<number>

  /** @param metadata the cluster's metadata with all topics. Its brokers are those that are up. */
  constructor(
    cluster: Cluster,
    metadata: Awaited<ReturnType<typeof readTopics>>,
    isWanted: (partition: TopicPartition) => boolean,
  ) {
    this.#running = new Set(metadata.brokers.map(({ nodeId }) => nodeId))
    const holders = new Set(
      metadata.topics.flatMap(replicaAssignmentsOf).flatMap(({ replicas }) => replicas),
    )
    this.of = memoized((id: number) =>
      describe(cluster, { id, isAssigned: holders.has(id) }, isWanted),
    )
  }

  /**
   * Asks several brokers in parallel, and gives up on those that have not responded after `waitMs`.
   */
  async ofAll(ids: Iterable<number>, waitMs: number): Promise<readonly SizedBroker[]> {
    let timer: NodeJS.Timeout | undefined
    const late = new Promise<void>((resolve) => (timer = setTimeout(resolve, waitMs)))
    const reason = `there was no response within ${waitMs / 1000} s`
    const ask = async (id: number): Promise<SizedBroker> => {
      if (!this.#running.has(id)) return brokerWithoutSizes(id, DOWN)
      const found = await Promise.race([this.of(id), late])
      return found ?? brokerWithoutSizes(id, { reason, cause: new BrokerUnreachableError(reason) })
    }
    try {
      return await Promise.all(Array.from(new Set(ids), ask))
    } finally {
      clearTimeout(timer)
    }
  }
}

export function replicaAssignmentsOf({
  name: topic,
  partitions,
}: NamedTopic): readonly ReplicaAssignment[] {
  return partitions.map(({ partitionIndex: partition, replicaNodes, leaderId }) => {
    return { topic, partition, replicas: replicaNodes, leader: leaderId }
  })
}

const DOWN: MeasuringObstacle = {
  reason: 'it is down or fenced',
  pluralReason: 'they are down or fenced',
  cause: refusal('BROKER_NOT_AVAILABLE', 'the cluster does not list the broker'),
}

async function describe(
  cluster: Cluster,
  { id, isAssigned }: { readonly id: number; readonly isAssigned: boolean },
  isWanted: (partition: TopicPartition) => boolean,
): Promise<DescribedBroker> {
  let response
  try {
    response = await cluster.send(id, DESCRIBE_LOG_DIRS, { topics: null })
  } catch (error) {
    if (!(error instanceof KafkatsError)) throw error
    // The error's message is replaced, because it names one address, and a service without the API
    // lacks it at all of them.
    const isUnsupported = error.kafkaError === 'UNSUPPORTED_VERSION'
    const reason = isUnsupported ? 'no known version of DescribeLogDirs is served' : error.message
    return brokerWithoutSizes(id, { reason, cause: error })
  }
  const { errorCode = ERROR_CODES.NONE, results } = response
  if (errorCode !== ERROR_CODES.NONE) return brokerWithoutSizes(id, refused(errorName(errorCode)))
  const missing = refusalIn(results, isAssigned)
  if (missing !== undefined) {
    const reason = `the response lists no ${missing}, so the user is probably not authorized`
    return brokerWithoutSizes(id, { ...refused('CLUSTER_AUTHORIZATION_FAILED'), reason })
  }
  const remote = results.filter(isBucket).flatMap((each) => logDirOf(each, isWanted).replicas)
  const logDirs = results
    .filter((result) => !isBucket(result))
    .map((result) => logDirOf(result, isWanted))
    .sort((a, b) => (a.path < b.path ? -1 : 1))
  const obstacles = logDirs.flatMap(({ path, error }) =>
    error === null ? [] : { ...refused(error), part: `the log directory ${escapeLine(path)}` },
  )
  return { id, logDirs, obstacles, remote }
}

function isBucket({ logDir }: DescribeLogDirsResult): boolean {
  return logDir.startsWith(BUCKET_PREFIX)
}

/**
 * Detects a refusal in a response that has no error code, and returns the kind of entry that the
 * response lacks. Before version 3, Kafka refuses with an empty list. Redpanda refuses by listing
 * its directories without topics, and only then does it list an empty bucket.
 *
 * Redpanda: kafka/server/handlers/describe_log_dirs.cc
 */
function refusalIn(
  results: readonly DescribeLogDirsResult[],
  isAssigned: boolean,
): 'log directory' | 'replica' | undefined {
  if (results.length === 0) return 'log directory'
  const isBlank = results.every(
    ({ errorCode, topics }) =>
      errorCode === ERROR_CODES.NONE && topics.every(({ partitions }) => partitions.length === 0),
  )
  return isBlank && (isAssigned || results.some(isBucket)) ? 'replica' : undefined
}

function logDirOf(
  { logDir, errorCode, topics, totalBytes = -1n, usableBytes = -1n }: DescribeLogDirsResult,
  isWanted: (partition: TopicPartition) => boolean,
): SizedLogDir {
  const error = errorCode === ERROR_CODES.NONE ? null : errorName(errorCode)
  const replicas = (error === null ? topics : []).flatMap(({ name: topic, partitions }) =>
    partitions.map(({ partitionIndex: partition, partitionSize, isFutureKey }) => {
      return { topic, partition, bytes: Number(partitionSize), isFuture: isFutureKey }
    }),
  )
  return {
    path: logDir,
    error,
    replicas: replicas.filter(isWanted),
    totalBytes: totalBytes < 0n ? null : totalBytes,
    usableBytes: usableBytes < 0n ? null : usableBytes,
  }
}

function refused(name: string): MeasuringObstacle {
  if (name === 'CLUSTER_AUTHORIZATION_FAILED') {
    const reason = 'the user is not authorized to describe the cluster'
    const hint = "the cluster's ACLs must allow the user to DESCRIBE the cluster"
    return { reason, cause: refusal(name, reason, { hint }) }
  }
  const reason = name === 'KAFKA_STORAGE_ERROR' ? 'it is offline' : `the response has ${name}`
  return { reason, cause: refusal(name, reason) }
}

function brokerWithoutSizes(id: number, obstacle: MeasuringObstacle): DescribedBroker {
  return { id, logDirs: [], obstacles: [obstacle], remote: [] }
}
