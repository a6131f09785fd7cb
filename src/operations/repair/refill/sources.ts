import { groupBy } from '../../../collections/group-by.ts'
import { InvalidArgumentError } from '../../../errors.ts'
import { topicIdIn } from '../../../storage/index.ts'
import type { PartitionPath } from '../../locate/resolve-path.ts'
import { partitionsAt, type Source } from '../../locate/source.ts'
import type { RecoverOptions } from '../recover.ts'
import type { RepairResult, RepairTarget } from '../result.ts'
import { repairTargets } from '../target.ts'
import { refillPartition } from './refill.ts'
import { Replica } from './replica.ts'

/**
 * The repair of each partition of `source` from its copies in `from`, of a cluster from all its other replicas.
 *
 * Throws InvalidArgumentError if `from` has a copy of none of them.
 */
export function refillFrom(
  source: Source,
  from: Source,
): (target: RepairTarget, options: RecoverOptions) => RepairResult {
  const targets = repairTargets(source)
  const found = from.named.flatMap(partitionsAt).filter(({ hasLog }) => hasLog)
  const all = [...new Map(found.map((each) => [each.dir, each])).values()]
  const byName = groupBy(all, nameOf)
  const named = new Set(
    from.named.map((each) => (each.kind === 'file' ? each.partition : each).dir),
  )
  const copiesOf = (target: PartitionPath): readonly PartitionPath[] => {
    if (targets.length > 1) return byName.get(nameOf(target)) ?? []
    // A copy may have any name, and then its batches decide.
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
      `there is no other copy of ${source.paths.join(', ')} in ${from.shown(from.paths.join(', '))}`,
      {
        hint: 'name another replica, a mirror or a backup: its partition directory, or what holds that',
      },
    )
  }
  return (target, options) => {
    const others = (copies.get(target.dir) ?? []).map(
      (each) => new Replica(each.fs, { ...each, shown: from.shown(each.shown) }),
    )
    return refillPartition(target, others, options)
  }
}

function nameOf({ topic, partition }: PartitionPath): string {
  return `${topic}-${partition}`
}
