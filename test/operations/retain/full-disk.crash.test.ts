import { expect, test } from 'vitest'
import { retainPartition } from '../../../src/operations/retain/partition.ts'
import { storageIoError } from '../../../src/storage/index.ts'
import {
  closedDisk,
  DIR,
  openWriter,
  repairOptions,
  restarted,
  TARGET,
} from '../../support/dirs/repair-disk.ts'
import { logsOf, nth } from '../../support/dirs/written-replicas.ts'

test('the log end outlives a power loss at any operation while retain empties a log on a full disk', () => {
  const fs = closedDisk()
  const first = nth(logsOf(DIR, fs), 0)
  const ends = new Set<bigint>()
  fs.onOperation = (operation, seed, path) => {
    if (operation === 'write' && fs.exists(first))
      throw storageIoError('write to', path, { code: 'ENOSPC' })
    for (const names of ['all', 'removals'] as const)
      ends.add(openWriter(restarted(fs.powerLoss({ data: 'none', names, seed }))).log.logEndOffset)
  }
  const options = repairOptions(fs, { backup: false, config: { 'retention.bytes': '0' } })
  expect(retainPartition(TARGET, options).logStartOffset).toBe(50n)
  expect([...ends]).toEqual([50n])
})
