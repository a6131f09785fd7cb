import type { ErrorName } from '../../base/error-codes.ts'
import type { ClassicGroup } from './classic-group.ts'
import { OFFSETS_AT_ONCE, subscriptionOf } from './offset-deletion.ts'
import type { DeletedTopics } from './deleted-topics.ts'
import {
  checkCommit,
  checkFetch,
  checkTransactionalCommit,
  type Committer,
} from './offset-checks.ts'
import type { Group, GroupTable } from './table.ts'
import { MAKE_ROOM } from './usage.ts'
import type {
  CommittedOffset,
  OffsetKey,
  OffsetTransaction,
} from '../../internal-topics/groups/offset-store.ts'
import { ZERO_UUID } from '../../base/bytes/uuid.ts'
import type { VerificationGuard } from '../../storage/index.ts'
import { mapInSteps, type Steps } from '../../base/concurrency/steps.ts'
import type { GroupBatch } from './log.ts'
import { offsetRecord, offsetTombstone } from '../../internal-topics/groups/offset-record.ts'

/** Of a request for all offsets of a group. The others are read in later steps. */
const OFFSETS_OF_ONE_MOMENT = 10_000

/** From this version on a commit to an unknown group answers GROUP_ID_NOT_FOUND. */
const GROUP_NOT_FOUND_VERSION = 9
/** The same of a commit in a transaction. */
const TXN_GROUP_NOT_FOUND_VERSION = 6

/** Of `OffsetStore.overlaps`; so many are gone through in 20 ms. */
const MAX_OVERLAPS = 20_000
/** Of a commit whose room keeps changing. */
const MAX_ATTEMPTS = 3

export interface OffsetToCommit {
  readonly topic: string
  readonly partition: number
  readonly offset: bigint
  readonly leaderEpoch: number
  readonly metadata: string
  readonly topicId: string
}

export interface CommitRequest extends Committer {
  /** How long the offsets are to be kept, −1 for as long as the broker keeps them. */
  readonly retentionMs: bigint
  readonly apiVersion: number
  readonly offsets: readonly OffsetToCommit[]
}

/** Offsets that count when the producer's transaction is committed. */
export interface TransactionalCommitRequest extends Committer {
  readonly producerId: bigint
  readonly producerEpoch: number
  /** Of the verification that went before. */
  readonly guard?: VerificationGuard | undefined
  readonly apiVersion: number
  readonly offsets: readonly OffsetToCommit[]
}

/** Offsets that are written together. */
interface Commit extends Pick<CommittedOffset, 'commitTimestamp' | 'expireTimestamp'> {
  readonly groupId: string
  readonly offsets: readonly OffsetToCommit[]
  readonly producer?: { readonly producerId: bigint; readonly producerEpoch: number }
  readonly guard?: VerificationGuard | undefined
}

export interface FetchedOffset {
  readonly topic: string
  readonly partition: number
  readonly error: ErrorName
  /** −1 if nothing is committed. */
  readonly offset: bigint
  readonly leaderEpoch: number
  readonly metadata: string
}

/** Asks for offsets of a group. */
export interface OffsetQuery {
  readonly groupId: string
  /** Of a member that names itself, else null and −1. */
  readonly memberId: string | null
  readonly memberEpoch: number
  /** Undefined for all that the group has. With an id, offsets of another topic of that name do not count. */
  readonly wanted:
    | readonly { readonly topic: string; readonly partition: number; readonly topicId?: string }[]
    | undefined
  /** Refuse an offset that an open transaction may change; the client asks again. */
  readonly requireStable: boolean
}

export interface OffsetSettings {
  /** Of metadata.version. */
  readonly level: () => number
  readonly metadataMaxChars: number
  /** Of all offsets together. */
  readonly allMetadataMaxChars: number
  readonly maxOffsets: number
}

/**
 * Offsets of groups: commit, fetch, deletion and expiry.
 *
 * Kafka: coordinator/group/OffsetMetadataManager.java
 */
export class GroupOffsets {
  readonly #table: GroupTable
  readonly #settings: OffsetSettings
  readonly #onCommit: (group: ClassicGroup, memberId: string) => void
  readonly #deleted: DeletedTopics

