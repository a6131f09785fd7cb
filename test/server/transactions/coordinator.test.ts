import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import {
  OFFSETS_TOPIC,
  TRANSACTIONS_TOPIC,
} from '../../../src/kafka/internal-topics/internal-topics.ts'
import { TransactionLog } from '../../../src/server/transactions/log.ts'
import { ProducerLimit } from '../../../src/server/replicas/producer-limit.ts'
import { writeTransactionRecord } from '../../../src/kafka/protocol/coordinator-record.ts'
import { ZERO_UUID } from '../../../src/kafka/protocol/reader.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import type { ProducerAnswer } from '../../../src/server/transactions/coordinator.ts'
import type { ProducerIdAndEpoch } from '../../../src/server/transactions/transitions.ts'
import { transactionRecord } from '../../../src/server/transactions/records.ts'
import { isPrepared, type Transaction } from '../../../src/server/transactions/transaction.ts'
import { TransactionHarness } from '../../support/transaction-harness.ts'
import { historyOf } from '../../support/transaction-history.ts'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'
import { runSteps } from '../../../src/base/concurrency/run-steps.ts'
import { deleteTopic, fetchOffsets } from '../../support/whole-steps.ts'

const opened: TransactionHarness[] = []
afterEach(() => {
  for (const each of opened.splice(0)) each.close()
})

const ONE_PARTITION = { 'transaction.state.log.num.partitions': '1' }
const ORDERS = { topic: 'orders', partition: 0 } as const

function harness(
  options: ConstructorParameters<typeof TransactionHarness>[0] = {},
): TransactionHarness {
  const made = new TransactionHarness({
    topics: { orders: 2 },
    ...options,
    config: { ...ONE_PARTITION, ...options.config },
  })
  opened.push(made)
  return made
}

function stateOf({ coordinator }: TransactionHarness, id: string): Transaction {
  const found = coordinator.describe(id)
  if (found === undefined || typeof found === 'string') throw new Error(String(found))
  return found
}

function begin(
  { coordinator }: TransactionHarness,
  id: string,
  expected?: ProducerIdAndEpoch,
): ProducerAnswer {
  return coordinator.initProducerId({ transactionalId: id, timeoutMs: 1000, expected })
}

function end(
  { coordinator }: TransactionHarness,
  id: string,
  producer: ProducerIdAndEpoch,
  outcome: 'COMMIT' | 'ABORT' = 'COMMIT',
  clientVersion: 0 | 2 = 2,
): ProducerAnswer {
  return coordinator.endTransaction(id, { ...producer, outcome, clientVersion })
}

/** Appends a record to `__transaction_state` as another coordinator left it; a restart reads it. */
function leave(made: TransactionHarness, transaction: Partial<Transaction>): void {
  const whole: Transaction = {
    transactionalId: 't',
    producerId: 50n,
    previousProducerId: -1n,
    nextProducerId: -1n,
    producerEpoch: 0,
    lastProducerEpoch: -1,
    timeoutMs: 60_000,
    state: 'Empty',
    partitions: new Map(),
    startMs: BigInt(made.clock.now()),
    lastUpdateMs: BigInt(made.clock.now()),
    clientVersion: 0,
    ...transaction,
  }
  append(made, transactionRecord(whole, 1))
}

function append(
  made: TransactionHarness,
  record: { readonly key: Buffer; readonly value: Buffer | null },
): void {
  const builder = new BatchBuilder()
  builder.append(BigInt(made.clock.now()), record)
  const target = made.partition(TRANSACTIONS_TOPIC, 0)
  made.replicas.append(target, builder.build() ?? Buffer.alloc(0), { origin: 'coordinator' })
}

it('completes what a start finds prepared for a turn’s time, and the rest later', () => {
  const made = harness()
  const ids = ['a', 'b', 'c']
  const partitions = new Map([['orders', new Set([0])]])
  for (const [i, transactionalId] of ids.entries()) {
    leave(made, { transactionalId, producerId: BigInt(i), state: 'PrepareCommit', partitions })
  }
  const { clock, replicas } = made
  const write = replicas.appendAndFlush.bind(replicas)
  vi.spyOn(replicas, 'appendAndFlush').mockImplementation((...given) => {
    clock.set(clock.now() + 10)
    return write(...given)
  })
  made.restart()
  const countPrepared = (): number => ids.filter((id) => isPrepared(stateOf(made, id))).length
  expect(countPrepared()).toBe(2)
  clock.advance(100)
  expect(countPrepared()).toBe(0)
})

