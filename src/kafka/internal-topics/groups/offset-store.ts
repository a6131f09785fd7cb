import { ChurnedMap } from '../../../base/collections/churned-map.ts'
import { int64ToNumber } from '../../../base/bytes/int64.ts'
import { MAX_TOPIC_NAME_LENGTH } from '../../../storage/index.ts'

/** An offset that a group has committed, with the other fields of the commit. */
export interface CommittedOffset {
  readonly offset: bigint
  /** The leader epoch that the consumer committed with the offset, or −1 if it is unknown. */
  readonly leaderEpoch: number
  readonly metadata: string
  readonly commitTimestamp: bigint
  /** The expiry time that an old client has chosen itself, or −1. */
  readonly expireTimestamp: bigint
  /** The topic's id, or all zeros if the client gave only the topic's name. */
  readonly topicId: string
  /**
   * The offset of the commit's own record in `__consumer_offsets`. If a transaction and a plain
   * commit write the same key, the later record wins.
   */
  readonly recordOffset: bigint
}

/**
 * A compact form of a committed offset, a third smaller than a plain object. A store can hold a
 * million of them, and few offsets need 64 bits.
 */
class StoredOffset implements CommittedOffset {
  readonly #offset: number | bigint
  readonly #recordOffset: number | bigint
  readonly leaderEpoch: number
  readonly metadata: string
  readonly commitTimestamp: bigint
  readonly expireTimestamp: bigint
  readonly topicId: string

  /**
   * @param previous the offset that was stored last. Equal fields share its values, because each
   * record that is decoded from a log has copies of its own.
   */
  constructor(value: CommittedOffset, previous = value) {
    this.#offset = compactInt64(value.offset)
    this.#recordOffset = compactInt64(value.recordOffset)
    this.leaderEpoch = value.leaderEpoch
    this.metadata = value.metadata
    this.commitTimestamp = shared(value.commitTimestamp, previous.commitTimestamp)
    this.expireTimestamp = shared(value.expireTimestamp, previous.expireTimestamp)
    this.topicId = shared(value.topicId, previous.topicId)
  }

  get offset(): bigint {
    return BigInt(this.#offset)
  }

  get recordOffset(): bigint {
    return BigInt(this.#recordOffset)
  }
}

/** Returns `known` in place of an equal value, so that both use the same memory. */
function shared<Value>(value: Value, known: Value): Value {
  return value === known ? known : value
}

/** Converts a bigint to a number, which takes less memory, unless that would lose digits. */
function compactInt64(value: bigint): number | bigint {
  const number = int64ToNumber(value)
  return Number.isSafeInteger(number) ? number : value
}

export interface OffsetKey {
  readonly group: string
  readonly topic: string
  readonly partition: number
}

/**
 * A producer's transaction in one partition of `__consumer_offsets`. A marker ends it only in that
 * partition.
 */
export interface OffsetTransaction {
  readonly producerId: bigint
  /** The partition of `__consumer_offsets`. */
  readonly coordinatorPartition: number
}

function transactionKey({ producerId, coordinatorPartition }: OffsetTransaction): string {
  return `${coordinatorPartition}/${producerId}`
}

/** A group's committed offsets, by topic and then by partition. */
export type GroupOffsets = ReadonlyMap<string, ReadonlyMap<number, CommittedOffset>>

const NO_OFFSETS: GroupOffsets = new Map()

/**
 * Interns topic names. Each decoded record has its own copy of the name, and a thousand groups may
 * read the same topic.
 */
const recentNames = new Map<string, string>()
const MAX_RECENT_NAMES = 20_000

function internTopicName(topic: string): string {
  if (topic.length > MAX_TOPIC_NAME_LENGTH) return topic
  const known = recentNames.get(topic)
  if (known !== undefined) return known
  if (recentNames.size >= MAX_RECENT_NAMES) recentNames.clear()
  recentNames.set(topic, topic)
  return topic
}

/** A map by group, topic and partition. Inner maps are removed when they become empty. */
class OffsetMap<Value extends object> {
  readonly groups = new ChurnedMap<string, Map<string, Map<number, Value>>>()
  /**
   * The bitwise OR of all partition numbers that were ever set. A number with any other bit is not
   * looked up, because a client could choose numbers whose hashes collide.
   */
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
      topics.set(internTopicName(topic), partitions)
    }
    partitions.set(partition, value)
    this.#partitionBits |= partition
  }

