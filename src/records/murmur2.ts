/**
 * The hash by which Kafka's Java producer spreads keys over partitions: murmur2 of 32 bits over little-endian words.
 *
 * Kafka: common/utils/Utils.java, clients/producer/internals/BuiltInPartitioner.java
 */
const SEED = 0x9747b28c
const M = 0x5bd1e995
const R = 24

/**
 * Returns the hash, as an int32, of the bytes of `key` from `start` up to `end`, which is excluded.
 */
export function murmur2(key: Uint8Array, start = 0, end = key.length): number {
  let h = SEED ^ (end - start)
  let at = start
  for (; at + 4 <= end; at += 4) {
    let k =
      (key[at] ?? 0) |
      ((key[at + 1] ?? 0) << 8) |
      ((key[at + 2] ?? 0) << 16) |
      ((key[at + 3] ?? 0) << 24)
    k = Math.imul(k, M)
    k ^= k >>> R
    h = Math.imul(h, M) ^ Math.imul(k, M)
  }
  if (at < end) {
    for (let i = end - 1; i >= at; i--) h ^= (key[i] ?? 0) << (8 * (i - at))
    h = Math.imul(h, M)
  }
  h ^= h >>> 13
  h = Math.imul(h, M)
  return h ^ (h >>> 15)
}

/**
 * Returns the partition to which Kafka's Java producer sends a key, which may be empty.
 * `partitionCount` counts all partitions of the topic, whether they are available or not.
 */
export function partitionForKey(key: Uint8Array, partitionCount: number): number {
  return (murmur2(key) & 0x7fffffff) % partitionCount
}