describe('time', () => {
  it('aborts a transaction that is open for longer than its timeout, and not before', () => {
    const made = harness()
    const producer = made.init('t', 5000)
    made.produce('t', { ...producer, baseSequence: 0 }, ORDERS, 'x')
    made.clock.advance(9999)
    expect(stateOf(made, 't').state).toBe('Ongoing')
    made.clock.advance(1)
    expect(stateOf(made, 't')).toMatchObject({ state: 'CompleteAbort', producerEpoch: 1 })
    expect(made.values('orders', 0, 'read_committed')).toEqual([])
    expect(made.partition('orders', 0).log.lastStableOffset).toBe(2n)
    expect(end(made, 't', producer)).toEqual({ error: 'INVALID_TXN_STATE' })
    expect(end(made, 't', producer, 'ABORT')).toMatchObject({ producerEpoch: 1 })
  })

  it.each([
    { partitions: 1, left: 70 },
    { partitions: 24, left: 116 },
  ])('aborts those that time out together some at a time: $partitions', ({ partitions, left }) => {
    const made = harness({ topics: { orders: 24 } })
    const ids = Array.from({ length: 120 }, (_, i) => `t${i}`)
    for (const id of ids) {
      const producer = made.init(id, 1000)
      made.coordinator.addPartitions(id, {
        ...{ ...producer, clientVersion: 0 },
        partitions: new Map([['orders', new Set(Array(partitions).keys())]]),
      })
    }
    const countOpen = (): number => ids.filter((id) => stateOf(made, id).state === 'Ongoing').length
    made.clock.advance(1001)
    made.coordinator.abortTimedOut()
    expect(countOpen()).toBe(left)
    while (countOpen() > 0) made.clock.advance(0)
  })

  it('forgets an id that was not used for its expiration, but never an open transaction', () => {
    const made = harness({ config: { 'transactional.id.expiration.ms': '7200000' } })
    made.init('idle')
    const producer = made.init('busy', 900_000)
    made.clock.advance(7_200_000 - 1)
    made.produce('busy', { ...producer, baseSequence: 0 }, ORDERS, 'x')
    made.clock.advance(1)
    expect(made.coordinator.describe('idle')).toBeUndefined()
    expect(stateOf(made, 'busy').state).toBe('Ongoing')
    made.restart()
    expect(made.coordinator.describe('idle')).toBeUndefined()
    expect(made.init('idle').producerEpoch).toBe(0)
  })
})

