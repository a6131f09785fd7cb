import type { PartitionState } from './partition-state.ts'

/**
 * One line of a log for what the controller has changed in a partition, such as
 * `orders-0: leader 1 -> 2 (epoch 1), ISR [1,2,3] -> [2,3]`.
 *
 * @param before undefined for a partition that is new
 * @returns undefined if leader, ISR and replicas are the same as before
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
