import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { type PartitionPath, resolvePath } from '../../../src/sources/locate/resolve-path.ts'
import { NO_FILTER, RecordFilter } from '../../../src/read/filter/record-filter.ts'
import { openSelected } from '../../../src/read/last/last-matches.ts'
import { partitionDirSource, type SourceSelection } from '../../../src/read/partition-source.ts'
import { CountingFileSystem } from '../../support/counting-file-system.ts'
import { sizedLog } from '../../support/dirs/sized-log.ts'
import { partOfRow } from '../../support/part.ts'

const FIRST = '00000000000000000000'
const isolation = 'read_committed'
const filter = new RecordFilter({ ...NO_FILTER, keyPattern: /^(3|250|490)$/ })

async function read(
  dir: string,
  selection: SourceSelection,
): Promise<{ offsets: bigint[]; bytes: number; listings: number }> {
  const disk = new CountingFileSystem()
  const source = partitionDirSource(resolvePath(dir, disk.fs) as PartitionPath)
  const pass = await openSelected(source, selection)
  const offsets: bigint[] = []
  for (let event = await pass.next(); event !== undefined; event = await pass.next())
    if (event.kind === 'batch') for (const { offset } of event.records()) offsets.push(offset)
  pass.close()
  return { offsets, bytes: disk.bytesRead, listings: disk.listings }
}

async function expectLastOfAll(dir: string, selections: readonly SourceSelection[]): Promise<void> {
  for (const [row, selection] of selections.entries()) {
    const all = (await read(dir, selection)).offsets
    expect(all).not.toEqual([])
    for (const last of partOfRow(row, [1, 7, 23, 2600], 2))
      expect((await read(dir, { ...selection, last })).offsets).toEqual(all.slice(-last))
  }
}

describe('the end of a log', () => {
  it('costs the same in a segment of four times the size', async () => {
    const [small, large] = [sizedLog({ batches: 1000 }), sizedLog({ batches: 4000 })]
    for (const selection of [
      { last: 1 },
      { last: 1, filter },
      { last: 1, isolation },
      { last: 1, follow: true },
      { startAt: 'latest' },
    ] as const) {
      const { bytes } = await read(small, selection)
      expect((await read(large, selection)).bytes).toBeLessThan(bytes + 200_000)
    }
  })

  it('costs no listing for each segment, and no walk over early transactions', async () => {
    const shape = { batches: 7, isTransactional: true }
    const [few, many] = [sizedLog({ ...shape, segments: 6 }), sizedLog({ ...shape, segments: 24 })]
    for (const selection of [
      { last: 10_000 },
      { follow: true },
      { follow: true, isolation },
    ] as const)
      expect((await read(many, selection)).listings).toBe((await read(few, selection)).listings)
    const { bytes } = await read(few, { last: 1, isolation })
    expect((await read(many, { last: 1, isolation })).bytes).toBeLessThan(1.1 * bytes)
  })

  it('has the last records of the whole selection', async () => {
    await expectLastOfAll(sizedLog({ segments: 3, batches: 400, isTransactional: true }), [
      {},
      { isolation },
      { filter },
      { filter, isolation },
      { isolation, endOffset: 3003n },
      { filter, endOffset: 5003n },
    ])
  })

  it('is found although an early batch claims an offset beyond it', async () => {
    const dir = sizedLog({ batches: 250 })
    const log = join(dir, `${FIRST}.log`)
    const batches = readFileSync(log)
    batches.writeBigInt64BE(65_536n, 12 + batches.readInt32BE(8))
    writeFileSync(log, batches)
    expect((await read(dir, { last: 1 })).offsets).toEqual([1249n])
  })

  it('is found with a wrong index, with none, and after a false offset', async () => {
    const dir = sizedLog({ batches: 1000 })
    const [log, index] = [join(dir, `${FIRST}.log`), join(dir, `${FIRST}.index`)]
    const [batches, entries] = [readFileSync(log), readFileSync(index)]
    for (const field of [0, 4]) {
      const wrong = Buffer.from(entries)
      for (let at = field; at < wrong.length; at += 8)
        wrong.writeInt32BE(wrong.readInt32BE(at) - 9, at)
      writeFileSync(index, wrong)
      await expectLastOfAll(dir, [{}, { filter }])
    }
    rmSync(index)
    await expectLastOfAll(dir, [{}, { filter }])
    writeFileSync(index, entries)
    batches.writeBigInt64BE(1n, entries.readInt32BE(entries.length - 204))
    writeFileSync(log, batches)
    await expectLastOfAll(dir, [{ filter, corrects: true }])
  })
})
