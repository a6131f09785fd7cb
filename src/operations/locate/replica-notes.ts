import { dirname } from 'node:path'
import { groupBy } from '../../collections/group-by.ts'
import { METADATA_TOPIC } from '../../internal-topics/metadata/log.ts'
import type { NodeLayout } from '../../internal-topics/placement/node-layout.ts'
import { namesText } from '../../internal-topics/placement/notes.ts'
import type { PartitionReplicas, Replica } from './replicas.ts'
import type { PartitionPath } from './resolve-path.ts'

/** Says which replicas were chosen, and what the choice leaves out. */
export function choiceNotes(all: readonly PartitionReplicas[], node: NodeLayout): string[] {
  const among = (fits: (each: Replica, best: Replica) => boolean): Replica[] =>
    all.flatMap(({ replicas, best }) =>
      replicas.filter((each) => best !== undefined && !each.isOfOtherTopic && fits(each, best)),
    )
  const isUnknown = ({ path: { topic }, topicId }: Replica): boolean => {
    if (topic === METADATA_TOPIC || node.metadata.found === undefined) return false
    const known = node.topic(topic)?.topicId
    return known === undefined || (topicId ?? known) !== known
  }
  return [
    ...chosenNote(all),
    ...noteOn(
      all.flatMap(({ replicas }) => replicas.filter((each) => each.isOfOtherTopic)),
      (names) => `another topic of the same name, with another id, is left out: ${names}`,
    ),
    ...noteOn(
      among((each, best) => each === best && isUnknown(each)),
      (names) =>
        `the newest metadata does not have the topic of ${names}, which was probably deleted; its records are taken all the same`,
    ),
    ...noteOn(
      among((each, best) => each.logEndOffset > best.logEndOffset),
      (names) =>
        `a longer log that ends in an older leader epoch is left out: ${names}; "kafkats diff" of the same directories shows where it diverged`,
    ),
    ...noteOn(
      among((each, best) => each.logStartOffset < best.logStartOffset),
      (names) =>
        `offsets below the start of the chosen replica are left out, and are still in ${names}`,
    ),
    ...noteOn(
      among((each, best) => each !== best && each.end === 'damaged'),
      (names) =>
        `the end of ${names} is damaged or cannot be read, so another replica is taken; "kafkats verify" shows the damage`,
    ),
    ...noteOn(
      among(
        ({ formerEndOffset: former, logEndOffset }, best) =>
          former > logEndOffset && former > best.logEndOffset,
      ),
      (names) =>
        `the last records may be lost: the checkpoints of ${names} lie beyond the end of the chosen replica`,
    ),
  ]
}

function chosenNote(all: readonly PartitionReplicas[]): string[] {
  const chosen = all.flatMap(({ replicas, best }) => (replicas.length > 1 && best?.path) || [])
  const parts = Array.from(
    groupBy(chosen, ({ shown }) => dirname(shown)),
    ([root, paths]) => `${namesText(paths.map(({ name }) => name))} from ${root}`,
  )
  return parts.length === 0
    ? []
    : [`the best replica of each partition is taken: ${parts.join('; ')}`]
}

function noteOn(replicas: readonly Replica[], text: (names: string) => string): string[] {
  return replicas.length === 0 ? [] : [text(namesText(replicas.map(({ path }) => path.shown)))]
}

/** Says which partitions come more than once, from log directories among which no replica is chosen. */
export function repeatNotes(partitions: readonly PartitionPath[]): string[] {
  const names = [...groupBy(partitions, ({ name }) => name)]
    .filter(([, same]) => same.length > 1)
    .map(([name]) => name)
  if (names.length === 0) return []
  return [
    `each copy of ${namesText(names)} is taken, because the log directories are not those of different nodes of one cluster`,
  ]
}
