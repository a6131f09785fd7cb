import type { Cluster } from '../../../client/cluster.ts'
import { nameOf } from '../../../client/list-offsets.ts'
import { groupBy } from '../../../collections/group-by.ts'
import { mapInChunks } from '../../../concurrency/map-in-chunks.ts'
import { METADATA_FOLDER } from '../../../internal-topics/metadata/log.ts'
import { isKafkasOwn } from '../../../internal-topics/internal-topics.ts'
import type { ConfigProperties } from '../../../storage/index.ts'
import type { Source } from '../../locate/source.ts'
import type { OperationOptions } from '../../operation.ts'
import { readTopics } from '../summary/partitions.ts'
import {
  damageOf,
  decideOffsets,
  noteAbsentOffsets,
  type SourceOffset,
  sourceOffsets,
  type TranslatedOffset,
  translateOffsets,
} from './group-offsets.ts'
import { readProgress } from './progress.ts'
import type { ClusterRestore, RestoredTopic } from './result.ts'
import { lostPartitions } from './source-damage.ts'
import { namesRoots, nodeAroundSource, sourceTopics, type TopicSelection } from './source-topics.ts'
import { refuseUnfit, targetNotes } from './target-checks.ts'
import { TargetTopic } from './target-topic.ts'
import { planTopic, type TopicPlan } from './topic-plan.ts'

export interface PlanOptions extends TopicSelection {
  readonly replicationFactor: number | undefined
  /** Only records before this time are restored, and transactions that were committed before it. */
  readonly untilTimestamp: bigint | undefined
  /** These configs go before those of the source, for all topics. */
  readonly config: ConfigProperties
  readonly restoresGroups: boolean
}

export interface RestorePlan {
  readonly topics: readonly TopicPlan[]
  readonly offsets: readonly TranslatedOffset[]
  readonly summary: ClusterRestore
}

/** Reads the whole source and asks the cluster, but changes nothing. Throws as {@link planTopic}. */
export async function planRestore(
  cluster: Cluster,
  source: Source,
  options: PlanOptions & OperationOptions,
): Promise<RestorePlan> {
  const onNote = (text: string): void => source.note(text)
  const around = nodeAroundSource(source)
  const chosen = sourceTopics(source, around, options)
  const { topics: listed, brokers } = await readTopics(cluster)
  const byName = new Map(listed.map((topic) => [topic.name, topic]))
  const pairs = await mapInChunks(chosen, async (topic) => {
    const facts = { existing: byName.get(topic.targetName), brokerCount: brokers.length }
    return [
      topic,
      await TargetTopic.find(cluster, topic, { ...options, ...facts, onNote }),
    ] as const
  })

  const groups =
    options.restoresGroups && around !== undefined ? sourceOffsets(around, onNote) : undefined
  const byPartition = groupBy(groups?.offsets ?? [], nameOf)
  const onRead = readProgress(
    chosen.flatMap(({ partitions }) => partitions),
    options,
  )
  const topics: TopicPlan[] = []
  const offsetsByTopic: TranslatedOffset[][] = []
  for (const [topic, target] of pairs) {
    const offsetsIn = (partition: number): readonly SourceOffset[] =>
      topic.isReplaced ? [] : (byPartition.get(nameOf({ topic: topic.name, partition })) ?? [])
    const positionsIn = (partition: number): bigint[] =>
      offsetsIn(partition).map(({ sourceOffset }) => sourceOffset)
    const plan = await planTopic(topic, target, { ...options, positionsIn, onRead, onNote })
    topics.push(plan)
    offsetsByTopic.push(translateOffsets(plan, offsetsIn, onNote))
  }
  const offsets = offsetsByTopic.flat()
  refuseUnfit(topics, options.untilTimestamp !== undefined)
  for (const text of targetNotes(topics)) onNote(text)
  const isWanted = (topic: string): boolean =>
    options.topics?.includes(topic) ?? !isKafkasOwn(topic)
  const named = namesRoots(source) ? around : undefined
  if (named !== undefined && groups !== undefined) {
    noteAbsentOffsets(
      groups.offsets.filter(({ topic }) => isWanted(topic)),
      named,
      onNote,
    )
  }

  const { error } = around?.node.metadata ?? {}
  const damage = [
    ...topics.flatMap(({ partitions }) => partitions.flatMap(({ log }) => log.damage)),
    ...(named === undefined ? [] : lostPartitions(named, isWanted)),
    ...(groups?.damage ?? []),
    ...(error === undefined ? [] : [damageOf(METADATA_FOLDER, error)]),
  ]
  return {
    topics,
    offsets,
    summary: {
      executed: false,
      compared: false,
      topics: topics.map(summaryOf),
      offsets: await decideOffsets(cluster, offsets),
      damage,
    },
  }
}

function summaryOf({ source, target, partitions, configs }: TopicPlan): RestoredTopic {
  return {
    topic: target.name,
    sourceTopic: source.name,
    existed: target.existed,
    partitionCount: target.partitionCount,
    replicationFactor: target.replicationFactor ?? null,
    config: configs.after,
    retention: configs.retention,
    partitions: partitions.map(({ partition, records, recordsBefore, baseOffset }) => ({
      partition,
      records,
      recordsBefore,
      baseOffset,
    })),
  }
}
