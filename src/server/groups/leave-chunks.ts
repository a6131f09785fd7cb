/**
 * Divides the members of a large LeaveGroup request into chunks. The coordinator removes one chunk
 * at a time and lets other requests run in between. A chunk must be quick to remove, and its
 * tombstones must fit in one batch.
 */
import { countAssignedPartitions } from '../../kafka/assignors/assignment.ts'
import { RECORD_OVERHEAD_BYTES } from '../coordinator/append.ts'
import { patternOf, sizeOfNames } from './consumer/member.ts'
import type { GroupLog } from './log.ts'
import type { Group } from './any-group.ts'

/** The maximum number of members in a chunk. More would not fit in a batch. */
const MEMBERS_AT_ONCE = 1000
/**
 * The maximum total number of topic or protocol names of a chunk's members. The group keeps a count
 * for each name, and must decrement it.
 */
const NAMES_AT_ONCE = 10_000
/** The number of bytes of names that cost as much as one name, so that long names count more. */
const BYTES_PER_NAME = 256
/** The number of assigned partitions that take as long to release as one name. */
const PARTITIONS_PER_NAME = 5
/**
 * The cap on the batch size from which a chunk's budget for tombstones is computed. If the batch
 * were refused as too large, all members of the chunk would stay in the group.
 */
const BYTES_AT_ONCE = 1_000_000
/** The number of tombstones that remove one member of a consumer group. */
const TOMBSTONES_PER_MEMBER = 3

/**
 * A member that leaves a group. An administrator names a static member by its instance id only,
 * with an empty member id.
 */
export interface LeavingMember {
  readonly memberId: string
  readonly groupInstanceId: string | null
}

/**
 * Returns how many members at the start of `leaving` form the next chunk. The result is at least 1
 * unless the list is empty. Their tombstones take at most half of the largest batch that `log`
 * accepts, which leaves room for the other records of the change.
 */
export function leaveChunkSize(
  group: Group,
  leaving: readonly LeavingMember[],
  log: GroupLog,
): number {
  const maxBytes = Math.min(BYTES_AT_ONCE, log.maxBatchBytes(log.partitionFor(group.groupId))) / 2
  let [names, bytes] = [0, 0]
  const count = leaving.findIndex((each, i) => {
    names += removalCostOf(group, each)
    bytes += tombstoneBytesOf(group, each)
    return i === MEMBERS_AT_ONCE || (i > 0 && (names > NAMES_AT_ONCE || bytes > maxBytes))
  })
  return count < 0 ? leaving.length : count
}

/** Returns the cost of removing a member, measured in names. */
function removalCostOf(group: Group, { memberId, groupInstanceId }: LeavingMember): number {
  if (group.type !== 'classic') {
    const member = group.members.get(memberId) ?? group.staticMember(groupInstanceId)
    const names = member?.topicNames ?? []
    const heldPartitionCount =
      member === undefined
        ? 0
        : countAssignedPartitions(member.assigned) + countAssignedPartitions(member.revoking)
    return Math.max(
      names.length,
      sizeOfNames(names) / BYTES_PER_NAME,
      heldPartitionCount / PARTITIONS_PER_NAME,
    )
  }
  const id = memberId === '' ? group.staticMember(groupInstanceId ?? '') : memberId
  return group.members.get(id ?? '')?.protocols.length ?? 0
}

function tombstoneBytesOf(group: Group, { memberId, groupInstanceId }: LeavingMember): number {
  if (group.type === 'classic') return 0
  const member = group.members.get(memberId) ?? group.staticMember(groupInstanceId)
  if (member === undefined) return 0
  const groupBytes = RECORD_OVERHEAD_BYTES + Buffer.byteLength(group.groupId)
  const pattern = patternOf(member)
  const patternBytes = pattern === undefined ? 0 : groupBytes + Buffer.byteLength(pattern)
  return TOMBSTONES_PER_MEMBER * (groupBytes + Buffer.byteLength(member.memberId)) + patternBytes
}
