import { partitionCountOf } from '../../assignors/assignment.ts'
import { RECORD_BYTES } from '../coordinator/append.ts'
import { patternOf, sizeOfNames } from './consumer/member.ts'
import type { GroupLog } from './log.ts'
import type { Group } from './table.ts'

/** Members that are taken out together; more would not fit a batch. */
const MEMBERS_AT_ONCE = 1000
/** Fewer are if they name so many topics or protocols together: each name is counted down. */
const NAMES_AT_ONCE = 10_000
/** A longer name counts as several. */
const BYTES_PER_NAME = 256
/** So many take as long to release. */
const PARTITIONS_PER_NAME = 5
/** Or if their tombstones would not fit a batch, whose refusal would leave them all in the group; so many bytes at most. */
const BYTES_AT_ONCE = 1_000_000
/** Of a member of a consumer group. */
const TOMBSTONES = 3

/** Who leaves a group. An administrator names a static member by its instance id only. */
export interface Leaving {
  readonly memberId: string
  readonly groupInstanceId: string | null
}

/**
 * How many of those who leave can be taken out in one step, from the first on: at least one, if there is any.
 * @param log the other half of its largest batch is left for further records
 */
export function leavingAtOnce(group: Group, leaving: readonly Leaving[], log: GroupLog): number {
  const mostBytes = Math.min(BYTES_AT_ONCE, log.maxBatchBytes(log.partitionFor(group.groupId))) / 2
  let [names, bytes] = [0, 0]
  const count = leaving.findIndex((each, i) => {
    names += namesOf(group, each)
    bytes += tombstoneBytesOf(group, each)
    return i === MEMBERS_AT_ONCE || (i > 0 && (names > NAMES_AT_ONCE || bytes > mostBytes))
  })
  return count < 0 ? leaving.length : count
}

function namesOf(group: Group, { memberId, groupInstanceId }: Leaving): number {
  if (group.type === 'consumer') {
    const member = group.members.get(memberId) ?? group.staticMember(groupInstanceId)
    const names = member?.topicNames ?? []
    const held =
      member === undefined
        ? 0
        : partitionCountOf(member.assigned) + partitionCountOf(member.revoking)
    return Math.max(names.length, sizeOfNames(names) / BYTES_PER_NAME, held / PARTITIONS_PER_NAME)
  }
  const id = memberId === '' ? group.staticMember(groupInstanceId ?? '') : memberId
  return group.members.get(id ?? '')?.protocols.length ?? 0
}

function tombstoneBytesOf(group: Group, { memberId, groupInstanceId }: Leaving): number {
  if (group.type !== 'consumer') return 0
  const member = group.members.get(memberId) ?? group.staticMember(groupInstanceId)
  if (member === undefined) return 0
  const groupBytes = RECORD_BYTES + Buffer.byteLength(group.groupId)
  const pattern = patternOf(member)
  const patternBytes = pattern === undefined ? 0 : groupBytes + Buffer.byteLength(pattern)
  return TOMBSTONES * (groupBytes + Buffer.byteLength(member.memberId)) + patternBytes
}
