import type { ConfigProperties } from '../../../storage/index.ts'
import { sourcesOfTopic } from '../topic-sources.ts'
import { compareRecords } from './compare.ts'
import { type ConfigPlan, planConfigs } from './configs.ts'
import type { RestoredPartition } from './result.ts'
import { type OnRead, SourceLog } from './source-log.ts'
import type { SourceTopic } from './source-topics.ts'
import type { TargetTopic } from './target-topic.ts'
import { TopicNeeds } from './topic-needs.ts'

export interface PartitionPlan extends RestoredPartition {
  readonly log: SourceLog
  /** How many records of the cluster were found to be those of the source. Compaction may have removed the others. */
  readonly equal: number
  /** The cluster has records beyond the offsets of the source's. */
  readonly hasLaterRecords: boolean
}

export interface TopicPlan {
  readonly source: SourceTopic
  readonly target: TargetTopic
  readonly partitions: readonly PartitionPlan[]
  readonly needs: TopicNeeds
  readonly configs: ConfigPlan
}

export interface TopicPlanOptions {
  readonly untilTimestamp: bigint | undefined
  readonly config: ConfigProperties
  /** The offsets at which groups stand in a partition. */
  readonly positionsIn: (partition: number) => readonly bigint[]
  readonly onRead: OnRead
  readonly onNote: (text: string) => void
}

const EMPTY = { logStartOffset: 0n, logEndOffset: 0n }

export function isIncomplete({ records, recordsBefore }: RestoredPartition): boolean {
  return recordsBefore < records
}

/**
 * Reads a topic of the source, and finds how much of it the cluster has. Its records begin at the log start offset there.
 *
 * Throws InvalidArgumentError if the cluster has other records in their place, and BrokerRefusedError for configs that it refuses.
 */
export async function planTopic(
  source: SourceTopic,
  target: TargetTopic,
  options: TopicPlanOptions,
): Promise<TopicPlan> {
  const needs = new TopicNeeds(Date.now())
  const sentUpTo = new Map(
    target.earlier?.partitions.map((each) => [each.partition, BigInt(each.sourceEndOffset)]),
  )
  const ranges = target.existed ? await target.ranges() : []
  const readers = target.existed ? await sourcesOfTopic(target.cluster, { topic: target.name }) : []
  const partitions: PartitionPlan[] = []
  for (const [index, path] of source.partitions.entries()) {
    const { partition } = path
    const { logStartOffset: baseOffset, logEndOffset } = ranges[index] ?? EMPTY
    const log = await SourceLog.read(path, {
      ...options,
      needs,
      positions: [baseOffset, sentUpTo.get(partition) ?? 0n, ...options.positionsIn(partition)],
    })
    const { records } = log
    const present = Number(logEndOffset - baseOffset)
    const recordsBefore = Math.min(present, records)
    const reader = recordsBefore > 0 ? readers[partition] : undefined
    const range = { startOffset: baseOffset, endOffset: baseOffset + BigInt(recordsBefore) }
    const { equal = 0, differsAt } =
      (reader &&
        (await compareRecords(
          reader,
          log.batches(0, () => options.onRead(0)),
          range,
        ))) ??
      {}
    if (differsAt !== undefined) throw target.hasOtherRecords(partition, differsAt)
    partitions.push({
      partition,
      records,
      recordsBefore,
      baseOffset,
      log,
      equal,
      hasLaterRecords: present > records,
    })
  }
  const configs = await planConfigs({
    ...{ source, target, needs },
    given: options.config,
    hasRecordsToSend: partitions.some(isIncomplete),
    hasBegun: partitions.some(({ recordsBefore }) => recordsBefore > 0),
  })
  return { source, target, partitions, needs, configs }
}
