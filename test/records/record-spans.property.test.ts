import fc from 'fast-check'
import { expect, test } from 'vitest'
import { BatchBuilder } from '../../src/records/batch-builder.ts'
import { RecordSpans } from '../../src/records/record-spans.ts'

const SOURCE = Buffer.from(Array.from({ length: 2000 }, (_, index) => index * 7)).subarray(3)
const span = (least: number): fc.Arbitrary<[number, number]> =>
  fc.tuple(fc.nat(1000), fc.integer({ min: least, max: 300 }))

test('parts of a buffer give the same batches as views of them, also in several builders by turns', () => {
  fc.assert(
    fc.property(fc.array(fc.tuple(span(-1), span(0), fc.nat(1)), { maxLength: 30 }), (records) => {
      const spans = new RecordSpans(SOURCE)
      const pairs = [0, 1].map(() => ({ ofSpans: new BatchBuilder(), ofViews: new BatchBuilder() }))
      for (const [[keyStart, keyLength], [valueStart, valueLength], which] of records) {
        pairs[which]?.ofSpans.append(
          5n,
          Object.assign(spans, { keyStart, keyLength, valueStart, valueLength }),
        )
        pairs[which]?.ofViews.append(5n, {
          key: keyLength < 0 ? null : SOURCE.subarray(keyStart, keyStart + keyLength),
          value: SOURCE.subarray(valueStart, valueStart + valueLength),
        })
      }
      for (const { ofSpans, ofViews } of pairs) expect(ofSpans.build()).toEqual(ofViews.build())
    }),
  )
})
