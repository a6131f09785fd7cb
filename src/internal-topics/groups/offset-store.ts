import { ChurnedMap } from '../../base/collections/churned-map.ts'
import { int64ToNumber } from '../../base/bytes/int64.ts'
import { MAX_TOPIC_NAME_LENGTH } from '../../storage/index.ts'

/** A committed offset of a group, and what was said with it. */
export interface CommittedOffset {
  readonly offset: bigint
  /** −1 if unknown. */
  readonly leaderEpoch: number
  readonly metadata: string
  readonly commitTimestamp: bigint
  /** Set by old clients that choose their own retention; −1 otherwise. */
  readonly expireTimestamp: bigint
  /** All zeros if the client named the topic. */
  readonly topicId: string
  /** The offset of its record: of a transactional and a plain commit the later one counts. */
  readonly recordOffset: bigint
}

/** A third smaller than an object with the same properties: there can be a million, and few offsets need 64 bits. */
class StoredOffset implements CommittedOffset {
  readonly #offset: number | bigint
  readonly #recordOffset: number | bigint
  readonly leaderEpoch: number
  readonly metadata: string
  readonly commitTimestamp: bigint
  readonly expireTimestamp: bigint
  readonly topicId: string

  /** @param before what is equal in it is shared: offsets that are read from a log have copies of their own */
  constructor(value: CommittedOffset, before = value) {
    this.#offset = smallest(value.offset)
    this.#recordOffset = smallest(value.recordOffset)
    this.leaderEpoch = value.leaderEpoch
    this.metadata = value.metadata
    this.commitTimestamp = shared(value.commitTimestamp, before.commitTimestamp)
    this.expireTimestamp = shared(value.expireTimestamp, before.expireTimestamp)
    this.topicId = shared(value.topicId, before.topicId)
  }

