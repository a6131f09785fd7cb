import { refusal } from '../../kafka/client/refusal.ts'
import { eachInSteps, type Steps } from '../../base/concurrency/steps.ts'
import { refuseNewAcls } from './authorization.ts'
import type { BrokerLifecycleManager } from './broker-lifecycle-manager.ts'
import type { ClusterImage, ObservedMetadata } from './observed-metadata.ts'
import type { BrokerSetup } from './options.ts'
import type { Replication } from './replication.ts'

/**
 * The number of slices of `__consumer_offsets` that are read to delete a topic's offsets while the
 * next change of the metadata waits.
 */
const DELETION_SLICES = 100

/**
 * Applies the current metadata to a broker, and from then on each change of it.
 *
 * Kafka: core/server/metadata/BrokerMetadataPublisher.scala
 */
export function publishMetadata(
  metadata: ObservedMetadata,
  { nodeId, fatal, notice }: BrokerSetup,
  { lifecycle, replication }: { lifecycle: BrokerLifecycleManager; replication: Replication },
): void {
  const { authorizer, groups, replicas } = replication.services
  let before: ClusterImage | undefined
  let deleted: string[] = []

  function findDeleted({ image }: ClusterImage): Steps<void> {
    deleted = []
    return eachInSteps(before?.image.topics.values() ?? [], ({ name, topicId }) => {
      if (!image.topicsById.has(topicId)) deleted.push(name)
    })
  }

  function* apply(now: ClusterImage, offsetDeletion: Iterable<void>): Steps<void> {
    if ((now.brokers.get(nodeId)?.brokerEpoch ?? -1n) > lifecycle.brokerEpoch) {
      // Another broker has registered with this node id. The roles in the metadata are that
      // broker's, so this one has nothing to hand over.
      replicas.followers = new Map()
      void lifecycle.stop()
      fatal(refusal('STALE_BROKER_EPOCH', `another broker has registered as node ${nodeId}`))
      return
    }
    try {
      if (authorizer === undefined) refuseNewAcls(now)
    } catch (error) {
      fatal(error)
    }
    if (shareVersionOf(now) > 0 && shareVersionOf(before) === 0) notice(shareWarning(now), 'warn')
    yield* replication.apply(before, now)
    yield* eachInSteps(deleted, (name) => replicas.traffic.removed(name))
    yield* offsetDeletion
    before = now
  }

  // The coordinator learns of deletions before any client sees a new topic with the name of a deleted one.
  metadata.publishTo(
    (now) => apply(now, groups.topicsDeleted(deleted, DELETION_SLICES)),
    findDeleted,
  )
}

function shareVersionOf(cluster: ClusterImage | undefined): number {
  return cluster?.image.features.get('share.version') ?? 0
}

function shareWarning(now: ClusterImage): string {
  return `the cluster has share.version ${shareVersionOf(now)}, but kafkats does not support share groups: share consumers get no records from partitions that this broker leads, and may not report an error. Keep the topics of share groups on Kafka's brokers.`
}