describe('an exhausted epoch', () => {
  it('rotates the producer id at the end of the transaction, and a repeated EndTxn 5 gets it again', () => {
    const made = harness()
    leave(made, { producerEpoch: 32_766, state: 'CompleteCommit' })
    made.restart()
    const last = { producerId: 50n, producerEpoch: 32_766 }
    made.produce('t', { ...last, baseSequence: 0 }, ORDERS, 'x')
    const next = end(made, 't', last)
    expect(next).toEqual({ producerId: 0n, producerEpoch: 0 })
    expect(end(made, 't', last)).toMatchObject(next)
    expect(end(made, 't', last, 'ABORT')).toEqual({ error: 'INVALID_TXN_STATE' })
    expect(
      historyOf(made, 't')
        .slice(-2)
        .map(({ state, producerId, producerEpoch }) => [state, producerId, producerEpoch]),
    ).toEqual([
      ['PrepareCommit', 50n, 32_767],
      ['CompleteCommit', 0n, 0],
    ])
    made.restart()
    expect(end(made, 't', last)).toMatchObject(next)
    expect(made.values('orders', 0, 'read_committed')).toEqual(['x'])
  })

  it('rotates the producer id when the producer begins again', () => {
    const made = harness()
    leave(made, { producerEpoch: 32_766 })
    made.restart()
    expect(begin(made, 't')).toMatchObject({ producerId: 0n, producerEpoch: 0 })
  })

  it.each([32_764, 32_765, 32_766, 32_767])(
    'lets no producer of epoch %i commit the rest of a transaction that has timed out',
    (producerEpoch) => {
      const made = harness()
      leave(made, { producerEpoch, state: 'CompleteCommit' })
      made.restart()
      let producer: ProducerIdAndEpoch = { producerId: 50n, producerEpoch }
      for (let round = 0; round < 3; round++) {
        expect(made.produce('t', { ...producer, baseSequence: 0 }, ORDERS, 'first')).toBe('NONE')
        expect(made.coordinator.timeOut('t')).toBe(true)
        expect(made.produce('t', { ...producer, baseSequence: 1 }, ORDERS, 'rest')).not.toBe('NONE')
        expect(end(made, 't', producer)).toHaveProperty('error')
        const aborted = end(made, 't', producer, 'ABORT')
        producer = 'error' in aborted ? made.init('t') : aborted
      }
      expect(made.values('orders', 0, 'read_committed')).toEqual([])
    },
  )

  it('rotates the producer id with a fence', () => {
    const made = harness()
    const partitions = new Map([['orders', new Set([0])]])
    leave(made, { producerEpoch: 32_766, state: 'Ongoing', partitions })
    made.restart()
    expect(begin(made, 't')).toEqual({ error: 'CONCURRENT_TRANSACTIONS' })
    expect(historyOf(made, 't').slice(-2)).toMatchObject([
      { state: 'PrepareAbort', producerId: 50n, producerEpoch: 32_767 },
      { state: 'CompleteAbort', producerId: 0n, producerEpoch: 0 },
    ])
    expect(begin(made, 't')).toMatchObject({ producerId: 0n, producerEpoch: 1 })
  })

  it('is passed by a fence of transaction.version 1, after which the producer id rotates', () => {
    const made = harness({ level: 1 })
    const partitions = new Map([['orders', new Set([0])]])
    leave(made, { producerEpoch: 32_766, state: 'Ongoing', partitions })
    made.restart()
    expect(begin(made, 't')).toEqual({ error: 'CONCURRENT_TRANSACTIONS' })
    expect(stateOf(made, 't')).toMatchObject({ state: 'CompleteAbort', producerEpoch: 32_767 })
    expect(begin(made, 't')).toMatchObject({ producerId: 0n, producerEpoch: 0 })
  })

  it('does not overflow for a producer that continues in the last epoch', () => {
    const made = harness()
    leave(made, { producerEpoch: 32_767, state: 'CompleteAbort' })
    made.restart()
    const last = { producerId: 50n, producerEpoch: 32_767 }
    expect(made.produce('t', { ...last, baseSequence: 0 }, ORDERS, 'x')).toBe('NONE')
    expect(end(made, 't', last)).toEqual({ producerId: 0n, producerEpoch: 0 })
    expect(made.values('orders', 0, 'read_committed')).toEqual(['x'])
  })
})

describe('transaction.version', () => {
  it('0 writes records of version 0, and refuses what they cannot hold', () => {
    const made = harness({ level: 0 })
    const producer = made.init('t')
    const partitions = new Map([['orders', new Set([0])]])
    expect(made.coordinator.addPartitions('t', { ...producer, partitions, clientVersion: 2 })).toBe(
      'UNSUPPORTED_VERSION',
    )
    expect(end(made, 't', producer)).toEqual({ error: 'UNSUPPORTED_VERSION' })
    expect(stateOf(made, 't').state).toBe('Empty')
    expect(made.coordinator.addPartitions('t', { ...producer, partitions, clientVersion: 0 })).toBe(
      'NONE',
    )
    expect(end(made, 't', producer, 'COMMIT', 0)).toMatchObject(producer)
    for (const batch of made.partition(TRANSACTIONS_TOPIC, 0).log.batches()) {
      for (const { value } of batch.records()) expect(value?.readInt16BE(0)).toBe(0)
    }
  })

  it('1 fences without a way back to the epoch before', () => {
    const made = harness({ level: 1 })
    const producer = made.init('t')
    made.produce('t', { ...producer, baseSequence: 0 }, ORDERS, 'x')
    expect(begin(made, 't')).toEqual({ error: 'CONCURRENT_TRANSACTIONS' })
    expect(stateOf(made, 't')).toMatchObject({ producerEpoch: 1, clientVersion: 0 })
    expect(begin(made, 't', producer)).toEqual({ error: 'PRODUCER_FENCED' })
  })
})

