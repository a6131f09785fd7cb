import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { decodedBytesOf, jsonTextOf } from '../../../src/formats/decode/json-text.ts'
import { recordToJsonLine } from '../../support/one-record.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { batchAt } from '../../../src/records/batches.ts'
import { recordContextOf } from '../../../src/records/record-context.ts'

const LONG = 48 * 1024

it('a long text becomes the same JSON piece by piece, whatever stands where a piece ends', async () => {
  const builder = new BatchBuilder()
  builder.append(1n, { key: null, value: null })
  const batch = batchAt(builder.build() ?? Buffer.alloc(0))
  const [record] = batch.records()
  if (record === undefined) throw new Error('no record')
  const context = recordContextOf(batch, null)
  const unit = fc.constantFrom('a', '"', '\n', 'é', '😀', '\ud83d', '\ude00', '\\')
  await fc.assert(
    fc.property(fc.array(unit, { maxLength: 6 }), fc.nat(8), (units, before) => {
      const text = 'x'.repeat(LONG - before) + units.join('') + 'y'.repeat(LONG)
      const { text: value, json: valueJson } = decodedBytesOf(text, Buffer.from(text))
      // Its encoding is that of bytes, which a decoded text is no longer.
      const encodings = { key: 'utf8', value: 'hex' } as const
      const line = recordToJsonLine({ ...record, value, valueJson }, context, encodings)
      expect(line.includes(`"value":${jsonTextOf(text)},`)).toBe(true)
    }),
  )
})
