import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { AbortReader } from '../../../src/storage/cleaner/abort-reader.ts'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'
import type { AbortedTxn } from '../../../src/storage/segments/txn-index.ts'

/** @param producers by offset: each begins and aborts transactions in turns */
function abortsOf(producers: readonly bigint[]): AbortedTxn[] {
  const open = new Map<bigint, bigint>()
  return producers.flatMap((producerId, at) => {
    const [firstOffset, lastOffset] = [open.get(producerId), BigInt(at)]
    if (!open.delete(producerId)) open.set(producerId, lastOffset)
    const [lastStableOffset = lastOffset + 1n] = open.values()
    return firstOffset === undefined
      ? []
      : [{ producerId, firstOffset, lastOffset, lastStableOffset }]
  })
}

it('each aborted transaction is given once, in time, and few ahead of it', async () => {
  const logs = fc.array(fc.bigInt(0n, 6n), { maxLength: 100, size: 'max' })
  await fc.assert(
    fc.property(
      logs,
      fc.bigInt(0n, 30n),
      fc.bigInt(31n, 120n),
      fc.integer({ min: 1, max: 8 }),
      (producers, startOffset, upperBound, most) => {
        const all = abortsOf(producers)
        const wanted = all.filter(
          (txn) => txn.lastOffset >= startOffset && txn.firstOffset < upperBound,
        )
        // Segments have ten offsets.
        const indexesFrom = (offset: bigint) => [
          all.filter((txn) => txn.lastOffset / 10n >= offset / 10n),
        ]
        const given: AbortedTxn[] = []
        const transactions = { add: (txn: AbortedTxn) => given.push(txn), catchUp: () => false }
        const reader = new AbortReader(
          transactions,
          { startOffset, upperBound, firstMarker: startOffset, indexesFrom },
          most,
        )
        for (let offset = startOffset; offset < upperBound + 3n; offset += 3n) {
          runToCompletion(reader.catchUp(offset))
          expect(wanted.filter((txn) => txn.firstOffset <= offset && !given.includes(txn))).toEqual(
            [],
          )
          expect(given.filter((txn) => txn.firstOffset > offset).length).toBeLessThanOrEqual(most)
        }
        expect(given).toHaveLength(wanted.length)
      },
    ),
  )
})

it('none is missed behind one whose stable offset is that of the end of its append', () => {
  const all = abortsOf(Array<bigint>(20).fill(1n)).map((txn) => ({ ...txn, lastStableOffset: 20n }))
  const given: AbortedTxn[] = []
  const transactions = { add: (txn: AbortedTxn) => given.push(txn), catchUp: () => false }
  // The first of them began last, so a part ends before all that belong to it were read.
  const range = {
    startOffset: 0n,
    upperBound: 21n,
    firstMarker: 0n,
    indexesFrom: () => [all.toReversed()],
  }
  runToCompletion(new AbortReader(transactions, range, 2).catchUp(20n))
  expect(given).toHaveLength(10)
})
