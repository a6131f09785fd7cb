import { expect, it } from 'vitest'
import { Log } from '../../../src/index.ts'
import { logFileName } from '../../../src/storage/index.ts'
import { FaultFileSystem } from '../../support/fault-file-system.ts'
import { numberedBatch } from '../../support/dirs/numbered-log.ts'

const DIR = '/data/orders-0'
/** No two of the pairs fit into one segment. */
const OFFSETS = [0, 1, 2 ** 31 + 1, 2 ** 31 + 2, 2 ** 33, 2 ** 33 + 1]

function opened(fs: FaultFileSystem): { offsets: number[]; segmentCount: number } {
  const config = { 'segment.index.bytes': '120' }
  const log = Log.open(DIR, { fs, config, isLogDirLocked: true, cleanShutdown: false })
  const offsets = Array.from(log.batches(), ({ baseOffset }) => Number(baseOffset))
  const segmentCount = log.segments.length
  log.close()
  return { offsets, segmentCount }
}

it('a crash at any operation of a split into three segments loses no record', () => {
  const fs = new FaultFileSystem()
  fs.makeDirectory(DIR)
  const file = fs.open(`${DIR}/${logFileName(0n)}`, 'create-new')
  file.write(Buffer.concat(OFFSETS.map((at) => numberedBatch({ at, times: [0] }))), 0)
  file.sync()
  file.close()
  fs.syncDirectory(DIR)
  const crashes: [string, FaultFileSystem][] = []
  fs.onOperation = (operation, seed, path) => {
    const what = `${operation} ${path}`
    crashes.push(
      [what, fs.processDeath()],
      [what, fs.powerLoss({ data: 'none', names: 'prefix', seed })],
    )
  }
  expect(opened(fs)).toEqual({ offsets: OFFSETS, segmentCount: 3 })
  expect(crashes.length).toBeGreaterThan(10)
  for (const [what, crashed] of crashes) expect(opened(crashed).offsets, what).toEqual(OFFSETS)
})
