import { partitionFoldersIn } from '../../internal-topics/placement/directories.ts'
import { type FileSystem, isCheckpointedFolder, parsePartitionFolder } from '../../storage/index.ts'
import { namedIds } from './data-root.ts'
import { loadMetadata, metadataCure } from './metadata-log.ts'
import { mayLackTopics } from './newer-kafka.ts'

/** What a broker does with partitions that the metadata log of a log directory does not have; undefined if it has all. */
export function strayProblem(fs: FileSystem, root: string): string | undefined {
  const metadata = loadMetadata(fs, root)
  if (metadata === undefined || metadata.failure !== undefined) return undefined
  if (mayLackTopics(metadata)) return undefined
  const { topics, voters } = metadata
  const strays = partitionFoldersIn(fs, root).filter((name) => {
    const { topic = '', partition = 0 } = parsePartitionFolder(name) ?? {}
    return isCheckpointedFolder(name) && topics.get(topic)?.partitions.has(partition) !== true
  })
  if (strays.length === 0) return undefined
  const [only, ...others] = strays
  const which = others.length === 0 ? only : `${strays.length} partitions`
  const cure = metadataCure(fs, root, voters, namedIds(fs, root).nodeId)
  return `a broker will rename ${which} of ${root} as strays, because the metadata log does not list them; ${cure}`
}
