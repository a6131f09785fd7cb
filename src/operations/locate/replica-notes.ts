import { dirname } from 'node:path'
import { groupBy } from '../../collections/group-by.ts'
import { METADATA_TOPIC } from '../../internal-topics/metadata/log.ts'
import type { ClusterLayout } from '../../internal-topics/placement/cluster-layout.ts'
import { namesText } from '../../internal-topics/placement/notes.ts'
import type { PartitionReplicas, Replica } from './replicas.ts'
import type { PartitionPath } from './resolve-path.ts'
import { shellQuoted } from '../../text/shell-quoted.ts'

/** Says which replicas were chosen, and what the choice leaves out. */
export function choiceNotes(all: readonly PartitionReplicas[], node: ClusterLayout): string[] {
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
    ...unnamedNote(all, node),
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
      among((each, best) => each.logStartOffset < best.logStartOffset && each.bytes > 0),
      (names) =>
        `offsets below the start of the chosen replica are left out, and are still in ${names}`,
    ),
    ...noteOn(
      among(
        (each, best) =>
          each.logStartOffset > best.logStartOffset && each.path.topic !== METADATA_TOPIC,
      ),
      (names) =>
        `offsets below the start of ${names} are taken too, although they may have been deleted on purpose`,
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

function unnamedNote(all: readonly PartitionReplicas[], node: ClusterLayout): string[] {
  const assigned = all.flatMap(
    ({ topic, partition }) => node.topic(topic)?.partitions.get(partition)?.replicas ?? [],
  )
  const ids = [...new Set(assigned)].filter((id) => !node.nodeIds.includes(id))
  if (ids.length === 0) return []
  const brokers = `${ids.length === 1 ? 'broker' : 'brokers'} ${namesText(ids.map(String))}`
  return [`the replicas on ${brokers} are not among these directories, and may have newer records`]
}

function noteOn(replicas: readonly Replica[], text: (names: string) => string): string[] {
  return replicas.length === 0 ? [] : [text(namesText(replicas.map(({ path }) => path.shown)))]
}

/** How the other replicas help if the chosen one is damaged; undefined if there are none. */
export function otherReplicasHint(
  { replicas }: PartitionReplicas,
  isOnDisk: boolean,
): string | undefined {
  const [best, ...others] = replicas.filter((each) => !each.isOfOtherTopic && each.path.hasLog)
  const [next] = others
  if (best === undefined || next === undefined) return undefined
  const isLevel = next.lastEpoch === best.lastEpoch && next.logEndOffset === best.logEndOffset
  const instead = `the next best replica is ${shellQuoted(next.path.shown)}, which ${isLevel ? 'has the same end' : 'is behind'}`
  if (!isOnDisk) return instead
  const words = [best.path.shown, ...others.flatMap(({ path }) => ['--from', path.shown])]
  return `"${['kafkats recover', ...words.map(shellQuoted)].join(' ')}" repairs it; ${instead}`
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
