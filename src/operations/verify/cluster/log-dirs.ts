/** Asks the brokers of a running cluster for their log directories, and reports the full ones. */
import { ERROR_CODES } from '../../../base/error-codes.ts'
import type { KafkatsError } from '../../../base/errors.ts'
import { type Cluster, metadataRequest, reworded } from '../../../kafka/client/cluster.ts'
import { METADATA } from '../../../kafka/client/exchanges.ts'
import { refusal } from '../../../kafka/client/refusal.ts'
import { namesText } from '../../../kafka/internal-topics/placement/notes.ts'
import { isChosen, type TopicChoice } from '../../../sources/locate/source.ts'
import {
  type DescribedBroker,
  LogDirSizes,
  replicaAssignmentsOf,
} from '../../cluster/summary/log-dirs.ts'
import { readTopics } from '../../cluster/summary/partitions.ts'
import { replicasOn } from '../../summary/replica-sizes.ts'
import { addClusterQuestion, type ClusterCheck, kafkatsCommand } from './check.ts'

/** A disk with less free space has no room for one batch of the default `message.max.bytes`. */
const MIN_FREE_BYTES = 1024n * 1024n

/**
 * Returns the log directories of the brokers that are up, or of those with a replica of the chosen
 * topic. A broker that has just died is still listed for some seconds, so the retries last until it
 * answers or is fenced.
 */
export function readLogDirs(
  cluster: Cluster,
  choice: TopicChoice,
): Promise<readonly DescribedBroker[]> {
  const ask = async (): Promise<readonly DescribedBroker[]> => {
    const metadata = await readTopics(cluster)
    const chosen = metadata.topics
      .flatMap(replicaAssignmentsOf)
      .filter((it) => isChosen(choice, it))
    const holders = new Set(chosen.flatMap(({ replicas }) => replicas))
    const ids = metadata.brokers
      .map(({ nodeId }) => nodeId)
      .filter((id) => choice.topic === undefined || holders.has(id))
    const sizes = new LogDirSizes(cluster, metadata, (each) => isChosen(choice, each))
    return Promise.all(ids.sort((a, b) => a - b).map(sizes.of))
  }
  return cluster.retryingParts(ask, (brokers) => brokers.flatMap(failuresOf))
}

/** Returns the errors that hide all log directories of a broker. An offline directory is no such error. */
function failuresOf({ obstacles }: DescribedBroker): KafkatsError[] {
  return obstacles.flatMap(({ part, reason, cause }) =>
    part === undefined && cause !== undefined ? reworded(cause, reason, cause.hint) : [],
  )
}

export async function reportLogDirs(
  check: ClusterCheck,
  brokers: readonly DescribedBroker[],
): Promise<void> {
  const isWhole = check.options.topic === undefined
  for (const broker of brokers) {
    const { id } = broker
    for (const error of failuresOf(broker)) addClusterQuestion(check, 'the log directories', error)
    const full = broker.logDirs.filter(
      ({ totalBytes, usableBytes, replicas }) =>
        // A file system that mounts a bucket may report a size of 0.
        (totalBytes ?? 0n) > 0n &&
        (usableBytes ?? MIN_FREE_BYTES) < MIN_FREE_BYTES &&
        (isWhole || replicas.length > 0),
    )
    if (full.length === 0) continue
    check.reporter.report(
      'C4-log-dir-full',
      { file: `broker ${id}`, brokers: [id] },
      `the disk of ${namesText(full.map(({ path }) => path))} is full, and the first write that fails takes the directory offline`,
      `enlarge the disk, or lower the retention of the largest topics, which ${kafkatsCommand(check, 'topics')} shows`,
    )
  }
  if (isWhole) await reportHiddenTopics(check, brokers)
}

/**
 * Metadata silently leaves out the topics that the user may not describe, but a broker lists their
 * replicas. Such a topic is asked for by name, because it may only have been deleted meanwhile.
 */
async function reportHiddenTopics(
  { cluster, state, notChecked }: ClusterCheck,
  brokers: readonly DescribedBroker[],
): Promise<void> {
  const stored = new Set(brokers.flatMap(replicasOn).map(({ topic }) => topic))
  const unlisted = stored.difference(new Set(state.metadata.topics.map(({ name }) => name)))
  if (unlisted.size === 0) return
  const { topics } = await cluster.retrying(() =>
    cluster.sendToAny(METADATA, metadataRequest([...unlisted].sort())),
  )
  const hidden = topics.flatMap(({ errorCode, name }) =>
    errorCode === ERROR_CODES.TOPIC_AUTHORIZATION_FAILED ? (name ?? []) : [],
  )
  if (hidden.length === 0) return
  const hint = "the cluster's ACLs must allow the user to DESCRIBE all topics"
  const error = refusal('TOPIC_AUTHORIZATION_FAILED', namesText(hidden), { hint })
  notChecked.add('some topics', error)
}
