import type { PartitionState } from './partition-state.ts'

/**
 * Describes the controller's change of a partition as one line for the broker's log output, such as
 * `orders-0: leader 1 -> 2 (epoch 1), ISR [1,2,3] -> [2,3]`.
 *
 * @param before the previous state, or undefined for a new partition
 * @returns undefined if the leader, the ISR and the replicas are unchanged
 */
export function partitionChangeText(
  name: string,
  before: PartitionState | undefined,
  after: PartitionState,
): string | undefined {
  const isUnclean = after.leaderRecoveryState !== 0 && after.leader >= 0
  const epoch = `epoch ${after.leaderEpoch}${isUnclean ? ', unclean election' : ''}`
  const fields: readonly (readonly [string, (state: PartitionState) => string, string])[] = [
    ['leader', ({ leader }) => (leader < 0 ? 'none' : String(leader)), ` (${epoch})`],
    ['ISR', ({ isr }) => `[${isr.join()}]`, ''],
    ['replicas', ({ replicas }) => `[${replicas.join()}]`, ''],
  ]
  const parts = fields.flatMap(([label, show, note]) => {
    if (before === undefined) return [`${label} ${show(after)}${note}`]
    return show(before) === show(after) ? [] : [`${label} ${show(before)} -> ${show(after)}${note}`]
  })
  return parts.length === 0 ? undefined : `${name}: ${parts.join(', ')}`
}
