import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { readGroupRecord } from '../../../src/kafka/protocol/coordinator-record.ts'
import { ZERO_UUID } from '../../../src/kafka/protocol/reader.ts'
import { levelOfRelease } from '../../../src/kafka/internal-topics/metadata/releases.ts'
import { committedOffset } from '../../../src/server/groups/records.ts'
import {
  OffsetStore,
  type CommittedOffset,
  type OffsetKey,
  type OffsetTransaction,
} from '../../../src/kafka/internal-topics/groups/offset-store.ts'
import { offsetRecord } from '../../../src/kafka/internal-topics/groups/offset-record.ts'

const offsetOf = fc.record({
  offset: fc.bigInt({ min: 0n, max: 2n ** 63n - 1n }),
  leaderEpoch: fc.integer({ min: -1, max: 2 ** 31 - 1 }),
  metadata: fc.string(),
  commitTimestamp: fc.bigInt({ min: 0n, max: 2n ** 62n }),
  expireTimestamp: fc.constant(-1n),
  topicId: fc.constant(ZERO_UUID),
  recordOffset: fc.bigInt({ min: 0n, max: 2n ** 62n }),
})
const keyOf = fc.record({
  group: fc.constantFrom('g', 'h'),
  topic: fc.constantFrom('a', 'b'),
  partition: fc.integer({ min: 0, max: 2 }),
})

it('an offset that is written and read back is the same', async () => {
  await fc.assert(
    fc.property(keyOf, offsetOf, (key, committed) => {
      const record = readGroupRecord(offsetRecord(key, committed))
      if (record?.type !== 'OffsetCommit' || record.value === null) throw new Error('no offset')
      expect(record.key).toEqual(key)
      expect(committedOffset(record.value, committed.recordOffset)).toEqual(committed)
    }),
  )
})

it('a directory of Kafka 3.4 gets the newest version that its brokers load', () => {
  const committed = { offset: 5n, leaderEpoch: 1, metadata: '', commitTimestamp: 1n }
  const value = { ...committed, expireTimestamp: -1n, topicId: ZERO_UUID, recordOffset: 0n }
  const key = { group: 'g', topic: 'a', partition: 0 }
  const versionAt = (release: string): number | undefined =>
    offsetRecord(key, value, levelOfRelease(release)).value?.readInt16BE(0)
  expect(['3.3', '3.4', '3.5', '4.4'].map(versionAt)).toEqual([3, 3, 4, 4])
})

it('one that expires by itself keeps when, and loses its leader epoch', async () => {
  await fc.assert(
    fc.property(keyOf, offsetOf, fc.bigInt({ min: 0n, max: 2n ** 62n }), (key, other, expiry) => {
      const committed = { ...other, expireTimestamp: expiry }
      const record = readGroupRecord(offsetRecord(key, committed))
      if (record?.type !== 'OffsetCommit' || record.value === null) throw new Error('no offset')
      expect(committedOffset(record.value, committed.recordOffset)).toEqual({
        ...committed,
        leaderEpoch: -1,
      })
    }),
  )
})

type Step =
  | { readonly kind: 'commit'; readonly key: OffsetKey }
  | { readonly kind: 'remove'; readonly key: OffsetKey }
  | { readonly kind: 'pending'; readonly key: OffsetKey; readonly producerId: bigint }
  | { readonly kind: 'COMMIT'; readonly producerId: bigint }
  | { readonly kind: 'ABORT'; readonly producerId: bigint }

const producer = fc.constantFrom(1n, 2n)
const stepOf: fc.Arbitrary<Step> = fc.oneof(
  fc.record({ kind: fc.constant('commit' as const), key: keyOf }),
  fc.record({ kind: fc.constant('remove' as const), key: keyOf }),
  fc.record({ kind: fc.constant('pending' as const), key: keyOf, producerId: producer }),
  fc.record({ kind: fc.constant('COMMIT' as const), producerId: producer }),
  fc.record({ kind: fc.constant('ABORT' as const), producerId: producer }),
)

/** The same, over a list of all calls so far. */
class Model {
  readonly committed = new Map<string, number>()
  readonly pending = new Map<string, number>()

