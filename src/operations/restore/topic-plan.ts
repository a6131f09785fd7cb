/**
 * Plans the restore of one topic into a running cluster. The nth record of a source partition
 * belongs at the target's log start offset plus n, so comparing the two shows how far an earlier
 * run got.
 */
import type { ConfigProperties } from '../../storage/index.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import type { PartitionSource } from '../../read/partition-source.ts'
import { sourcesOfTopic } from '../cluster/topic-sources.ts'
import { compareRecords, type RecordComparison } from './compare-records.ts'
import { type ConfigPlan, planRestoreConfigs, retentionAdvice } from './config-plan.ts'
import { countExpiring } from './expiring-records.ts'
import type { RestoredPartition, RestoredTopic } from './result.ts'
import { type OnRead, SourceLog, type SourceLogOptions } from './source-log.ts'
import type { SourceTopic } from './source-topics.ts'
import type { TargetLogRange, TargetTopic } from './target-topic.ts'
import { TopicNeeds } from './topic-needs.ts'
import type { OnPlanNote } from './plan-notes.ts'

export interface PartitionPlan extends RestoredPartition {
  readonly log: SourceLog
  /** How many records of the cluster were found to be those of the source. Compaction may have removed the others. */
  readonly equal: number
  /** Whether the cluster has records after those of the source. */
  readonly hasLaterRecords: boolean
}

export interface TopicPlan {
  readonly source: SourceTopic
  readonly target: TargetTopic
  readonly partitions: readonly PartitionPlan[]
  /**
   * The extremes of the records, such as their age and batch size, which the configs must allow.
   */
  readonly needs: TopicNeeds
  /** The configs of `--config`. */
  readonly given: ConfigProperties
  readonly configs: ConfigPlan
  /**
   * The most restored records that `limits` would delete now; null if that is unknown. See
   * {@link countExpiring}.
   */
  readonly expiringRecords: number | null
  /** The limits of retention that the topic would have without the restore, as far as they are known. */
  readonly limits: RestoredTopic['retention']
}

export interface TopicPlanOptions {
  readonly skipDamaged: boolean
  readonly untilTimestamp: bigint | undefined
  readonly config: ConfigProperties
  /** Returns the offsets that groups have committed in a partition of the source. */
  readonly positionsIn: (partition: number) => readonly bigint[]
  /**
   * The other replicas from which an earlier restore may have taken a partition, keyed by the
   * chosen replica's directory.
   */
  readonly fuller: ReadonlyMap<string, readonly PartitionPath[]>
  readonly onRead: OnRead
  readonly onNote: OnPlanNote
}

type ComparedPlan = PartitionPlan & RecordComparison

const EMPTY = { logStartOffset: 0n, logEndOffset: 0n }

/** Whether the cluster still lacks records of this partition. */
export function isIncomplete({ records, recordsBefore }: RestoredPartition): boolean {
  return recordsBefore < records
}

/**
 * Reads a topic of the source, finds how many of its records the cluster already has, and plans its
 * configs.
 *
 * Throws InvalidArgumentError if the cluster has other records in their place, and
 * BrokerRefusedError for configs that it refuses.
 */
export async function planTopic(
  source: SourceTopic,
  target: TargetTopic,
  options: TopicPlanOptions,
): Promise<TopicPlan> {
  const nowMs = Date.now()
  const needs = new TopicNeeds(nowMs)
  const sentUpTo = new Map(
    target.earlierJournalEntry?.partitions.map((each) => [
      each.partition,
      BigInt(each.sourceEndOffset),
    ]),
  )
  const ranges = target.existed ? await target.ranges() : []
  const readers = target.existed ? await sourcesOfTopic(target.cluster, { topic: target.name }) : []
  const partitions: PartitionPlan[] = []
  for (const [index, path] of source.partitions.entries()) {
    const { partition } = path
    const range = ranges[index] ?? EMPTY
    // The source's records are counted below these offsets: the target's log start offset, the
    // source's end at the earlier restore, and the offsets of the groups.
    const positions = [
      range.logStartOffset,
      sentUpTo.get(partition) ?? 0n,
      ...options.positionsIn(partition),
    ]
    const planFrom = (replica: PartitionPath): Promise<ComparedPlan> =>
      planPartition(replica, readers[partition], range, { ...options, needs, positions })
    let plan = await planFrom(path)
    // If the cluster's records do not fit the chosen replica, an earlier restore may have read
    // another replica that has more records (operations/restore/stale-nodes.ts).
    const fits = plan.differsAt === undefined && !plan.hasLaterRecords
    for (const replica of fits ? [] : (options.fuller.get(path.dir) ?? [])) {
      const other = await planFrom(replica)
      if (other.differsAt !== undefined || other.equal <= plan.equal) continue
      options.onNote(
        `the restore of ${path.name} began with all records of ${replica.displayPath} and continues with them, although other replicas have removed some`,
        {
          name: path.name,
          ofSeveral: (names) =>
            `the restore of ${names} continues with the replicas that it began with, although others have removed some records`,
        },
      )
      plan = other
      break
    }
    if (plan.differsAt !== undefined)
      throw target.otherRecordsError(partition, plan.differsAt, plan.transactionAt)
    partitions.push(plan)
  }
  const configs = await planRestoreConfigs({
    source,
    target,
    needs,
    given: options.config,
    hasRecordsToSend: partitions.some(isIncomplete),
    hasBegun: partitions.some(({ recordsBefore }) => recordsBefore > 0),
  })
  const logs = partitions.map(({ log }) => log)
  // The brokers' default retention is advised only if the source's configs are known, and so it is
  // known to have used the default.
  const advice = Object.entries(retentionAdvice(configs)).filter(
    ([, value]) => value !== null || source.configState === 'known',
  )
  const limits = Object.fromEntries(advice)
  const expiringRecords = await countExpiring(target, logs, limits, nowMs)
  const given = options.config
  return { source, target, partitions, needs, given, configs, expiringRecords, limits }
}

/** Whether the restore ends by turning retention on again, which it does if that deletes no record. */
export function turnsRetentionOn(plan: TopicPlan): boolean {
  const { target, partitions, configs, expiringRecords, limits } = plan
  return (
    expiringRecords === 0 &&
    Object.keys(limits).length > 0 &&
    target.canAlter &&
    !configs.isFinished &&
    // The records of other producers were not counted.
    !partitions.some(({ hasLaterRecords }) => hasLaterRecords)
  )
}

async function planPartition(
  path: PartitionPath,
  reader: PartitionSource | undefined,
  { logStartOffset: baseOffset, logEndOffset }: TargetLogRange,
  options: SourceLogOptions,
): Promise<ComparedPlan> {
  const log = await SourceLog.read(path, options)
  const { records } = log
  const present = Number(logEndOffset - baseOffset)
  const recordsBefore = Math.min(present, records)
  const range = { startOffset: baseOffset, endOffset: baseOffset + BigInt(recordsBefore) }
  const comparison =
    reader === undefined || recordsBefore === 0
      ? { equal: 0, differsAt: undefined }
      : await compareRecords(
          reader,
          log.batches(0, () => options.onRead(0)),
          range,
        )
  return {
    ...comparison,
    partition: path.partition,
    records,
    recordsBefore,
    baseOffset,
    log,
    hasLaterRecords: present > records,
  }
}