  /** @param options.onCommit the member was heard of */
  constructor(options: {
    readonly table: GroupTable
    readonly deleted: DeletedTopics
    readonly settings: OffsetSettings
    readonly onCommit: (group: ClassicGroup, memberId: string) => void
  }) {
    this.#table = options.table
    this.#deleted = options.deleted
    this.#settings = options.settings
    this.#onCommit = options.onCommit
  }

  /**
   * Encodes in steps; decides and writes in the last one.
   * @returns an error for the whole, else one for each of the offsets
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
   * As {@link commit}, for a producer. Who names neither member nor generation commits to any group; members may commit
   * while the group is rebalancing.
   * @returns an error for the whole, else one for each of the offsets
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
   * The group that offsets are committed to: a new one if it is unknown and no generation is named. Otherwise the error,
   * GROUP_ID_NOT_FOUND from `notFoundVersion` of the api on.
   */
  #groupOf(
    { groupId, generation, apiVersion }: CommitRequest | TransactionalCommitRequest,
    notFoundVersion: number,
  ): Group | ErrorName {
    const table = this.#table
    const refusal = table.refusal(groupId)
    if (refusal !== undefined) return refusal
    const group = table.find(groupId)
    if (table.others.isShareGroup(groupId)) return 'GROUP_ID_NOT_FOUND'
    if (group !== undefined) return group
    if (generation >= 0) {
      return apiVersion >= notFoundVersion ? 'GROUP_ID_NOT_FOUND' : 'ILLEGAL_GENERATION'
    }
    return table.create(groupId) ?? 'POLICY_VIOLATION'
  }

  #timestamps(retentionMs: bigint): Pick<Commit, 'commitTimestamp' | 'expireTimestamp'> {
    const now = BigInt(this.#table.clock.now())
    // It wraps in Kafka, too.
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
   * Writes the offsets in one batch and takes them over. If there is no room for some, the others are encoded again.
   * @param check gives the group, if the commit is allowed now
   */
  *#write(commit: Commit, check: () => Group | ErrorName): Steps<ErrorName | readonly ErrorName[]> {
    const { groupId, producer } = commit
    const { metadataMaxChars } = this.#settings
    const isHidden = this.#deleted.hiddenFrom(groupId)
    let offsets = commit.offsets.filter(({ metadata }) => metadata.length <= metadataMaxChars)
    for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
      const encoded = { ...commit, offsets }
      const batch = yield* this.#encode(encoded)
      const group = check()
      if (typeof group === 'string') return group
      if (commit.offsets.some(({ topic }) => isHidden(topic))) break
      const coordinatorPartition = this.#table.log.partitionFor(groupId)
      const transaction = producer && { producerId: producer.producerId, coordinatorPartition }
      if (transaction !== undefined && this.#overlapsTooMuch(commit, transaction)) break
      const errors = this.#admit(commit, transaction)
      offsets = commit.offsets.filter((_, i) => errors[i] === 'NONE')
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
    // Each transaction would keep the copy of its request.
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

  #overlapsTooMuch({ groupId, offsets }: Commit, transaction: OffsetTransaction): boolean {
    const store = this.#table.offsets
    if (store.overlaps + offsets.length <= MAX_OVERLAPS) return false
    const own = store.pendingOf(transaction)
    const { length } = offsets
      .map((each) => keyOf(groupId, each))
      .filter((key) => own?.get(key) === undefined && store.isPending(key))
    return length > 0 && store.overlaps + length > MAX_OVERLAPS
  }

  /** @returns an error for each offset */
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
        `${MAKE_ROOM}, or raise kafkats.max.committed.offsets`,
      )
    }
    return errors
  }

  /** @returns an error for the whole, else the offsets that are wanted, as they are in the first step, but see {@link OFFSETS_OF_ONE_MOMENT} */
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
    const isHidden = this.#deleted.hiddenFrom(groupId)
    const isKnown = group !== undefined
    // In a mount no transaction ever ends.
    const requireStable = wantsStable && !this.#table.log.isReadOnly
    const one = (topic: string, partition: number, topicId = ZERO_UUID): FetchedOffset => {
      const key = { group: groupId, topic, partition }
      if (isKnown && requireStable && offsets.isPending(key)) {
        return fetched(topic, partition, undefined, 'UNSTABLE_OFFSET_COMMIT')
      }
      const found = isKnown ? offsets.get(key) : undefined
      const isGone = isHidden(topic, found) || isOfAnother(found?.topicId, topicId)
      return fetched(topic, partition, isGone ? undefined : found)
    }
    if (wanted !== undefined)
      return wanted.map((each) => one(each.topic, each.partition, each.topicId))
    if (!isKnown) return []
    const all: FetchedOffset[] = []
    let looks = 0
    const topics = offsets.ofGroup(groupId)
    for (const [topic, partition] of lastingKeysOf(topics)) {
      if (++looks > OFFSETS_OF_ONE_MOMENT && looks % OFFSETS_AT_ONCE === 1) {
        yield
        if (this.#table.find(groupId) !== group) return 'COORDINATOR_LOAD_IN_PROGRESS'
      }
      const found = topics.get(topic)?.get(partition)
      if (found !== undefined && !isHidden(topic, found)) all.push(one(topic, partition))
    }
    return all
  }

  /** All offsets of a group, each as it is when its turn has come. None is there twice. */
  *each(groupId: string): Generator<FetchedOffset, void, void> {
    if (this.#table.refusal(groupId) !== undefined) return
    if (this.#table.find(groupId) === undefined) return
    const isHidden = this.#deleted.hiddenFrom(groupId)
    const topics = this.#table.offsets.ofGroup(groupId)
    for (const [topic, partition] of lastingKeysOf(topics)) {
      const committed = topics.get(topic)?.get(partition)
      if (committed === undefined || isHidden(topic, committed)) continue
      yield fetched(topic, partition, committed)
    }
  }

  /**
   * Writes in its last step; the group and its offsets must not change before that.
   * @returns one error for the request, or one for each partition of it
   */
  *delete(
    groupId: string,
    unwanted: readonly { readonly topic: string; readonly partition: number }[],
  ): Steps<ErrorName | readonly ErrorName[]> {
    const refusal = this.#table.refusal(groupId)
    if (refusal !== undefined) return refusal
    const { offsets, log } = this.#table
    const group = this.#table.find(groupId)
    if (group === undefined) return 'GROUP_ID_NOT_FOUND'
    const isBusy =
      group.type === 'classic' && group.state !== 'Empty' && !group.usesConsumerProtocol
    if (isBusy) return 'NON_EMPTY_GROUP'
    const gone: OffsetKey[] = []
    const isSubscribed = subscriptionOf(group)
    const errors = yield* mapInSteps(unwanted, ({ topic, partition }): ErrorName => {
      if (isSubscribed(topic)) return 'GROUP_SUBSCRIBED_TO_TOPIC'
      const key = { group: groupId, topic, partition }
      if (offsets.get(key) !== undefined || offsets.isPending(key)) gone.push(key)
      return 'NONE'
    })
    const partition = log.partitionFor(groupId)
    const appended = log.appendBatch(partition, yield* log.build(partition, gone, offsetTombstone))
    if (typeof appended === 'string') return appended
    for (const key of gone) offsets.remove(key)
    return errors
  }
}

function keyOf(group: string, { topic, partition }: OffsetToCommit): OffsetKey {
  return { group, topic, partition }
}

function valueOf(
  { commitTimestamp, expireTimestamp }: Commit,
  { offset, leaderEpoch, metadata, topicId }: OffsetToCommit,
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

/** Both topics have ids, and they differ: the name was given to a new topic since. */
function isOfAnother(topicId = ZERO_UUID, wanted = ZERO_UUID): boolean {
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

/** Topics and partitions, none twice, although offsets are removed and committed again meanwhile. */
function* lastingKeysOf(
  topics: ReadonlyMap<string, ReadonlyMap<number, unknown>>,
): Generator<[string, number], void, void> {
  for (const topic of [...topics.keys()]) {
    for (const partition of [...(topics.get(topic)?.keys() ?? [])]) {
      yield [topic, partition]
    }
  }
}
