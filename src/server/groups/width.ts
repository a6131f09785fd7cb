import type { MetadataImage } from '../../internal-topics/metadata/image.ts'
import type { Group } from './table.ts'

/** About 200 topics, or a thousand partitions. */
const WIDE_BYTES = 128 * 1024
const WIDE_PARTITIONS = 1000
/** A member or a topic takes as long as so many partitions. */
const WEIGHT = 4

/**
 * Whether a short request for a group may take long: it has many members, topics or partitions, or its next targets would.
 * @param added topics that the request names
 */
export function isLargeGroup(
  group: Group | undefined,
  added: readonly string[],
  { topics }: MetadataImage,
): boolean {
  if ((group?.protocolBytes ?? 0) > WIDE_BYTES) return true
  const lists: Iterable<string>[] = [added]
  if (group?.type === 'consumer') {
    lists.push(group.topicNames.keys())
    for (const matched of group.patterns.values()) lists.push(matched.topics)
  }
  let left = WIDE_PARTITIONS - WEIGHT * (group?.members.size ?? 0)
  for (const names of lists) {
    for (const name of names) {
      left -= WEIGHT + (topics.get(name)?.partitions.length ?? 0)
      if (left < 0) return true
    }
  }
  return left < 0
}
