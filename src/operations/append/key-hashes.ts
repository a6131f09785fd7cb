import { crc32 } from '../../base/bytes/checksum.ts'
import { murmur2 } from '../../records/murmur2.ts'

/**
 * The hashes with which producers map keys to partitions, the most common first. Kafka's Java
 * producer uses murmur2, librdkafka uses crc32, and sarama uses fnv1a.
 */
export const HASH_NAMES = ['murmur2', 'crc32', 'fnv1a'] as const

export type HashName = (typeof HASH_NAMES)[number]

/**
 * Hashes the key in `bytes` from `start` up to the excluded `end`. The result is not negative, and
 * the partition is its remainder by the number of partitions.
 */
type KeyHash = (bytes: Uint8Array, start: number, end: number) => number

const FNV_OFFSET_BASIS = 0x811c9dc5 | 0
const FNV_PRIME = 0x01000193

/**
 * The hash functions, each with the handling of the sign that its client has.
 *
 * Kafka: clients/producer/internals/BuiltInPartitioner.java; librdkafka: rdkafka_msg.c, rdfnv1a.c;
 * sarama: partitioner.go
 */
export const KEY_HASHES: Readonly<Record<HashName, KeyHash>> = {
  murmur2: (bytes, start, end) => murmur2(bytes, start, end) & 0x7fffffff,
  crc32: (bytes, start, end) => crc32(bytes.subarray(start, end)),
  // sarama reads the hash as a signed number and takes its absolute value, whereas Kafka clears the
  // highest bit.
  fnv1a: (bytes, start, end) => {
    let hash = FNV_OFFSET_BASIS
    for (let at = start; at < end; at++) hash = Math.imul(hash ^ (bytes[at] ?? 0), FNV_PRIME)
    return Math.abs(hash)
  },
}

export function isHashName(name: string): name is HashName {
  return Object.hasOwn(KEY_HASHES, name)
}

export function partitionByHash(name: HashName, key: Uint8Array, partitions: number): number {
  return KEY_HASHES[name](key, 0, key.length) % partitions
}
