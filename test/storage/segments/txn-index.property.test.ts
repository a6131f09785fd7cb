import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { batchAt } from '../../../src/records/batches.ts'
import { CleanedTransactions } from '../../../src/storage/cleaner/cleaned-transactions.ts'
import { diskFileSystem } from '../../../src/storage/index.ts'
import {
  type AbortedTxn,
  abortedTxnAt,
  TransactionIndex,
} from '../../../src/storage/segments/txn-index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

/** Transactions of these lengths whose markers follow each other; one that began at offset 0 stays open for the first `held`. */
function txnsOf(lengths: readonly number[], held: number): AbortedTxn[] {
  return lengths.map((length, i) => {
    const lastOffset = BigInt(1000 + 2 * i)
    const lastStableOffset = i < held ? 0n : lastOffset - 900n
    return {
      producerId: BigInt(i),
      firstOffset: lastOffset - BigInt(length),
      lastOffset,
      lastStableOffset,
    }
  })
}

const lengths = fc.array(fc.integer({ min: 1, max: 900 }), { minLength: 300, maxLength: 1000 })

it('a search that passes over chunks finds what one that reads every entry finds', async () => {
  const ranges = fc.array(fc.tuple(fc.nat(3000), fc.integer({ min: 1, max: 500 })), {
    minLength: 5,
  })
  await fc.assert(
    fc.property(lengths, fc.nat(1000), fc.nat(1000), ranges, (drawn, held, kept, asked) => {
      const path = `${temporaryDir()}/0.txnindex`
      const index = TransactionIndex.open(diskFileSystem, path, { baseOffset: 0n, writable: true })
      const check = (txns: readonly AbortedTxn[]): void => {
        for (const [start, length] of asked) {
          const [from, to] = [BigInt(start), BigInt(start + length)]
          const last = txns.findIndex(({ lastStableOffset }) => lastStableOffset >= to)
          const abortedTxns = txns.filter(
            (txn, i) => (last < 0 || i <= last) && txn.lastOffset >= from && txn.firstOffset < to,
          )
          expect(index.collectAbortedTxns(from, to, abortedTxnAt)).toEqual({
            abortedTxns,
            isComplete: last >= 0,
          })
        }
      }
      const txns = txnsOf(drawn, held)
      for (const txn of txns) index.append(txn)
      check(txns)
      index.truncateTo(BigInt(1000 + 2 * kept))
      check(txns.slice(0, kept))
      index.close()
    }),
    { numRuns: 20 },
  )
})

it('the cleaner knows of each aborted transaction from its first offset on, in whatever order they come', async () => {
  await fc.assert(
    fc.property(lengths, (drawn) => {
      const txns = txnsOf(drawn, 0)
      const transactions = new CleanedTransactions()
      for (const txn of txns) transactions.add(txn)
      const isAborted = (producerId: bigint, baseOffset: bigint): boolean => {
        const builder = new BatchBuilder({
          baseOffset,
          producerId,
          producerEpoch: 0,
          baseSequence: 0,
          isTransactional: true,
        })
        builder.append(0n, { key: null, value: null })
        return transactions.onDataBatch(batchAt(builder.build() ?? expect.fail('no batch')))
      }
      const sorted = txns.toSorted((a, b) => Number(a.firstOffset - b.firstOffset))
      expect(
        sorted.filter(({ producerId, firstOffset }) => !isAborted(producerId, firstOffset)),
      ).toEqual([])
    }),
    { numRuns: 10 },
  )
})
