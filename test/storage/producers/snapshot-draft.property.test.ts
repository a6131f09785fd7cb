import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { JavaLongHashMap } from '../../../src/storage/producers/java-long-hash-map.ts'
import { SnapshotDraft } from '../../../src/storage/producers/snapshot-draft.ts'
import { readProducerSnapshot } from '../../../src/storage/producers/snapshot.ts'
import { ProducerStateEntry } from '../../../src/storage/producers/producer-state-entry.ts'
import { runs } from '../../support/part.ts'
import { joinSnapshot } from '../../support/one-record.ts'

/** Two more make the map grow. */
const COUNT = 6143
const change = fc.tuple(fc.constantFrom('put', 'delete', 'step', 'begin'), fc.nat(2 * COUNT))

it('a draft has the producers as they are now, whatever changed in its pauses', async () => {
  const property = fc.property(
    fc.boolean(),
    fc.array(change, { minLength: 8 }),
    (collides, changes) => {
      const idOf = (n: number): bigint => BigInt(n) * (collides ? 0x1_0000_0001n : 1n)
      const producers = new JavaLongHashMap<ProducerStateEntry>()
      const put = (n: number, producerEpoch: number): void =>
        producers.put(idOf(n), new ProducerStateEntry(idOf(n), { producerEpoch }))
      for (let n = 0; n < COUNT; n++) put(n, 0)
      const draft = new SnapshotDraft(producers)
      const encodings = [draft.encode()]
      for (const [i, [kind, n]] of changes.entries()) {
        if (kind === 'step') encodings[n % encodings.length]?.next()
        else if (kind === 'begin') encodings.push(draft.encode())
        else {
          if (kind === 'put') put(n, i + 1)
          else producers.delete(idOf(n))
          draft.changed(idOf(n))
        }
      }
      const [read, known] = [
        readProducerSnapshot(joinSnapshot(draft.pieces())),
        [...producers.values()],
      ].map((all) => all.map((each) => `${each.producerId}/${each.producerEpoch}`).join())
      expect(read).toBe(known)
      expect(draft.isComplete).toBe(true)
    },
  )
  await fc.assert(property, { numRuns: runs(40) })
})

it('producers that expire do not undo a draft that a roll awaits, and the next lacks them', () => {
  const producers = new JavaLongHashMap<ProducerStateEntry>()
  for (const id of [1n, 2n]) producers.put(id, new ProducerStateEntry(id, { producerEpoch: 0 }))
  const draft = new SnapshotDraft(producers)
  const written = (): bigint[] =>
    readProducerSnapshot(joinSnapshot(draft.pieces())).map(({ producerId }) => producerId)
  draft.isAwaited = true
  Array.from(draft.encode())
  producers.delete(1n)
  draft.expired(1n)
  expect(draft.isComplete).toBe(true)
  expect([written(), written()]).toEqual([[1n, 2n], [2n]])
})