  /** Iterates over a group's keys. The caller may delete keys during the iteration. */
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

/** The offsets that one transaction has written. */
class PendingOffsets extends OffsetMap<CommittedOffset> {
  /** The number of offsets written, including those that were later replaced or removed. */
  writtenCount = 0
  /** The {@link transactionKey} of the transaction. */
  readonly owner: string

  constructor(owner: string) {
    super()
    this.owner = owner
  }
}

/** The transactions that have written the same key, if there are several. */
class OverlappingTransactions extends Set<PendingOffsets> {
  /** The store's `#lazyEndCount` when this set was last searched for ended transactions. */
  searchedAtEndCount = -1
}

/**
 * The number of offsets that are settled in one step. A transaction that has written more is
 * settled lazily after its end.
 */
const OFFSETS_PER_STEP = 200
/** The count at which {@link OffsetStore.roughCountOf} stops counting. */
export const MANY_OFFSETS = 5000

/**
 * The offsets that groups have committed, and the pending offsets of open transactions.
 *
 * When a transaction ends, its offsets are settled: they become committed offsets, or are dropped.
 * A large transaction can be settled lazily, in steps, so that it does not block the broker's event
 * loop. A lookup therefore first settles the key or the group that it reads.
 *
 * Kafka: coordinator/group/OffsetMetadataManager.java
 */
export class OffsetStore {
  readonly #committed = new OffsetMap<CommittedOffset>()
  /** The offsets of each open transaction, by {@link transactionKey}. */
  readonly #pending = new Map<string, PendingOffsets>()
  /** The transactions that have ended and still have unsettled offsets, with their outcomes. */
  readonly #ended = new Map<PendingOffsets, 'COMMIT' | 'ABORT'>()
  /** The open or unsettled transactions that have written each key. There is usually only one. */
  readonly #transactions = new OffsetMap<PendingOffsets | OverlappingTransactions>()
  /** The offset that was stored last, with which the next one shares equal fields. */
  #last: CommittedOffset | undefined
  /** The number of transactions that have ended without being settled at once. */
  #lazyEndCount = 0
  #metadataChars = 0
  #size = 0
  #overlaps = 0

  /** The total length of the metadata strings of all offsets, committed and pending. */
  get metadataChars(): number {
    return this.#metadataChars
  }

  /** The number of all offsets, committed and pending. */
  get size(): number {
    return this.#size
  }

  /**
   * The number of pending offsets whose key another transaction has also written, not counting the
   * first of each key. A lookup of such a key may have to visit all its transactions.
   */
  get overlaps(): number {
    return this.#overlaps
  }

  get(key: OffsetKey): CommittedOffset | undefined {
    this.#settleKey(key)
    return this.#committed.get(key)
  }

  /**
   * Counts a group's committed offsets, without those of unsettled transactions. It stops counting
   * once it reaches {@link MANY_OFFSETS}.
   */
  roughCountOf(group: string): number {
    let count = 0
    for (const partitions of this.#committed.groups.get(group)?.values() ?? []) {
      count += partitions.size
      if (count >= MANY_OFFSETS) break
    }
    return count
  }

  /**
   * Returns the offsets that an open transaction has written, or undefined if it has written none.
   */
  pendingOf(transaction: OffsetTransaction): Pick<OffsetMap<CommittedOffset>, 'get'> | undefined {
    return this.#pending.get(transactionKey(transaction))
  }

  ofGroup(group: string): GroupOffsets {
    this.#settleGroup(group)
    return this.#committed.groups.get(group) ?? NO_OFFSETS
  }

  commit(key: OffsetKey, value: CommittedOffset): void {
    this.#updateTotals(value, this.get(key))
    this.#committed.set(key, this.#toStoredOffset(value))
  }

  #toStoredOffset(value: CommittedOffset): CommittedOffset {
    return (this.#last = new StoredOffset(value, this.#last))
  }

  /** Updates `size` and `metadataChars` for an offset that is added, removed or replaced. */
  #updateTotals(added: CommittedOffset | undefined, removed: CommittedOffset | undefined): void {
    this.#size += Number(added !== undefined) - Number(removed !== undefined)
    this.#metadataChars += (added?.metadata.length ?? 0) - (removed?.metadata.length ?? 0)
  }

