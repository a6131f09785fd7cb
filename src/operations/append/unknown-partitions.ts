import { basename } from 'node:path'
import { METADATA_TOPIC } from '../../internal-topics/metadata/log.ts'
import type { NodeLayout } from '../../internal-topics/placement/node-layout.ts'
import { diskFileSystem, parsePartitionFolder } from '../../storage/index.ts'
import { nodeAround } from '../../sources/locate/resolve-path.ts'

/**
 * A note on partition directories of one log directory that its metadata log does not know, because a broker does not serve them;
 * undefined if there are none, or if the root has no metadata log.
 */
export function unknownPartitionsNote(
  dirs: readonly string[],
  node: NodeLayout | undefined = dirs[0] === undefined
    ? undefined
    : nodeAround(diskFileSystem, dirs[0]),
): string | undefined {
  const topics = node?.metadata.found?.image.topics
  if (topics === undefined) return undefined
  const unknown = dirs.filter((dir) => {
    const { topic = METADATA_TOPIC, partition = 0 } = parsePartitionFolder(basename(dir)) ?? {}
    return topic !== METADATA_TOPIC && topics.get(topic)?.partitions[partition] === undefined
  })
  if (unknown.length === 0) return undefined
  const names = unknown.map((dir) => basename(dir)).join(', ')
  return `the metadata log does not list ${names}, so a broker would rename that as a stray: append outside the log directory, and then add the partition with "kafkats adopt"`
}
