import { expect, it, onTestFinished, vi } from 'vitest'
import { withGuardedTimers, SYSTEM_CLOCK } from '../../../src/server/scheduling/clock.ts'
import { TransactionCompletion } from '../../../src/server/transactions/completion.ts'
import type { Transaction } from '../../../src/server/transactions/transaction.ts'
import { useFakeTimers } from '../../support/fake-timers.ts'

it('a timer does not wait for all markers that are tried again', async () => {
  let writes = 0
  const now = performance.now.bind(performance)
  using time = vi.spyOn(performance, 'now')
  time.mockImplementation(() => now() + 3 * writes)
  useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  onTestFinished(() => void vi.useRealTimers())
  const clock = withGuardedTimers(SYSTEM_CLOCK, vi.fn())
  const completion = new TransactionCompletion({
    write: () => {
      writes++
      return ['MESSAGE_TOO_LARGE']
    },
    ...{ clock, onMarked: vi.fn(), onFailure: vi.fn() },
  })
  const prepared = { state: 'PrepareCommit', partitions: new Map([['orders', new Set([0])]]) }
  for (let i = 0; i < 1000; i++)
    completion.begin({ ...prepared, transactionalId: `${i}` } as unknown as Transaction, 0)
  const retriedBefore = new Promise<number>((done) => clock.after(101, () => done(writes - 1000)))
  vi.advanceTimersByTime(101)
  const count = await retriedBefore
  completion.close()
  expect(count).toBeLessThan(900)
})
