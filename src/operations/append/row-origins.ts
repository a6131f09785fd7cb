/**
 * Analyses input rows that name their origin, which is the partition that they were exported from.
 * `PartitionChooser` (operations/append/partition-chooser.ts) uses the result to decide whether the
 * rows can return to partitions with the same numbers, or must be placed by their keys.
 */
import { memoized } from '../../base/collections/memoized.ts'
import type { InputPlace } from '../../records/input-place.ts'
import { type InputRows, type InputTable, KEY } from '../../records/input-table.ts'
import { parsePartitionDir, type TopicPartition } from '../../storage/index.ts'
import { HASH_NAMES, type HashName, KEY_HASHES } from './key-hashes.ts'

/**
 * The largest number of partitions that is tested as an explanation of where the keys are. A topic
 * with more is not recognized, which only costs one more reading of the input.
 */
const MAX_RECOGNIZED_PARTITIONS = 4096
/**
 * The keys prove a number of partitions only if at most one in 2^12 random inputs would fit it by
 * chance.
 */
const PROOF_BITS = 12

/** Returns the partition that a row was exported from, or undefined if the row names none. */
export type OriginOf = (table: InputTable, row: number) => TopicPartition | undefined

/**
 * Creates an {@link OriginOf}. It returns the same object for the same partition, so results can be
 * compared by identity and used as keys of a map.
 */
export function originFinder(): OriginOf {
  const parse = memoized(parsePartitionDir)
  let lastName: string | undefined
  let last: TopicPartition | undefined
  return (table, row) => {
    const name = table.partitionOf(row)
    if (name !== lastName) last = parse((lastName = name) ?? '')
    return last
  }
}

/** Returns the hash of a row's key. The row must have a key. */
export function hashOfRow(name: HashName, table: InputTable, row: number): number {
  const start = table.startOf(row, KEY)
  return KEY_HASHES[name](table.sourceOf(row, KEY).bytes, start, start + table.lengthOf(row, KEY))
}

/**
 * Collects, in one reading of an input, the partitions that its rows come from and the hashes that
 * explain where their keys were. It stores the hashes of only a few keys, so its memory does not
 * grow with the number of rows.
 */
export class RowOrigins {
  /** For each origin, the location of its first row in the input. */
  readonly firstRows = new Map<TopicPartition, InputPlace>()
  /** The location of the first row that names no partition, or undefined if all rows name one. */
  firstWithoutOrigin: InputPlace | undefined
  /** Whether at least one of the rows that name no partition has a key. */
  hasKeyWithoutOrigin = false
  readonly #originOf = originFinder()
  /**
   * For each hash, the partition counts with which it maps every key so far to the partition that
   * its row comes from. It is undefined before the first key.
   */
  #layouts: { readonly name: HashName; counts: readonly number[] }[] | undefined
  /**
   * The hashes of up to `PROOF_BITS` distinct keys, which is enough to tell whether the keys can
   * prove anything.
   */
  readonly #someKeys = new Set<number>()

  readonly add = ({ table, start, end }: InputRows): void => {
    let last: TopicPartition | undefined
    for (let row = start; row < end; row++) {
      const from = this.#originOf(table, row)
      if (from === undefined) {
        this.firstWithoutOrigin ??= table.placeOf(row)
        this.hasKeyWithoutOrigin ||= table.hasKey(row)
        continue
      }
      if (from !== last && !this.firstRows.has(from)) this.firstRows.set(from, table.placeOf(row))
      last = from
      if (table.hasKey(row)) this.#addKey(table, row, from.partition)
    }
  }

  #addKey(table: InputTable, row: number, partition: number): void {
    if (this.#someKeys.size < PROOF_BITS) this.#someKeys.add(hashOfRow('murmur2', table, row))
    this.#layouts ??= HASH_NAMES.map((name) => ({
      name,
      counts: Array.from({ length: MAX_RECOGNIZED_PARTITIONS }, (_, index) => index + 1),
    }))
    for (const layout of this.#layouts) {
      if (layout.counts.length === 0) continue
      const hash = hashOfRow(layout.name, table, row)
      const fits = (count: number): boolean => hash % count === partition
      if (!layout.counts.every(fits)) layout.counts = layout.counts.filter(fits)
    }
  }

  get hasKeys(): boolean {
    return this.#someKeys.size > 0
  }

  /**
   * Returns the smallest number of partitions that a topic can have had, which is one more than its
   * highest partition among the rows. It is 0 if no row comes from that topic.
   */
  leastCountOf(topic: string): number {
    return this.firstRows
      .keys()
      .reduce((most, from) => (from.topic === topic ? Math.max(most, from.partition + 1) : most), 0)
  }

  /**
   * Whether it is certain that no key has rows in two partitions, because there is only one origin
   * or because one hash explains all rows.
   */
  get hasOnePartitionPerKey(): boolean {
    return this.firstRows.size < 2 || (this.#layouts?.some((it) => it.counts.length > 0) ?? true)
  }

  /**
   * Returns whether the keys prove that the rows of a topic were hashed over fewer partitions than
   * `partitions`.
   */
  wereHashedForFewer(topic: string, partitions: number): boolean {
    const sourceCount = this.leastCountOf(topic)
    const fits = (count: number): boolean =>
      this.#layouts?.some(({ counts }) => counts.includes(count)) === true
    const isProof = this.#someKeys.size * Math.log2(Math.max(sourceCount, 2)) >= PROOF_BITS
    // The keys must fit the number of partitions that the rows show, and must not fit the
    // destination's too.
    return isProof && sourceCount < partitions && fits(sourceCount) && !fits(partitions)
  }
}