  get offset(): bigint {
    return BigInt(this.#offset)
  }

  get recordOffset(): bigint {
    return BigInt(this.#recordOffset)
  }
}

function shared<Value>(value: Value, known: Value): Value {
  return value === known ? known : value
}

function smallest(value: bigint): number | bigint {
  const number = int64ToNumber(value)
  return Number.isSafeInteger(number) ? number : value
}

export interface OffsetKey {
  readonly group: string
  readonly topic: string
  readonly partition: number
}

/** A producer's transaction in one partition of `__consumer_offsets`. A marker ends it there and nowhere else. */
export interface OffsetTransaction {
  readonly producerId: bigint
  /** Of `__consumer_offsets`. */
  readonly coordinatorPartition: number
}

function transactionKey({ producerId, coordinatorPartition }: OffsetTransaction): string {
  return `${coordinatorPartition}/${producerId}`
}

/** Topic, then partition. */
export type GroupOffsets = ReadonlyMap<string, ReadonlyMap<number, CommittedOffset>>

const NO_OFFSETS: GroupOffsets = new Map()

/** Of topics. Each record of a log has its own copy, and a thousand groups may name the same. */
const recentNames = new Map<string, string>()
const MAX_RECENT_NAMES = 20_000

function sharedName(topic: string): string {
  if (topic.length > MAX_TOPIC_NAME_LENGTH) return topic
  const known = recentNames.get(topic)
  if (known !== undefined) return known
  if (recentNames.size >= MAX_RECENT_NAMES) recentNames.clear()
  recentNames.set(topic, topic)
  return topic
}

/** A map of three levels without empty ones. */
class OffsetMap<Value extends object> {
  readonly groups = new ChurnedMap<string, Map<string, Map<number, Value>>>()
  /** Of all that it ever had. Made-up numbers are not looked up: a client could choose them to collide. */
  #partitionBits = 0

  get({ group, topic, partition }: OffsetKey): Value | undefined {
    if ((partition & ~this.#partitionBits) !== 0) return undefined
    return this.groups.get(group)?.get(topic)?.get(partition)
  }

  set({ group, topic, partition }: OffsetKey, value: Value): void {
    let topics = this.groups.get(group)
    if (topics === undefined) {
      topics = new ChurnedMap<string, Map<number, Value>>()
      this.groups.set(group, topics)
    }
    let partitions = topics.get(topic)
    if (partitions === undefined) {
      partitions = new ChurnedMap<number, Value>()
      topics.set(sharedName(topic), partitions)
    }
    partitions.set(partition, value)
    this.#partitionBits |= partition
  }

  /** Keys may be deleted meanwhile. */
  *keysOf(group: string): Generator<OffsetKey, void, void> {
    for (const [topic, partitions] of this.groups.get(group) ?? []) {
      for (const partition of partitions.keys()) yield { group, topic, partition }
    }
  }

  delete({ group, topic, partition }: OffsetKey): void {
    const topics = this.groups.get(group)
    const partitions = topics?.get(topic)
    partitions?.delete(partition)
    if (partitions?.size === 0) topics?.delete(topic)
    if (topics?.size === 0) this.groups.delete(group)
  }
}

/** What a transaction has written. */
class PendingOffsets extends OffsetMap<CommittedOffset> {
  /** Those that were replaced or removed count, too. */
  writtenCount = 0
  /** Its {@link transactionKey}. */
  readonly owner: string

  constructor(owner: string) {
    super()
    this.owner = owner
  }
}

/** The transactions over one offset, if there are several. */
class SharedOffset extends Set<PendingOffsets> {
  /** How many large transactions had ended when these were last looked through. */
  endings = -1
}

/** A transaction of more offsets may be settled after its end. */
const SETTLED_AT_ONCE = 200
/** Where {@link OffsetStore.roughCountOf} stops. */
export const MANY_OFFSETS = 5000

/**
 * Offsets that groups have committed, and those that open transactions will commit or not.
 *
 * Kafka: coordinator/group/OffsetMetadataManager.java
 */
export class OffsetStore {
  readonly #committed = new OffsetMap<CommittedOffset>()
  /** By {@link transactionKey}: what an open transaction has written. */
  readonly #pending = new Map<string, PendingOffsets>()
  /** Transactions that have ended, with the offsets that have not been taken over or dropped yet. */
  readonly #ended = new Map<PendingOffsets, 'COMMIT' | 'ABORT'>()
  /** Which transactions are open over a partition's offset; mostly one. */
  readonly #transactions = new OffsetMap<PendingOffsets | SharedOffset>()
  #last: CommittedOffset | undefined
  #endings = 0
  #metadataChars = 0
  #size = 0
  #overlaps = 0

  /** The metadata of all offsets together, committed and pending. */
  get metadataChars(): number {
    return this.#metadataChars
  }

  /** The number of all offsets, committed and pending. */
  get size(): number {
    return this.#size
  }

  /** Pending offsets beside another transaction's over the same partition. A look at that offset may have to go through all. */
  get overlaps(): number {
    return this.#overlaps
  }

  get(key: OffsetKey): CommittedOffset | undefined {
    this.#settleKey(key)
    return this.#committed.get(key)
  }

  /** How many offsets a group has, without those of a transaction that is not settled yet. It stops counting at some thousands. */
  roughCountOf(group: string): number {
    let count = 0
    for (const partitions of this.#committed.groups.get(group)?.values() ?? []) {
      count += partitions.size
      if (count >= MANY_OFFSETS) break
    }
    return count
  }

  /** What an open transaction has written. */
  pendingOf(transaction: OffsetTransaction): Pick<OffsetMap<CommittedOffset>, 'get'> | undefined {
    return this.#pending.get(transactionKey(transaction))
  }

  ofGroup(group: string): GroupOffsets {
    this.#settle(group)
    return this.#committed.groups.get(group) ?? NO_OFFSETS
  }

  commit(key: OffsetKey, value: CommittedOffset): void {
    this.#count(value, this.get(key))
    this.#committed.set(key, this.#stored(value))
  }

  #stored(value: CommittedOffset): CommittedOffset {
    return (this.#last = new StoredOffset(value, this.#last))
  }

  #count(added: CommittedOffset | undefined, removed: CommittedOffset | undefined): void {
    this.#size += Number(added !== undefined) - Number(removed !== undefined)
    this.#metadataChars += (added?.metadata.length ?? 0) - (removed?.metadata.length ?? 0)
  }

  /** Committed when the transaction is. */
  commitInTransaction(
    transaction: OffsetTransaction,
    key: OffsetKey,
    value: CommittedOffset,
  ): void {
    const owner = transactionKey(transaction)
    let offsets = this.#pending.get(owner)
    if (offsets === undefined) this.#pending.set(owner, (offsets = new PendingOffsets(owner)))
    // Transactions that have ended must not pile up over an offset.
    this.#settleKey(key)
    const before = offsets.get(key)
    this.#count(value, before)
    offsets.set(key, this.#stored(value))
    offsets.writtenCount++
    const others = this.#transactions.get(key) ?? offsets
    if (before === undefined && others !== offsets) this.#overlaps++
    if (others instanceof Set) others.add(offsets)
    else
      this.#transactions.set(
        key,
        others === offsets ? offsets : new SharedOffset([others, offsets]),
      )
  }

  endTransaction(transaction: OffsetTransaction, outcome: 'COMMIT' | 'ABORT'): void {
    this.endTransactionLazily(transaction, outcome)
    while (this.settleNext());
  }

  /**
   * The outcome counts at once, but the work for a large transaction is done for each offset when that is next looked at, or by
   * {@link settleNext}. Until then {@link size}, {@link metadataChars} and {@link keysOfTopics} take its offsets for pending.
   * @returns whether work is left
   */
  endTransactionLazily(transaction: OffsetTransaction, outcome: 'COMMIT' | 'ABORT'): boolean {
    const owner = transactionKey(transaction)
    const offsets = this.#pending.get(owner)
    this.#pending.delete(owner)
    if (offsets === undefined || offsets.groups.size === 0) return false
    this.#ended.set(offsets, outcome)
    if (offsets.writtenCount > SETTLED_AT_ONCE) {
      this.#endings++
      return true
    }
    for (const group of offsets.groups.keys()) {
      for (const key of offsets.keysOf(group)) this.#settleOne(offsets, key)
    }
    return false
  }

  /** Does some of the work that ended transactions have left. @returns false if there was none */
  settleNext(): boolean {
    const [offsets] = this.#ended.keys()
    if (offsets === undefined) return false
    let count = 0
    for (const group of offsets.groups.keys()) {
      for (const key of offsets.keysOf(group)) {
        this.#settleOne(offsets, key)
        if (++count >= SETTLED_AT_ONCE) return true
      }
    }
    return true
  }

  /** Does the work that ended transactions have left for a group, also those that end in its pauses. */
  *settleInSteps(group: string): Generator<undefined, void, void> {
    let count = 0
    for (const offsets of this.#ended.keys()) {
      for (const key of offsets.keysOf(group)) {
        this.#settleOne(offsets, key)
        if (++count % SETTLED_AT_ONCE === 0) yield
      }
    }
  }

  #settle(group: string): void {
    for (const offsets of this.#ended.keys()) {
      for (const key of offsets.keysOf(group)) this.#settleOne(offsets, key)
    }
  }

  #settleKey(key: OffsetKey): void {
    if (this.#ended.size === 0) return
    const open = this.#transactions.get(key)
    if (open instanceof SharedOffset) {
      // There may be thousands, and a request may name the offset as often.
      if (open.endings === this.#endings) return
      open.endings = this.#endings
    }
    for (const offsets of this.#transactionsOver(key)) {
      if (this.#ended.has(offsets)) this.#settleOne(offsets, key)
    }
  }

  /** Takes over one offset of a transaction that has ended, or drops it. */
  #settleOne(offsets: PendingOffsets, key: OffsetKey): void {
    const value = offsets.get(key)
    if (value === undefined) return
    const isCommitted = this.#ended.get(offsets) === 'COMMIT'
    offsets.delete(key)
    if (offsets.groups.size === 0) this.#ended.delete(offsets)
    const open = this.#transactions.get(key)
    if (open instanceof Set && open.size > 1) {
      open.delete(offsets)
      this.#overlaps--
    } else this.#transactions.delete(key)
    const before = this.#committed.get(key)
    const counts = isCommitted && (before === undefined || value.recordOffset > before.recordOffset)
    if (counts) this.#committed.set(key, value)
    this.#count(undefined, counts ? before : value)
  }

  #transactionsOver(key: OffsetKey): Iterable<PendingOffsets> {
    const open = this.#transactions.get(key)
    if (open === undefined) return []
    return open instanceof Set ? open : [open]
  }

  /** A tombstone takes pending offsets away too. */
  remove(key: OffsetKey): void {
    this.#count(undefined, this.get(key))
    this.#committed.delete(key)
    for (const offsets of this.#transactionsOver(key)) {
      this.#count(undefined, offsets.get(key))
      offsets.delete(key)
    }
    const open = this.#transactions.get(key)
    if (open instanceof Set) this.#overlaps -= open.size - 1
    this.#transactions.delete(key)
  }

  /** {@link remove} for all that a group has, in a small part of the time: it may be a million. */
  removeGroup(group: string): void {
    this.#drop(this.#committed, group)
    const transactions = new Set<PendingOffsets>()
    for (const partitions of this.#transactions.groups.get(group)?.values() ?? []) {
      for (const open of partitions.values()) {
        if (open instanceof Set) {
          this.#overlaps -= open.size - 1
          for (const offsets of open) transactions.add(offsets)
        } else transactions.add(open)
      }
    }
    this.#transactions.groups.delete(group)
    for (const offsets of transactions) {
      this.#drop(offsets, group)
      if (offsets.groups.size > 0) continue
      this.#ended.delete(offsets)
      // Its marker may go to another coordinator.
      if (this.#pending.get(offsets.owner) === offsets) this.#pending.delete(offsets.owner)
    }
  }

  #drop({ groups }: OffsetMap<CommittedOffset>, group: string): void {
    for (const partitions of groups.get(group)?.values() ?? []) {
      for (const value of partitions.values()) this.#count(undefined, value)
    }
    groups.delete(group)
  }

  /** An open transaction may change the offset. */
  isPending(key: OffsetKey): boolean {
    this.#settleKey(key)
    return this.#transactions.get(key) !== undefined
  }

  /** What open transactions have written for a key. */
  pendingOver(key: OffsetKey): CommittedOffset[] {
    this.#settleKey(key)
    return [...this.#transactionsOver(key)].flatMap((offsets) => offsets.get(key) ?? [])
  }

  hasPending(group: string): boolean {
    this.#settle(group)
    return this.#transactions.groups.has(group)
  }

  /** All that a group has, committed or pending. */
  keysOf(group: string): OffsetKey[] {
    return [...this.eachOf(group)]
  }

  /**
   * {@link keysOf} with pauses, in which transactions may end. The keys of those may be there twice.
   * @param most it stops at so many
   */
  *keysInSteps(group: string, most = Infinity): Generator<undefined, OffsetKey[], void> {
    const pending: OffsetKey[] = []
    const committed: OffsetKey[] = []
    let count = 0
    // In this order, because pending offsets may be committed meanwhile.
    for (const key of this.#transactions.keysOf(group)) {
      if (pending.length >= most) break
      if (this.get(key) === undefined && this.isPending(key)) pending.push(key)
      if (++count % SETTLED_AT_ONCE === 0) yield
    }
    for (const key of this.#committed.keysOf(group)) {
      if (pending.length + committed.length >= most) break
      committed.push(key)
      if (++count % SETTLED_AT_ONCE === 0) yield
    }
    return committed.concat(pending)
  }

  /** {@link keysOf}, one after the other. Offsets may be removed meanwhile. */
  *eachOf(group: string): Generator<OffsetKey, void, void> {
    this.#settle(group)
    for (const map of [this.#committed, this.#transactions]) {
      for (const key of map.keysOf(group)) {
        if (map === this.#committed || this.get(key) === undefined) yield key
      }
    }
  }

  /** What all groups have of some topics, committed or pending, and undefined for each look that finds nothing. Offsets may be removed meanwhile. */
  *keysOfTopics(
    wanted: Pick<ReadonlySet<string>, 'has' | 'keys' | 'size'>,
  ): Generator<OffsetKey | undefined, void, void> {
    // In this order, because pending offsets may be committed meanwhile.
    for (const { groups } of [this.#transactions, this.#committed]) {
      for (const [group, topics] of groups) {
        for (const topic of (wanted.size < topics.size ? wanted : topics).keys()) {
          const partitions = wanted.has(topic) ? topics.get(topic) : undefined
          if (partitions === undefined) yield
          else for (const partition of partitions.keys()) yield { group, topic, partition }
        }
      }
    }
  }
}
