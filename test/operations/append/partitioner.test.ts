import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import PartitionOf from '../../../src/commands/partition-of.ts'
import { partitionByHash } from '../../../src/operations/append/key-hashes.ts'
import { partitionerOf, type Partitioner } from '../../../src/operations/append/partitioner.ts'
import { runCommand } from '../../support/run-command.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { rowOf } from '../../support/input.ts'

const always = (): boolean => true
const never = (): boolean => false
const record = (key: string | null, value = 'v') =>
  rowOf({
    key: key === null ? null : Buffer.from(key),
    value: Buffer.from(value),
  }).table

async function partitioner(
  name: string,
  partitions = 4,
  random = Math.random,
): Promise<Partitioner> {
  const { create } = await partitionerOf(name)
  return create({ topic: 'orders', partitions, batchBytes: 1000, random })
}

/** Key in hexadecimal, partition of 7 and of 12, as Kafka 4.1.0's BuiltInPartitioner returns them. */
test.each([
  ['', 2, 9],
  ['e697a5e69cac', 1, 3],
  ['00', 0, 8],
  ['ff', 5, 3],
  ['800102', 2, 11],
  ['00000000', 6, 4],
  ['01020304050607', 5, 5],
  ['ffffffff', 6, 5],
])('partition-of %s', async (key, of7, of12) => {
  for (const [partitions, expected] of [
    [7, of7],
    [12, of12],
  ]) {
    const argv = [key, '--encoding', 'hex', '--partitions', String(partitions)]
    const run = await runCommand(PartitionOf, argv)
    expect(run).toMatchObject({ stdout: `${expected}\n`, exitStatus: 0 })
  }
})

/** Hashes that librdkafka's producer computed; its own tests have them. */
test.each([
  ['23456', 0xb1b451d7],
  ['this is another string with more length to it perhaps', 0xb0150df7],
  ['hejsan', 0xd077037e],
])('crc32 puts "%s" where librdkafka does', (key, hash) => {
  for (const partitions of [1, 7, 12, 17]) {
    expect(partitionByHash('crc32', Buffer.from(key), partitions)).toBe(hash % partitions)
  }
})

/** Key, partition of 7 and of 12, as kcat chooses them with `partitioner=fnv1a_random`. */
test.each([
  ['', 2, 3],
  ['abc', 5, 11],
  ['foobar', 4, 0],
  ['user-7', 4, 10],
  ['日本', 3, 7],
])('fnv1a puts "%s" where librdkafka does', async (key, of7, of12) => {
  const argv = [key, '--partitioner=fnv1a', '--partitions=7']
  expect((await runCommand(PartitionOf, argv)).stdout).toBe(`${of7}\n`)
  expect((await partitioner('fnv1a', 12)).partitionFor(record(key), 0, always)).toBe(of12)
})

describe('without a key', () => {
  test.each(['murmur2', 'crc32', 'fnv1a', 'uniform-sticky'])(
    '%s fills a batch, then draws',
    async (name) => {
      const draws = [0.3, 0.9]
      const sticky = await partitioner(name, 4, () => draws.shift() ?? 0)
      const big = record(null, 'x'.repeat(600))
      expect(sticky.partitionFor(big, 0, always)).toBe(1)
      expect(sticky.partitionFor(big, 0, always)).toBe(1)
      // Enough bytes, but the open batch has room: it is not split.
      expect(sticky.partitionFor(record(null), 0, always)).toBe(1)
      expect(sticky.partitionFor(record(null), 0, never)).toBe(3)
    },
  )

  test('a batch that never fills ends after twice its size', async () => {
    const draws = [0.3, 0.9]
    const sticky = await partitioner('murmur2', 4, () => draws.shift() ?? 0)
    const big = record(null, 'x'.repeat(600))
    const found = Array.from({ length: 5 }, () => sticky.partitionFor(big, 0, always))
    expect(found).toEqual([1, 1, 1, 1, 3])
  })
})

test('keys decide with murmur2 and crc32 only', async () => {
  const byName = async (name: string): Promise<number[]> => {
    const each = await partitioner(name, 7, () => 0)
    return ['abc', 'abc', 'foobar'].map((key) => each.partitionFor(record(key), 0, always))
  }
  expect(await byName('murmur2')).toEqual([4, 4, 0])
  expect(await byName('crc32')).toEqual([0x352441c2 % 7, 0x352441c2 % 7, 0x9ef61f95 % 7])
  expect(await byName('uniform-sticky')).toEqual([0, 0, 0])
  expect(await byName('round-robin')).toEqual([0, 1, 2])
})

test('a module decides by anything in the record', async () => {
  const path = join(temporaryDir(), 'last.mjs')
  writeFileSync(path, 'export default ({ key, partitions }) => (key === null ? 9 : partitions - 1)')
  const own = await partitioner(path, 5)
  expect(own.partitionFor(record('a'), 0, always)).toBe(4)
  expect(() => own.partitionFor(record(null), 0, always)).toThrow('returned 9')
  await expect(partitionerOf('murmur')).rejects.toThrow('"murmur" is not a partitioner')
  await expect(partitionerOf('./none.mjs')).rejects.toThrow('cannot be loaded')
})
