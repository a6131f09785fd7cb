/**
 * Handles the requests that commit, fetch and delete a group's offsets. Long work runs as `Steps`
 * (base/concurrency/steps.ts), between which other requests may change the group. An offset is
 * pending while the transaction that committed it is open.
 */
import type { ErrorName } from '../../base/error-codes.ts'
import type { ClassicGroup } from './classic-group.ts'
import { OFFSETS_AT_ONCE, subscriptionTestOf } from './offset-deletion.ts'
import type { DeletedTopicOffsets } from './deleted-topic-offsets.ts'
import {
  checkCommit,
  checkFetch,
  checkTransactionalCommit,
  type Committer,
} from './offset-checks.ts'
import type { GroupTable } from './table.ts'
import { MAKE_ROOM_HINT } from './usage.ts'
import type {
  CommittedOffset,
  OffsetKey,
  OffsetTransaction,
} from '../../kafka/internal-topics/groups/offset-store.ts'
import { ZERO_UUID } from '../../base/bytes/uuid.ts'
import type { VerificationGuard } from '../../storage/index.ts'
import { mapInSteps, type Steps } from '../../base/concurrency/steps.ts'
import type { GroupBatch } from './log.ts'
import { offsetRecord, offsetTombstone } from '../../kafka/internal-topics/groups/offset-record.ts'
import type { Group } from './any-group.ts'

/**
 * The number of offsets that a fetch of all offsets of a group reads without a pause, and so as a
 * consistent snapshot. Any further offsets are read in later steps.
 */
const OFFSETS_PER_SNAPSHOT = 10_000

/** The first version of OffsetCommit that gets GROUP_ID_NOT_FOUND for an unknown group. */
const GROUP_NOT_FOUND_VERSION = 9
/** The first version of TxnOffsetCommit that gets GROUP_ID_NOT_FOUND for an unknown group. */
const TXN_GROUP_NOT_FOUND_VERSION = 6

/**
 * The limit for `OffsetStore.overlaps`, which counts the pending offsets whose key is also pending
 * in another transaction. Going through this many takes 20 ms.
 */
const MAX_OVERLAPS = 20_000
/**
 * The number of times that a commit is encoded if the set of its offsets that fit the limits keeps
 * changing.
 */
const MAX_ATTEMPTS = 3

export interface RequestedOffset {
  readonly topic: string
  readonly partition: number
  readonly offset: bigint
  readonly leaderEpoch: number
  readonly metadata: string
  readonly topicId: string
}

export interface CommitRequest extends Committer {
  /** How long the offsets are to be kept, or −1 for the broker's retention. */
  readonly retentionMs: bigint
  readonly apiVersion: number
  readonly offsets: readonly RequestedOffset[]
}

/** A commit of offsets that take effect when the producer's transaction is committed. */
export interface TransactionalCommitRequest extends Committer {
  readonly producerId: bigint
  readonly producerEpoch: number
  /**
   * The guard from the verification that the partition belongs to the transaction, which precedes
   * the commit.
   */
  readonly guard?: VerificationGuard | undefined
  readonly apiVersion: number
  readonly offsets: readonly RequestedOffset[]
}

/** Offsets that are written together. */
interface Commit extends Pick<CommittedOffset, 'commitTimestamp' | 'expireTimestamp'> {
  readonly groupId: string
  readonly offsets: readonly RequestedOffset[]
  readonly producer?: { readonly producerId: bigint; readonly producerEpoch: number }
  readonly guard?: VerificationGuard | undefined
}

export interface FetchedOffset {
  readonly topic: string
  readonly partition: number
  readonly error: ErrorName
  /** The committed offset, or −1 if there is none. */
  readonly offset: bigint
  readonly leaderEpoch: number
  readonly metadata: string
}

