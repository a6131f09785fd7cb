import { join } from 'node:path'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { BatchBuilder, buildEndTransactionMarker, Log } from '../../../src/index.ts'
import { SLOT_BYTES } from '../../../src/storage/cleaner/offset-map.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runs } from '../../support/part.ts'

const NOW = 1_800_000_000_000n
const CONFIG = { 'cleanup.policy': 'compact', 'index.interval.bytes': '1' }

/** A key is a record of the producer's transaction. */
type Event = readonly [producerId: bigint, what: 'ABORT' | 'COMMIT' | 'ROLL' | 'a' | 'b' | 'c']

/** @returns the offsets of the records that stay */
function compacted(events: readonly Event[], slotCount: number): bigint[] {
  const log = Log.open(join(temporaryDir(), 'orders-0'), { config: CONFIG, now: () => NOW })
  const ends: Event[] = [
    [0n, 'COMMIT'],
    [1n, 'COMMIT'],
    [0n, 'ROLL'],
  ]
  for (const [producerId, what] of [...events, ...ends]) {
    const producer = { producerId, producerEpoch: 0 }
    if (what === 'ROLL') {
      if (log.segments.at(-1)?.size !== 0) log.roll()
    } else if (what === 'ABORT' || what === 'COMMIT') {
      const marker = buildEndTransactionMarker(
        { type: what, coordinatorEpoch: 0 },
        { ...producer, timestamp: NOW },
      )
      log.appendAsLeader(marker, { origin: 'coordinator' })
    } else {
      const baseSequence = (log.producerState.producer(producerId)?.lastSequence ?? -1) + 1
      const builder = new BatchBuilder({ ...producer, baseSequence, isTransactional: true })
      builder.append(NOW, { key: Buffer.from(what), value: Buffer.from('v') })
      log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
    }
  }
  const all = {
    firstUncleanableOffset: log.logEndOffset,
    dedupeBufferBytes: slotCount * SLOT_BYTES,
  }
  for (let firstDirtyOffset = 0n; firstDirtyOffset < log.logEndOffset;)
    firstDirtyOffset = log.clean({ ...all, firstDirtyOffset }).endOffset
  const offsets: bigint[] = []
  for (const batch of log.batches()) {
    if (!batch.isControl) offsets.push(...Array.from(batch.records(), ({ offset }) => offset))
  }
  log.close()
  return offsets
}

it('passes with a small map keep the records that one pass keeps', async () => {
  const what = fc.constantFrom('ABORT', 'COMMIT', 'ROLL', 'a', 'a', 'b', 'b', 'c')
  const events = fc.array(fc.tuple(fc.bigInt(0n, 1n), what), { maxLength: 20, size: 'max' })
  await fc.assert(
    fc.property(events, fc.integer({ min: 2, max: 3 }), (played, slotCount) => {
      expect(compacted(played, slotCount)).toEqual(compacted(played, 100))
    }),
    { numRuns: runs(25) },
  )
})

it('an abort before the start of a pass hides no later commit', () => {
  const events: Event[] = [
    [0n, 'c'],
    [0n, 'ABORT'],
    [1n, 'a'],
    [1n, 'b'],
    [0n, 'a'],
  ]
  expect(compacted(events, 2)).toEqual([3n, 4n])
})
