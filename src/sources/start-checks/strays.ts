import { join } from 'node:path'
import { partitionFoldersIn } from '../../internal-topics/placement/directories.ts'
import {
  type FileSystem,
  isCheckpointedFolder,
  parsePartitionFolder,
  topicIdIn,
} from '../../storage/index.ts'
import { namedIds } from './data-root.ts'
import { loadMetadata, metadataCure } from './metadata-log.ts'
import { mayLackTopics } from './newer-kafka.ts'

/**
 * Returns a warning if a log directory has partitions that its metadata log does not list, which a
 * broker would rename to `-stray`. Returns undefined if it has none, or if the metadata cannot
 * decide that. Partitions of a deleted topic do not count, because the broker may have been killed
 * before it removed them.
 */
export function strayProblem(
  fs: FileSystem,
  root: string,
): { readonly message: string; readonly hint: string } | undefined {
  const metadata = loadMetadata(fs, root)
  if (metadata === undefined || metadata.failure !== undefined) return undefined
  if (mayLackTopics(metadata)) return undefined
  const { topics, voters, state } = metadata
  const strays = partitionFoldersIn(fs, root).filter((name) => {
    const { topic = '', partition = 0 } = parsePartitionFolder(name) ?? {}
    if (!isCheckpointedFolder(name) || topics.get(topic)?.partitions.has(partition) === true)
      return false
    return !state.removedTopics.has(topicIdIn(fs, join(root, name)) ?? '')
  })
  if (strays.length === 0) return undefined
  const [only, ...others] = strays
  const which = others.length === 0 ? only : `${strays.length} partitions`
  return {
    message: `a broker will rename ${which} of ${root} as strays, because the metadata log does not list them`,
    hint: metadataCure(fs, root, voters, namedIds(fs, root).nodeId),
  }
}
