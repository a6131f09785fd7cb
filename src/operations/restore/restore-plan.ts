/**
 * Plans a `restore` of topics and their groups' offsets from stored logs into a running cluster.
 * The plan says which records each partition still lacks, which configs change, and which offsets
 * are committed.
 */
import { KafkatsError } from '../../base/errors.ts'
import type { Cluster } from '../../kafka/client/cluster.ts'
import { nameOfPartition } from '../../kafka/client/partition-id.ts'
import { mapInChunks } from '../../base/concurrency/map-in-chunks.ts'
import { METADATA_DIR_NAME } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import { mirrorLackNotes } from '../../kafka/internal-topics/placement/mirror-state.ts'
import type { ConfigProperties } from '../../storage/index.ts'
import type { Source } from '../../sources/locate/source.ts'
import type { OperationOptions } from '../../sources/operation.ts'
import { retentionAdvice, withRetention } from './config-plan.ts'
import {
  internalTopicDamage,
  decideOffsets,
  noteAbsentOffsets,
  type SourceOffset,
  sourceOffsets,
  type TranslatedOffset,
  translateOffsets,
} from './group-offsets.ts'
import { NewerMetadataError } from '../../kafka/internal-topics/metadata/newer-records.ts'
import { readProgress } from './progress.ts'
import { refuseRedelivery } from './redelivery.ts'
import type { ClusterRestore, RestoredTopic } from './result.ts'
import { absentLogs } from './source-damage.ts'
import { selfComparisonNotes, type SourceLease } from './source-lease.ts'
import {
  mirrorStateOf,
  namesLogDirs,
  nodeOfSource,
  sourceTopics,
  topicFilter,
  type RestoreTopicSelection,
} from './source-topics.ts'
import { fullerReplicas, withDeletedTopics } from './stale-nodes.ts'
import { refuseUnfit, targetNotes } from './target-checks.ts'
import { readTargetCluster } from './target-cluster.ts'
import { TargetTopic } from './target-topic.ts'
import { planTopic, type TopicPlan, turnsRetentionOn } from './topic-plan.ts'
import { type OnPlanNote, PlanNotes } from './plan-notes.ts'

export interface RestorePlanOptions extends RestoreTopicSelection {
  readonly replicationFactor: number | undefined
  /**
   * The time before which records must lie, and transactions must have been committed, to be
   * restored; undefined for no limit.
   */
  readonly untilTimestamp: bigint | undefined
  /** The configs of `--config`, which override those of the source for all topics. */
  readonly config: ConfigProperties
  readonly restoresGroups: boolean
  /**
   * Whether groups may get records again that they have read after an earlier restore
   * (`--redeliver`).
   */
  readonly redelivers: boolean
}

export interface RestorePlan {
  readonly topics: readonly TopicPlan[]
  readonly offsets: readonly TranslatedOffset[]
  readonly summary: ClusterRestore
}

/**
 * Reads the whole source, and compares it with the cluster. It writes nothing but the lease, which
 * keeps a mirror from changing the source (operations/restore/source-lease.ts). Throws as
 * {@link planTopic}.
 */
export async function planRestore(
  cluster: Cluster,
  given: Source,
  options: RestorePlanOptions & OperationOptions & { readonly skipDamaged: boolean },
  lease: SourceLease,
): Promise<RestorePlan> {
  const source = await withDeletedTopics(cluster, given, options)
  const notes = new PlanNotes((text) => source.note(text))
  return planOf(cluster, source, options, lease, notes.add).finally(() => notes.close())
}

