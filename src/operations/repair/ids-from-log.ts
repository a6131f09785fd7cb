import { join } from 'node:path'
import { randomUuid } from '../../base/bytes/uuid.ts'
import { readDamagedMetadata } from '../../internal-topics/metadata/damaged-log.ts'
import { METADATA_FOLDER } from '../../internal-topics/metadata/log.ts'
import type { MetadataState } from '../../internal-topics/metadata/state.ts'
import { diskFileSystem, parsePartitionFolder } from '../../storage/index.ts'
import { loadMetadata, nodesIn } from '../../sources/start-checks/metadata-log.ts'
import type { IdentityInLog } from './identity.ts'

/**
 * What the metadata log says of the node of a log directory; undefined if there is none that can be read.
 *
 * @param beside other log directories of the node, of which one may have the metadata log
 */
export function identityFromLog(
  root: string,
  beside: readonly string[] = [],
): IdentityInLog | undefined {
  const isThere = (dir: string): boolean => diskFileSystem.exists(join(dir, METADATA_FOLDER))
  const log = [root, ...beside].find(isThere) ?? root
  const { state: loaded, voters = [], failure } = loadMetadata(diskFileSystem, log) ?? {}
  const state = failure === undefined ? loaded : readDamagedMetadata(diskFileSystem, log)
  if (state === undefined || state.changes === 0) return undefined
  const nodes = nodesIn({ voters, state })
  const nodeId = nodes.length === 1 ? nodes[0] : undefined
  const isAlone = nodeId !== undefined && logDirsOf(state, nodeId).length <= 1
  return {
    nodeId,
    clusterId: isAlone ? randomUuid() : undefined,
    directoryOf: (node) => directoryOf(state, node, root),
  }
}

function logDirsOf(state: MetadataState, nodeId: number): readonly string[] {
  return state.brokers.get(nodeId)?.logDirs ?? []
}

/** The log directory of a node in which the log has the partitions of a log directory. A new node has none in its only one. */
function directoryOf(state: MetadataState, nodeId: number, root: string): string | undefined {
  const directories = logDirsOf(state, nodeId)
  const topics = new Map(Array.from(state.topics.values(), (topic) => [topic.name, topic]))
  const placed = diskFileSystem.list(root).flatMap((name) => {
    const { topic = '', partition = 0 } = parsePartitionFolder(name) ?? {}
    const known = topics.get(topic)?.partitions.get(partition)
    return known?.directories[known.replicas.indexOf(nodeId)] ?? []
  })
  const [only] = directories.length === 1 ? directories : []
  return placed.find((id) => directories.includes(id)) ?? only
}

/** The nodes that the metadata log of a log directory knows; none if no such log can be read. */
export function nodesFromLog(root: string): readonly number[] {
  const metadata = loadMetadata(diskFileSystem, root)
  return metadata === undefined ? [] : nodesIn(metadata)
}
