import { describe, expect, it } from 'vitest'
import { failNext } from '../../../src/server/index.ts'
import { callJson, type JsonObject } from '../../support/protocol/json-requests.ts'
import { connected, served } from '../../support/server/served.ts'
import {
  commit,
  ID,
  openTransaction,
  type OpenTransaction,
} from '../../support/server/open-transaction.ts'

async function stateOf({ client }: OpenTransaction): Promise<unknown> {
  const { transactionStates } = (await callJson(client, 'DescribeTransactions', 0, {
    transactionalIds: [ID],
  })) as { readonly transactionStates: readonly JsonObject[] }
  return transactionStates[0]?.['transactionState']
}

describe('a test can make', () => {
  it('a commit fail, with nothing done', async () => {
    const opened = await openTransaction()
    opened.broker.intercept('EndTxn', failNext(1, 'CONCURRENT_TRANSACTIONS'))
    expect(await commit(opened)).toMatchObject({ errorCode: 51 })
    expect(await stateOf(opened)).toBe('Ongoing')
    expect(await commit(opened)).toMatchObject({ errorCode: 0 })
    expect(await stateOf(opened)).toBe('CompleteCommit')
  })

  it('markers wait, and requests meet a transaction that is being completed', async () => {
    const opened = await openTransaction()
    const hold = opened.broker.holdMarkers()
    const other = opened.broker.holdMarkers()
    expect(await commit(opened)).toMatchObject({ errorCode: 0 })
    other.release()
    other.release()
    expect(await stateOf(opened)).toBe('PrepareCommit')
    expect(await commit(opened)).toMatchObject({ errorCode: 51 })
    hold.release()
    expect(await stateOf(opened)).toBe('CompleteCommit')
  })

  it('a transaction time out now', async () => {
    const opened = await openTransaction()
    expect(opened.broker.timeOutTransaction('nobody')).toBe(false)
    expect(opened.broker.timeOutTransaction(ID)).toBe(true)
    expect(opened.broker.timeOutTransaction(ID)).toBe(false)
    await expect.poll(() => stateOf(opened)).toBe('CompleteAbort')
    expect(await commit(opened)).toMatchObject({ errorCode: 48 })
  })

  it('a broker that stops leaves a prepared transaction to the next one', async () => {
    const opened = await openTransaction()
    opened.broker.holdMarkers()
    await commit(opened)
    const dir = opened.broker.logs.root
    await opened.broker.close()
    const next = { ...opened, broker: await served({ dir }) }
    const client = await connected(next.broker)
    await expect.poll(() => stateOf({ ...next, client })).toBe('CompleteCommit')
  })
})
