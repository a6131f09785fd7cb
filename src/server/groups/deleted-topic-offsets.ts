import { ChurnedMap } from '../../base/collections/churned-map.ts'
import type { CommittedOffset, OffsetKey } from '../../kafka/internal-topics/groups/offset-store.ts'
import type { MetadataImage } from '../../kafka/internal-topics/metadata/image.ts'
import { REMEMBERED_REMOVALS } from '../../kafka/internal-topics/metadata/metadata-state.ts'
import { RestartableTimer } from '../scheduling/clock.ts'
import { writeOffsetTombstones, OFFSETS_AT_ONCE } from './offset-deletion.ts'
import type { GroupTable } from './table.ts'

/** The delay before the next pass if a partition could not be read or written. */
const RETRY_MS = 5000
/**
 * The delay between passes while partitions are still loading. It is short so that each is cleared
 * without waiting for the others.
 */
const LOADING_MS = 200

/** The steps of one attempt to clear all partitions. Other work may run at each `yield`. */
type Pass = Generator<void, void, void>

/**
 * Removes the committed offsets of deleted topics. Otherwise a new topic with the same name would
 * inherit them, and its consumers would skip records.
 *
 * Each deletion gets a sequence number. A partition of `__consumer_offsets` is cleared up to a
 * number once it has the tombstones for all deletions up to that one. Until then, its offsets for
 * the deleted topics are hidden from clients, and the partition is retried. Kafka tries only once.
 *
 * An offset that carries the id of the topic which currently has the name is kept. An earlier
 * leader of the partition accepted it while this broker's metadata lagged.
 *
 * Kafka: coordinator/group/OffsetMetadataManager.java, onPartitionsDeleted
 */
export class DeletedTopicOffsets {
  readonly #table: GroupTable
  readonly #image: () => MetadataImage
  readonly #retryTimer: RestartableTimer
  /**
   * The sequence number of the latest deletion of each topic name, in rising order. A name stays
   * until all partitions are cleared of it.
   */
  readonly #deletionNumbers = new ChurnedMap<string, number>()
  /** The last sequence number that each partition of `__consumer_offsets` has been cleared of. */
  readonly #clearedUpTo = new Map<number, number>()
  #lastNumber = 0
  /**
   * The last sequence number that has had its first pass. Any remaining work up to it is left to
   * the retry timer.
   */
  #triedUpTo = 0

  constructor(table: GroupTable, image: () => MetadataImage) {
    this.#table = table
    this.#image = image
    this.#retryTimer = new RestartableTimer(table.clock)
  }

  /**
   * Returns a test of whether an offset of the group belongs to a deleted topic and must be hidden.
   * Without `offset`, the test says whether the topic name still awaits clearing, in which case the
   * group accepts no commits for it.
   */
  hiddenFrom(groupId: string): (topic: string, offset?: CommittedOffset) => boolean {
    let partition: number | undefined
    return (topic, offset) =>
      this.#deletionNumbers.has(topic) &&
      this.#hides((partition ??= this.#table.log.partitionFor(groupId)), topic) &&
      (offset === undefined || !this.#isCurrent(topic, offset))
  }

  /**
   * Hides the offsets of deleted topics at once, and returns the steps that write their tombstones.
   * The steps wait for no other thread, so a shutdown can finish them.
   * @param maxSlices the maximum number of slices of `__consumer_offsets` that the steps load
   * (server/coordinator/loader.ts). Partitions that need more are cleared in the background.
   */
  remove(topics: Iterable<string>, maxSlices = Infinity): Pass {
    for (const topic of topics) this.#add(topic)
    return this.#removeUpTo(this.#lastNumber, maxSlices)
  }

  /**
   * Does the work of {@link remove} in the background, for deletions that a crash may have
   * interrupted.
   */
  resume(topics: Iterable<string>): void {
    for (const topic of topics) this.#add(topic)
    this.#triedUpTo = this.#lastNumber
    this.#tryLater(0)
  }

  /**
   * Stops retrying a partition whose leader has changed, because the other leader may accept
   * offsets of a new topic with the same name.
   */
  leaderChanged(partition: number): void {
    this.#markCleared(partition, this.#triedUpTo)
  }

  close(): void {
    this.#retryTimer.stop()
  }

  #add(topic: string): void {
    this.#deletionNumbers.delete(topic)
    this.#deletionNumbers.set(topic, ++this.#lastNumber)
  }