/** The part of an OffsetFetch request that concerns one group. */
export interface OffsetQuery {
  readonly groupId: string
  /**
   * The id of the member that asks. If the client names no member, this is null and `memberEpoch`
   * is −1.
   */
  readonly memberId: string | null
  readonly memberEpoch: number
  /**
   * The partitions to look up, or undefined for all offsets of the group. If a topic id is given,
   * the offsets of another topic with the same name are ignored.
   */
  readonly wanted:
    | readonly { readonly topic: string; readonly partition: number; readonly topicId?: string }[]
    | undefined
  /**
   * Whether an offset that an open transaction may change is answered with UNSTABLE_OFFSET_COMMIT,
   * so that the client asks again.
   */
  readonly requireStable: boolean
}

export interface OffsetSettings {
  /**
   * Returns the feature level of `metadata.version`, which decides the version of the offset
   * records.
   */
  readonly level: () => number
  /** The limit for the length of one offset's metadata string. */
  readonly metadataMaxChars: number
  /** The limit for the total length of the metadata strings of all offsets. */
  readonly allMetadataMaxChars: number
  /** The limit for the number of offsets of all groups together. */
  readonly maxOffsets: number
}

/**
 * Commits, fetches and deletes the offsets of all groups. Expiry is in
 * server/groups/offset-deletion.ts.
 *
 * Kafka: coordinator/group/OffsetMetadataManager.java
 */
export class OffsetManager {
  readonly #table: GroupTable
  readonly #settings: OffsetSettings
  readonly #onCommit: (group: ClassicGroup, memberId: string) => void
  readonly #deletedTopics: DeletedTopicOffsets

  /**
   * @param options.onCommit is called when a member of a classic group commits, which counts as a
   * heartbeat
   */
  constructor(options: {
    readonly table: GroupTable
    readonly deleted: DeletedTopicOffsets
    readonly settings: OffsetSettings
    readonly onCommit: (group: ClassicGroup, memberId: string) => void
  }) {
    this.#table = options.table
    this.#deletedTopics = options.deleted
    this.#settings = options.settings
    this.#onCommit = options.onCommit
  }

