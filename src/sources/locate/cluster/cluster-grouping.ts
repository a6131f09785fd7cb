/**
 * Recognizes which of the log directories that a command names belong to the same cluster, so that
 * each partition can be read from one replica only.
 */
import { join } from 'node:path'
import {
  METADATA_DIR_NAME,
  METADATA_TOPIC,
} from '../../../kafka/internal-topics/metadata/metadata-log.ts'
import { bestEffort, ifIntact } from '../../../base/machine-failure.ts'
import { logDirectoryAt } from '../../../kafka/internal-topics/placement/node-log-dirs.ts'
import { nodeLookup } from '../../../kafka/internal-topics/placement/node-layout.ts'
import { type FileSystem, logFileName, segmentBases, topicIdIn } from '../../../storage/index.ts'
import { uncheckedHeaders } from '../../scan/unchecked-headers.ts'
import { VolumeError } from '../nested-log-dirs.ts'
import {
  currentPartitions,
  type LogDirPath,
  type PartitionPath,
  type ResolvedPath,
  resolvePath,
} from '../resolve-path.ts'
import {
  QUORUM_STATE_NAME,
  readQuorumState,
} from '../../../kafka/internal-topics/metadata/quorum-state.ts'

/**
 * Groups the log directories among the paths by cluster, and returns only the groups that have
 * several nodes. A log directory may name no cluster id, because its `meta.properties` is lost or
 * was written by an old Kafka. It then joins the cluster with which it shares a topic, unless it
 * shares topics with several clusters.
 */
export function groupByCluster(
  paths: readonly ResolvedPath[],
  fs: FileSystem,
): readonly (readonly LogDirPath[])[] {
  const all = paths.filter((found) => found.kind === 'data-root')
  const logDirs = [...new Map(all.map((logDir) => [logDir.dir, logDir])).values()]
  if (logDirs.length < 2 || !areOfSeveralNodes(logDirs)) return []
  const byId = byClusterId(logDirs, fs)
  const withoutId = byId.get(undefined) ?? []
  let groups = [...byId].flatMap(([id, group]) => (id === undefined ? [] : [[...group]]))
  const fingerprints = new Map(
    withoutId.length === 0 ? [] : logDirs.map((logDir) => [logDir, fingerprintsOf(logDir)]),
  )
  for (const logDir of withoutId) {
    const own = new Set(fingerprints.get(logDir))
    const related = groups.filter((group) =>
      group.some((other) => fingerprints.get(other)?.some((fingerprint) => own.has(fingerprint))),
    )
    const withId = related.filter((group) => group.some((other) => !withoutId.includes(other)))
    if (withId.length > 1) continue
    groups = [...groups.filter((group) => !related.includes(group)), [...related.flat(), logDir]]
  }
  return groups.filter(areOfSeveralNodes)
}

/**
 * Groups log directories by cluster id. Container images give many clusters the same id, so an id
 * is treated as unknown if two of its directories have no KRaft voter in common.
 */
function byClusterId(
  logDirs: readonly LogDirPath[],
  fs: FileSystem,
): ReadonlyMap<string | undefined, readonly LogDirPath[]> {
  const idOf = ({ dir }: LogDirPath): string | undefined => logDirectoryAt(fs, dir).meta?.clusterId
  const ambiguous = [...Map.groupBy(logDirs, idOf).values()].flatMap((group) => {
    const quorums = group
      .map(({ dir }) => join(dir, METADATA_DIR_NAME, QUORUM_STATE_NAME))
      .map((path) => ifIntact(() => readQuorumState(fs, path))?.voters ?? [])
      .filter((voters) => voters.length > 0)
    return quorums.some((a) => quorums.some((b) => !a.some((id) => b.includes(id)))) ? group : []
  })
  return Map.groupBy(logDirs, (logDir) => (ambiguous.includes(logDir) ? undefined : idOf(logDir)))
}

function areOfSeveralNodes(logDirs: readonly LogDirPath[]): boolean {
  return new Set(logDirs.flatMap(({ node }) => node.nodeId ?? [])).size > 1
}

/**
 * Returns values that only the log directories of one cluster have in common: topic ids, or the
 * checksums of batches for a Kafka without topic ids. Unreadable partitions are skipped, because
 * any shared value is enough.
 */
function fingerprintsOf(logDir: LogDirPath): readonly string[] {
  return currentPartitions(logDir)
    .filter(({ topic }) => topic !== METADATA_TOPIC)
    .flatMap((each) => bestEffort(() => topicIdIn(each.fs, each.dir) ?? firstBatchesOf(each)) ?? [])
}

function firstBatchesOf({ fs, dir, name }: PartitionPath): readonly string[] {
  return segmentBases(fs, dir).flatMap((base) => {
    for (const { crc } of uncheckedHeaders(fs, join(dir, logFileName(base))))
      return `${name} ${base} ${crc}`
    return []
  })
}

/**
 * Resolves each path with {@link resolvePath}. A directory that has log directories further down is
 * replaced by them if they all belong to one cluster, and the paths include several nodes of that
 * cluster. Throws NotAPartitionError.
 */
export function resolvePaths(
  paths: readonly string[],
  fs: FileSystem,
  resolveOne = resolvePath,
): readonly ResolvedPath[] {
  const nodes = nodeLookup(fs)
  const volumes = new Map<VolumeError, readonly ResolvedPath[]>()
  const all = paths.flatMap((path) => {
    try {
      return resolveOne(path, fs, nodes)
    } catch (error) {
      if (!(error instanceof VolumeError)) throw error
      const below = ifIntact(() => error.below.map((each) => resolvePath(each, fs, nodes)))
      if (below === undefined) throw error
      volumes.set(error, below)
      return below
    }
  })
  const clusters = volumes.size === 0 ? [] : groupByCluster(all, fs)
  for (const [error, below] of volumes) {
    const hasAll = (logDirs: readonly LogDirPath[]): boolean =>
      below.every((found) => found.kind !== 'file' && logDirs.some(({ dir }) => dir === found.dir))
    if (!clusters.some(hasAll)) throw error
  }
  return all
}
