import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { UnreplicatedTxns } from '../../../src/storage/producers/unreplicated-txns.ts'

const OFFSET = fc.bigInt(0n, 20n)
const TXN = fc.record({ firstOffset: OFFSET, lastOffset: OFFSET })

it('names the oldest as a list of all does, in any order of offsets', async () => {
  await fc.assert(
    fc.property(fc.array(fc.oneof(TXN, TXN, OFFSET), { maxLength: 30, size: 'max' }), (events) => {
      const txns = new UnreplicatedTxns()
      let all: { firstOffset: bigint; lastOffset: bigint }[] = []
      for (const event of events) {
        if (typeof event === 'bigint') {
          txns.removeBelow(event)
          all = all.filter(({ lastOffset }) => lastOffset >= event)
        } else {
          txns.add(event)
          all = [...all, event].sort((a, b) => Number(a.firstOffset - b.firstOffset))
        }
        expect(txns.firstOffset).toBe(all[0]?.firstOffset)
      }
    }),
    { numRuns: 500 },
  )
})