async function planOf(
  cluster: Cluster,
  source: Source,
  options: RestorePlanOptions & OperationOptions & { readonly skipDamaged: boolean },
  lease: SourceLease,
  onNote: OnPlanNote,
): Promise<RestorePlan> {
  const sourceNode = nodeOfSource(source)
  const isWanted = topicFilter(source, sourceNode, options)
  const chosenTopics = sourceTopics(source, sourceNode, options, isWanted, onNote)
  const mirror = mirrorStateOf(source, sourceNode)
  const mirrorNotes =
    mirror &&
    mirrorLackNotes(mirror, {
      topics: chosenTopics.map(({ name }) => name),
      groups: options.restoresGroups,
      tombstones: options.skipDamaged === true,
    })
  for (const text of mirrorNotes ?? []) onNote(text)
  const targetCluster = await readTargetCluster(cluster)
  lease.take(chosenTopics, targetCluster.clusterId)
  const replicas = new Map(mirror?.topics.map((each) => [each.topic, each.replicationFactor]))
  const pairs = await mapInChunks(chosenTopics, async (topic) => {
    const own = { ...options, mirroredReplicas: replicas.get(topic.name), onNote }
    return [topic, await TargetTopic.find(targetCluster, topic, own)] as const
  })

  const groups =
    options.restoresGroups && sourceNode !== undefined
      ? sourceOffsets(sourceNode, onNote)
      : undefined
  const byPartition = Map.groupBy(groups?.offsets ?? [], nameOfPartition)
  const onRead = readProgress(
    chosenTopics.flatMap(({ partitions }) => partitions),
    options,
  )
  const fuller = fullerReplicas(source)
  const topics: TopicPlan[] = []
  const offsetsByTopic: TranslatedOffset[][] = []
  for (const [topic, target] of pairs) {
    const offsetsIn = (partition: number): readonly SourceOffset[] =>
      topic.isReplaced
        ? []
        : (byPartition.get(nameOfPartition({ topic: topic.name, partition })) ?? [])
    const positionsIn = (partition: number): bigint[] =>
      offsetsIn(partition).map(({ sourceOffset }) => sourceOffset)
    const plan = await planTopic(topic, target, { ...options, fuller, positionsIn, onRead, onNote })
    topics.push(plan)
    offsetsByTopic.push(translateOffsets(plan, offsetsIn, onNote))
  }
  const offsets = offsetsByTopic.flat()
  refuseUnfit(topics, options.untilTimestamp !== undefined)
  const decided = await decideOffsets(cluster, offsets)
  if (!options.redelivers) refuseRedelivery(topics, decided)
  for (const text of [...targetNotes(topics), ...selfComparisonNotes(topics)]) onNote(text)
  // The plan looks for absent logs, and for the groups' offsets in absent partitions, only if the
  // user has named whole log directories.
  const namedNode = namesLogDirs(source) ? sourceNode : undefined
  if (namedNode !== undefined && groups !== undefined) {
    noteAbsentOffsets(
      groups.offsets.filter(({ topic }) => isWanted(topic)),
      namedNode,
      onNote,
    )
  }

  const { error } = sourceNode?.node.metadata ?? {}
  if (error instanceof NewerMetadataError) {
    if (!options.skipDamaged) throw withoutConfigsError(error)
    onNote(`the topics' configs are unknown, because ${error.message}`)
  }
  const absent = namedNode && absentLogs(source, namedNode, isWanted)
  const damage = [
    ...topics.flatMap(({ partitions }) => partitions.flatMap(({ log }) => log.damage)),
    ...(absent?.damage ?? []),
    ...(groups?.damage ?? []),
    ...(error === undefined || error instanceof NewerMetadataError
      ? []
      : [internalTopicDamage(METADATA_DIR_NAME, error)]),
  ]
  return {
    topics,
    offsets,
    summary: {
      executed: false,
      compared: false,
      topics: topics.map((each) =>
        restoredTopicOf(
          turnsRetentionOn(each)
            ? { ...each, configs: withRetention(each.configs, each.limits) }
            : each,
        ),
      ),
      offsets: decided,
      damage,
      absentTopics: absent?.topics ?? [],
      mirror:
        mirror === undefined
          ? null
          : { ...mirror, topics: mirror.topics.filter(({ topic }) => isWanted(topic)) },
    },
  }
}

export function restoredTopicOf(plan: TopicPlan): RestoredTopic {
  const { source, target, partitions, configs, expiringRecords } = plan
  return {
    topic: target.name,
    sourceTopic: source.name,
    existed: target.existed,
    partitionCount: target.partitionCount,
    replicationFactor: target.replicationFactor ?? null,
    config: configs.after,
    hasSourceConfigs: source.configState === 'known',
    retention: retentionAdvice(configs),
    expiringRecords,
    partitions: partitions.map(({ partition, records, recordsBefore, baseOffset }) => ({
      partition,
      records,
      recordsBefore,
      baseOffset,
    })),
  }
}

function withoutConfigsError({ code, message, file }: NewerMetadataError): KafkatsError {
  return new KafkatsError(code, `nothing was changed, because ${message}`, {
    file,
    hint: "upgrade kafkats, or give --skip-damaged to restore the records without the topics' configs",
  })
}
