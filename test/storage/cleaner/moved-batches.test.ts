import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { CorruptBatchError, Log } from '../../../src/index.ts'
import type { Erasure } from '../../../src/storage/cleaner/erased-batches.ts'
import { SLOT_BYTES } from '../../../src/storage/cleaner/offset-map.ts'
import { GAPPED_SEGMENTS, overlappingMoves } from '../../support/dirs/gapped-log.ts'
import { writeNumberedLog } from '../../support/dirs/numbered-log.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { part } from '../../support/part.ts'

const LOG_END_OFFSET = 47n

/** Passes over the log until all of it is clean. */
function compact(log: Log, slotCount: number): void {
  for (let firstDirtyOffset = 0n; firstDirtyOffset < LOG_END_OFFSET;) {
    const range = { firstDirtyOffset, firstUncleanableOffset: LOG_END_OFFSET }
    firstDirtyOffset = log.clean({ ...range, dedupeBufferBytes: slotCount * SLOT_BYTES }).endOffset
  }
}

const ALL_RECORDS: Erasure = {
  reaches: () => true,
  takesWhole: () => true,
  takes: () => true,
  onErased: () => undefined,
}

const newLog = (): string =>
  writeNumberedLog(join(temporaryDir(), 'orders-0'), [...GAPPED_SEGMENTS, []])

it.each([
  ['compaction', (log: Log) => compact(log, 100)],
  ['compaction whose map fills', (log: Log) => compact(log, 5)],
  ['an erasure', (log: Log) => log.erase(ALL_RECORDS)],
])('%s refuses a batch that overlaps a neighbour, and leaves its segment', (_, rewrite) => {
  const intact = Log.open(newLog(), { highWatermark: 'logEndOffset' })
  const moves = overlappingMoves(intact.dir)
  rewrite(intact)
  intact.close()
  for (const n of part([...moves.keys()], 23)) {
    const log = Log.open(newLog(), { highWatermark: 'logEndOffset' })
    const [batch, to] = overlappingMoves(log.dir)[n] ?? expect.fail('no such move')
    batch.moveTo(to)
    const before = readFileSync(batch.path)
    expect(() => rewrite(log), `${batch.baseOffset} to ${to}`).toThrow(CorruptBatchError)
    expect(readFileSync(batch.path)).toEqual(before)
    log.close()
  }
})
