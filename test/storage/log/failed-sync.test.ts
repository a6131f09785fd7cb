import { describe, expect, it } from 'vitest'
import { permitWithoutCuts } from '../../../src/storage/opening/consent.ts'
import { Log } from '../../../src/storage/index.ts'
import type { FaultFileSystem } from '../../support/fault-file-system.ts'
import { batch, DIR, heldLog, OPTIONS, produce } from '../flush/manual-syncs.ts'

const ONE_SEGMENT = { 'segment.ms': '1000000' }

function failSyncs(disk: FaultFileSystem): void {
  disk.failWhen((operation, _, path) => operation === 'sync' && path.endsWith('.log'))
}

function endAfterOpening(log: Log, disk: FaultFileSystem): bigint {
  log.abandon()
  disk.failWhen(undefined)
  const again = Log.load(DIR, {
    ...OPTIONS,
    fs: disk,
    cleanShutdown: false,
    permit: permitWithoutCuts(),
  })
  again.close()
  expect(again.loadFindings).toEqual([])
  return again.logEndOffset
}

describe('a failed flush for flush.messages', () => {
  const config = { ...ONE_SEGMENT, 'flush.messages': '3' }

  it('cuts the append that it rejects, and keeps those that were acknowledged', () => {
    const { log, disk } = heldLog(config, { backgroundSync: undefined })
    for (const n of [0, 1]) log.appendAsLeader(batch(n))
    failSyncs(disk)
    expect(() => log.appendAsLeader(batch(2))).toThrow('EIO')
    expect(endAfterOpening(log, disk)).toBe(2n)
  })

  it.each([
    ['cuts all that waited for it', 'logEndOffset', 2n],
    ['cuts nothing of a replica, whose followers may have fetched it', 'manual', 4n],
  ] as const)('%s', async (_, highWatermark, end) => {
    const { log, disk, syncs } = heldLog(config, { highWatermark })
    const acknowledged = Promise.all([produce(log, 0), produce(log, 1)])
    await syncs.release()
    expect(await acknowledged).toEqual([0, 1])
    failSyncs(disk)
    const rejected = Promise.all([produce(log, 2), produce(log, 3)])
    await syncs.release()
    expect(await rejected).toEqual([expect.any(Error), expect.any(Error)])
    expect(endAfterOpening(log, disk)).toBe(end)
  })
})
