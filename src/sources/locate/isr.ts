import { lastInSync, type PartitionState } from '../../internal-topics/metadata/partition-state.ts'
import type { ReplicaExtent } from './replica-extent.ts'

export type IsrMembership = 'in' | 'out' | 'unknown'

/**
 * Tells which brokers were the last in sync for a partition. A replica with a leader epoch that the metadata does not know yet
 * shows that its ISR is out of date.
 */
export function isrMembership(
  state: PartitionState | undefined,
  replicas: readonly Pick<ReplicaExtent, 'lastEpoch'>[],
): (brokerId: number | undefined) => IsrMembership {
  if (state === undefined || replicas.some(({ lastEpoch }) => lastEpoch > state.leaderEpoch))
    return () => 'unknown'
  const members = lastInSync(state)
  return (brokerId) => {
    if (members === undefined || brokerId === undefined) return 'unknown'
    return members.includes(brokerId) ? 'in' : 'out'
  }
}