  /** Stores a pending offset, which becomes the committed offset if the transaction commits. */
  commitInTransaction(
    transaction: OffsetTransaction,
    key: OffsetKey,
    value: CommittedOffset,
  ): void {
    const owner = transactionKey(transaction)
    let offsets = this.#pending.get(owner)
    if (offsets === undefined) this.#pending.set(owner, (offsets = new PendingOffsets(owner)))
    // The key is settled first, so that ended transactions do not pile up on it.
    this.#settleKey(key)
    const before = offsets.get(key)
    this.#updateTotals(value, before)
    offsets.set(key, this.#toStoredOffset(value))
    offsets.writtenCount++
    // The transaction is now recorded as a writer of the key. `others` equals `offsets` if no other
    // transaction has written the key, and a set is made only for a second writer.
    const others = this.#transactions.get(key) ?? offsets
    if (before === undefined && others !== offsets) this.#overlaps++
    if (others instanceof Set) others.add(offsets)
    else
      this.#transactions.set(
        key,
        others === offsets ? offsets : new OverlappingTransactions([others, offsets]),
      )
  }

  endTransaction(transaction: OffsetTransaction, outcome: 'COMMIT' | 'ABORT'): void {
    this.endTransactionLazily(transaction, outcome)
    while (this.settleNext());
  }

  /**
   * Ends a transaction. Lookups see the outcome at once, but each offset of a large transaction is
   * settled only when it is next read, or by {@link settleNext}. Until then {@link size},
   * {@link metadataChars} and {@link keysOfTopics} treat it as pending.
   * @returns whether unsettled offsets are left
   */
  endTransactionLazily(transaction: OffsetTransaction, outcome: 'COMMIT' | 'ABORT'): boolean {
    const owner = transactionKey(transaction)
    const offsets = this.#pending.get(owner)
    this.#pending.delete(owner)
    if (offsets === undefined || offsets.groups.size === 0) return false
    this.#ended.set(offsets, outcome)
    if (offsets.writtenCount > OFFSETS_PER_STEP) {
      this.#lazyEndCount++
      return true
    }
    for (const group of offsets.groups.keys()) {
      for (const key of offsets.keysOf(group)) this.#settleOne(offsets, key)
    }
    return false
  }

  /**
   * Settles one step's worth of the offsets of ended transactions.
   * @returns false if there was nothing to settle
   */
  settleNext(): boolean {
    const [offsets] = this.#ended.keys()
    if (offsets === undefined) return false
    let count = 0
    for (const group of offsets.groups.keys()) {
      for (const key of offsets.keysOf(group)) {
        this.#settleOne(offsets, key)
        if (++count >= OFFSETS_PER_STEP) return true
      }
    }
    return true
  }

  /**
   * Settles a group's offsets of ended transactions, including transactions that end between its
   * steps.
   */
  *settleInSteps(group: string): Generator<undefined, void, void> {
    let count = 0
    for (const offsets of this.#ended.keys()) {
      for (const key of offsets.keysOf(group)) {
        this.#settleOne(offsets, key)
        if (++count % OFFSETS_PER_STEP === 0) yield
      }
    }
  }

