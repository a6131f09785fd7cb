import { type InputTable, KEY } from '../../records/input-table.ts'
import { hashOfRow } from './exported-rows.ts'
import { type HashName, KEY_HASHES, partitionByHash } from './key-hashes.ts'
import type { SampledKey } from './key-sample.ts'

/**
 * The partitions in which a topic's sampled keys are. A new record of such a key goes to the same partition whatever the hash
 * says, because only there does a tombstone or a newer value replace the key's old records.
 */
export class SampledPartitions {
  /** The keys by their hashes, so that a lookup makes no string of a row's key. */
  readonly #byHash: ReadonlyMap<number, readonly SampledKey[]>

  private constructor(keys: readonly SampledKey[]) {
    this.#byHash = Map.groupBy(keys, ({ key }) => KEY_HASHES.murmur2(key, 0, key.length))
  }

  /**
   * Returns undefined if the hash puts every key where it is, so that rows need no lookup.
   * @param keys the newest first. Of the partitions of one key, that of a proven hash counts, and otherwise the newest.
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
