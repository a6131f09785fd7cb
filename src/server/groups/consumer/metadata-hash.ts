/**
 * Computes the metadata hash of a consumer group, by which the coordinator notices that a
 * subscribed topic has changed. The hash is stored in the group's record, so it is computed exactly
 * as in Kafka.
 */
import { zeroedBuffer } from '../../../base/platform/allocation.ts'
import { loadCodecLibrary } from '../../../records/codec-library.ts'
import { parseUuid, UUID_BYTES } from '../../../base/bytes/uuid.ts'
import type { TopicImage } from '../../../kafka/internal-topics/metadata/image.ts'
import { eachInSteps, sortInSteps, type Steps } from '../../../base/concurrency/steps.ts'

type Xxh3 = (input: Uint8Array) => bigint

/** XXH3 with 64 bits and seed 0, by a native library that is loaded when a first group needs it. */
function hashOf(bytes: Uint8Array): bigint {
  const { xxh3 } = loadCodecLibrary('@node-rs/xxhash') as {
    readonly xxh3: { readonly xxh64: Xxh3 }
  }
  return BigInt.asIntN(64, xxh3.xxh64(bytes))
}

const hashes = new WeakMap<TopicImage, bigint>()

/**
 * Returns the hash of a topic's id, name and partitions. Kafka also hashes the racks of the
 * replicas, but this broker has no rack. The input is little-endian:
 *
 *    0x00, id (two int64), name (UTF-16 units, then their number), partition count, each partition number
 *
 * Kafka: coordinator/group/Utils.java, computeTopicHash
 */
export function topicHash(topic: TopicImage): bigint {
  const known = hashes.get(topic)
  if (known !== undefined) return known
  const { name, topicId, partitions } = topic
  const id = parseUuid(topicId) ?? zeroedBuffer(UUID_BYTES)
  const bytes = zeroedBuffer(1 + UUID_BYTES + sizeOfText(name) + 4 + partitions.length * 4)
  let at = 1
  for (const half of [0, 8]) at = bytes.writeBigInt64LE(id.readBigInt64BE(half), at)
  at = writeText(bytes, name, at)
  at = bytes.writeInt32LE(partitions.length, at)
  for (const partition of partitions.keys()) at = bytes.writeInt32LE(partition, at)
  const hash = hashOf(bytes)
  hashes.set(topic, hash)
  return hash
}

/**
 * Returns the hash of all topics that a group subscribes to, which changes when one of them does.
 *
 * Kafka: coordinator/group/Utils.java, computeGroupHash
 * @param topicHashes the hash of each existing topic, by its name
 */
export function* groupHash(topicHashes: ReadonlyMap<string, bigint>): Steps<bigint> {
  if (topicHashes.size === 0) return 0n
  const bytes = zeroedBuffer(8 * topicHashes.size)
  let at = 0
  yield* eachInSteps(yield* sortInSteps([...topicHashes.keys()]), (name) => {
    at = bytes.writeBigInt64LE(topicHashes.get(name) ?? 0n, at)
  })
  return hashOf(bytes)
}

/** Writes a string's UTF-16 units followed by their number, and returns the position after them. */
function writeText(bytes: Buffer, text: string, at: number): number {
  return bytes.writeInt32LE(text.length, at + bytes.write(text, at, 'utf16le'))
}

function sizeOfText(text: string): number {
  return 2 * text.length + 4
}
