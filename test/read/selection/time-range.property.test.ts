import * as fc from 'fast-check'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { openSelected } from '../../../src/read/last/last-matches.ts'
import { partitionSourcesOf, type SourceSelection } from '../../../src/read/partition-source.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { Log } from '../../../src/storage/index.ts'
import { sourceAt } from '../../support/dirs/on-disk.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const time = fc.bigInt({ min: 0n, max: 60n })
const bound = fc.option(fc.bigInt({ min: -1n, max: 62n }), { nil: undefined })

test('a range of time has exactly the records in it, in whatever order their times are', async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.array(time, { minLength: 1, maxLength: 6 }), { minLength: 1, maxLength: 12 }),
      fc.constantFrom('none' as const, 'gzip' as const),
      fc.array(fc.record({ from: bound, to: bound, last: fc.constantFrom(undefined, 0, 3) }), {
        minLength: 4,
        maxLength: 4,
      }),
      async (batches, compression, ranges) => {
        const dir = join(temporaryDir(), 'times-0')
        // Several segments, and an index entry for nearly each batch.
        const config = { 'segment.bytes': '400', 'index.interval.bytes': '1' }
        const log = Log.open(dir, { config, now: () => 60n })
        for (const times of batches) {
          const builder = new BatchBuilder({ compressionType: compression })
          for (const each of times) builder.append(each, { key: null, value: Buffer.from('v') })
          log.appendAsLeader(builder.build() ?? Buffer.alloc(0))
        }
        log.close()
        const all = batches.flat().map((each, index) => ({ time: each, offset: BigInt(index) }))
        for (const { from, to, last } of ranges) {
          const wanted = all
            .filter((each) => from === undefined || each.time >= from)
            .filter((each) => to === undefined || each.time < to)
            .map(({ offset }) => offset)
          const selection = { startTimestamp: from, endTimestamp: to, last }
          const expected = last === undefined ? wanted : last === 0 ? [] : wanted.slice(-last)
          expect(await read(dir, selection)).toEqual({ offsets: expected, wrongCounts: 0 })
        }
      },
    ),
    { numRuns: 12 },
  )
})

async function read(
  dir: string,
  selection: SourceSelection,
): Promise<{ readonly offsets: bigint[]; readonly wrongCounts: number }> {
  const offsets: bigint[] = []
  let wrongCounts = 0
  for (const source of partitionSourcesOf(sourceAt([dir]))) {
    const pass = await openSelected(source, selection)
    for (let event = await pass.next(); event !== undefined; event = await pass.next()) {
      if (event.kind !== 'batch') throw new Error(event.kind)
      const found = Array.from(event.records(), ({ offset }) => offset)
      if (event.count !== undefined && event.count !== found.length) wrongCounts++
      offsets.push(...found)
    }
    pass.close()
  }
  return { offsets, wrongCounts }
}
