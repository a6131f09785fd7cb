import { type InputTable, KEY } from '../../records/input-table.ts'
import { hashOfRow } from './row-origins.ts'
import { type HashName, KEY_HASHES, partitionByHash } from './key-hashes.ts'
import type { SampledKey } from './key-sample.ts'

/**
 * Maps the keys in a sample of a topic (operations/append/key-sample.ts) to the partitions that
 * they were found in. An append sends a new record with such a key to the same partition, whatever
 * the hash says, because only there does a tombstone or a newer value replace the key's old
 * records.
 */
export class SampledPartitions {
  /**
   * The sampled keys by their murmur2 hash, so that a lookup need not make a string of a row's key.
   */
  readonly #byHash: ReadonlyMap<number, readonly SampledKey[]>

  private constructor(keys: readonly SampledKey[]) {
    this.#byHash = Map.groupBy(keys, ({ key }) => KEY_HASHES.murmur2(key, 0, key.length))
  }

  /**
   * Builds the map, or returns undefined if `rule.hash` already puts every key where it is, so that
   * rows need no lookup.
   * @param keys the sampled keys, the newest first. If a key is in several partitions, the one that
   * a proven hash chooses counts, and otherwise the newest.
   */
  static of(
    keys: readonly SampledKey[],
    rule: { readonly hash: HashName; readonly isProven: boolean; readonly partitions: number },
  ): SampledPartitions | undefined {
    const hashed = keys.filter(
      ({ key, partition }) => partitionByHash(rule.hash, key, rule.partitions) === partition,
    )
    if (hashed.length === keys.length) return undefined
    return new SampledPartitions(rule.isProven ? [...hashed, ...keys] : keys)
  }

  /** Returns the partition of a row's key, or undefined if the sample lacks that key. */
  find(table: InputTable, row: number): number | undefined {
    const candidates = this.#byHash.get(hashOfRow('murmur2', table, row))
    if (candidates === undefined) return undefined
    const start = table.startOf(row, KEY)
    const wanted = table.sourceOf(row, KEY).bytes.subarray(start, start + table.lengthOf(row, KEY))
    return candidates.find(({ key }) => Buffer.compare(key, wanted) === 0)?.partition
  }
}