describe('markers that cannot be written', () => {
  it('are written later, and the transaction stays prepared meanwhile', () => {
    const made = harness()
    const producer = made.init('t')
    made.produce('t', { ...producer, baseSequence: 0 }, ORDERS, 'x')
    made.replicas.left = 1
    expect(end(made, 't', producer)).toMatchObject({ producerEpoch: 1 })
    expect(stateOf(made, 't').state).toBe('PrepareCommit')
    expect(begin(made, 't')).toEqual({ error: 'CONCURRENT_TRANSACTIONS' })
    made.clock.advance(5000)
    expect(stateOf(made, 't').state).toBe('PrepareCommit')
    expect(made.failures).toHaveLength(1)
    expect(String(made.failures[0])).toMatch(/"t" is in PrepareCommit.*KAFKA_STORAGE_ERROR/)
    made.replicas.left = Infinity
    made.clock.advance(5000)
    expect(stateOf(made, 't').state).toBe('CompleteCommit')
    expect(made.values('orders', 0, 'read_committed')).toEqual(['x'])
  })

  it.each([
    { count: 100, state: 'CompleteCommit' },
    { count: 101, state: 'PrepareCommit' },
  ])('of $count partitions leave the state $state in this turn', async ({ count, state }) => {
    const made = harness({ topics: { orders: count } })
    const producer = made.init('t')
    const partitions = new Map([['orders', new Set(Array(count).keys())]])
    made.coordinator.addPartitions('t', { ...producer, partitions, clientVersion: 0 })
    expect(end(made, 't', producer, 'COMMIT', 0)).not.toHaveProperty('error')
    expect(stateOf(made, 't').state).toBe(state)
    await expect.poll(() => stateOf(made, 't').state).toBe('CompleteCommit')
    expect(made.partition('orders', count - 1).log.logEndOffset).toBe(1n)
  })

  it('are abandoned for a producer that the log has fenced, until the next start', () => {
    const made = harness()
    const producer = made.init('t')
    made.produce('t', { ...producer, baseSequence: 0 }, ORDERS, 'x')
    void made.coordinator.writeMarker('orders', 0, {
      ...producer,
      producerEpoch: 9,
      coordinatorEpoch: 0,
      outcome: 'ABORT',
    })
    end(made, 't', producer)
    made.clock.advance(60_000)
    expect(stateOf(made, 't').state).toBe('PrepareCommit')
    expect(String(made.failures[0])).toMatch(/INVALID_PRODUCER_EPOCH/)
  })

  it('are left out for a topic that was deleted', () => {
    const made = harness({ topics: { orders: 1, gone: 1 } })
    const producer = made.init('t')
    made.produce('t', { ...producer, baseSequence: 0 }, ORDERS, 'x')
    made.produce('t', { ...producer, baseSequence: 0 }, { topic: 'gone', partition: 0 }, 'y')
    const topic = made.image.topics.get('gone')
    if (topic === undefined) throw new Error('there is no topic')
    deleteTopic(made.topics, topic)
    expect(end(made, 't', producer)).toMatchObject({ producerEpoch: 1 })
    expect(stateOf(made, 't').state).toBe('CompleteCommit')
  })
})

describe('what cannot be written', () => {
  it('changes nothing', () => {
    const made = harness()
    made.replicas.left = 0
    expect(begin(made, 't')).toEqual({ error: 'NOT_COORDINATOR' })
    expect(made.coordinator.describe('t')).toBeUndefined()
    made.replicas.left = Infinity
    const producer = made.init('t')
    made.produce('t', { ...producer, baseSequence: 0 }, ORDERS, 'x')
    made.replicas.left = 0
    expect(end(made, 't', producer)).toEqual({ error: 'NOT_COORDINATOR' })
    expect(stateOf(made, 't')).toMatchObject({ state: 'Ongoing', producerEpoch: 0 })
  })

  it('is not read either: a partition with a record of a newer Kafka is refused, the others are served', () => {
    const made = harness()
    const { key } = writeTransactionRecord({ key: { transactionalId: 't' }, value: null }, 0)
    append(made, { key, value: Buffer.from([0, 9]) })
    made.restart()
    expect(begin(made, 't')).toEqual({ error: 'KAFKA_STORAGE_ERROR' })
    expect(made.failures).toHaveLength(1)
  })

  it('is a record of another type, which is skipped', () => {
    const made = harness()
    append(made, { key: Buffer.from([0, 7, 1]), value: Buffer.from([1]) })
    made.restart()
    expect(made.init('t').producerEpoch).toBe(0)
  })
})

