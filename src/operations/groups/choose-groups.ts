/**
 * Selects the groups whose offsets `groups --reset-offsets` resets, both on a stopped node and on a
 * running cluster.
 */
import { InvalidArgumentError } from '../../base/errors.ts'
import type { ReplayedGroup } from '../../kafka/internal-topics/groups/replay.ts'
import { naturalOrder } from '../../base/text/natural-order.ts'
import type { FoundGroups, GroupToReset } from './plan-reset.ts'

type KnownGroup = GroupToReset & Pick<ReplayedGroup, 'type' | 'protocolType'>

/**
 * Returns the group that `--group` names, which need not exist yet. Throws InvalidArgumentError for
 * a share group.
 */
export function namedGroup(groupId: string, known: KnownGroup | undefined): GroupToReset {
  if (known?.type === 'Share') {
    throw new InvalidArgumentError(`${groupId} is a share group, which commits no offsets`, {
      hint: 'use kafka-share-groups.sh --reset-offsets while the cluster runs',
    })
  }
  const notes = [`there is no group ${groupId} yet; these offsets create it`]
  return known ?? { groupId, committed: new Map(), notes }
}

/**
 * Returns the groups that `--all-groups` selects, sorted by name, with a note for each group that
 * is no consumer group.
 */
export function consumerGroups(known: readonly KnownGroup[]): FoundGroups {
  const all = known.toSorted((a, b) => naturalOrder(a.groupId, b.groupId))
  return {
    groups: all.filter(isConsumerGroup),
    notes: all
      .filter((group) => !isConsumerGroup(group))
      .map(
        ({ groupId, protocolType }) =>
          `the ${protocolType} group ${groupId} is left out, because it is not a consumer group`,
      ),
  }
}

/** Kafka: clients/admin/ListGroupsOptions.java, forConsumerGroups */
function isConsumerGroup({ protocolType }: KnownGroup): boolean {
  return protocolType === null || protocolType === 'consumer'
}
