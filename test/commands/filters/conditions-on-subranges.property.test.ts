/** A condition that works on a whole log works on each of its days, and the days together select the same records. */
import { join } from 'node:path'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { KafkatsError, openLog } from '../../../src/index.ts'
import { readRecords, type RecordsOptions } from '../../../src/operations/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { EXHAUSTIVE } from '../../support/part.ts'

const DAY_MS = 86_400_000

/** Each field has values of several kinds, so that a day often lacks a field, a kind or a value that the log has. */
const FIELDS = {
  test: [true, false, 'True', 1, null],
  country: ['Iceland', 'Ireland', 'Trinidad', 'Trinidad and Tobago', 'Portland, OR', 'home'],
  home: ['Iceland', 'Ireland'],
  amount: [19.99, 320, '250.00', 'n/a', 'free', '1,250.50', 'B88=', [1]],
  zip: [10115, '10115', 'SW1A'],
  at: ['2026-01-05', '2026-03-01T12:00:00Z', '12/31/2026', 1767225600000],
  url: ['/admin/', 'admin', 'index'],
  value: [{ zip: 10115 }, 5],
}
const COMPARISONS = [
  ...['test != true', 'test = true', 'test = 1', 'test IS NULL', 'tset != true'],
  ...["country != 'Iceland'", 'country != Iceland', 'country NOT IN (Ireland, France)'],
  ...['country = Trinidad and Tobago', 'country = Ice*', 'country = Portland, OR'],
  ...['country != home', 'country < home', 'amount > 100', '?amount > 100', 'amount != 320'],
  ...['zip = 10115', "zip = '10115'", 'zip != SW1A', "at < '2026-02-01'", 'at > 1767225599999'],
  ...['url ~ /admin/', 'value.zip = 10115', 'value = 5'],
]

const object = fc.record(
  Object.fromEntries(
    Object.entries(FIELDS).map(([name, values]) => [name, fc.constantFrom<unknown>(...values)]),
  ),
  { requiredKeys: [] },
)
const value = fc.oneof(
  { weight: 8, arbitrary: object.map((it): string | null => JSON.stringify(it)) },
  { weight: 1, arbitrary: fc.constantFrom('no JSON', null) },
)
const days = fc.array(fc.array(value, { maxLength: 3 }), { minLength: 2, maxLength: 4 })
const comparison = fc.constantFrom(...COMPARISONS)
const condition = fc.oneof(
  comparison,
  fc
    .tuple(comparison, fc.constantFrom(' AND ', ' OR ', ' AND NOT '), comparison)
    .map((it) => it.join('')),
)

/** The selected offsets, or the message of the refusal. */
async function select(dir: string, options: RecordsOptions): Promise<bigint[] | string> {
  try {
    const offsets = []
    for await (const { offset } of readRecords(dir, { ...options, onNote: () => undefined }))
      offsets.push(offset)
    return offsets
  } catch (error) {
    if (error instanceof KafkatsError) return error.message
    throw error
  }
}

test('each day accepts what the whole log accepts, and the days add up to it', async () => {
  const logDir = temporaryDir()
  const counts = { logs: 0, accepted: 0, refused: 0 }
  const conditions = fc.array(condition, { minLength: 8, maxLength: 8 })
  await fc.assert(
    fc.asyncProperty(days, conditions, async (values, wheres) => {
      const dir = join(logDir, `t${counts.logs++}-0`)
      const ends = [0]
      await using log = await openLog(dir, { sync: false, config: { 'retention.ms': '-1' } })
      for (const [day, own] of values.entries()) {
        await log.append(own.map((it) => ({ value: it, timestamp: day * DAY_MS })))
        ends.push((ends[day] ?? 0) + own.length)
      }
      for (const [index, where] of wheres.entries()) {
        const whole = await select(dir, { where })
        counts[typeof whole === 'string' ? 'refused' : 'accepted']++
        if (typeof whole === 'string') continue
        const parts = []
        for (const day of values.keys()) {
          const byTime = { timestamp: day * DAY_MS, untilTimestamp: (day + 1) * DAY_MS }
          const byOffset = { offset: ends[day], untilOffset: ends[day + 1] }
          parts.push(await select(dir, { where, ...(index % 2 === 0 ? byTime : byOffset) }))
        }
        expect(parts.flat(), where).toEqual(whole)
      }
    }),
    { numRuns: EXHAUSTIVE ? 300 : 12 },
  )
  expect(counts.accepted).toBeGreaterThan(counts.refused)
  expect(counts.refused).toBeGreaterThan(0)
})
