/**
 * Gives `recover --from` the cluster's view of the partitions: which partition directories are
 * lost, and which copies are in the ISR.
 */
import { join } from 'node:path'
import { bestEffort } from '../../../base/machine-failure.ts'
import type { ClusterPaths } from '../../../sources/locate/cluster/cluster-paths.ts'
import { type IsrMembership, isrMembership } from '../../../sources/locate/cluster/isr.ts'
import { checkpointedEnd, lostPartitions } from '../../../sources/losses/lost-partitions.ts'
import { replicaExtentOf } from '../../../sources/locate/cluster/replica-extent.ts'
import {
  type PartitionPath,
  partitionPath,
  type ResolvedPath,
} from '../../../sources/locate/resolve-path.ts'
import { isChosen, partitionsAt, Source } from '../../../sources/locate/source.ts'
import { MIRROR_NAME, topicIdIn } from '../../../storage/index.ts'
import { type LostDirectory, needsRebuilding } from './rebuild.ts'

/**
 * The newest metadata among the log directories of the damaged logs (`source`) and of their copies
 * (`from`). It treats them as one cluster, whether the user named whole log directories or single
 * partitions.
 */
export class RefillCluster {
  readonly #source: Source
  readonly #logDirSource: Source

  constructor(source: Source, from: Source) {
    const ofBrokers = from.named
      .flatMap(logDirOf)
      .filter((logDir) => !from.fs.exists(join(logDir, MIRROR_NAME)))
    const logDirs = [...new Set([...source.named.flatMap(logDirOf), ...ofBrokers])]
    this.#source = source
    // Unreadable log directories are left out, because a user may be allowed to read a partition
    // but not to list its log directory.
    this.#logDirSource = new Source(
      from.fs,
      logDirs.filter((logDir) => bestEffort(() => from.fs.list(logDir))),
    )
    const { layouts } = this.#logDirSource
    for (const { logDir = '', node } of [source, from].flatMap(({ named }) =>
      named.flatMap(partitionsAt),
    )) {
      const cluster = layouts.get(logDir)
      if (cluster !== undefined) node?.join(cluster)
    }
  }

  /** Returns the chosen partitions whose directories are gone or emptied, and must be rebuilt. */
  lostDirectories(): LostDirectory[] {
    const source = this.#source
    const lost = new Map(lostPartitions(this.#logDirSource).map((each) => [each.path.dir, each]))
    const present = source.named.flatMap(partitionsAt)
    // The paths are built again, so that they are displayed under the name that the user gave their
    // log directory.
    const gone = source.named
      .filter((found) => found.kind === 'data-root')
      .flatMap(({ dir, displayPath }) =>
        [...lost.values()]
          .filter(({ path }) => path.logDir === dir)
          .map(({ path }) =>
            partitionPath(source.fs, path.dir, join(displayPath, path.name), path.node),
          ),
      )
    return [...new Map([...gone, ...present].map((path) => [path.dir, path])).values()]
      .filter((path) => isChosen(source, path) && needsRebuilding(path))
      .flatMap((path) => {
        // Without a metadata log, the user shows that the partition belongs here by naming or
        // creating its directory.
        const isWanted = path.node?.metadata.found === undefined && checkpointedEnd(path) > 0n
        return lost.has(path.dir) || isWanted ? { ...lost.get(path.dir), path } : []
      })
  }

  /**
   * Returns a function that says whether a copy of the partition is in the ISR. That is unknown for
   * mirrors, and for backups of the target's own node.
   */
  isrAmong(
    target: PartitionPath,
    copies: readonly PartitionPath[],
  ): (copy: PartitionPath) => IsrMembership {
    const isIn = ({ logDirs }: ClusterPaths, { logDir }: PartitionPath): boolean =>
      logDirs.some(({ dir }) => dir === logDir)
    const cluster = this.#logDirSource.clusters.find((each) =>
      copies.some((copy) => isIn(each, copy)),
    )
    const topic = cluster?.layout.topic(target.topic)
    if (cluster === undefined || topic === undefined) return () => 'unknown'
    const replicas = copies.filter(
      (copy) =>
        isIn(cluster, copy) &&
        copy.node?.nodeId !== target.node?.nodeId &&
        topicIdIn(copy.fs, copy.dir) === topic.topicId,
    )
    const isrOf = isrMembership(
      topic.partitions.get(target.partition),
      replicas.map((each) => replicaExtentOf(each)),
    )
    return (copy) => (replicas.includes(copy) ? isrOf(copy.node?.nodeId) : 'unknown')
  }
}

function logDirOf(found: ResolvedPath): string[] {
  return found.kind === 'data-root'
    ? [found.dir]
    : partitionsAt(found).flatMap(({ logDir }) => logDir ?? [])
}
