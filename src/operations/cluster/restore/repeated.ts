/** A topic that retention has emptied looks like one that was never restored, although groups have read its records. */
import { nameOf } from '../../../client/place.ts'
import { InvalidArgumentError } from '../../../base/errors.ts'
import { namesText } from '../../../internal-topics/placement/notes.ts'
import type { JournalEntry } from './journal.ts'
import type { RestoredOffset } from './result.ts'
import { isIncomplete, type TopicPlan } from './topic-plan.ts'

/** The first records to send to a partition were there before, at these offsets. */
interface EarlierCopy {
  readonly startOffset: bigint
  readonly endOffset: bigint
  /** Where they begin this time. */
  readonly baseOffset: bigint
  readonly isGuess: boolean
}

/** What the journal needs to know the records of this restore again. */
export function sentRecords({
  source,
  partitions,
}: TopicPlan): Pick<JournalEntry, 'source' | 'partitions'> {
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
 * Throws InvalidArgumentError if this restore would put a group before records that it has read after an earlier one. Other groups, and
 * those of the original topic, get only the plan's note, because test suites empty and fill a topic in just that way.
 * @param offsets where this restore puts groups
 */
export function refuseRedelivery(
  topics: readonly TopicPlan[],
  offsets: readonly RestoredOffset[],
): void {
  const copies = new Map(topics.filter(({ target }) => !target.isOriginal).flatMap(earlierCopies))
  const affected = offsets.flatMap(({ groupId, topic, partition, offset, offsetBefore }) => {
    const copy = copies.get(nameOf({ topic, partition }))
    if (copy === undefined || offsetBefore === null) return []
    const { startOffset, endOffset, baseOffset, isGuess } = copy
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
  const { earlier, name: topic } = target
  // Without a journal, the sign is that every partition has had exactly as many records as the source.
  const isGuess =
    earlier === undefined &&
    partitions.every(
      ({ baseOffset, recordsBefore, records }) => Number(baseOffset) + recordsBefore === records,
    )
  const sent = new Map(
    earlier?.source === sentRecords(plan).source
      ? earlier.partitions.map((each) => [each.partition, each])
      : [],
  )
  return partitions
    .filter(isIncomplete)
    .flatMap(({ partition, baseOffset, log }): [string, EarlierCopy][] => {
      const name = nameOf({ topic, partition })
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
