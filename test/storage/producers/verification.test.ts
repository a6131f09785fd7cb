import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import {
  InvalidTxnStateError,
  OutOfOrderSequenceError,
  ProducerFencedError,
} from '../../../src/base/errors.ts'
import { BatchBuilder, buildEndTransactionMarker } from '../../../src/records/batch-builder.ts'
import { Log } from '../../../src/storage/index.ts'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const PRODUCER_ID = 7n

let now = 1_000n
let log: Log
beforeEach(() => {
  now = 1_000n
  log = Log.open(join(temporaryDir(), 'orders-0'), {
    now: () => now,
    producerIdExpirationMs: 100n,
  })
})
afterEach(() => log.close())

interface Sent {
  readonly epoch?: number
  readonly sequence?: number
}

function append({ epoch = 0, sequence = 0 }: Sent = {}): void {
  const builder = new BatchBuilder({
    producerId: PRODUCER_ID,
    producerEpoch: epoch,
    baseSequence: sequence,
    isTransactional: true,
  })
  builder.append(now, { key: null, value: Buffer.from('x') })
  const bytes = builder.build()
  if (bytes === undefined) throw new Error('nothing was built')
  log.appendAsLeader(bytes, { requireVerified: true })
}

function start({ epoch = 0, sequence = 0 }: Sent = {}, supportsEpochBump = true): boolean {
  return log.startVerification({
    producerId: PRODUCER_ID,
    producerEpoch: epoch,
    baseSequence: sequence,
    supportsEpochBump,
  })
}

function mark(epoch: number): void {
  const marker = { type: 'ABORT', coordinatorEpoch: 0 } as const
  const options = { producerId: PRODUCER_ID, producerEpoch: epoch, timestamp: now }
  log.appendAsLeader(buildEndTransactionMarker(marker, options), { origin: 'coordinator' })
}

describe('a transactional batch', () => {
  it('is refused until its transaction was looked up, and the log stays as it was', () => {
    expect(() => append()).toThrow(InvalidTxnStateError)
    expect(log.logEndOffset).toBe(0n)
    expect(start()).toBe(true)
    append()
    append({ sequence: 1 })
    expect(log.logEndOffset).toBe(2n)
  })

  it('needs no check while the transaction is open, and one again after its marker', () => {
    start()
    append()
    expect(start({ sequence: 1 })).toBe(false)
    mark(0)
    expect(() => append({ sequence: 1 })).toThrow(InvalidTxnStateError)
    expect(start({ sequence: 1 })).toBe(true)
    append({ sequence: 1 })
  })

  it('of a lower epoch than the log knows is fenced without a check', () => {
    start({ epoch: 3 })
    append({ epoch: 3 })
    expect(() => start({ epoch: 2 })).toThrow(ProducerFencedError)
  })

  it('is refused if a marker came between the check and the append', () => {
    start({}, false)
    mark(0)
    expect(() => append()).toThrow(InvalidTxnStateError)
  })

  it('is accepted after a marker of its own epoch, which ended the transaction before it', () => {
    start({ epoch: 1 })
    mark(1)
    append({ epoch: 1 })
    expect(log.logEndOffset).toBe(2n)
  })

  it('does not begin a transaction after a batch that was not accepted yet', () => {
    start({ sequence: 2 }, false)
    start({ sequence: 0 }, false)
    start({ sequence: 1 }, false)
    expect(() => append({ sequence: 2 })).toThrow(OutOfOrderSequenceError)
    append({ sequence: 0 })
  })

  it('of a producer without batches begins with sequence 0 if each transaction has its epoch', () => {
    start({ sequence: 3 })
    expect(() => append({ sequence: 3 })).toThrow(OutOfOrderSequenceError)
    start({ epoch: 1, sequence: 0 })
    append({ epoch: 1 })
  })

  it('is forgotten with the producers that expire', () => {
    start()
    now += 99n
    Array.from(log.producerState.removeExpiredProducers())
    append()
    mark(0)
    start({ sequence: 1 })
    now += 100n
    Array.from(log.producerState.removeExpiredProducers())
    expect(() => append({ sequence: 1 })).toThrow(InvalidTxnStateError)
  })

  it('is forgotten in steps if there are many', () => {
    const { producerState } = log
    for (let producerId = 0n; producerId < 20_000n; producerId++) {
      producerState.startVerification({
        producerId,
        producerEpoch: 0,
        baseSequence: 0,
        supportsEpochBump: false,
      })
    }
    now += 100n
    const steps = producerState.removeExpiredProducers()
    steps.next()
    expect(producerState.verificationCount).toBeGreaterThan(0)
    runToCompletion(steps)
    expect(producerState.verificationCount).toBe(0)
  })

  it('of a caller that does not ask for it is appended without a check', () => {
    const builder = new BatchBuilder({
      producerId: PRODUCER_ID,
      producerEpoch: 0,
      baseSequence: 0,
      isTransactional: true,
    })
    builder.append(now, { key: null, value: null })
    expect(log.appendAsLeader(builder.build() ?? Buffer.alloc(0)).firstOffset).toBe(0n)
  })
})

it('several appends at once count with each other', () => {
  start()
  const batchOf = (sequence: number): Buffer => {
    const builder = new BatchBuilder({
      producerId: PRODUCER_ID,
      producerEpoch: 0,
      baseSequence: sequence,
      isTransactional: true,
    })
    builder.append(now, { key: null, value: null })
    return builder.build() ?? Buffer.alloc(0)
  }
  const outcomes = log.appendAllAsLeader(
    [0, 1, 2].map((sequence) => ({ bytes: batchOf(sequence), requireVerified: true })),
  )
  expect(outcomes.map((outcome) => 'info' in outcome)).toEqual([true, true, true])
})
