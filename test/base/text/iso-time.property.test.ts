import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { IsoTimeFormat } from '../../../src/base/text/iso-time.ts'

test('one format gives each of many times the text of its Date', async () => {
  const format = new IsoTimeFormat(3, true)
  const dates = fc.oneof(
    fc.date({ noInvalidDate: true }),
    fc.date({ noInvalidDate: true, min: new Date('1960'), max: new Date('2100') }),
  )
  await fc.assert(
    fc.property(dates, (date) => {
      const fraction = date.getTime() % 1000
      const text = format.dateTime((date.getTime() - fraction) / 1000, fraction)
      expect(text.toString()).toBe(date.toISOString())
    }),
  )
})