  apply(step: Step, at: number): void {
    if (step.kind === 'commit') this.committed.set(textOf(step.key), at)
    else if (step.kind === 'pending') this.pending.set(`${step.producerId}/${textOf(step.key)}`, at)
    else if (step.kind === 'remove') {
      this.committed.delete(textOf(step.key))
      for (const producerId of [1n, 2n]) this.pending.delete(`${producerId}/${textOf(step.key)}`)
    } else {
      for (const [name, offset] of [...this.pending]) {
        if (!name.startsWith(`${step.producerId}/`)) continue
        this.pending.delete(name)
        const key = name.slice(name.indexOf('/') + 1)
        if (step.kind === 'COMMIT' && offset > (this.committed.get(key) ?? -1)) {
          this.committed.set(key, offset)
        }
      }
    }
  }
}

function textOf({ group, topic, partition }: OffsetKey): string {
  return `${group}/${topic}/${partition}`
}

function transactionOf(producerId: bigint): OffsetTransaction {
  return { producerId, coordinatorPartition: 0 }
}

it('plain and transactional commits, their ends and tombstones in any order', async () => {
  await fc.assert(
    fc.property(fc.array(stepOf, { maxLength: 60 }), (steps) => {
      const store = new OffsetStore()
      const model = new Model()
      for (const [at, step] of steps.entries()) {
        model.apply(step, at)
        const value = {
          offset: BigInt(at),
          leaderEpoch: -1,
          metadata: '',
          commitTimestamp: 0n,
          expireTimestamp: -1n,
          topicId: ZERO_UUID,
          recordOffset: BigInt(at),
        }
        if (step.kind === 'commit') store.commit(step.key, value)
        else if (step.kind === 'remove') store.remove(step.key)
        else if (step.kind === 'pending')
          store.commitInTransaction(transactionOf(step.producerId), step.key, value)
        else store.endTransaction(transactionOf(step.producerId), step.kind)
      }
      const seen = ['g', 'h'].flatMap((group) =>
        store.keysOf(group).map((key) => [textOf(key), store.get(key)?.offset ?? null] as const),
      )
      const pending = new Set([...model.pending.keys()].map((name) => name.slice(2)))
      const expected = new Map<string, bigint | null>([...pending].map((key) => [key, null]))
      for (const [key, at] of model.committed) expected.set(key, BigInt(at))
      expect(new Map(seen)).toEqual(expected)
      expect(seen.length).toBe(expected.size)
      expect(store.overlaps).toBe(model.pending.size - pending.size)
      for (const group of ['g', 'h']) {
        expect(store.hasPending(group)).toBe([...pending].some((key) => key.startsWith(group)))
      }
    }),
  )
})

it('a large transaction that is settled later shows what one that is settled at once does', async () => {
  const then = fc.constantFrom(
    'nothing',
    'settle',
    'removeGroup',
    'get',
    'isPending',
    'keysOf',
    'hasPending',
    'ofGroup',
  )
  const valueAt = (at: number): CommittedOffset =>
    committedOffset(
      { offset: BigInt(at), metadata: 'x'.repeat(at), commitTimestamp: 0n },
      BigInt(at),
    )
  await fc.assert(
    fc.property(
      fc.array(fc.tuple(stepOf, then, keyOf), { minLength: 30, maxLength: 60 }),
      (steps) => {
        const [lazy, eager] = [new OffsetStore(), new OffsetStore()]
        for (const [at, [step, next, key]] of steps.entries()) {
          const [seen, expected] = [lazy, eager].map((store) => {
            if (step.kind === 'commit') store.commit(step.key, valueAt(at))
            else if (step.kind === 'remove') store.remove(step.key)
            else if (step.kind === 'pending') {
              const value = valueAt(at)
              for (let i = 0; i < 201; i++)
                store.commitInTransaction(transactionOf(step.producerId), step.key, value)
            } else if (store === eager)
              store.endTransaction(transactionOf(step.producerId), step.kind)
            else store.endTransactionLazily(transactionOf(step.producerId), step.kind)
            if (next === 'settle') store.settleNext()
            if (next === 'removeGroup' && store === lazy) store.removeGroup(key.group)
            else if (next === 'removeGroup')
              for (const each of store.keysOf(key.group)) store.remove(each)
            if (next === 'settle' || next === 'nothing' || next === 'removeGroup') return undefined
            if (next === 'keysOf') return store.keysOf(key.group).map(textOf).sort()
            return next === 'get' || next === 'isPending'
              ? store[next](key)
              : store[next](key.group)
          })
          expect(seen).toEqual(expected)
        }
        for (const producerId of [1n, 2n]) lazy.endTransaction(transactionOf(producerId), 'ABORT')
        const { size, metadataChars, overlaps } = lazy
        const notes = ['g', 'h']
          .flatMap((group) => lazy.keysOf(group))
          .map((key) => eager.get(key)?.metadata)
        expect([size, metadataChars, overlaps]).toEqual([notes.length, notes.join('').length, 0])
      },
    ),
  )
})

