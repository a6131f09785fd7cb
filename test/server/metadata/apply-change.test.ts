import { expect, it } from 'vitest'
import type { MetadataChange } from '../../../src/kafka/internal-topics/metadata/image.ts'
import { applyChange, MapCopies, emptyImage } from '../../../src/server/metadata/apply-change.ts'

const quotaOf = (clientId: string): MetadataChange => ({
  kind: 'set-client-quotas',
  entity: new Map([['client-id', clientId]]),
  values: new Map([['producer_byte_rate', 1000]]),
})

it('a list of changes copies each map of the image once, however long it is', () => {
  const before = emptyImage('AAECAwQFBgcICQoLDA0ODw', 1)
  const copies = new MapCopies()
  const first = applyChange(before, quotaOf('a'), copies)
  const second = applyChange(first, quotaOf('b'), copies)
  expect(second.clientQuotas).toBe(first.clientQuotas)
  expect(second.clientQuotas.size).toBe(2)
  expect(before.clientQuotas.size).toBe(0)
  const later = applyChange(second, quotaOf('c'))
  expect([second.clientQuotas.size, later.clientQuotas.size]).toEqual([2, 3])
})

it('a large map is copied in steps, and the change takes that copy', () => {
  const first = new MapCopies()
  let before = emptyImage('AAECAwQFBgcICQoLDA0ODw', 1)
  for (let i = 0; i < 1000; i++) before = applyChange(before, quotaOf(`${i}`), first)
  const copies = new MapCopies()
  expect([...copies.prepare(before, quotaOf('new'))]).toHaveLength(5)
  const copy = copies.of(before.clientQuotas)
  const after = applyChange(before, quotaOf('new'), copies)
  expect(after.clientQuotas).toBe(copy)
  expect([before.clientQuotas.size, after.clientQuotas.size]).toEqual([1000, 1001])
  expect([...copies.prepare(after, quotaOf('next'))]).toEqual([])
})
