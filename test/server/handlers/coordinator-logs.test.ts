import { expect, it, vi } from 'vitest'
import { diskFileSystem } from '../../../src/storage/files/disk.ts'
import { Log } from '../../../src/storage/index.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { callJson, errorsOf } from '../../support/protocol/json-requests.ts'
import { commit, openTransaction } from '../../support/server/open-transaction.ts'
import { connected, served } from '../../support/server/served.ts'

/** Directories that the event loop syncs from now on. A new leader epoch or topic id ends with that. */
function syncedOnLoop(): () => string[] {
  const spy = vi.spyOn(diskFileSystem, 'syncDirectory')
  atEndOfTest(() => spy.mockRestore())
  return () => spy.mock.calls.map(([dir]) => dir)
}

it('the first offset of a partition is committed without a sync on the event loop', async () => {
  const client = await connected(await served({ topics: { orders: {} } }))
  const synced = syncedOnLoop()
  await callJson(client, 'FindCoordinator', 3, { keyType: 0, key: 'readers' })
  const answer = await callJson(client, 'OffsetCommit', 8, {
    ...{ groupId: 'readers', generationIdOrMemberEpoch: -1, memberId: '' },
    topics: [
      {
        name: 'orders',
        partitions: [{ partitionIndex: 0, committedOffset: 1, committedMetadata: '' }],
      },
    ],
  })
  expect(errorsOf(answer).get('orders-0')).toBe(0)
  expect(synced()).toEqual([])
})

it('the first transaction is complete with its answer, without a sync on the event loop', async () => {
  const synced = syncedOnLoop()
  const opened = await openTransaction()
  expect(await commit(opened)).toMatchObject({ errorCode: 0 })
  expect(opened.broker.logs.logs.get('orders-0')?.log.logEndOffset).toBe(1n)
  expect(synced().filter((dir) => dir.includes('__transaction_state'))).toEqual([])
})

it('a request for a coordinator waits while another thread syncs its segment', async () => {
  const broker = await served()
  const [client, other] = [await connected(broker), await connected(broker)]
  await callJson(client, 'FindCoordinator', 3, { keyType: 1, key: 'payer' })
  const init = () =>
    callJson(client, 'InitProducerId', 1, { transactionalId: 'payer', transactionTimeoutMs: 1000 })
  await init()
  let end = (): void => undefined
  const syncing = vi.spyOn(Log.prototype, 'syncing', 'get')
  syncing.mockReturnValue(new Promise((resolve) => (end = resolve)))
  atEndOfTest(() => syncing.mockRestore())
  const written = (): bigint =>
    [...broker.logs.opened.values()].reduce((sum, { log }) => sum + log.logEndOffset, 0n)
  const before = written()
  const answer = init()
  await expect.poll(() => syncing.mock.calls.length).toBe(1)
  await callJson(other, 'ApiVersions', 0, {})
  expect(written()).toBe(before)
  end()
  expect(await answer).toMatchObject({ errorCode: 0, producerEpoch: 1 })
  expect(written()).toBe(before + 1n)
})
