import { parsePartitionFolder } from '../storage/index.ts'

/** What a cluster's metadata says of its topics. */
export interface KnownTopics {
  readonly byName: ReadonlyMap<string, unknown>
  readonly byId: ReadonlyMap<string, { readonly name: string }>
}

/**
 * The name that a partition directory should have, if the metadata has its topic id for another topic than its name says. Undefined if the name
 * is right, or that of no topic: a copy under a new name can become one.
 */
export function rightFolderName(
  name: string,
  topicId: string | undefined,
  { byName, byId }: KnownTopics,
): string | undefined {
  const topic = parsePartitionFolder(name)?.topic ?? ''
  const owner = topicId === undefined ? undefined : byId.get(topicId)?.name
  const isOther = owner !== undefined && owner !== topic && byName.has(topic)
  return isOther ? owner + name.slice(topic.length) : undefined
}
