import { shellQuoted } from '../../../base/text/shell-quoted.ts'
import type { AbsentPartition, NodeLayout, PartitionLocation } from './node-layout.ts'
import { remoteOffsetsOf, type Tiering } from './tiering.ts'
import { basename } from 'node:path'
import { partitionDirName, type TopicPartition } from '../../../storage/index.ts'
import { byTopicAndNumber } from '../internal-topics.ts'

/**
 * Words the notes in which commands and the broker tell the user what a log directory does not
 * hold: partitions that are elsewhere or missing, and offsets in remote storage.
 */

const MAX_NAMED = 8

/**
 * Joins names as in `orders-1, orders-3 and prices-0`. A long list is cut to its first names and
 * the number of the rest.
 * @param count the length of the whole list, if `names` is only its beginning
 */
export function namesText(names: readonly string[], count = names.length): string {
  const more = count - MAX_NAMED
  const listed = more > 1 ? [...names.slice(0, MAX_NAMED), `${more} more`] : names
  return listed.length < 2
    ? listed.join('')
    : `${listed.slice(0, -1).join(', ')} and ${listed.at(-1)}`
}

/** Words the location of an absent partition, to follow "is" or "are". */
export function locationText(location: PartitionLocation): string {
  switch (location.kind) {
    case 'other-directory':
      return location.path === undefined
        ? 'in another log directory of this node'
        : `in ${shellQuoted(location.path)}, another log directory of this node`
    case 'other-brokers':
      return 'on other brokers'
    case 'missing':
      return location.isReplaced
        ? 'missing, because a log directory of this node was replaced'
        : 'missing here'
  }
}

/** Returns one sentence for each location of absent partitions. */
export function absenceNotes(absent: readonly AbsentPartition[]): readonly string[] {
  const byPlace = new Map<string, string[]>()
  for (const { name, location } of absent) {
    const place = locationText(location)
    const names = byPlace.get(place) ?? []
    names.push(name)
    byPlace.set(place, names)
  }
  return Array.from(byPlace, ([place, names]) => {
    const are = names.length === 1 ? 'is' : 'are'
    return `according to the metadata log, ${namesText(names)} ${are} ${place}`
  })
}

/**
 * Returns a sentence on the partitions that the gaps in these partitions' numbers imply, or none if
 * there is no gap. Kafka numbers a topic's partitions from 0.
 */
export function gapNotes(partitions: readonly TopicPartition[]): readonly string[] {
  const names: string[] = []
  let count = 0
  let previous: TopicPartition | undefined
  for (const each of partitions.toSorted(byTopicAndNumber)) {
    const first = previous?.topic === each.topic ? previous.partition + 1 : 0
    count += Math.max(0, each.partition - first)
    for (let n = first; n < each.partition && names.length <= MAX_NAMED; n++)
      names.push(partitionDirName(each.topic, n))
    previous = each
  }
  if (count === 0) return []
  const [are, them] = count === 1 ? ['is', 'it'] : ['are', 'them']
  return [
    `the partition numbers show that at least ${namesText(names, count)} ${are} not here; other brokers or log directories may have ${them}`,
  ]
}

/** Returns a sentence on the stray partitions of a node, or none if it has none. */
function strayNotes(node: NodeLayout): readonly string[] {
  const names = node.strayPartitions()
  if (names.length === 0) return []
  const [are, them] = names.length === 1 ? ['is', 'it'] : ['are', 'them']
  return [
    `${namesText(names)} ${are} stray: the metadata log does not place ${them} on this node, so Kafka does not serve ${them}`,
  ]
}

/** Returns a text such as `offsets 0 to 439 of orders-0 are only in remote storage`. */
export function remoteOffsetsText(name: string, tiering: Tiering): string {
  const { logStartOffset: first, localLogStartOffset, isCertain } = tiering
  const last = localLogStartOffset - 1n
  const [offsets, are] =
    first === last ? [`offset ${first}`, 'is'] : [`offsets ${first} to ${last}`, 'are']
  return `${offsets} of ${name} ${are} ${isCertain ? '' : 'probably '}only in remote storage`
}

/** The hint that says how to get the records that are only in remote storage. */
export const REMOTE_HINT = '--remote LOCATION reads the remote records from their bucket'

/**
 * Returns the sentences on what a node's named log directories lack, and on what they hold that
 * Kafka does not serve.
 */
export function placementNotes(node: NodeLayout): readonly string[] {
  return [
    ...absenceNotes(node.absentPartitions()),
    ...gapNotes(node.partitionsWithoutMetadata()),
    ...strayNotes(node),
  ]
}

/**
 * Returns one sentence on the offsets of these partitions that are only in remote storage, or none
 * if there are no such offsets.
 * @param outcome what the command does with those records, such as `are left out`
 */
export function remoteNotes(
  partitions: readonly { readonly node: NodeLayout | undefined; readonly dir: string }[],
  outcome: string,
): readonly string[] {
  const [first, ...others] = partitions.flatMap(({ node, dir }) => {
    const tiering = remoteOffsetsOf(node, dir)
    return tiering === undefined ? [] : [{ name: basename(dir), tiering }]
  })
  if (first === undefined) return []
  const names = namesText(others.map(({ name }) => name))
  const more = others.length === 0 ? '' : `, and so are the oldest offsets of ${names}`
  return [`${remoteOffsetsText(first.name, first.tiering)}${more}; those records ${outcome}`]
}
