import { ChurnedMap } from '../../base/collections/churned-map.ts'
import type { CommittedOffset, OffsetKey } from '../../internal-topics/groups/offset-store.ts'
import type { MetadataImage } from '../../internal-topics/metadata/image.ts'
import { REMEMBERED_REMOVALS } from '../../internal-topics/metadata/state.ts'
import { RestartableTimer } from '../scheduling/clock.ts'
import { writeOffsetTombstones, OFFSETS_AT_ONCE } from './offset-deletion.ts'
import type { GroupTable } from './table.ts'

/** After a partition could not be read or written. */
const RETRY_MS = 5000
/** While partitions are being read: each is cleared without waiting for the others. */
const LOADING_MS = 200

type Pass = Generator<void, void, void>

/**
 * Takes the offsets of deleted topics away. A new topic may get the name, and its consumers would skip records.
 *
 * Deletions have rising numbers, and each partition of `__consumer_offsets` is cleared up to one of them. A partition that is
 * behind hides the names of the later ones, and is tried again. Kafka tries once.
 *
 * Offsets with the id of the topic that has the name now stay: an earlier leader took them while the metadata lagged here.
 *
 * Kafka: coordinator/group/OffsetMetadataManager.java, onPartitionsDeleted
 */
export class DeletedTopics {
  readonly #table: GroupTable
  readonly #image: () => MetadataImage
  readonly #retry: RestartableTimer
  /** The number of the last deletion of each name, in rising order. A name stays until all partitions are cleared of it. */
  readonly #numbers = new ChurnedMap<string, number>()
  /** By partition. */
  readonly #clearedUpTo = new Map<number, number>()
  #lastNumber = 0
  /** The deletions up to this one are left to {@link #retry}. */
  #triedUpTo = 0

  constructor(table: GroupTable, image: () => MetadataImage) {
    this.#table = table
    this.#image = image
    this.#retry = new RestartableTimer(table.clock)
  }

  /** @returns whether an offset of the group is a deleted topic's. Without one, whether any of the name may be: it takes no new ones then. */
  hiddenFrom(groupId: string): (topic: string, offset?: CommittedOffset) => boolean {
    let partition: number | undefined
    return (topic, offset) =>
      this.#numbers.has(topic) &&
      this.#hides((partition ??= this.#table.log.partitionFor(groupId)), topic) &&
      (offset === undefined || !this.#isCurrent(topic, offset))
  }

  /**
   * Hides the offsets at once.
   * @param mostSlices that the steps read; partitions that need more are cleared in the background
   * @returns steps that take the offsets away; they wait for no other thread, so a stop can finish them
   */
  remove(topics: Iterable<string>, mostSlices = Infinity): Pass {
    for (const topic of topics) this.#add(topic)
    return this.#removeUpTo(this.#lastNumber, mostSlices)
  }

  /** {@link remove} in the background, for deletions that a crash may have interrupted. */
  resume(topics: Iterable<string>): void {
    for (const topic of topics) this.#add(topic)
    this.#triedUpTo = this.#lastNumber
    this.#tryLater(0)
  }

  /** Tries a partition no more: another leader may take offsets of a new topic there. */
  leaderChanged(partition: number): void {
    this.#markCleared(partition, this.#triedUpTo)
  }

  close(): void {
    this.#retry.stop()
  }

  #add(topic: string): void {
    this.#numbers.delete(topic)
    this.#numbers.set(topic, ++this.#lastNumber)
  }

  #hides(partition: number, topic: string): boolean {
    return this.#isBehind(partition, this.#numbers.get(topic) ?? 0)
  }

  #isCurrent(topic: string, { topicId }: CommittedOffset): boolean {
    return topicId === this.#image().topics.get(topic)?.topicId
  }

  /** A tombstone takes all offsets of a key. The committed one decides: pending ones count only if they are later. */
  #isSpared(key: OffsetKey): boolean {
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

  *#removeUpTo(number: number, mostSlices: number): Pass {
    const isTried = (): boolean => number <= this.#triedUpTo
    let slices = 0
    while (
      !isTried() &&
      slices++ < mostSlices &&
      this.#table.loadNext() &&
      !this.#table.isUnpacking
    )
      yield
    // One pass serves all topics that were deleted together.
    if (!isTried()) yield* this.#pass(this.#lastNumber, RETRY_MS)
  }

  *#tryAgain(): Pass {
    yield* this.#pass(this.#triedUpTo, this.#table.loadSlice() ? RETRY_MS : LOADING_MS)
  }

  /** Clears the partitions that are read by now. @param againMs until the next pass, if some stay behind */
  *#pass(upTo: number, againMs: number): Pass {
    const table = this.#table
    try {
      const readings = new Map<number, object>()
      for (const partition of this.#partitionsBehind(upTo)) {
        const reading = table.finishedReading(partition)
        if (reading !== undefined) readings.set(partition, reading)
        else if (table.log.isLedHere(partition)) yield
        else this.#markCleared(partition, upTo)
      }
      if (readings.size > 0) yield* this.#removeAll(readings)
      for (const [partition, reading] of readings) {
        if (table.finishedReading(partition) === reading) this.#markCleared(partition, upTo)
      }
    } finally {
      this.#triedUpTo = Math.max(this.#triedUpTo, upTo)
      this.#forgetCleared()
      this.#tryLater(againMs)
    }
  }

  /** @param partitions loses those that take no tombstones */
  *#removeAll(partitions: Map<number, unknown>): Pass {
    let some: OffsetKey[] = []
    let looked = 0
    for (const key of this.#table.offsets.keysOfTopics(this.#numbers)) {
      if (key !== undefined) some.push(key)
      if (++looked % OFFSETS_AT_ONCE > 0) continue
      yield* this.#writeOffsetTombstones(some, partitions)
      some = []
      yield
    }
    yield* this.#writeOffsetTombstones(some, partitions)
  }

  /** Each partition may wait for the disk, and has a step of its own. */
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
      // Another pass may have ended, and a new topic have offsets by now.
      const isDoomed = (key: OffsetKey): boolean =>
        this.#hides(partition, key.topic) && !this.#isSpared(key)
      if (!(yield* writeOffsetTombstones(this.#table, partition, all, isDoomed)))
        partitions.delete(partition)
    }
  }

  /** And the oldest of too many: a partition may stay offline. */
  #forgetCleared(): void {
    const cleared = this.#partitionsBehind(this.#triedUpTo).reduce(
      (least, partition) => Math.min(least, this.#clearedUpTo.get(partition) ?? 0),
      this.#triedUpTo,
    )
    for (const [topic, number] of this.#numbers) {
      if (number > Math.max(cleared, this.#triedUpTo - REMEMBERED_REMOVALS)) return
      this.#numbers.delete(topic)
    }
  }

  #tryLater(delayMs: number): void {
    if (this.#numbers.size === 0 || this.#retry.isRunning || this.#table.isClosed) return
    const steps = this.#tryAgain()
    const next = (): void => {
      if (steps.next().done !== true) this.#retry.start(0, next)
    }
    this.#retry.start(delayMs, next)
  }
}
