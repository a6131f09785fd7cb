import { expect, it } from 'vitest'
import {
  hashMapOrder,
  javaStringHash,
  javaUuidHash,
  sizedHashMapOrder,
} from '../../../src/base/collections/java-order.ts'
import { parseUuid, randomUuid } from '../../../src/base/bytes/uuid.ts'
import { coordinatorPartition } from '../../../src/kafka/internal-topics/coordinator-partition.ts'

/** What Java 17 said. */
it.each([
  ['', 0],
  ['a', 97],
  ['billing', -109829509],
  ['console-consumer-12345', 158455506],
  ['Grüße-☃-😀', -582722301],
  ['polygenelubricants', -2147483648],
])('%j hashes to %d', (text, hash) => {
  expect(javaStringHash(text)).toBe(hash)
})

it('an id hashes to its four words, combined by XOR', () => {
  for (const id of Array.from({ length: 100 }, randomUuid)) {
    const words = [0, 4, 8, 12].map((at) => parseUuid(id)?.readInt32BE(at) ?? 0)
    expect(javaUuidHash(id)).toBe(words.reduce((hash, word) => hash ^ word))
  }
  expect(javaUuidHash('no id')).toBe(0)
})

it('a key is in the partition in which Kafka looks it up', () => {
  expect(coordinatorPartition('billing', 50)).toBe(109829509 % 50)
  expect(coordinatorPartition('polygenelubricants', 50)).toBe(0)
  expect(coordinatorPartition('anything', 1)).toBe(0)
})

it('names come in the order of a HashMap', () => {
  const names = ['range', 'roundrobin', 'sticky', 'cooperative-sticky']
  expect(hashMapOrder(names, javaStringHash)).toEqual(HASH_MAP_ORDER)
  expect(hashMapOrder([...names].reverse(), javaStringHash)).toEqual(HASH_MAP_ORDER)
})

const HASH_MAP_ORDER = ['sticky', 'range', 'roundrobin', 'cooperative-sticky']

it('some keys of a map have the order that they have among all', () => {
  const all = Array.from({ length: 1000 }, (_, i) => `user-${i}`)
  const isWanted = (key: string): boolean => key.endsWith('77')
  expect(sizedHashMapOrder(all.filter(isWanted), javaStringHash, all.length)).toEqual(
    sizedHashMapOrder(all, javaStringHash).filter(isWanted),
  )
})
