import { join } from 'node:path'
import { bestEffort } from '../../../base/machine-failure.ts'
import type { ClusterPaths } from '../../../sources/locate/cluster-paths.ts'
import { type IsrMembership, isrMembership } from '../../../sources/locate/isr.ts'
import { checkpointedEnd, lostPartitions } from '../../../sources/losses/lost-partitions.ts'
import { extentOf } from '../../../sources/locate/replica-extent.ts'
import {
  type PartitionPath,
  partitionPath,
  type ResolvedPath,
} from '../../../sources/locate/resolve-path.ts'
import { isChosen, partitionsAt, Source } from '../../../sources/locate/source.ts'
import { MIRROR_NAME, topicIdIn } from '../../../storage/index.ts'
import { type LostDirectory, needsRebuilding } from './rebuild.ts'

/** What the newest metadata says of the logs to repair and of their sources, however their log directories were named. */
export class ClusterView {
  readonly #source: Source
  readonly #roots: Source

  constructor(source: Source, from: Source) {
    const ofBrokers = from.named
      .flatMap(rootOf)
      .filter((root) => !from.fs.exists(join(root, MIRROR_NAME)))
    const roots = [...new Set([...source.named.flatMap(rootOf), ...ofBrokers])]
    this.#source = source
    // A user may be allowed to read a partition, and not to list its log directory.
    this.#roots = new Source(
      from.fs,
      roots.filter((root) => bestEffort(() => from.fs.list(root))),
    )
    const { layouts } = this.#roots
    for (const { root = '', node } of [source, from].flatMap(({ named }) =>
      named.flatMap(partitionsAt),
    )) {
      const cluster = layouts.get(root)
      if (cluster !== undefined) node?.join(cluster)
    }
  }

  /** The chosen partitions that have to be rebuilt. */
  lostDirectories(): LostDirectory[] {
    const source = this.#source
    const lost = new Map(lostPartitions(this.#roots).map((each) => [each.path.dir, each]))
    const present = source.named.flatMap(partitionsAt)
    // The paths are made anew, to show them as the user has named their log directory.
    const gone = source.named
      .filter((found) => found.kind === 'data-root')
      .flatMap(({ dir, shown }) =>
        [...lost.values()]
          .filter(({ path }) => path.root === dir)
          .map(({ path }) => partitionPath(source.fs, path.dir, join(shown, path.name), path.node)),
      )
    return [...new Map([...gone, ...present].map((path) => [path.dir, path])).values()]
      .filter((path) => isChosen(source, path) && needsRebuilding(path))
      .flatMap((path) => {
        // Without a metadata log, naming or creating the directory says that it belongs here.
        const isWanted = path.node?.metadata.found === undefined && checkpointedEnd(path) > 0n
        return lost.has(path.dir) || isWanted ? { ...lost.get(path.dir), path } : []
      })
  }

  /** Tells of each copy of a partition whether it is in the ISR. That is unknown for mirrors, and for backups of the node itself. */
  isrAmong(
    target: PartitionPath,
    copies: readonly PartitionPath[],
  ): (copy: PartitionPath) => IsrMembership {
    const isIn = ({ roots }: ClusterPaths, { root }: PartitionPath): boolean =>
      roots.some(({ dir }) => dir === root)
    const cluster = this.#roots.clusters.find((each) => copies.some((copy) => isIn(each, copy)))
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
      replicas.map((each) => extentOf(each)),
    )
    return (copy) => (replicas.includes(copy) ? isrOf(copy.node?.nodeId) : 'unknown')
  }
}

function rootOf(found: ResolvedPath): string[] {
  return found.kind === 'data-root'
    ? [found.dir]
    : partitionsAt(found).flatMap(({ root }) => root ?? [])
}