  #hides(partition: number, topic: string): boolean {
    return this.#isBehind(partition, this.#deletionNumbers.get(topic) ?? 0)
  }

  #isCurrent(topic: string, { topicId }: CommittedOffset): boolean {
    return topicId === this.#image().topics.get(topic)?.topicId
  }

  /**
   * Whether a key must get no tombstone, because its offset belongs to the topic that currently has
   * the name. A tombstone would remove the committed and the pending offsets alike. The committed
   * offset decides if there is one, since pending offsets take effect only if they are later.
   */
  #mustKeep(key: OffsetKey): boolean {
    if (!this.#image().topics.has(key.topic)) return false
    const { offsets } = this.#table
    const committed = offsets.get(key)
    const deciding = committed === undefined ? offsets.pendingOver(key) : [committed]
    return deciding.length > 0 && deciding.every((offset) => this.#isCurrent(key.topic, offset))
  }

  #isBehind(partition: number, number: number): boolean {
    return (this.#clearedUpTo.get(partition) ?? 0) < number
  }

  #markCleared(partition: number, number: number): void {
    if (this.#isBehind(partition, number)) this.#clearedUpTo.set(partition, number)
  }

  #partitionsBehind(number: number): number[] {
    const all = [...Array(this.#table.log.partitionCount).keys()]
    return all.filter((partition) => this.#isBehind(partition, number))
  }

  *#removeUpTo(number: number, maxSlices: number): Pass {
    const isTried = (): boolean => number <= this.#triedUpTo
    let slices = 0
    // Load as much as is allowed first, but do not wait for another thread to decompress a batch.
    while (!isTried() && slices++ < maxSlices && this.#table.loadNext() && !this.#table.isUnpacking)
      yield
    // One pass serves all topics that were deleted together.
    if (!isTried()) yield* this.#pass(this.#lastNumber, RETRY_MS)
  }

  *#tryAgain(): Pass {
    yield* this.#pass(this.#triedUpTo, this.#table.loadSlice() ? RETRY_MS : LOADING_MS)
  }

  /**
   * Clears the partitions that are fully loaded of the deletions up to `upTo`.
   * @param retryMs the delay before the next pass, if some partitions remain uncleared
   */
  *#pass(upTo: number, retryMs: number): Pass {
    const table = this.#table
    try {
      // A partition that is led here but not loaded waits for a later pass, and one that is not led
      // here counts as cleared. The token of each load shows whether it was unloaded meanwhile.
      const loads = new Map<number, object>()
      for (const partition of this.#partitionsBehind(upTo)) {
        const load = table.completedLoadOf(partition)
        if (load !== undefined) loads.set(partition, load)
        else if (table.log.isLedHere(partition)) yield
        else this.#markCleared(partition, upTo)
      }
      if (loads.size > 0) yield* this.#removeAll(loads)
      for (const [partition, load] of loads) {
        if (table.completedLoadOf(partition) === load) this.#markCleared(partition, upTo)
      }
    } finally {
      this.#triedUpTo = Math.max(this.#triedUpTo, upTo)
      this.#forgetCleared()
      this.#tryLater(retryMs)
    }
  }

  /**
   * Writes tombstones for all offsets of the deleted topics.
   * @param partitions the partitions to clear. A partition that rejects a tombstone is removed from
   * the map.
   */
  *#removeAll(partitions: Map<number, unknown>): Pass {
    let keyChunk: OffsetKey[] = []
    let visitedCount = 0
    for (const key of this.#table.offsets.keysOfTopics(this.#deletionNumbers)) {
      if (key !== undefined) keyChunk.push(key)
      if (++visitedCount % OFFSETS_AT_ONCE > 0) continue
      yield* this.#writeOffsetTombstones(keyChunk, partitions)
      keyChunk = []
      yield
    }
    yield* this.#writeOffsetTombstones(keyChunk, partitions)
  }

  /**
   * Writes the tombstones for some keys. Each partition gets a step of its own, because its append
   * may wait for the disk.
   */
  *#writeOffsetTombstones(keys: readonly OffsetKey[], partitions: Map<number, unknown>): Pass {
    const byPartition = new Map<number, OffsetKey[]>()
    for (const key of keys) {
      const partition = this.#table.log.partitionFor(key.group)
      const others = byPartition.get(partition)
      if (others !== undefined) others.push(key)
      else if (partitions.has(partition)) byPartition.set(partition, [key])
    }
    for (const [i, [partition, all]] of [...byPartition].entries()) {
      if (i > 0) yield
      // Decide at the time of the write: another pass may have finished meanwhile, and a new topic
      // may already have offsets.
      const shouldDelete = (key: OffsetKey): boolean =>
        this.#hides(partition, key.topic) && !this.#mustKeep(key)
      if (!(yield* writeOffsetTombstones(this.#table, partition, all, shouldDelete)))
        partitions.delete(partition)
    }
  }

  /**
   * Forgets the deletions that all partitions are cleared of. It also forgets the oldest ones
   * beyond `REMEMBERED_REMOVALS`, because a partition may stay offline.
   */
  #forgetCleared(): void {
    const cleared = this.#partitionsBehind(this.#triedUpTo).reduce(
      (least, partition) => Math.min(least, this.#clearedUpTo.get(partition) ?? 0),
      this.#triedUpTo,
    )
    for (const [topic, number] of this.#deletionNumbers) {
      if (number > Math.max(cleared, this.#triedUpTo - REMEMBERED_REMOVALS)) return
      this.#deletionNumbers.delete(topic)
    }
  }

  #tryLater(delayMs: number): void {
    if (this.#deletionNumbers.size === 0 || this.#retryTimer.isRunning || this.#table.isClosed)
      return
    const steps = this.#tryAgain()
    const next = (): void => {
      if (steps.next().done !== true) this.#retryTimer.start(0, next)
    }
    this.#retryTimer.start(delayMs, next)
  }
}
