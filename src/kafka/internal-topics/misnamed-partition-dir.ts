import { parsePartitionDir } from '../../storage/index.ts'

/** The topics in a cluster's metadata, by name and by topic id. */
export interface KnownTopics {
  readonly byName: ReadonlyMap<string, unknown>
  readonly byId: ReadonlyMap<string, { readonly name: string }>
}

/**
 * Detects a partition directory that carries the name of the wrong topic, and returns the name that
 * it should have. That is the case if its name and its topic id belong to two different topics of
 * the metadata.
 *
 * Returns undefined if the name is right, or if the metadata lacks the topic id or the named topic.
 * A copy under an unused name is not misnamed, because it can become a new topic.
 * @param name the directory's name, such as `orders-0`
 * @param topicId the id in the directory's `partition.metadata`
 */
export function correctedDirName(
  name: string,
  topicId: string | undefined,
  { byName, byId }: KnownTopics,
): string | undefined {
  const topic = parsePartitionDir(name)?.topic ?? ''
  const owner = topicId === undefined ? undefined : byId.get(topicId)?.name
  const isMisnamed = owner !== undefined && owner !== topic && byName.has(topic)
  return isMisnamed ? owner + name.slice(topic.length) : undefined
}
