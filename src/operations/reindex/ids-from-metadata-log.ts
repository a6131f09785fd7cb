/**
 * Derives the ids of a node from the KRaft metadata log, so that the `reindex` command can rebuild
 * a lost `meta.properties` (operations/reindex/meta-properties.ts).
 */
import { join } from 'node:path'
import { randomUuid } from '../../base/bytes/uuid.ts'
import { readDamagedMetadata } from '../../kafka/internal-topics/metadata/damaged-log.ts'
import { METADATA_DIR_NAME } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import type { MetadataState } from '../../kafka/internal-topics/metadata/metadata-state.ts'
import { diskFileSystem, parsePartitionDir } from '../../storage/index.ts'
import { loadMetadata, nodesIn } from '../../sources/start-checks/metadata-log.ts'
import type { IdentityInLog } from './meta-properties.ts'

/**
 * Returns the ids that the metadata log implies for a log directory, or undefined if no metadata
 * log can be read. The log does not hold the cluster id, so a new one is generated if the cluster
 * has only one node with one log directory.
 *
 * @param otherLogDirs other log directories of the node, one of which may hold the metadata log
 */
export function identityFromLog(
  logDir: string,
  otherLogDirs: readonly string[] = [],
): IdentityInLog | undefined {
  const hasMetadataLog = (dir: string): boolean =>
    diskFileSystem.exists(join(dir, METADATA_DIR_NAME))
  const log = [logDir, ...otherLogDirs].find(hasMetadataLog) ?? logDir
  const { state: loaded, voters = [], failure } = loadMetadata(diskFileSystem, log) ?? {}
  const state = failure === undefined ? loaded : readDamagedMetadata(diskFileSystem, log)
  if (state === undefined || state.changes === 0) return undefined
  const nodes = nodesIn({ voters, state })
  const nodeId = nodes.length === 1 ? nodes[0] : undefined
  const isAlone = nodeId !== undefined && logDirsOf(state, nodeId).length <= 1
  return {
    nodeId,
    clusterId: isAlone ? randomUuid() : undefined,
    directoryOf: (node) => directoryOf(state, node, logDir),
  }
}

function logDirsOf(state: MetadataState, nodeId: number): readonly string[] {
  return state.brokers.get(nodeId)?.logDirs ?? []
}

/**
 * Returns the `directory.id` that the metadata log assigns to the partitions in `logDir`. It falls
 * back to the node's only directory, because a new node has no partitions yet.
 */
function directoryOf(state: MetadataState, nodeId: number, logDir: string): string | undefined {
  const directories = logDirsOf(state, nodeId)
  const topics = new Map(Array.from(state.topics.values(), (topic) => [topic.name, topic]))
  const assignedDirectoryIds = diskFileSystem.list(logDir).flatMap((name) => {
    const { topic = '', partition = 0 } = parsePartitionDir(name) ?? {}
    const known = topics.get(topic)?.partitions.get(partition)
    return known?.directories[known.replicas.indexOf(nodeId)] ?? []
  })
  const [only] = directories.length === 1 ? directories : []
  return assignedDirectoryIds.find((id) => directories.includes(id)) ?? only
}

/**
 * Returns the ids of the nodes that the metadata log in `logDir` knows. The list is empty if no
 * metadata log can be read there.
 */
export function nodesFromLog(logDir: string): readonly number[] {
  const metadata = loadMetadata(diskFileSystem, logDir)
  return metadata === undefined ? [] : nodesIn(metadata)
}
