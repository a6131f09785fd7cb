import { type ClusterClientOptions, reworded, withCluster } from '../../../kafka/client/cluster.ts'
import { nameOfPartition } from '../../../kafka/client/partition-id.ts'
import { namesText } from '../../../kafka/internal-topics/placement/notes.ts'
import { isChosen, requireChosen, type TopicChoice } from '../../../sources/locate/source.ts'
import { passErrors, type SummaryOptions } from '../../../sources/operation.ts'
import { type BrokerSummary, replicasOn, sumByBroker } from '../../summary/replica-sizes.ts'
import { replicaAssignmentsOf, FOLLOWER_WAIT_MS, LogDirSizes } from './log-dirs.ts'
import { readTopics } from './partitions.ts'

/**
 * Summarizes the replicas and bytes that each broker of a running cluster holds. Each broker or log
 * directory that is missing from the sums is reported as an error.
 */
export function brokersOfCluster(
  connection: ClusterClientOptions,
  options: SummaryOptions & TopicChoice,
): Promise<readonly BrokerSummary[]> {
  return withCluster(connection, async (cluster) => {
    const metadata = await readTopics(cluster)
    const { brokers: running, topics } = metadata
    const all = topics.flatMap(replicaAssignmentsOf)
    requireChosen(options, all, connection.bootstrap)
    const assignments = all.filter((each) => isChosen(options, each))
    const ids = [...running.map(({ nodeId }) => nodeId), ...all.flatMap((each) => each.replicas)]
    const sizes = new LogDirSizes(cluster, metadata, (each) => isChosen(options, each))
    const sized = await sizes.ofAll(
      ids,
      Math.max(FOLLOWER_WAIT_MS, cluster.settings.retryTimeoutMs),
    )
    const isAll = options.topics === undefined
    const { brokers, omissions } = sumByBroker({ brokers: sized, assignments }, isAll)
    const names = new Set(topics.map(({ name }) => name))
    // A broker reports all its replicas, whatever the ACLs of their topics say.
    const hidden = sized.flatMap(replicasOn).filter(({ topic }) => !names.has(topic))
    const leaderless = assignments.filter(({ leader }) => leader < 0).map(nameOfPartition)
    const notes = omissions.filter(({ cause }) => cause === undefined).map(({ text }) => text)
    if (leaderless.length > 0) notes.push(`no broker leads ${namesText(leaderless)}`)
    if (hidden.length > 0) {
      notes.push(
        `the leaders leave out topics that the user may not describe, or that were just created or deleted; ${hidden.length} of the replicas belong to those`,
      )
    }
    for (const text of notes) options.onNote?.(text)
    passErrors(
      omissions.flatMap(({ text, cause }) => (cause ? reworded(cause, text, cause.hint) : [])),
      options,
    )
    return brokers
  })
}
