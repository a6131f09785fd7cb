/**
 * Plans a `restore` of topics and their groups' offsets from stored logs into a running cluster.
 * The plan says which records each partition still lacks, which configs change, and which offsets
 * are committed.
 */
import { KafkatsError } from '../../../base/errors.ts'
import type { Cluster } from '../../../client/cluster.ts'
import { nameOf } from '../../../client/place.ts'
import { mapInChunks } from '../../../base/concurrency/map-in-chunks.ts'
import { METADATA_FOLDER } from '../../../internal-topics/metadata/log.ts'
import { lackNotes } from '../../../internal-topics/placement/mirror-state.ts'
import type { ConfigProperties } from '../../../storage/index.ts'
import type { Source } from '../../../sources/locate/source.ts'
import type { OperationOptions } from '../../../sources/operation.ts'
import { retentionAdvice, withRetention } from './configs.ts'
import {
  damageOf,
  decideOffsets,
  noteAbsentOffsets,
  type SourceOffset,
  sourceOffsets,
  type TranslatedOffset,
  translateOffsets,
} from './group-offsets.ts'
import { NewerMetadataError } from '../../../internal-topics/metadata/newer-records.ts'
import { readProgress } from './progress.ts'
import { refuseRedelivery } from './repeated.ts'
import type { ClusterRestore, RestoredTopic } from './result.ts'
import { absentLogs } from './source-damage.ts'
import { selfComparisonNotes, type SourceHold } from './source-hold.ts'
import {
  mirrorStateOf,
  namesRoots,
  nodeAroundSource,
  sourceTopics,
  topicFilter,
  type TopicSelection,
} from './source-topics.ts'
import { fullerReplicas, withDeletedTopics } from './stale-nodes.ts'
import { refuseUnfit, targetNotes } from './target-checks.ts'
import { readTargetCluster } from './target-cluster.ts'
import { TargetTopic } from './target-topic.ts'
import { planTopic, type TopicPlan, turnsRetentionOn } from './topic-plan.ts'
import { type OnPlanNote, PlanNotes } from './plan-notes.ts'

export interface PlanOptions extends TopicSelection {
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
 * keeps a mirror from changing the source (operations/cluster/restore/source-hold.ts). Throws as
 * {@link planTopic}.
 */
export async function planRestore(
  cluster: Cluster,
  given: Source,
  options: PlanOptions & OperationOptions & { readonly skipDamaged: boolean },
  hold: SourceHold,
): Promise<RestorePlan> {
  const source = await withDeletedTopics(cluster, given, options)
  const notes = new PlanNotes((text) => source.note(text))
  return planOf(cluster, source, options, hold, notes.add).finally(() => notes.close())
}

async function planOf(
  cluster: Cluster,
  source: Source,
  options: PlanOptions & OperationOptions & { readonly skipDamaged: boolean },
  hold: SourceHold,
  onNote: OnPlanNote,
): Promise<RestorePlan> {
  const around = nodeAroundSource(source)
  const isWanted = topicFilter(source, around, options)
  const chosen = sourceTopics(source, around, options, isWanted, onNote)
  const mirror = mirrorStateOf(source, around)
  const lacks =
    mirror &&
    lackNotes(mirror, {
      topics: chosen.map(({ name }) => name),
      groups: options.restoresGroups,
      tombstones: options.skipDamaged === true,
    })
  for (const text of lacks ?? []) onNote(text)
  const shared = await readTargetCluster(cluster)
  hold.take(chosen, shared.clusterId)
  const replicas = new Map(mirror?.topics.map((each) => [each.topic, each.replicationFactor]))
  const pairs = await mapInChunks(chosen, async (topic) => {
    const own = { ...options, mirroredReplicas: replicas.get(topic.name), onNote }
    return [topic, await TargetTopic.find(shared, topic, own)] as const
  })

  const groups =
    options.restoresGroups && around !== undefined ? sourceOffsets(around, onNote) : undefined
  const byPartition = Map.groupBy(groups?.offsets ?? [], nameOf)
  const onRead = readProgress(
    chosen.flatMap(({ partitions }) => partitions),
    options,
  )
  const fuller = fullerReplicas(source)
  const topics: TopicPlan[] = []
  const offsetsByTopic: TranslatedOffset[][] = []
  for (const [topic, target] of pairs) {
    const offsetsIn = (partition: number): readonly SourceOffset[] =>
      topic.isReplaced ? [] : (byPartition.get(nameOf({ topic: topic.name, partition })) ?? [])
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
  const named = namesRoots(source) ? around : undefined
  if (named !== undefined && groups !== undefined) {
    noteAbsentOffsets(
      groups.offsets.filter(({ topic }) => isWanted(topic)),
      named,
      onNote,
    )
  }

  const { error } = around?.node.metadata ?? {}
  if (error instanceof NewerMetadataError) {
    if (!options.skipDamaged) throw withoutConfigsError(error)
    onNote(`the topics' configs are unknown, because ${error.message}`)
  }
  const absent = named && absentLogs(source, named, isWanted)
  const damage = [
    ...topics.flatMap(({ partitions }) => partitions.flatMap(({ log }) => log.damage)),
    ...(absent?.damage ?? []),
    ...(groups?.damage ?? []),
    ...(error === undefined || error instanceof NewerMetadataError
      ? []
      : [damageOf(METADATA_FOLDER, error)]),
  ]
  return {
    topics,
    offsets,
    summary: {
      executed: false,
      compared: false,
      topics: topics.map((each) =>
        summaryOf(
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

export function summaryOf(plan: TopicPlan): RestoredTopic {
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