  /**
   * Commits offsets. The records are encoded in steps, and the last step validates and writes the
   * commit.
   * @returns one error for the whole request, or a result for each offset
   */
  *commit(request: CommitRequest): Steps<ErrorName | readonly ErrorName[]> {
    const { groupId, memberId, offsets, retentionMs } = request
    const commit = { groupId, offsets, ...this.#timestamps(retentionMs) }
    return yield* this.#write(commit, () => {
      const group = this.#groupOf(request, GROUP_NOT_FOUND_VERSION)
      if (typeof group === 'string') return group
      const error = checkCommit(group, request, request.apiVersion)
      if (error !== undefined) return error
      if (
        group.type === 'classic' &&
        (group.state === 'Stable' || group.state === 'PreparingRebalance')
      ) {
        this.#onCommit(group, memberId)
      }
      return group
    })
  }

  /**
   * Commits offsets in a producer's transaction, in the same way as {@link commit}. A producer that
   * names neither a member nor a generation may commit to any group, and members may commit while
   * the group is rebalancing.
   * @returns one error for the whole request, or a result for each offset
   */
  *commitInTransaction(
    request: TransactionalCommitRequest,
  ): Steps<ErrorName | readonly ErrorName[]> {
    const { groupId, offsets, producerId, producerEpoch, guard } = request
    const producer = { producerId, producerEpoch }
    const commit = { groupId, offsets, producer, guard, ...this.#timestamps(-1n) }
    return yield* this.#write(commit, () => {
      const group = this.#groupOf(request, TXN_GROUP_NOT_FOUND_VERSION)
      if (typeof group === 'string') return group
      return checkTransactionalCommit(group, request, request.apiVersion) ?? group
    })
  }

  /**
   * Returns the group that offsets are committed to, or the error. An unknown group is created if
   * the request names no generation.
   * @param notFoundVersion the first version of the request that gets GROUP_ID_NOT_FOUND instead of
   * ILLEGAL_GENERATION for an unknown group
   */
  #groupOf(
    { groupId, generation, apiVersion }: CommitRequest | TransactionalCommitRequest,
    notFoundVersion: number,
  ): Group | ErrorName {
    const table = this.#table
    const refusal = table.refusal(groupId)
    if (refusal !== undefined) return refusal
    const group = table.find(groupId)
    if (table.unsupportedGroups.isShareGroup(groupId)) return 'GROUP_ID_NOT_FOUND'
    if (group !== undefined) return group
    if (generation >= 0) {
      return apiVersion >= notFoundVersion ? 'GROUP_ID_NOT_FOUND' : 'ILLEGAL_GENERATION'
    }
    return table.create(groupId) ?? 'POLICY_VIOLATION'
  }

  #timestamps(retentionMs: bigint): Pick<Commit, 'commitTimestamp' | 'expireTimestamp'> {
    const now = BigInt(this.#table.clock.now())
    // The sum overflows as a signed 64-bit integer, as it does in Kafka.
    const expireTimestamp = retentionMs === -1n ? -1n : BigInt.asIntN(64, now + retentionMs)
    return { commitTimestamp: now, expireTimestamp }
  }

  #encode(commit: Commit): Steps<GroupBatch> {
    const { log } = this.#table
    const { groupId, offsets, producer } = commit
    const level = this.#settings.level()
    return log.build(
      log.partitionFor(groupId),
      offsets,
      (each) => offsetRecord(keyOf(groupId, each), valueOf(commit, each, -1n), level),
      producer,
    )
  }

  /**
   * Writes the offsets in one batch, and applies them to the store. If the limits leave no room for
   * some offsets, the others are encoded again. A commit that cannot be made at present gets
   * COORDINATOR_LOAD_IN_PROGRESS, so that the client retries.
   * @param check returns the group if the commit is allowed at that moment, and otherwise the error
   */
  *#write(commit: Commit, check: () => Group | ErrorName): Steps<ErrorName | readonly ErrorName[]> {
    const { groupId, producer } = commit
    const { metadataMaxChars } = this.#settings
    const isHidden = this.#deletedTopics.hiddenFrom(groupId)
    let offsets = commit.offsets.filter(({ metadata }) => metadata.length <= metadataMaxChars)
    for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
      const encoded = { ...commit, offsets }
      const batch = yield* this.#encode(encoded)
      const group = check()
      if (typeof group === 'string') return group
      // The offsets of a deleted topic with this name are still being removed, so the client must
      // retry.
      if (commit.offsets.some(({ topic }) => isHidden(topic))) break
      const coordinatorPartition = this.#table.log.partitionFor(groupId)
      const transaction = producer && { producerId: producer.producerId, coordinatorPartition }
      if (transaction !== undefined && this.#exceedsOverlapLimit(commit, transaction)) break
      const errors = this.#admit(commit, transaction)
      offsets = commit.offsets.filter((_, i) => errors[i] === 'NONE')
      // The batch is appended only if it holds exactly the admitted offsets. Otherwise the next
      // attempt encodes those.
      const isEncoded =
        offsets.length === encoded.offsets.length &&
        offsets.every((each, i) => each === encoded.offsets[i])
      if (isEncoded) return this.#append(group, encoded, batch, transaction) ?? errors
    }
    return 'COORDINATOR_LOAD_IN_PROGRESS'
  }

  #append(
    group: Group,
    commit: Commit,
    batch: GroupBatch,
    transaction: OffsetTransaction | undefined,
  ): ErrorName | undefined {
    const { log, offsets: store } = this.#table
    const { offsets, guard } = commit
    // Use the group's own id string. Otherwise each transaction would keep the copy from its
    // request in memory.
    const { groupId } = group
    const appended = log.appendBatch(log.partitionFor(groupId), batch, guard)
    if (typeof appended === 'string') return appended
    group.commitCount++
    let recordOffset = appended.baseOffset
    for (const each of offsets) {
      const value = valueOf(commit, each, recordOffset++)
      if (transaction === undefined) store.commit(keyOf(groupId, each), value)
      else store.commitInTransaction(transaction, keyOf(groupId, each), value)
    }
    return undefined
  }

  /** Whether the commit would add pending offsets beyond {@link MAX_OVERLAPS}. */
  #exceedsOverlapLimit({ groupId, offsets }: Commit, transaction: OffsetTransaction): boolean {
    const store = this.#table.offsets
    if (store.overlaps + offsets.length <= MAX_OVERLAPS) return false
    const own = store.pendingOf(transaction)
    const { length } = offsets
      .map((each) => keyOf(groupId, each))
      .filter((key) => own?.get(key) === undefined && store.isPending(key))
    return length > 0 && store.overlaps + length > MAX_OVERLAPS
  }

  /**
   * Checks each offset against the limits for metadata and for the number of offsets.
   * @returns an error or NONE for each offset
   */
  #admit(
    { groupId, offsets }: Commit,
    transaction: OffsetTransaction | undefined,
  ): readonly ErrorName[] {
    const table = this.#table
    const { maxOffsets, metadataMaxChars, allMetadataMaxChars } = this.#settings
    // A pending offset is kept beside the committed one, and beside those of other transactions.
    const replaced =
      transaction === undefined ? table.offsets : table.offsets.pendingOf(transaction)
    let freeChars = Math.max(0, allMetadataMaxChars - table.offsets.metadataChars)
    let freeOffsets = Math.max(0, maxOffsets - table.offsets.size)
    const errors = offsets.map((each): ErrorName => {
      if (each.metadata.length > metadataMaxChars) return 'OFFSET_METADATA_TOO_LARGE'
      const before = replaced?.get(keyOf(groupId, each))
      if (before === undefined && --freeOffsets < 0) return 'POLICY_VIOLATION'
      const added = each.metadata.length - (before?.metadata.length ?? 0)
      return added > 0 && (freeChars -= added) < 0 ? 'OFFSET_METADATA_TOO_LARGE' : 'NONE'
    })
    if (freeOffsets < 0) {
      table.usage.warnOnce(
        `groups have committed ${maxOffsets} offsets, and new ones are refused`,
        `${MAKE_ROOM_HINT}, or raise kafkats.max.committed.offsets`,
      )
    }
    return errors
  }

  /**
   * Returns the requested offsets, or one error for the whole group. The offsets are read without a
   * pause, unless all are requested and there are more than {@link OFFSETS_PER_SNAPSHOT}.
   */
  *fetch({
    groupId,
    wanted,
    requireStable: wantsStable,
    ...member
  }: OffsetQuery): Steps<ErrorName | readonly FetchedOffset[]> {
    const { offsets } = this.#table
    const group = this.#table.refusal(groupId) ?? this.#table.find(groupId)
    if (typeof group === 'string') return group
    const error = checkFetch(group, member)
    if (error !== undefined) return error
    const isHidden = this.#deletedTopics.hiddenFrom(groupId)
    const isKnown = group !== undefined
    // No transaction ever ends on a read-only broker, so the client would retry forever.
    const requireStable = wantsStable && !this.#table.log.isReadOnly
    const fetchOne = (topic: string, partition: number, topicId = ZERO_UUID): FetchedOffset => {
      const key = { group: groupId, topic, partition }
      if (isKnown && requireStable && offsets.isPending(key)) {
        return fetched(topic, partition, undefined, 'UNSTABLE_OFFSET_COMMIT')
      }
      const found = isKnown ? offsets.get(key) : undefined
      const isGone = isHidden(topic, found) || isOtherTopic(found?.topicId, topicId)
      return fetched(topic, partition, isGone ? undefined : found)
    }
    if (wanted !== undefined)
      return wanted.map((each) => fetchOne(each.topic, each.partition, each.topicId))
    if (!isKnown) return []
    const all: FetchedOffset[] = []
    let visitedCount = 0
    const topics = offsets.ofGroup(groupId)
    for (const [topic, partition] of copiedKeysOf(topics)) {
      // Beyond the snapshot, pause after each chunk, and give up if the group is gone afterwards.
      if (++visitedCount > OFFSETS_PER_SNAPSHOT && visitedCount % OFFSETS_AT_ONCE === 1) {
        yield
        if (this.#table.find(groupId) !== group) return 'COORDINATOR_LOAD_IN_PROGRESS'
      }
      const found = topics.get(topic)?.get(partition)
      if (found !== undefined && !isHidden(topic, found)) all.push(fetchOne(topic, partition))
    }
    return all
  }

  /**
   * Iterates over all offsets of a group. The caller may pause: each offset is read when its turn
   * comes, and none is returned twice.
   */
  *each(groupId: string): Generator<FetchedOffset, void, void> {
    if (this.#table.refusal(groupId) !== undefined) return
    if (this.#table.find(groupId) === undefined) return
    const isHidden = this.#deletedTopics.hiddenFrom(groupId)
    const topics = this.#table.offsets.ofGroup(groupId)
    for (const [topic, partition] of copiedKeysOf(topics)) {
      const committed = topics.get(topic)?.get(partition)
      if (committed === undefined || isHidden(topic, committed)) continue
      yield fetched(topic, partition, committed)
    }
  }

  /**
   * Deletes offsets of a group. The tombstones are written in the last step, and the caller must
   * make sure that the group and its offsets have not changed before then.
   * @returns one error for the whole request, or a result for each partition
   */
  *delete(
    groupId: string,
    unwanted: readonly { readonly topic: string; readonly partition: number }[],
  ): Steps<ErrorName | readonly ErrorName[]> {
    const refusal = this.#table.refusal(groupId)
    if (refusal !== undefined) return refusal
    const { offsets, log } = this.#table
    const group = this.#table.find(groupId)
    if (group === undefined || group.type === 'share') return 'GROUP_ID_NOT_FOUND'
    const isBusy =
      group.type === 'classic' && group.state !== 'Empty' && !group.usesConsumerProtocol
    if (isBusy) return 'NON_EMPTY_GROUP'
    const keysToDelete: OffsetKey[] = []
    const isSubscribed = subscriptionTestOf(group)
    const errors = yield* mapInSteps(unwanted, ({ topic, partition }): ErrorName => {
      if (isSubscribed(topic)) return 'GROUP_SUBSCRIBED_TO_TOPIC'
      const key = { group: groupId, topic, partition }
      if (offsets.get(key) !== undefined || offsets.isPending(key)) keysToDelete.push(key)
      return 'NONE'
    })
    const partition = log.partitionFor(groupId)
    const appended = log.appendBatch(
      partition,
      yield* log.build(partition, keysToDelete, offsetTombstone),
    )
    if (typeof appended === 'string') return appended
    for (const key of keysToDelete) offsets.remove(key)
    return errors
  }
}

function keyOf(group: string, { topic, partition }: RequestedOffset): OffsetKey {
  return { group, topic, partition }
}

function valueOf(
  { commitTimestamp, expireTimestamp }: Commit,
  { offset, leaderEpoch, metadata, topicId }: RequestedOffset,
  recordOffset: bigint,
): CommittedOffset {
  return {
    offset,
    leaderEpoch: Math.max(leaderEpoch, -1),
    metadata,
    commitTimestamp,
    expireTimestamp,
    topicId,
    recordOffset,
  }
}

/**
 * Whether both topic ids are known and differ, which means that the name has been given to a new
 * topic.
 */
function isOtherTopic(topicId = ZERO_UUID, wanted = ZERO_UUID): boolean {
  return topicId !== ZERO_UUID && wanted !== ZERO_UUID && topicId !== wanted
}

function fetched(
  topic: string,
  partition: number,
  committed: CommittedOffset | undefined,
  error: FetchedOffset['error'] = 'NONE',
): FetchedOffset {
  return {
    topic,
    partition,
    error,
    offset: committed?.offset ?? -1n,
    leaderEpoch: committed?.leaderEpoch ?? -1,
    metadata: committed?.metadata ?? '',
  }
}

/**
 * Iterates over the topics and partitions of a group's offsets. It copies the keys, so none is
 * returned twice even if offsets are removed and committed again meanwhile.
 */
function* copiedKeysOf(
  topics: ReadonlyMap<string, ReadonlyMap<number, unknown>>,
): Generator<[string, number], void, void> {
  for (const topic of [...topics.keys()]) {
    for (const partition of [...(topics.get(topic)?.keys() ?? [])]) {
      yield [topic, partition]
    }
  }
}
