/**
 * The entry of `recover --from`, which refills damaged partitions: it replaces their damaged and
 * missing batches by those of other copies, such as replicas, mirrors and backups. This file
 * matches each partition with its copies, and operations/recover/refill/partition.ts repairs it.
 */
import { InvalidArgumentError } from '../../../base/errors.ts'
import { topicIdIn } from '../../../storage/index.ts'
import type { PartitionPath } from '../../../sources/locate/resolve-path.ts'
import { partitionsAt, type Source } from '../../../sources/locate/source.ts'
import { type OneOrList, repairEach, type RepairObservers } from '../../repair/each-partition.ts'
import type { PartitionRecoveryOptions } from '../partition.ts'
import { withRemainingDamage } from '../remaining-damage.ts'
import type { RepairResult } from '../../repair/result.ts'
import { repairTargets } from '../../repair/target.ts'
import { RefillCluster } from './cluster.ts'
import { rebuildPartition, refillPartition } from './partition.ts'
import { LogCopy } from './log-copy.ts'

/**
 * Repairs each partition of `source` from its copies in `from`. If `from` is a cluster, all other
 * replicas are used. `source` must have been opened with `takesLost`, so that it accepts the paths
 * of lost directories.
 *
 * Throws InvalidArgumentError if `from` has a copy of none of the partitions.
 */
export function refillEach(
  source: Source,
  from: Source,
  options: PartitionRecoveryOptions,
  observers: RepairObservers,
): Promise<OneOrList<RepairResult>> {
  const found = from.named.flatMap(partitionsAt).filter(({ hasLog }) => hasLog)
  const all = [...new Map(found.map((each) => [each.dir, each])).values()]
  const byName = Map.groupBy(all, nameOf)
  const cluster = new RefillCluster(source, from)
  // A lost replica that was not in sync is skipped if no source has it, because its broker will
  // fetch it again.
  const lost = cluster
    .lostDirectories()
    .filter(({ path, election }) => election !== 'ineligible' || byName.has(nameOf(path)))
  const lostByDir = new Map(lost.map((each) => [each.path.dir, each]))
  const targets = repairTargets(
    source,
    lost.map(({ path }) => path),
  )
  for (const each of [source, from]) each.noteSkippedEntries()
  const named = new Set(
    from.named.map((each) => (each.kind === 'file' ? each.partition : each).dir),
  )
  const copiesOf = (target: PartitionPath): readonly PartitionPath[] => {
    if (targets.length > 1) return byName.get(nameOf(target)) ?? []
    // With a single target, a copy may have any name. Its batches then decide whether it is the
    // same log.
    const topicId = target.partition < 0 ? topicIdIn(target.fs, target.dir) : undefined
    return all.filter(
      (each) =>
        named.has(each.dir) ||
        nameOf(each) === nameOf(target) ||
        (topicId !== undefined && topicId === topicIdIn(each.fs, each.dir)),
    )
  }
  const copies = new Map(
    targets.map((target) => [target.dir, copiesOf(target).filter(({ dir }) => dir !== target.dir)]),
  )
  if ([...copies.values()].every(({ length }) => length === 0)) {
    throw new InvalidArgumentError(
      `there is no other copy of ${source.paths.join(', ')} in ${from.toDisplayText(from.paths.join(', '))}`,
      {
        hint: 'name another replica, a mirror or a backup: its partition directory, or what holds that',
      },
    )
  }
  const repair = (
    target: PartitionPath,
    partitionOptions: PartitionRecoveryOptions,
  ): RepairResult => {
    const paths = copies.get(target.dir) ?? []
    const isrOf = cluster.isrAmong(target, paths)
    const others = paths.map(
      (each) =>
        new LogCopy(
          each.fs,
          { ...each, displayPath: from.toDisplayText(each.displayPath) },
          isrOf(each),
        ),
    )
    const gone = lostByDir.get(target.dir)
    const result =
      gone === undefined
        ? refillPartition(target, others, partitionOptions)
        : rebuildPartition(gone, others, partitionOptions)
    return withRemainingDamage(result, target, partitionOptions)
  }
  return repairEach(source, options, repair, observers, { targets, locksEach: true })
}

function nameOf({ topic, partition }: PartitionPath): string {
  return `${topic}-${partition}`
}
