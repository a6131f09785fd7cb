import * as fc from 'fast-check'
import { expect, it, onTestFinished, vi } from 'vitest'
import { BatchBuilder, buildEndTransactionMarker } from '../../../src/records/batch-builder.ts'
import { Log } from '../../../src/storage/index.ts'
import { ProducerState } from '../../../src/storage/producers/producer-state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const stepOf = fc.tuple(fc.constantFrom(1n, 2n, 3n), fc.constantFrom('batch', 'COMMIT', 'ABORT'))

function stateOf({ lastStableOffset, producerState }: Log): unknown[] {
  return [lastStableOffset, producerState.ongoingCount]
}

it('a read-only replay finds the open transactions, and notes none that has ended below the high watermark', async () => {
  const completeTxn = vi.spyOn(ProducerState.prototype, 'completeTxn')
  onTestFinished(() => completeTxn.mockRestore())
  await fc.assert(
    fc.property(fc.array(stepOf, { minLength: 10, maxLength: 30 }), (steps) => {
      const dir = `${temporaryDir()}/orders-0`
      const written = Log.open(dir)
      const sequences = new Map<bigint, number>()
      const timestamp = BigInt(Date.now())
      for (const [producerId, type] of steps) {
        const producer = { producerId, producerEpoch: 0 }
        if (type === 'batch') {
          const baseSequence = sequences.get(producerId) ?? 0
          sequences.set(producerId, baseSequence + 1)
          const builder = new BatchBuilder({ ...producer, baseSequence, isTransactional: true })
          builder.append(timestamp, { key: null, value: null })
          written.appendAsLeader(builder.build() ?? expect.fail('no batch'))
        } else {
          const marker = { type, coordinatorEpoch: 0 }
          const bytes = buildEndTransactionMarker(marker, { ...producer, timestamp })
          written.appendAsLeader(bytes, { origin: 'coordinator' })
        }
      }
      const expected = stateOf(written)
      written.abandon()
      completeTxn.mockClear()
      const log = Log.open(dir, { readOnly: true })
      expect(stateOf(log)).toEqual(expected)
      expect(completeTxn).not.toHaveBeenCalled()
      log.close()
    }),
    { numRuns: 30 },
  )
})