describe('offsets in a transaction', () => {
  const offset = (group: string, made: TransactionHarness): unknown =>
    fetchOffsets(made.groups, group, [{ topic: 'orders', partition: 0 }], false)

  function commit(made: TransactionHarness, producer: ProducerIdAndEpoch, groupId: string): void {
    const partition = made.partition(OFFSETS_TOPIC, made.groups.partitionFor(groupId))
    const request = { ...producer, transactionalId: 't' }
    const appends = [{ partition, baseSequence: -1 }]
    expect(made.verification.verify(request, appends, true)).toEqual([
      { entry: expect.any(Object) as object },
    ])
    const offsets = [
      {
        ...{ topic: 'orders', partition: 0, offset: 5n, leaderEpoch: -1, metadata: '' },
        topicId: ZERO_UUID,
      },
    ]
    const member = { groupId, memberId: '', groupInstanceId: null, generation: -1, apiVersion: 5 }
    const outcome = runToCompletion(
      made.groups.commitTransactionalOffsets({ ...member, ...producer, offsets }),
    )
    expect(outcome).toEqual(['NONE'])
  }

  it('of groups in two partitions end with the marker of their own partition', () => {
    const made = harness()
    const groups = ['g', 'h', 'i'].filter(
      (group, i, all) =>
        i === 0 || made.groups.partitionFor(group) !== made.groups.partitionFor(all[0] ?? ''),
    )
    const [one = '', other = ''] = groups
    expect(made.groups.partitionFor(one)).not.toBe(made.groups.partitionFor(other))
    const producer = made.init('t')
    commit(made, producer, one)
    commit(made, producer, other)
    expect(
      made.coordinator.writeMarker(OFFSETS_TOPIC, made.groups.partitionFor(one), {
        ...producer,
        coordinatorEpoch: 0,
        outcome: 'COMMIT',
      }),
    ).toBe('NONE')
    for (const when of ['at once', 'after a restart']) {
      expect(offset(one, made), when).toMatchObject([{ offset: 5n }])
      expect(offset(other, made), when).toMatchObject([{ offset: -1n }])
      made.restart()
    }
  })
})

it('more transactional ids than the bound are refused, those that are known are served', () => {
  const made = harness({ config: { 'kafkats.max.transactional.ids': '2' } })
  made.init('a')
  made.init('b')
  expect(begin(made, 'c')).toEqual({ error: 'POLICY_VIOLATION' })
  expect(begin(made, 'a')).toMatchObject({ producerEpoch: 1 })
})

describe('listing', () => {
  const list = async (
    made: TransactionHarness,
    idPattern: string | null,
    durationMs = -1n,
  ): Promise<unknown> => {
    const filter = { states: [], producerIds: [], durationMs, idPattern }
    const listed = await runSteps(
      { defer: (work) => void setImmediate(work) },
      made.coordinator.list(filter),
    )
    return typeof listed === 'string' ? listed : listed.map((each) => each.transactionalId).sort()
  }

  it('takes a pattern for the whole id, and needs no long time for any', async () => {
    const made = harness()
    for (const id of ['a1', 'a2', 'b', `${'a'.repeat(40)}!`]) made.init(id)
    expect(await list(made, 'a.')).toEqual(['a1', 'a2'])
    expect(await list(made, '')).toHaveLength(4)
    expect(await list(made, '(')).toBe('INVALID_REGULAR_EXPRESSION')
    expect(await list(made, '(a+)+$')).toEqual([])
  })

  it('takes the age of the transaction; an id without one is of any age', async () => {
    const made = harness()
    made.init('idle')
    made.produce('busy', { ...made.init('busy'), baseSequence: 0 }, ORDERS, 'x')
    made.clock.advance(100)
    expect(await list(made, null, 99n)).toEqual(['busy', 'idle'])
    expect(await list(made, null, 100n)).toEqual(['idle'])
  })
})

it('a coordinator that was closed refuses everything', () => {
  const made = harness()
  made.init('t')
  made.coordinator.close()
  expect(begin(made, 't')).toEqual({ error: 'COORDINATOR_NOT_AVAILABLE' })
  expect(made.coordinator.describe('t')).toBe('COORDINATOR_NOT_AVAILABLE')
  expect(made.clock.pending).toBeLessThan(5)
})

it('many ids expire in steps, and one that is used in a pause stays', () => {
  const made = harness()
  for (let i = 1; i <= 1100; i++) begin(made, `id-${i}`)
  made.clock.set(made.clock.now() + made.config.number('transactional.id.expiration.ms'))
  made.coordinator.removeExpired()
  const left = (): number[] =>
    [999, 1000, 1001, 1100].filter((i) => made.coordinator.describe(`id-${i}`) !== undefined)
  expect(left()).toEqual([1000, 1001, 1100])
  for (const i of [1000, 1001]) begin(made, `id-${i}`)
  made.clock.advance(0)
  expect(left()).toEqual([1000, 1001])
})

