/**
 * Words the notes that a command prints when it reads the log directories of a cluster and takes
 * only the best replica of each partition (sources/locate/cluster/replicas.ts). A replica's
 * `keptStartOffset` is its log start offset after the deletions of records that other replicas
 * show.
 */
import { dirname } from 'node:path'
import { METADATA_TOPIC } from '../../../kafka/internal-topics/metadata/metadata-log.ts'
import type { ClusterLayout } from '../../../kafka/internal-topics/placement/cluster-layout.ts'
import { bestEffort } from '../../../base/machine-failure.ts'
import { namesText } from '../../../kafka/internal-topics/placement/notes.ts'
import { topicIdIn } from '../../../storage/index.ts'
import {
  haveSameEnd,
  lacksOffsets,
  type PartitionReplicas,
  type RankedReplica,
} from './replicas.ts'
import type { PartitionPath, ResolvedPath } from '../resolve-path.ts'
import { shellQuoted } from '../../../base/text/shell-quoted.ts'
import { repairCommand } from '../../hints.ts'

/** Words the notes on which replicas were chosen, and on the records that the choice leaves out. */
export function choiceNotes(all: readonly PartitionReplicas[], node: ClusterLayout): string[] {
  const among = (fits: (each: RankedReplica, best: RankedReplica) => boolean): RankedReplica[] =>
    all.flatMap(({ replicas, best }) =>
      replicas.filter((each) => best !== undefined && !each.isOfOtherTopic && fits(each, best)),
    )
  const isUnknown = ({ path: { topic }, topicId }: RankedReplica): boolean => {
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
          each.logStartOffset > best.keptStartOffset && each.path.topic !== METADATA_TOPIC,
      ),
      (names) =>
        `offsets below the start of ${names} are taken too, although they may have been deleted on purpose`,
    ),
    ...noteOn(
      among((each, best) => each === best && each.keptStartOffset > each.logStartOffset),
      (names) =>
        `the first offsets of ${names} are left out, because other replicas have deleted them`,
    ),
    ...erasureNotes(all, node),
    ...noteOn(
      among((each) => each.isDemoted === true),
      (names) =>
        `offsets are missing from ${names}, so another replica is taken; "kafkats verify" shows them`,
    ),
    ...noteOn(
      among((each, best) => each !== best && each.end === 'damaged'),
      (names) =>
        `the end of ${names} is damaged or cannot be read, so another replica is taken; "kafkats verify" shows the damage`,
    ),
    ...noteOn(
      among(
        ({ expectedEndOffset: expectedEnd, logEndOffset }, best) =>
          expectedEnd > logEndOffset && expectedEnd > best.logEndOffset,
      ),
      (names) =>
        `the last records may be lost: the checkpoints of ${names} lie beyond the end of the chosen replica`,
    ),
  ]
}

/**
 * Warns that records which `kafkats erase` removed on only some nodes may be visible again. Only
 * the sizes of the replicas show that some of them have missed an erasure.
 */
function erasureNotes(all: readonly PartitionReplicas[], node: ClusterLayout): string[] {
  const stale: RankedReplica[] = []
  const smaller: RankedReplica[] = []
  const larger: RankedReplica[] = []
  for (const { topic, replicas, best } of all) {
    if (best === undefined || topic === METADATA_TOPIC) continue
    const inSync = replicas.filter((each) => each.isr === 'in' && !each.isOfOtherTopic)
    const differs = (each: RankedReplica): boolean =>
      !haveSameEnd(each, best) || each.bytes !== best.bytes
    if (best.isr === 'out' && inSync.length > 0 && inSync.every(differs)) stale.push(best)
    else if (node.compactionOf(topic) === undefined) {
      const alike = replicas.filter((each) => spanTheSame(each, best) && each.isDemoted !== true)
      smaller.push(
        ...alike.filter(
          (each) =>
            each.bytes < best.bytes && bestEffort(() => lacksOffsets(each, [best])) !== true,
        ),
      )
      larger.push(...alike.filter(({ bytes }) => bytes > best.bytes))
    }
  }
  return [
    ...noteOn(
      stale,
      (names) =>
        `the in-sync replicas lack records of ${names}, which is taken although it is not in the ISR; ${ERASED_MAY_BE_BACK}`,
    ),
    ...noteOn(
      smaller,
      (names) => `the chosen replica has more bytes than ${names}; ${ERASED_MAY_BE_BACK}`,
    ),
    ...noteOn(
      larger,
      (names) =>
        `a larger replica outside the ISR is left out, and may still have erased records: ${names}`,
    ),
  ]
}

