import { expect, it } from 'vitest'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { AppendBudget } from '../../../src/server/memory/append-budget.ts'
import type {
  PreparationParams,
  PreparedAppend,
} from '../../../src/storage/append/prepared-append.ts'
import type { Log } from '../../../src/storage/index.ts'
import { served } from '../../support/server/served.ts'

it('a crowd that waits for one log is refused there alone', async () => {
  const { replicas } = (await served({ topics: { orders: { partitions: 2 } } })).services
  const partitionOf = (index: number) => {
    const found = replicas.partition('orders', index)
    return typeof found === 'string' ? expect.fail(found) : found
  }
  const builder = new BatchBuilder()
  builder.append(BigInt(Date.now()), { key: null, value: null })
  const batch = builder.build() ?? expect.fail('no batch')
  const errorOf = async (index: number): Promise<number> => {
    const result = await replicas.appendFromClient(partitionOf(index), Buffer.from(batch), {})
    return typeof result === 'function' ? expect.fail('not quick') : result.errorCode
  }
  // All wait for the first leader epoch.
  const crowd = Array.from({ length: 17_000 }, () => errorOf(0))
  expect(await errorOf(1)).toBe(0)
  const errors = await Promise.all(crowd)
  expect(new Set(errors.slice(16_384))).toEqual(new Set([ERROR_CODES.REQUEST_TIMED_OUT]))
  const { log } = partitionOf(0)
  expect(log.logEndOffset).toBe(16_384n)
  expect(await errorOf(0)).toBe(0)
})

it('batches count by how much they have grown, until their appends end', async () => {
  const budget = new AppendBudget(1_000_000)
  const [a, b, c] = [{} as Log, {} as Log, {} as Log]
  let fail: (error: Error) => void = () => undefined
  const disk = new Promise<void>((_, reject) => (fail = reject))
  const thread = {
    prepare: () => Promise.resolve({ bytes: Buffer.alloc(600_000) } as PreparedAppend),
  }
  const append = (log: Log): Promise<unknown> =>
    budget
      .holdPrepared(log, thread, (own) =>
        own.prepare(Buffer.alloc(100), {} as PreparationParams).then(() => disk),
      )
      .catch((error: Error) => error.message)
  const [first, second, other, third] = [a, a, b, c].map(append)
  expect([await second, await third]).toEqual(
    new Array(2).fill('too many batches wait for the disk'),
  )
  expect(budget.refusalOf(c)).toBeUndefined()
  fail(new Error('EIO'))
  expect([await first, await other, await append(a)]).toEqual(['EIO', 'EIO', 'EIO'])
})
