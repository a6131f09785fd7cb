import { join } from 'node:path'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { consume } from '../../../src/read/consume.ts'
import { NO_FILTER, RecordFilter } from '../../../src/read/filter/record-filter.ts'
import { recordToJsonLine } from '../../support/one-record.ts'
import { partitionSourcesOf, type SourceSelection } from '../../../src/read/partition-source.ts'
import { type NextView, viewsOfRecords } from '../../../src/read/selection/record-view.ts'
import { viewsOf } from '../../../src/read/selection/selected-records.ts'
import { mixedLog } from '../../support/dirs/mixed-log.ts'
import { sourceAt } from '../../support/dirs/on-disk.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runs } from '../../support/part.ts'

const SELECTIONS: readonly SourceSelection[] = [
  { corrects: true },
  { isolation: 'read_committed' },
  { control: true, endOffset: 25n },
  { startTimestamp: 20n, endTimestamp: 45n },
  { maxDecompressedBytes: 500 },
  { filter: new RecordFilter({ ...NO_FILTER, keys: [Buffer.from('k1'), 'k2'] }) },
  { filter: new RecordFilter({ ...NO_FILTER, headers: [{ name: 'h1', value: Buffer.alloc(0) }] }) },
]

test('windows have the records and notes of a walk that decodes each batch', async () => {
  let windowCount = 0
  async function read(
    dir: string,
    selection: SourceSelection,
    inWindows: boolean,
  ): Promise<string[]> {
    const lines: string[] = []
    const take = (next: NextView): boolean => {
      for (let view = next(); view !== undefined; view = next()) {
        const record = view.toRecord()
        if (inWindows || selection.filter?.accepts(record) !== false)
          lines.push(recordToJsonLine(record, view.context, { key: 'utf8', value: 'utf8' }))
      }
      return true
    }
    for (const source of partitionSourcesOf(sourceAt([dir]))) {
      const pass = await source.open(inWindows ? selection : { ...selection, filter: undefined })
      await consume(pass, source, {
        skipDamaged: true,
        take: (it) => take(inWindows ? viewsOf(it) : viewsOfRecords(it.batch, it.records())),
        takeWindow: inWindows ? ({ next }) => ++windowCount > 0 && take(next) : undefined,
        onNote: (text) => void lines.push(text),
        yieldToEventLoop: () => undefined,
      })
      pass.close()
    }
    return lines
  }
  await fc.assert(
    fc.property(mixedLog, async (write) => {
      const dir = join(temporaryDir(), 'mixed-0')
      write(dir)
      for (const selection of SELECTIONS)
        expect(await read(dir, selection, true).catch(String)).toEqual(
          await read(dir, selection, false).catch(String),
        )
    }),
    { numRuns: runs(12) },
  )
  expect(windowCount).toBeGreaterThan(0)
})