it('the ids of each partition expire in a step of their own', () => {
  const made = harness({ config: { 'transaction.state.log.num.partitions': '3' } })
  const ids = ['a', 'b', 'c']
  for (const id of ids) begin(made, id)
  made.clock.set(made.clock.now() + made.config.number('transactional.id.expiration.ms'))
  made.coordinator.removeExpired()
  const left = (): string[] => ids.filter((id) => made.coordinator.describe(id) !== undefined)
  expect(left()).toHaveLength(2)
  made.clock.advance(0)
  expect(left()).toEqual([])
})

it('ids and the partitions of their transactions are bounded together', () => {
  const made = harness({ maxTransactionBytes: 300 })
  const partitions = new Map([['orders', new Set([0, 1])]])
  const add = (id: string): string =>
    made.coordinator.addPartitions(id, { ...stateOf(made, id), partitions, clientVersion: 2 })
  for (const id of ['a', 'b']) begin(made, id)
  expect([add('a'), add('b')]).toEqual(['NONE', 'POLICY_VIOLATION'])
  made.restart()
  expect(begin(made, 'c'.repeat(100))).toEqual({ error: 'POLICY_VIOLATION' })
  end(made, 'a', stateOf(made, 'a'))
  expect(add('b')).toBe('NONE')
})

it.each([
  { topics: 12_500, each: 1 },
  { topics: 10, each: 10_000 },
])('a transaction with $topics topics of $each partitions takes no more', ({ topics, each }) => {
  const made = harness()
  begin(made, 't')
  const add = (names: readonly string[], indexes: ReadonlySet<number>): string =>
    made.coordinator.addPartitions('t', {
      ...stateOf(made, 't'),
      partitions: new Map(names.map((name) => [name, indexes])),
      clientVersion: 2,
    })
  const names = Array.from({ length: topics }, (_, i) => `${i}`)
  expect(add(names, new Set(Array(each).keys()))).toBe('NONE')
  expect(add(['another'], new Set([0]))).toBe('POLICY_VIOLATION')
  expect(add(['0'], new Set([0]))).toBe('NONE')
})

it('refuses a new id that is longer than a name may be', () => {
  const made = harness()
  expect(begin(made, 'x'.repeat(1024))).not.toHaveProperty('error')
  expect(begin(made, 'x'.repeat(1025))).toEqual({ error: 'POLICY_VIOLATION' })
})

it('at the limit of producers a marker is written only for one that the partition knows', () => {
  const made = harness()
  const producer = made.init('t')
  made.produce('t', { ...producer, baseSequence: 0 }, ORDERS, 'x')
  const { log } = made.partition('orders', 0)
  const full = new ProducerLimit({ opened: new Map() }, 0)
  made.replicas.producers.admits = (...asked) => full.admits(...asked)
  const stranger = { producerId: 99n, producerEpoch: 0, coordinatorEpoch: 0 }
  expect(made.coordinator.writeMarker('orders', 0, { ...stranger, outcome: 'ABORT' })).toBe('NONE')
  expect([log.logEndOffset, log.producerState.size]).toEqual([1n, 1])
  end(made, 't', producer)
  expect(made.values('orders', 0, 'read_committed')).toEqual(['x'])
})

it('a transaction whose names do not fit a batch is refused before its record is made', () => {
  const made = harness()
  begin(made, 't')
  const append = vi.spyOn(TransactionLog.prototype, 'append')
  onTestFinished(() => append.mockRestore())
  const add = (length: number): string => {
    const names = Array.from({ length }, (_, i) => `${i}`.padStart(249, 't'))
    const partitions = new Map(names.map((name) => [name, new Set([0])]))
    return made.coordinator.addPartitions('t', {
      ...stateOf(made, 't'),
      partitions,
      clientVersion: 2,
    })
  }
  // The second is too large only with its partitions.
  expect([add(4300), add(4200), add(4000)]).toEqual([
    'UNKNOWN_SERVER_ERROR',
    'UNKNOWN_SERVER_ERROR',
    'NONE',
  ])
  expect(append).toHaveBeenCalledTimes(2)
})
