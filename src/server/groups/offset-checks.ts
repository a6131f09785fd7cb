/**
 * Decides whether a client may commit or fetch a group's offsets, from its member id and its
 * generation or member epoch. Each check returns the error for the client, or undefined if the
 * request is allowed.
 */
import type { ErrorName } from '../../base/error-codes.ts'
import type { ClassicGroup } from './classic-group.ts'
import type { ConsumerGroup } from './consumer/group.ts'
import type { Group } from './any-group.ts'

/** The identity of a client that commits offsets. */
export interface Committer {
  readonly groupId: string
  readonly memberId: string
  readonly groupInstanceId: string | null
  /**
   * The generation or member epoch. It is −1 for a client that is not a member, such as a tool or a
   * consumer that assigns its own partitions.
   */
  readonly generation: number
}

/** The first version of OffsetCommit that members of the consumer protocol may use. */
const MEMBER_EPOCH_VERSION = 9
/**
 * The first version of TxnOffsetCommit whose producers understand member epochs as well as
 * generations.
 */
const TXN_MEMBER_EPOCH_VERSION = 6

/**
 * Checks an OffsetCommit request. Members may commit in their current generation or epoch, and any
 * client may commit while the group is Empty.
 */
export function checkCommit(
  group: Group,
  committer: Committer,
  apiVersion: number,
): ErrorName | undefined {
  if (group.type === 'share') return 'GROUP_ID_NOT_FOUND'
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
 * Checks a TxnOffsetCommit request. A producer that names neither a member nor a generation may
 * commit to any group but a share group.
 *
 * Kafka: validateOffsetCommit with isTransactional
 */
export function checkTransactionalCommit(
  group: Group,
  committer: Committer,
  apiVersion: number,
): ErrorName | undefined {
  if (group.type === 'share') return 'GROUP_ID_NOT_FOUND'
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
  const error = group.checkMember(memberId, groupInstanceId)
  if (error !== undefined) return error
  return generation === group.generation ? undefined : 'ILLEGAL_GENERATION'
}

/**
 * Checks a commit to a consumer group.
 *
 * Kafka: modern/consumer/ConsumerGroup.java, validateOffsetCommit
 * @param apiVersion the version of the OffsetCommit request, or undefined to accept any version
 */
function checkMember(
  group: ConsumerGroup,
  { memberId, generation }: Committer,
  apiVersion: number | undefined,
): ErrorName | undefined {
  if (generation < 0 && group.members.size === 0) return undefined
  const isOld = apiVersion !== undefined && apiVersion < MEMBER_EPOCH_VERSION
  // `classic` is null for a member of the consumer protocol, which must use a newer version.
  if (isOld && group.members.get(memberId)?.classic === null) return 'UNSUPPORTED_VERSION'
  return checkEpoch(group, memberId, generation)
}

/**
 * Checks an OffsetFetch request. Any client may fetch, but one that names a member of a consumer
 * group must give that member's current epoch. An epoch without a member id fails, as it does in
 * Kafka up to 4.4.
 *
 * Kafka: modern/consumer/ConsumerGroup.java, validateOffsetFetch
 */
export function checkFetch(
  group: Group | undefined,
  { memberId, memberEpoch }: { readonly memberId: string | null; readonly memberEpoch: number },
): ErrorName | undefined {
  if (group?.type === 'share') return 'GROUP_ID_NOT_FOUND'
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
