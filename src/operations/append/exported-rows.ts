import { memoized } from '../../base/collections/memoized.ts'
import type { InputPlace } from '../../records/input-place.ts'
import { type InputRows, type InputTable, KEY } from '../../records/input-table.ts'
import { parsePartitionFolder, type TopicPartition } from '../../storage/index.ts'
import { HASH_NAMES, type HashName, KEY_HASHES } from './key-hashes.ts'

/** A topic with more partitions is not recognized by its keys, which only costs its rows one more reading. */
const MAX_RECOGNIZED_PARTITIONS = 4096
/** Keys prove a number of partitions if chance would put them there in one of 2^12 inputs at most. */
const PROOF_BITS = 12

export type OriginOf = (table: InputTable, row: number) => TopicPartition | undefined

/** Returns a function that tells from which partition a row comes. It gives the same object for the same partition. */
export function originFinder(): OriginOf {
  const parse = memoized(parsePartitionFolder)
  let lastName: string | undefined
  let last: TopicPartition | undefined
  return (table, row) => {
    const name = table.partitionOf(row)
    if (name !== lastName) last = parse((lastName = name) ?? '')
    return last
  }
}

export function hashOfRow(name: HashName, table: InputTable, row: number): number {
  const start = table.startOf(row, KEY)
  return KEY_HASHES[name](table.sourceOf(row, KEY).bytes, start, start + table.lengthOf(row, KEY))
}

/** What one reading of an input shows about the partitions that its rows come from. It keeps only a few keys. */
export class ExportedRows {
  /** The place of the first row of each partition. */
  readonly firstRows = new Map<TopicPartition, InputPlace>()
  /** The place of the first row that names no partition. */
  firstWithoutOrigin: InputPlace | undefined
  /** Whether one of the rows that name no partition has a key. */
  hasKeyWithoutOrigin = false
  readonly #originOf = originFinder()
  /** For each hash, the numbers of partitions with which it puts every key where its row comes from. */
  #layouts: { readonly name: HashName; counts: readonly number[] }[] | undefined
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

  /** One above the highest partition of a topic among the rows. */
  leastCountOf(topic: string): number {
    return this.firstRows
      .keys()
      .reduce((most, from) => (from.topic === topic ? Math.max(most, from.partition + 1) : most), 0)
  }

  /** Whether one hash explains all rows, so that no key has rows in two partitions. */
  get hasOnePartitionPerKey(): boolean {
    return this.firstRows.size < 2 || (this.#layouts?.some((it) => it.counts.length > 0) ?? true)
  }

  /** Whether the keys prove that the rows of a topic were hashed for fewer partitions. */
  wereHashedForFewer(topic: string, partitions: number): boolean {
    const own = this.leastCountOf(topic)
    const fits = (count: number): boolean =>
      this.#layouts?.some(({ counts }) => counts.includes(count)) === true
    const isProof = this.#someKeys.size * Math.log2(Math.max(own, 2)) >= PROOF_BITS
    return isProof && own < partitions && fits(own) && !fits(partitions)
  }
}
