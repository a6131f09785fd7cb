import type { Cluster } from '../../../client/cluster.ts'
import { nameOf } from '../../../client/list-offsets.ts'
import { groupBy } from '../../../collections/group-by.ts'
import { mapInChunks } from '../../../concurrency/map-in-chunks.ts'
import { METADATA_FOLDER } from '../../../internal-topics/metadata/log.ts'
import { namesText } from '../../../internal-topics/placement/notes.ts'
import type { ConfigProperties } from '../../../storage/index.ts'
import type { Source } from '../../locate/source.ts'
import type { OperationOptions } from '../../operation.ts'
import { readTopics } from '../summary/partitions.ts'
import {
  damageOf,
  decideOffsets,
  type SourceOffset,
  sourceOffsets,
  type TranslatedOffset,
  translateOffsets,
} from './group-offsets.ts'
import { readProgress } from './progress.ts'
import type { ClusterRestore, RestoredTopic } from './result.ts'
import { nodeAroundSource, sourceTopics, type TopicSelection } from './source-topics.ts'
import { TargetTopic } from './target-topic.ts'
import { isIncomplete, planTopic, type TopicPlan } from './topic-plan.ts'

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
  const offsets: TranslatedOffset[][] = []
  for (const [topic, target] of pairs) {
    const offsetsIn = (partition: number): readonly SourceOffset[] =>
      topic.isReplaced ? [] : (byPartition.get(nameOf({ topic: topic.name, partition })) ?? [])
    const positionsIn = (partition: number): bigint[] =>
      offsetsIn(partition).map(({ sourceOffset }) => sourceOffset)
    const plan = await planTopic(topic, target, { ...options, positionsIn, onRead, onNote })
    topics.push(plan)
    offsets.push(translateOffsets(plan, offsetsIn, onNote))
  }
  checkLaterRecords(topics, options, onNote)
  const single = topics.filter(({ target }) => !target.existed && target.replicationFactor === 1)
  if (single.length > 0 && brokers.length > 1 && options.replicationFactor === undefined) {
    onNote(
      `the cluster's default gives only one replica to ${namesText(single.map(({ target }) => target.name))}; --replication-factor sets more`,
    )
  }

  const { error } = around?.node.metadata ?? {}
  const damage = [
    ...topics.flatMap(({ partitions }) => partitions.flatMap(({ log }) => log.damage)),
    ...(groups?.damage ?? []),
    ...(error === undefined ? [] : [damageOf(METADATA_FOLDER, error)]),
  ]
  return {
    topics,
    summary: {
      executed: false,
      compared: false,
      topics: topics.map(summaryOf),
      offsets: await decideOffsets(cluster, offsets.flat()),
      damage,
    },
  }
}

/** Applications write to a topic once it is restored. Before that, or if it is to end at a time, more records are other records. */
function checkLaterRecords(
  topics: readonly TopicPlan[],
  { untilTimestamp }: PlanOptions,
  onNote: (text: string) => void,
): void {
  const hasEqual = ({ partitions }: Pick<TopicPlan, 'partitions'>): boolean =>
    partitions.some(({ equal }) => equal > 0)
  const isRepeated = topics.some(hasEqual)
  const longer = topics.flatMap(({ target, partitions }) => {
    const found = partitions.find(({ hasLaterRecords }) => hasLaterRecords)
    if (found === undefined) return []
    const isOurs = partitions.some(({ records }) => records > 0)
      ? hasEqual({ partitions })
      : isRepeated
    if (isOurs && untilTimestamp === undefined && !partitions.some(isIncomplete)) return target.name
    throw target.unfit(
      `${target.name}-${found.partition} has other records in the cluster than in the source, from offset ${found.baseOffset + BigInt(found.records)} on`,
    )
  })
  if (longer.length > 0)
    onNote(`the cluster has later records than the source in ${namesText(longer)}`)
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
