/**
 * Keeps a repeated restore from delivering records to consumer groups a second time. A restored
 * topic that retention has emptied looks like one that was never restored, although groups have
 * read its records. The restore journal (operations/restore/restore-journal.ts) tells the two
 * apart.
 */
import { nameOfPartition } from '../../kafka/client/partition-id.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import { namesText } from '../../kafka/internal-topics/placement/notes.ts'
import type { RestoreJournalEntry } from './restore-journal.ts'
import type { RestoredOffset } from './result.ts'
import { isIncomplete, type TopicPlan } from './topic-plan.ts'

/**
 * The offsets in the cluster at which an earlier restore had put the first records that this one
 * sends to a partition. The end is exclusive.
 */
interface EarlierCopy {
  readonly startOffset: bigint
  readonly endOffset: bigint
  /** The offset at which those records begin this time. */
  readonly baseOffset: bigint
  /**
   * Whether the earlier restore is only inferred from the record counts, because there is no
   * restore journal.
   */
  readonly isGuess: boolean
}

/**
 * Returns the fields of the restore journal by which a later run recognizes the records of this
 * one.
 */
export function sentRecords({
  source,
  partitions,
}: TopicPlan): Pick<RestoreJournalEntry, 'source' | 'partitions'> {
  return {
    source: source.topicId ?? source.partitions[0]?.dir ?? source.name,
    partitions: partitions.map(({ partition, baseOffset, records, log }) => ({
      partition,
      baseOffset: String(baseOffset),
      endOffset: String(baseOffset + BigInt(records)),
      sourceEndOffset: String(log.endOffset),
    })),
  }
}

/**
 * Throws InvalidArgumentError if this restore would put a group before records that it has read
 * after an earlier one. Other groups, and those of the topic that the source was copied from, get
 * only the plan's note, because test suites empty and fill a topic in just that way.
 * @param offsets the offsets that this restore commits for groups
 */
export function refuseRedelivery(
  topics: readonly TopicPlan[],
  offsets: readonly RestoredOffset[],
): void {
  const copies = new Map(topics.filter(({ target }) => !target.isOriginal).flatMap(earlierCopies))
  const affected = offsets.flatMap(({ groupId, topic, partition, offset, offsetBefore }) => {
    const copy = copies.get(nameOfPartition({ topic, partition }))
    if (copy === undefined || offsetBefore === null) return []
    const { startOffset, endOffset, baseOffset, isGuess } = copy
    // The group has read this many of the earlier restore's records. It would get some of them
    // again if its new offset lies fewer records into the new ones.
    const read = (offsetBefore < endOffset ? offsetBefore : endOffset) - startOffset
    return read > offset - baseOffset ? [{ groupId, topic, isGuess }] : []
  })
  if (affected.length === 0) return
  const names = (field: 'groupId' | 'topic'): string[] => [
    ...new Set(affected.map((each) => each[field])),
  ]
  const has = affected.some(({ isGuess }) => isGuess) ? 'seems to have' : 'has'
  throw new InvalidArgumentError(
    `nothing was changed, because an earlier restore ${has} written the records that were deleted from ${namesText(names('topic'))}, and these groups would get them a second time: ${namesText(names('groupId'))}`,
    {
      hint: 'give --redeliver if that is intended, or leave such a topic out with --exclude-topic',
    },
  )
}

function earlierCopies(plan: TopicPlan): (readonly [partition: string, EarlierCopy])[] {
  const { target, partitions } = plan
  const { earlierJournalEntry, name: topic } = target
  // If there is no restore journal, an earlier restore is assumed if every partition has had
  // exactly as many records as the source.
  const isGuess =
    earlierJournalEntry === undefined &&
    partitions.every(
      ({ baseOffset, recordsBefore, records }) => Number(baseOffset) + recordsBefore === records,
    )
  const sent = new Map(
    earlierJournalEntry?.source === sentRecords(plan).source
      ? earlierJournalEntry.partitions.map((each) => [each.partition, each])
      : [],
  )
  return partitions
    .filter(isIncomplete)
    .flatMap(({ partition, baseOffset, log }): [string, EarlierCopy][] => {
      const name = nameOfPartition({ topic, partition })
      if (isGuess) return [[name, { startOffset: 0n, endOffset: baseOffset, baseOffset, isGuess }]]
      const before = sent.get(partition)
      if (before === undefined || BigInt(before.baseOffset) >= baseOffset) return []
      // The source may have lost its first records since then, and gained others.
      const endOffset = BigInt(before.endOffset)
      const first = endOffset - BigInt(log.recordsBelow(BigInt(before.sourceEndOffset)))
      const startOffset = first > BigInt(before.baseOffset) ? first : BigInt(before.baseOffset)
      return [[name, { startOffset, endOffset, baseOffset, isGuess }]]
    })
}
