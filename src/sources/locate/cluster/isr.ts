import {
  lastInSync,
  type PartitionState,
} from '../../../kafka/internal-topics/metadata/partition-state.ts'
import type { ReplicaExtent } from './replica-extent.ts'

export type IsrMembership = 'in' | 'out' | 'unknown'

/**
 * Returns a function that says whether a broker was in the last known ISR of a partition. Every
 * answer is `unknown` if there is no metadata for the partition, or if a replica has a newer leader
 * epoch than the metadata, which shows that the recorded ISR is out of date.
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
