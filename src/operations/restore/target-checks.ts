/**
 * The final checks and warnings of a restore's plan, about the records that the topics in the
 * cluster already have.
 */
import { namesText } from '../../kafka/internal-topics/placement/notes.ts'
import { joinedNotes } from './topic-notes.ts'
import { isIncomplete, type TopicPlan } from './topic-plan.ts'

/**
 * Throws InvalidArgumentError for a topic that would not end up with each record of the source
 * exactly once, although the records that it has equal the source's as far as they go.
 * @param endsAtTime whether the topics are to be restored to their state at a given time
 */
export function refuseUnfit(topics: readonly TopicPlan[], endsAtTime: boolean): void {
  const isRepeated = topics.some(hasRestoredRecords)
  for (const topic of topics) {
    const { target, partitions } = topic
    // A topic without records in the source cannot show an earlier restore, so the other topics
    // decide.
    const wasRestoredBefore = partitions.some(({ records }) => records > 0)
      ? hasRestoredRecords(topic)
      : isRepeated
    // A topic that is fully restored may have later records, because applications write to it
    // afterwards.
    const mayBeLonger = wasRestoredBefore && !endsAtTime && !partitions.some(isIncomplete)
    for (const {
      partition,
      baseOffset,
      records,
      recordsBefore,
      equal,
      hasLaterRecords,
      log,
    } of partitions) {
      const name = `${target.name}-${partition}`
      // The cluster has records after those of the source, although the restore is not known to be
      // complete or is to end at a time.
      if (hasLaterRecords && !mayBeLonger)
        throw target.otherRecordsError(partition, baseOffset + BigInt(records))
      // Offsets in the cluster have no record, and compaction does not explain that.
      if (equal < recordsBefore && !target.isCompacted) {
        throw target.unfitError(
          `${name} has lost ${recordsBefore - equal} of its records, which cannot be put between the others`,
        )
      }
      if (
        target.isOriginal &&
        recordsBefore > 0 &&
        log.recordsBelow(baseOffset) > 0 &&
        log.endOffset > baseOffset
      ) {
        throw target.unfitError(
          `the source has copied the restored records of ${name} too, from offset ${baseOffset} on`,
        )
      }
    }
  }
}

function hasRestoredRecords({ partitions }: TopicPlan): boolean {
  return partitions.some(({ equal }) => equal > 0)
}

/**
 * Returns warnings about results of the plan that an operator may not expect, each with one
 * sentence for all topics that it concerns.
 */
export function targetNotes(topics: readonly TopicPlan[]): string[] {
  const note = (
    applies: (topic: TopicPlan) => boolean,
    text: (names: string) => string,
  ): string[] => {
    const names = topics.filter(applies).map(({ target }) => target.name)
    return names.length === 0 ? [] : [text(namesText(names))]
  }
  return [
    ...joinedNotes(topics.map(({ target, configs }) => [target.name, configs.notes])),
    ...note(
      ({ target }) => target.hasOneReplicaByDefault,
      (names) =>
        `the cluster's default gives only one replica to ${names}; --replication-factor sets more`,
    ),
    ...note(
      ({ partitions }) => partitions.some(({ hasLaterRecords }) => hasLaterRecords),
      (names) => `the cluster has later records than the source in ${names}`,
    ),
    ...note(
      ({ partitions }) => partitions.some(({ equal, recordsBefore }) => equal < recordsBefore),
      (names) =>
        `compaction has removed records of the source from ${names}; --rename with --config cleanup.policy=delete restores them all`,
    ),
    ...note(
      ({ partitions }) => partitions.some((each) => each.baseOffset > 0n && isIncomplete(each)),
      (names) =>
        `the cluster has deleted earlier records of ${names}. The restored ones count as new: groups continue where they stood in the source, so that they may get records a second time, and a mirror copies them again`,
    ),
  ]
}
