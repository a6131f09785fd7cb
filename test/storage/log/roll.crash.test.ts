import { expect, it } from 'vitest'
import { Log } from '../../../src/storage/log/log.ts'
import { FaultFileSystem } from '../../support/fault-file-system.ts'

it.each(['false', 'true'])(
  'an empty log keeps its end wherever its roll is cut short, with preallocate=%s',
  (preallocate) => {
    const fs = new FaultFileSystem()
    const options = { config: { preallocate, 'segment.bytes': '8192' }, isLogDirLocked: true }
    const log = Log.open('/orders-0', { ...options, fs, logStartOffset: 3n })
    const disks: FaultFileSystem[] = []
    fs.onOperation = () => disks.push(fs.processDeath())
    log.roll()
    const ends = disks.map((disk) => Log.open('/orders-0', { ...options, fs: disk }).logEndOffset)
    expect(new Set(ends)).toEqual(new Set([3n]))
  },
)
