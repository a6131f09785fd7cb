import { join } from 'node:path'
import { partitionDirsIn } from '../../kafka/internal-topics/placement/node-log-dirs.ts'
import {
  type FileSystem,
  isCheckpointedDir,
  parsePartitionDir,
  topicIdIn,
} from '../../storage/index.ts'
import { readableIdsOf } from './log-dir-checks.ts'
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
  logDir: string,
): { readonly message: string; readonly hint: string } | undefined {
  const metadata = loadMetadata(fs, logDir)
  if (metadata === undefined || metadata.failure !== undefined) return undefined
  if (mayLackTopics(metadata)) return undefined
  const { topics, voters, state } = metadata
  const strays = partitionDirsIn(fs, logDir).filter((name) => {
    const { topic = '', partition = 0 } = parsePartitionDir(name) ?? {}
    if (!isCheckpointedDir(name) || topics.get(topic)?.partitions.has(partition) === true)
      return false
    return !state.removedTopics.has(topicIdIn(fs, join(logDir, name)) ?? '')
  })
  if (strays.length === 0) return undefined
  const [only, ...others] = strays
  const which = others.length === 0 ? only : `${strays.length} partitions`
  return {
    message: `a broker will rename ${which} of ${logDir} as strays, because the metadata log does not list them`,
    hint: metadataCure(fs, logDir, voters, readableIdsOf(fs, logDir).nodeId),
  }
}
