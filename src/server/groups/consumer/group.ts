import type { GroupRecord } from '../../../kafka/protocol/messages/group-records.ts'
import type { ConsumerMember } from './member.ts'
import { isReconciled, ModernGroup } from './modern-group.ts'

/**
 * The state of a consumer group.
 * - Empty: the group has no members.
 * - Assigning: the next heartbeat computes a new target assignment.
 * - Reconciling: members are revoking partitions or waiting for them.
 * - Stable: all members have their target assignments.
 */
export type ConsumerGroupState = 'Empty' | 'Assigning' | 'Reconciling' | 'Stable'

/**
 * A group of the consumer protocol (KIP-848).
 *
 * Invariant: no partition is assigned to two members.
 *
 * Kafka: coordinator/group/modern/consumer/ConsumerGroup.java
 */
export class ConsumerGroup extends ModernGroup {
  readonly type = 'consumer'
  /** The listener that `GroupUsage` sets. It is called for each replayed record. */
  onChange: ((group: ConsumerGroup) => void) | undefined

  get state(): ConsumerGroupState {
    if (this.members.size === 0) return 'Empty'
    if (this.epoch > this.assignmentEpoch) return 'Assigning'
    const isThere = (member: ConsumerMember): boolean => isReconciled(member, this.assignmentEpoch)
    return this.members.values().every(isThere) ? 'Stable' : 'Reconciling'
  }

  override replay(record: GroupRecord): boolean {
    this.onChange?.(this)
    return super.replay(record)
  }
}
