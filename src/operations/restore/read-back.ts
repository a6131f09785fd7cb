import { BrokerRefusedError, type KafkatsError } from '../../base/errors.ts'
import { sourcesOfTopic } from '../cluster/topic-sources.ts'
import { compareRecords } from './compare-records.ts'
import { TargetChangedError } from './send-records.ts'
import type { OnRead } from './source-log.ts'
import { mayCompact } from './temporary-configs.ts'
import { isIncomplete, type TopicPlan } from './topic-plan.ts'

export interface ReadBackOptions {
  readonly onRead: OnRead
  readonly onNote: (text: string) => void
  /**
   * Called if the cluster has already deleted restored records, which is no reason to give up the
   * others.
   */
  readonly onLoss: (error: KafkatsError) => void
}

/**
 * Reads the records that this run of a restore has sent back from the cluster, and compares them
 * with the source. The records of earlier runs were compared during planning. Throws
 * TargetChangedError.
 */
export async function readBack(
  { target, partitions }: TopicPlan,
  { onRead, onNote, onLoss }: ReadBackOptions,
): Promise<void> {
  const readers = await sourcesOfTopic(target.cluster, { topic: target.name })
  const ranges = await target.ranges()
  let [deleted, compacted] = [0, 0]
  for (const [index, plan] of partitions.entries()) {
    if (!isIncomplete(plan)) continue
    const { partition, log, baseOffset, records, recordsBefore } = plan
    const [reader, range] = [readers[partition], ranges[index]]
    const endOffset = baseOffset + BigInt(records)
    if (reader === undefined || range === undefined || range.logEndOffset < endOffset)
      throw new TargetChangedError(`${target.name}-${partition}`, range?.logEndOffset ?? baseOffset)
    // The comparison skips the records that retention has already deleted, and those of earlier
    // runs.
    const gone = Math.min(records, Number(range.logStartOffset - baseOffset))
    const skipped = Math.max(gone, recordsBefore)
    deleted += gone
    if (skipped === records) continue
    const startOffset = baseOffset + BigInt(skipped)
    const { equal, differsAt } = await compareRecords(reader, log.batches(skipped, onRead), {
      startOffset,
      endOffset,
    })
    const missing = records - skipped - equal
    if (differsAt !== undefined || (missing > 0 && !mayCompact(target.configs.effective)))
      throw new TargetChangedError(reader.name, differsAt ?? startOffset + BigInt(equal))
    compacted += missing
  }
  if (compacted > 0)
    onNote(
      `compaction has removed ${compacted} of the records of ${target.name} before they were compared`,
    )
  if (deleted === 0) return
  onLoss(
    new BrokerRefusedError(
      `the cluster has already deleted ${deleted} of the restored records of ${target.name}`,
      {
        hint: 'restore the topic with --rename, and give --config a longer retention if the cluster allows one',
      },
    ),
  )
}
