import { describe, expect, it, vi } from 'vitest'
import type { ErrorName } from '../../../src/base/error-codes.ts'
import { OutOfOrderSequenceError } from '../../../src/base/errors.ts'
import { BatchBuilder, buildEndTransactionMarker } from '../../../src/records/batch-builder.ts'
import {
  TransactionVerification,
  type VerificationResult,
} from '../../../src/server/transactions/verification.ts'
import type { Log } from '../../../src/storage/index.ts'
import { served } from '../../support/server/served.ts'

it('logs that take long to note a producer go on in later turns', async () => {
  const { replicas, verification } = (await served({ topics: { orders: {} } })).services
  const partition = replicas.partition('orders', 0)
  if (typeof partition === 'string') return expect.fail(partition)
  const producer = { transactionalId: 'none', producerId: 7n, producerEpoch: 0 }
  const appends = Array.from({ length: 20 }, () => ({ partition, baseSequence: 0 }))
  const start = vi.spyOn(partition.log, 'startVerification')
  const now = vi.spyOn(performance, 'now').mockImplementation(() => start.mock.calls.length)
  const wide = verification.verifyWithRetries(producer, appends, true)
  now.mockRestore()
  expect(start).toHaveBeenCalledTimes(2)
  const [error] = await verification.verifyWithRetries(producer, appends.slice(1), true)
  expect(await wide).toEqual(appends.map(() => error))
})

it('leaves it to the append to tell why a log was closed', async () => {
  const { logs, replicas, verification } = (await served({ topics: { orders: {} } })).services
  const partition = replicas.partition('orders', 0)
  if (typeof partition === 'string') return expect.fail(partition)
  logs.delete([partition])
  const producer = { transactionalId: 'none', producerId: 7n, producerEpoch: 0 }
  const verdicts = await verification.verify(producer, [{ partition, baseSequence: 0 }], true)
  expect(verdicts).toEqual([{ entry: undefined }])
})

describe('a verification', () => {
  const producer = { transactionalId: 'id', producerId: 7n, producerEpoch: 0 }

  async function asking(supportsEpochBump = false): Promise<{
    log: Log
    ask: (
      answer: ErrorName | Promise<ErrorName>,
      baseSequence?: number,
    ) => Promise<VerificationResult>
    append: (verdict: VerificationResult, baseSequence: number) => unknown
  }> {
    const { replicas, config } = (await served({ topics: { orders: {} } })).services
    const partition = replicas.partition('orders', 0)
    if (typeof partition === 'string') return expect.fail(partition)
    return {
      log: partition.log,
      ask: async (answer, baseSequence = 0) => {
        const verification = new TransactionVerification(async () => [await answer], config)
        const [verdict] = await verification.verify(
          producer,
          [{ partition, baseSequence }],
          supportsEpochBump,
        )
        return verdict ?? expect.fail('no verdict')
      },
      append: (verdict, baseSequence) => {
        if (typeof verdict === 'string') return expect.fail(verdict)
        const builder = new BatchBuilder({ ...producer, baseSequence, isTransactional: true })
        builder.append(0n, { key: null, value: null })
        const batch = builder.build() ?? expect.fail('no batch')
        return partition.log.appendAsLeader(batch, { requireVerified: verdict })
      },
    }
  }

  it('that is refused leaves nothing in the log when the last request has its answer', async () => {
    const { log, ask } = await asking()
    await Promise.all([ask('INVALID_PRODUCER_ID_MAPPING'), ask('TRANSACTION_ABORTABLE')])
    expect(log.producerState.verificationCount).toBe(0)
  })

  it('that is refused does not end that of another request', async () => {
    const { ask, append } = await asking()
    const [, verdict] = await Promise.all([ask('TRANSACTION_ABORTABLE'), ask('NONE')])
    await ask('PRODUCER_FENCED')
    expect(() => append(verdict, 0)).not.toThrow()
  })

  it('outlasts a marker of its own epoch only until the coordinator has agreed', async () => {
    const { log, ask, append } = await asking(true)
    const abort = (): unknown =>
      log.appendAsLeader(
        buildEndTransactionMarker(
          { type: 'ABORT', coordinatorEpoch: 0 },
          { ...producer, timestamp: 0n },
        ),
        { origin: 'coordinator' },
      )
    const overtaken = await ask('NONE')
    abort()
    expect(() => append(overtaken, 0)).toThrow('has ended since')
    const asked = ask('NONE')
    abort()
    expect(append(await asked, 0)).toBeDefined()
  })

  it('that is refused does not end one that began after a marker', async () => {
    const { log, ask, append } = await asking()
    let refuse: (error: ErrorName) => void = () => undefined
    const late = ask(new Promise((resolve) => (refuse = resolve)))
    append(await ask('NONE'), 0)
    const marker = buildEndTransactionMarker(
      { type: 'ABORT', coordinatorEpoch: 0 },
      { ...producer, timestamp: 0n },
    )
    log.appendAsLeader(marker, { origin: 'coordinator' })
    const verdict = await ask('NONE', 1)
    refuse('TRANSACTION_ABORTABLE')
    await late
    expect(() => append(verdict, 1)).not.toThrow()
  })

  it('keeps a later batch from overtaking one that will be sent again', async () => {
    const { ask, append } = await asking()
    await ask('CONCURRENT_TRANSACTIONS', 0)
    const verdict = await ask('NONE', 1)
    expect(() => append(verdict, 1)).toThrow(OutOfOrderSequenceError)
  })
})
