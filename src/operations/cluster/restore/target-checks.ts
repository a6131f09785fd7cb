import { groupBy } from '../../../collections/group-by.ts'
import { namesText } from '../../../internal-topics/placement/notes.ts'
import { isIncomplete, type TopicPlan } from './topic-plan.ts'

/**
 * Throws InvalidArgumentError for a topic that would not end up with each record of the source once, although the records that it
 * has are equal as far as they go.
 * @param endsAtTime the topics are to be as they were at a time
 */
export function refuseUnfit(topics: readonly TopicPlan[], endsAtTime: boolean): void {
  const isRepeated = topics.some(hasEqual)
  for (const topic of topics) {
    const { target, partitions } = topic
    const isOurs = partitions.some(({ records }) => records > 0) ? hasEqual(topic) : isRepeated
    // Applications write to a topic once it is restored.
    const mayBeLonger = isOurs && !endsAtTime && !partitions.some(isIncomplete)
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
      if (hasLaterRecords && !mayBeLonger)
        throw target.hasOtherRecords(partition, baseOffset + BigInt(records))
      if (equal < recordsBefore && !target.isCompacted) {
        throw target.unfit(
          `${name} has lost ${recordsBefore - equal} of its records, which cannot be put between the others`,
        )
      }
      if (
        target.isOriginal &&
        recordsBefore > 0 &&
        log.recordsBelow(baseOffset) > 0 &&
        log.endOffset > baseOffset
      ) {
        throw target.unfit(
          `the source has copied the restored records of ${name} too, from offset ${baseOffset} on`,
        )
      }
    }
  }
}

function hasEqual({ partitions }: TopicPlan): boolean {
  return partitions.some(({ equal }) => equal > 0)
}

/** What an operator may not expect of the plan, with one sentence for all topics that it concerns. */
export function targetNotes(topics: readonly TopicPlan[]): string[] {
  const note = (
    applies: (topic: TopicPlan) => boolean,
    text: (names: string) => string,
  ): string[] => {
    const names = topics.filter(applies).map(({ target }) => target.name)
    return names.length === 0 ? [] : [text(namesText(names))]
  }
  const changes = topics.flatMap(({ target }) =>
    target.changedConfigs.map((each) => ({ ...each, name: target.name })),
  )
  return [
    ...Array.from(
      groupBy(changes, ({ change }) => change),
      ([change, own]) =>
        `${change} for ${namesText(own.map(({ name }) => name))}, because ${own[0]?.reason}`,
    ),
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
        `the cluster has deleted earlier records of ${names}. The restored ones count as new: groups continue where they stood in the source, and a mirror copies them again`,
    ),
    ...note(
      ({ configs }) => configs.mayExpire,
      (names) =>
        `--config turns retention on for ${names}, which may delete the restored records at once`,
    ),
  ]
}
