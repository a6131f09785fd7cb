import { expect, test } from 'vitest'
import { BatchBuilder, buildEndTransactionMarker } from '../../../src/records/batch-builder.ts'
import { batchAt } from '../../../src/records/batches.ts'
import { OpenTransactions } from '../../../src/sources/outcomes/open-transactions.ts'

test('open transactions keep their order and their offsets while many others end', () => {
  const open = new OpenTransactions()
  let next = 0n
  const fieldsOf = (producerId: bigint) => ({ producerId, producerEpoch: 0, baseOffset: next++ })
  const write = (id: bigint) => {
    const builder = new BatchBuilder({ ...fieldsOf(id), baseSequence: 0, isTransactional: true })
    builder.append(1n, { key: null, value: null })
    open.observe(batchAt(builder.build() ?? expect.fail('no batch')))
  }
  const abort = (id: bigint) => {
    const fields = { ...fieldsOf(id), timestamp: 1n, partitionLeaderEpoch: 0 }
    return open.observe(
      batchAt(buildEndTransactionMarker({ type: 'ABORT', coordinatorEpoch: 0 }, fields)),
    )
  }
  write(1n)
  write(2n)
  expect(abort(1n)).toEqual({ producerId: 1n, firstOffset: 0n, lastOffset: 2n, outcome: 'abort' })
  expect([abort(1n), open.end(1n), open.firstOffset]).toEqual([undefined, false, 1n])
  write(1n)
  for (let id = 10n; id < 300n; id++) {
    write(id)
    abort(id)
  }
  expect(open.size).toBe(2)
  expect(open.values()).toMatchObject([
    { producerId: 2n, firstOffset: 1n },
    { producerId: 1n, firstOffset: 4n },
  ])
})