export const ERASED_MAY_BE_BACK = 'records that were not erased on every node may be back'

/** Whether the files of two replicas cover the same offsets, so that their sizes can be compared. */
function spanTheSame(a: RankedReplica, b: RankedReplica): boolean {
  return haveSameEnd(a, b) && a.firstBase === b.firstBase && a.end === 'clean' && b.end === 'clean'
}

export function deletedTopicNotes(leftOut: readonly PartitionReplicas[]): string[] {
  const flag = `--topic ${shellQuoted(leftOut[0]?.topic ?? '')}`
  return noteOn(
    leftOut.flatMap(({ best }) => best ?? []),
    (names) => `a deleted topic is left out unless you name it, as with ${flag}: ${names}`,
  )
}

function chosenNote(all: readonly PartitionReplicas[]): string[] {
  const chosen = all.flatMap(({ replicas, best }) => (replicas.length > 1 && best?.path) || [])
  const parts = Array.from(
    Map.groupBy(chosen, ({ displayPath }) => dirname(displayPath)),
    ([logDir, paths]) => `${namesText(paths.map(({ name }) => name))} from ${logDir}`,
  )
  return parts.length === 0
    ? []
    : [`the best replica of each partition is taken: ${parts.join('; ')}`]
}

/**
 * Words the note on the brokers that have replicas of these partitions, but whose log directories
 * were not named.
 */
function unnamedNote(all: readonly PartitionReplicas[], node: ClusterLayout): string[] {
  const assigned = all.flatMap(
    ({ topic, partition }) => node.topic(topic)?.partitions.get(partition)?.replicas ?? [],
  )
  const ids = [...new Set(assigned)].filter((id) => !node.nodeIds.includes(id))
  if (ids.length === 0) return []
  const brokers = `${ids.length === 1 ? 'broker' : 'brokers'} ${namesText(ids.map(String))}`
  return [`the replicas on ${brokers} are not among these directories, and may have newer records`]
}

function noteOn(replicas: readonly RankedReplica[], text: (names: string) => string): string[] {
  return replicas.length === 0
    ? []
    : [text(namesText(replicas.map(({ path }) => path.displayPath)))]
}

/**
 * Words a hint on how the other replicas can help if the chosen one is damaged. Returns undefined
 * if there are no others.
 * @param isOnDisk whether the replicas can be repaired, which is impossible in a bucket or an
 * archive
 */
export function otherReplicasHint(
  { replicas }: PartitionReplicas,
  isOnDisk: boolean,
): string | undefined {
  const [best, ...others] = replicas.filter((each) => !each.isOfOtherTopic && each.path.hasLog)
  const [next] = others
  if (best === undefined || next === undefined) return undefined
  const instead = `the next best replica is ${shellQuoted(next.path.displayPath)}, which ${haveSameEnd(next, best) ? 'has the same end' : 'is behind'}`
  if (!isOnDisk) return instead
  const from = others.flatMap(({ path }) => ['--from', path.displayPath])
  return `"${repairCommand('recover', best.path.displayPath, ...from)}" repairs it; ${instead}`
}

/**
 * Words a note on the partitions of which several replicas are read, because the user has named at
 * least one of them by its own path.
 */
export function namedReplicaNotes(
  logs: readonly { readonly partition: PartitionPath }[],
  named: readonly ResolvedPath[],
): string[] {
  const byHand = new Set(named.map((each) => (each.kind === 'file' ? each.partition : each).dir))
  const partitions = new Map(logs.map(({ partition }) => [partition.dir, partition]))
  const names = [...Map.groupBy([...partitions.values()], ({ name }) => name)].flatMap(
    ([name, same]) => {
      if (same.length === 1 || !same.some(({ dir }) => byHand.has(dir))) return []
      const ids = new Set(same.flatMap(({ fs, dir }) => topicIdIn(fs, dir) ?? []))
      return ids.size < same.length ? name : []
    },
  )
  if (names.length === 0) return []
  return [
    `each named replica of ${namesText(names)} is taken, so the records that they share come more than once; name only one, or only the brokers' log directories`,
  ]
}

/**
 * Words a note on the partitions that are read more than once, because they are in log directories
 * among which no replica is chosen.
 */
export function repeatNotes(partitions: readonly PartitionPath[]): string[] {
  const names = [...Map.groupBy(partitions, ({ name }) => name)]
    .filter(([, same]) => same.length > 1)
    .map(([name]) => name)
  if (names.length === 0) return []
  return [
    `each copy of ${namesText(names)} is taken, because the log directories are not those of different nodes of one cluster`,
  ]
}