it('a walk over the offsets of a topic finds those whose transaction commits meanwhile', async () => {
  await fc.assert(
    fc.property(fc.array(keyOf), offsetOf, (keys, value) => {
      const store = new OffsetStore()
      const transaction = { producerId: 1n, coordinatorPartition: 0 }
      for (const key of keys) store.commitInTransaction(transaction, key, value)
      for (const key of store.keysOfTopics(new Set(['a']))) {
        if (key !== undefined) store.remove(key)
        store.endTransaction(transaction, 'COMMIT')
      }
      expect([...store.keysOfTopics(new Set(['a']))].filter((key) => key !== undefined)).toEqual([])
    }),
  )
})

it('of a large transaction over one group, a step settles 200 offsets and a look one', () => {
  const store = new OffsetStore()
  const transaction = { producerId: 1n, coordinatorPartition: 0 }
  const value = committedOffset({ offset: 1n, metadata: '', commitTimestamp: 0n }, 0n)
  const keyAt = (partition: number): OffsetKey => ({ group: 'g', topic: 'a', partition })
  for (let i = 0; i < 1000; i++) store.commitInTransaction(transaction, keyAt(i), value)
  store.endTransactionLazily(transaction, 'ABORT')
  expect(store.get(keyAt(999))).toBeUndefined()
  expect(store.size).toBe(999)
  store.settleNext()
  expect(store.size).toBe(799)
})

it("a group's offsets are settled in steps, and a commit between two of them stays", () => {
  const store = new OffsetStore()
  const transaction = { producerId: 1n, coordinatorPartition: 0 }
  const valueAt = (at: bigint): CommittedOffset =>
    committedOffset({ offset: at, metadata: '', commitTimestamp: 0n }, at)
  const keyAt = (partition: number): OffsetKey => ({ group: 'g', topic: 'a', partition })
  for (let i = 0; i < 500; i++) store.commitInTransaction(transaction, keyAt(i), valueAt(1n))
  store.endTransactionLazily(transaction, 'COMMIT')
  const steps = store.settleInSteps('g')
  expect(steps.next().done).toBe(false)
  store.commit(keyAt(300), valueAt(2n))
  store.remove(keyAt(301))
  expect([...steps]).toHaveLength(1)
  expect(store.settleNext()).toBe(false)
  expect([300, 301, 302].map((i) => store.get(keyAt(i))?.offset)).toEqual([2n, undefined, 1n])
  expect(store.size).toBe(499)
})

it('the end of a small transaction does not settle a large one of the same group', () => {
  const store = new OffsetStore()
  const valueAt = (at: bigint): CommittedOffset =>
    committedOffset({ offset: at, metadata: '', commitTimestamp: 0n }, at)
  const keyAt = (partition: number): OffsetKey => ({ group: 'g', topic: 'a', partition })
  for (let i = 0; i < 1000; i++) store.commitInTransaction(transactionOf(1n), keyAt(i), valueAt(1n))
  store.commitInTransaction(transactionOf(2n), keyAt(0), valueAt(2n))
  store.endTransactionLazily(transactionOf(1n), 'COMMIT')
  expect(store.endTransactionLazily(transactionOf(2n), 'COMMIT')).toBe(false)
  expect(store.settleNext()).toBe(true)
  expect([0, 999].map((i) => store.get(keyAt(i))?.offset)).toEqual([2n, 1n])
})

it('transactions that follow each other over the same offsets do not overlap', () => {
  const store = new OffsetStore()
  const value = committedOffset({ offset: 1n, metadata: '', commitTimestamp: 0n }, 0n)
  for (const transaction of [1n, 2n, 3n].map(transactionOf)) {
    for (let partition = 0; partition < 300; partition++) {
      store.commitInTransaction(transaction, { group: 'g', topic: 'a', partition }, value)
    }
    store.endTransactionLazily(transaction, 'COMMIT')
  }
  expect([store.overlaps, store.size]).toEqual([0, 600])
})
