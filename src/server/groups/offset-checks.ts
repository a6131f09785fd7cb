import type { ErrorName } from '../../base/error-codes.ts'
import type { ClassicGroup } from './classic-group.ts'
import type { ConsumerGroup } from './consumer/group.ts'
import type { Group } from './table.ts'

/** Who commits offsets. */
export interface Committer {
  readonly groupId: string
  readonly memberId: string
  readonly groupInstanceId: string | null
  /** Generation or member epoch; −1 from who is in no group: tools, and consumers that assign themselves. */
  readonly generation: number
}

/** First version with which members of consumer groups commit. */
const MEMBER_EPOCH_VERSION = 9
/** First version of a commit in a transaction whose producers know member epochs, not generations only. */
const TXN_MEMBER_EPOCH_VERSION = 6

/** Who may commit to a group: its members in their generation or epoch, and anybody while it is Empty. */
export function checkCommit(
  group: Group,
  committer: Committer,
  apiVersion: number,
): ErrorName | undefined {
  if (group.type === 'consumer') return checkMember(group, committer, apiVersion)
  const { memberId, groupInstanceId, generation } = committer
  if (generation < 0 && group.state === 'Empty') return undefined
  if (isAnonymous(committer)) return 'UNKNOWN_MEMBER_ID'
  return (
    checkGeneration(group, { memberId, groupInstanceId, generation }) ??
    (group.state === 'CompletingRebalance' ? 'REBALANCE_IN_PROGRESS' : undefined)
  )
}

/**
 * Producers that name neither member nor generation commit to any group.
 *
 * Kafka: validateOffsetCommit with isTransactional
 */
export function checkTransactionalCommit(
  group: Group,
  committer: Committer,
  apiVersion: number,
): ErrorName | undefined {
  if (isAnonymous(committer)) return undefined
  if (group.type === 'consumer') {
    const error = checkMember(group, committer, undefined)
    const knowsEpochs = apiVersion >= TXN_MEMBER_EPOCH_VERSION
    return error === 'STALE_MEMBER_EPOCH' && !knowsEpochs ? 'ILLEGAL_GENERATION' : error
  }
  const isOpen = committer.generation < 0 && group.state === 'Empty'
  return isOpen ? undefined : checkGeneration(group, committer)
}

function isAnonymous({ memberId, groupInstanceId, generation }: Committer): boolean {
  return generation < 0 && memberId === '' && groupInstanceId === null
}

function checkGeneration(
  group: ClassicGroup,
  { memberId, groupInstanceId, generation }: Omit<Committer, 'groupId'>,
): ErrorName | undefined {
  const error = group.check(memberId, groupInstanceId)
  if (error !== undefined) return error
  return generation === group.generation ? undefined : 'ILLEGAL_GENERATION'
}

/**
 * Kafka: modern/consumer/ConsumerGroup.java, validateOffsetCommit
 * @param apiVersion undefined if any will do
 */
function checkMember(
  group: ConsumerGroup,
  { memberId, generation }: Committer,
  apiVersion: number | undefined,
): ErrorName | undefined {
  if (generation < 0 && group.members.size === 0) return undefined
  const isOld = apiVersion !== undefined && apiVersion < MEMBER_EPOCH_VERSION
  if (isOld && group.members.get(memberId)?.classic === null) return 'UNSUPPORTED_VERSION'
  return checkEpoch(group, memberId, generation)
}

/**
 * Who may read a group's offsets: anybody, but a member that names itself in its epoch only. An epoch without a member
 * fails in Kafka, up to 4.4.
 *
 * Kafka: modern/consumer/ConsumerGroup.java, validateOffsetFetch
 */
export function checkFetch(
  group: Group | undefined,
  { memberId, memberEpoch }: { readonly memberId: string | null; readonly memberEpoch: number },
): ErrorName | undefined {
  if (group?.type !== 'consumer') return undefined
  if (memberId === null) return memberEpoch < 0 ? undefined : 'UNKNOWN_SERVER_ERROR'
  return checkEpoch(group, memberId, memberEpoch)
}

function checkEpoch(group: ConsumerGroup, memberId: string, epoch: number): ErrorName | undefined {
  const member = group.members.get(memberId)
  if (member === undefined) return 'UNKNOWN_MEMBER_ID'
  if (member.epoch === epoch) return undefined
  return member.classic === null ? 'STALE_MEMBER_EPOCH' : 'ILLEGAL_GENERATION'
}
