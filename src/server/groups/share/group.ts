import { NOTHING_ASSIGNED, type Assignment } from '../../../kafka/assignors/assignment.ts'
import type { GroupRecord } from '../../../kafka/protocol/messages/group-records.ts'
import { ModernGroup } from '../consumer/modern-group.ts'
import { assignmentIn, consumerGroupTombstones } from '../consumer/records.ts'
import { asConsumerRecord, asShareRecord } from './records.ts'

export const SHARE_PROTOCOL_TYPE = 'share'

/** The epoch of a share group that has never had a member, as in Kafka 4.4. */
const FIRST_EPOCH = 1

/**
 * The partitions for which a group has state in `__share_group_state`, by topic id. A change of
 * that state is announced here first, so that a crash leaves no state that the group does not list.
 */
export interface StatePartitions {
  /** The partitions whose state may or may not have been written. */
  readonly initializing: Assignment
  /** The partitions that have state. Only these are assigned. */
  readonly initialized: Assignment
  /** The topics whose state may or may not have been deleted. */
  readonly deleting: ReadonlySet<string>
}

const NO_STATE: StatePartitions = {
  initializing: NOTHING_ASSIGNED,
  initialized: NOTHING_ASSIGNED,
  deleting: new Set(),
}

/**
 * A share group (KIP-932). Several members may have the same partition, so a member gets its target
 * assignment at once.
 *
 * Kafka: coordinator/group/modern/share/ShareGroup.java
 */
export class ShareGroup extends ModernGroup {
  readonly type = 'share'
  /** The listener that `GroupUsage` sets. It is called for each replayed record. */
  onChange: ((group: ShareGroup) => void) | undefined
  #statePartitions = NO_STATE

  constructor(groupId: string) {
    super(groupId, FIRST_EPOCH)
  }

  get state(): 'Empty' | 'Stable' {
    return this.members.size === 0 ? 'Empty' : 'Stable'
  }

  get statePartitions(): StatePartitions {
    return this.#statePartitions
  }

  /** No member has to wait for another to release a partition. */
  override isOwned(): boolean {
    return false
  }

  /** Returns the tombstones that delete the group. */
  tombstones(): GroupRecord[] {
    return consumerGroupTombstones(this.groupId, this.members.keys(), []).map(asShareRecord)
  }

  override replay(record: GroupRecord): boolean {
    this.onChange?.(this)
    if (record.type === 'ShareGroupStatePartitionMetadata') {
      const { value } = record
      this.#statePartitions = {
        initializing: assignmentIn(value?.initializingTopics ?? []),
        initialized: assignmentIn(value?.initializedTopics ?? []),
        deleting: new Set(value?.deletingTopics.map(({ topicId }) => topicId)),
      }
      // The next heartbeat must look whether other partitions can be assigned.
      this.checkedTopicsRevision = undefined
    }
    return super.replay(asConsumerRecord(record))
  }
}