  /** Settles all of a group's offsets of ended transactions at once. */
  #settleGroup(group: string): void {
    for (const offsets of this.#ended.keys()) {
      for (const key of offsets.keysOf(group)) this.#settleOne(offsets, key)
    }
  }

  /** Settles the offsets that ended transactions have written for one key. */
  #settleKey(key: OffsetKey): void {
    if (this.#ended.size === 0) return
    const open = this.#transactions.get(key)
    if (open instanceof OverlappingTransactions) {
      // The set is searched only if a transaction has ended since the last search. It may have
      // thousands of transactions, and one request may name the key as many times.
      if (open.searchedAtEndCount === this.#lazyEndCount) return
      open.searchedAtEndCount = this.#lazyEndCount
    }
    for (const offsets of this.#transactionsOver(key)) {
      if (this.#ended.has(offsets)) this.#settleOne(offsets, key)
    }
  }

  /**
   * Settles one offset of an ended transaction: commits it, or drops it if the transaction was
   * aborted or a later commit exists.
   */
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
    const takesEffect =
      isCommitted && (before === undefined || value.recordOffset > before.recordOffset)
    if (takesEffect) this.#committed.set(key, value)
    this.#updateTotals(undefined, takesEffect ? before : value)
  }

  /** Returns the open or unsettled transactions that have written a key. */
  #transactionsOver(key: OffsetKey): Iterable<PendingOffsets> {
    const open = this.#transactions.get(key)
    if (open === undefined) return []
    return open instanceof Set ? open : [open]
  }

  /** Applies a tombstone, which removes the key's pending offsets as well as its committed one. */
  remove(key: OffsetKey): void {
    this.#updateTotals(undefined, this.get(key))
    this.#committed.delete(key)
    for (const offsets of this.#transactionsOver(key)) {
      this.#updateTotals(undefined, offsets.get(key))
      offsets.delete(key)
    }
    const open = this.#transactions.get(key)
    if (open instanceof Set) this.#overlaps -= open.size - 1
    this.#transactions.delete(key)
  }

  /**
   * Removes all offsets of a group, much faster than {@link remove} for each key. A group may have
   * a million.
   */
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
      // The empty transaction is forgotten here, because its marker may go to another coordinator.
      if (this.#pending.get(offsets.owner) === offsets) this.#pending.delete(offsets.owner)
    }
  }

  #drop({ groups }: OffsetMap<CommittedOffset>, group: string): void {
    for (const partitions of groups.get(group)?.values() ?? []) {
      for (const value of partitions.values()) this.#updateTotals(undefined, value)
    }
    groups.delete(group)
  }

  /**
   * Returns whether an open transaction has written the key, and so may still change its offset.
   */
  isPending(key: OffsetKey): boolean {
    this.#settleKey(key)
    return this.#transactions.get(key) !== undefined
  }

  /** Returns the offsets that open transactions have written for a key. */
  pendingOver(key: OffsetKey): CommittedOffset[] {
    this.#settleKey(key)
    return [...this.#transactionsOver(key)].flatMap((offsets) => offsets.get(key) ?? [])
  }

  hasPending(group: string): boolean {
    this.#settleGroup(group)
    return this.#transactions.groups.has(group)
  }

  /** Returns the keys of a group's committed and pending offsets. */
  keysOf(group: string): OffsetKey[] {
    return [...this.eachOf(group)]
  }

  /**
   * Does the work of {@link keysOf} in steps. If a transaction ends between two steps, its keys may
   * be in the result twice.
   * @param maxKeys the number of keys at which it stops
   */
  *keysInSteps(group: string, maxKeys = Infinity): Generator<undefined, OffsetKey[], void> {
    const pending: OffsetKey[] = []
    const committed: OffsetKey[] = []
    let count = 0
    // Pending keys come first, because they may become committed between two steps.
    for (const key of this.#transactions.keysOf(group)) {
      if (pending.length >= maxKeys) break
      if (this.get(key) === undefined && this.isPending(key)) pending.push(key)
      if (++count % OFFSETS_PER_STEP === 0) yield
    }
    for (const key of this.#committed.keysOf(group)) {
      if (pending.length + committed.length >= maxKeys) break
      committed.push(key)
      if (++count % OFFSETS_PER_STEP === 0) yield
    }
    return committed.concat(pending)
  }

  /**
   * Yields the keys that {@link keysOf} returns. The caller may remove offsets during the
   * iteration.
   */
  *eachOf(group: string): Generator<OffsetKey, void, void> {
    this.#settleGroup(group)
    for (const map of [this.#committed, this.#transactions]) {
      for (const key of map.keysOf(group)) {
        // A pending key that also has a committed offset was yielded in the first round.
        if (map === this.#committed || this.get(key) === undefined) yield key
      }
    }
  }

  /**
   * Yields the keys of all groups' committed and pending offsets in the wanted topics. It yields
   * undefined for each lookup that finds nothing, so that the caller can pause. The caller may
   * remove offsets during the iteration.
   */
  *keysOfTopics(
    wanted: Pick<ReadonlySet<string>, 'has' | 'keys' | 'size'>,
  ): Generator<OffsetKey | undefined, void, void> {
    // Pending keys come first, because they may become committed during the iteration.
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
