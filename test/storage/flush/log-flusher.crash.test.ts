import { describe, expect, it } from 'vitest'
import type { ConfigProperties } from '../../../src/index.ts'
import type { FaultFileSystem } from '../../support/fault-file-system.ts'
import { openAfterHoles } from '../../support/open-after-holes.ts'
import { partOfRow } from '../../support/part.ts'
import { batch, DIR, heldLog, OPTIONS, produce } from './manual-syncs.ts'

const COUNT = 7

/** Whatever a power loss leaves now is a prefix with all below `recoveryPoint`, and has its indexes, epoch and producer. */
function expectSound(disk: FaultFileSystem, recoveryPoint: bigint): void {
  for (const data of ['none', 'subset'] as const) {
    for (const names of ['none', 'all'] as const) {
      const fs = disk.powerLoss({ data, names, seed: disk.operations })
      const log = openAfterHoles(DIR, { ...OPTIONS, fs, recoveryPoint, cleanShutdown: false })
      const offsets = Array.from(log.batches(), ({ baseOffset }) => Number(baseOffset))
      const end = Number(log.logEndOffset)
      expect(offsets).toEqual(Array.from({ length: end }, (_, i) => i))
      expect(end).toBeGreaterThanOrEqual(recoveryPoint)
      for (const i of offsets)
        expect(log.offsetForTimestamp(BigInt(1000 + i * 10))?.offset).toBe(BigInt(i))
      for (const segment of log.segments.slice(0, -1)) {
        expect(segment.maxTimestampSoFar.timestamp).toBe(990n + segment.readNextOffset() * 10n)
      }
      if (end === 0) continue
      expect(log.leaderEpochs.entries).toEqual([{ epoch: 0, startOffset: 0n }])
      expect(log.appendAsLeader(batch(end - 1)).isDuplicate).toBe(true)
    }
  }
}

const CONFIGS: ConfigProperties[] = [{}, { 'flush.messages': '1' }, { 'flush.messages': '3' }]

describe.each(CONFIGS)('with %o', (config) => {
  it.each(partOfRow(2 * CONFIGS.indexOf(config), [0, 1, 2, 3, 5, 20], 6))(
    'the power may fail at any time, with %i syncs between appends',
    async (pace) => {
      for (const rollsAtOnce of [false, true]) {
        const { log, disk, syncs, failures } = heldLog(config)
        disk.onOperation = () => expectSound(disk, log.recoveryPoint)
        const offsets: Promise<unknown>[] = []
        for (let i = 0; i < COUNT; i++) {
          offsets.push(produce(log, i))
          await syncs.release(pace)
          if (rollsAtOnce) log.roll()
        }
        await syncs.release()
        expect(failures).toEqual([])
        expect(await Promise.all(offsets)).toEqual([...offsets.keys()])
        expect(log.highWatermark).toBe(BigInt(COUNT))
        expectSound(disk, log.recoveryPoint)
      }
    },
  )

  it.each([2, 3])('the power may fail at any time after a cut to %i', async (end) => {
    const { log, disk, syncs } = heldLog(config)
    for (let i = 0; i < 5; i++) void produce(log, i)
    await syncs.release()
    log.truncateTo(BigInt(end))
    expectSound(disk, log.recoveryPoint)
    disk.onOperation = () => expectSound(disk, log.recoveryPoint)
    for (let i = end; i < 5; i++) void produce(log, i)
    await syncs.release()
    expect(log.logEndOffset).toBe(5n)
  })

  it('any sync that fails makes the log unusable', async () => {
    for (let failing = 1; ; failing++) {
      const { log, disk, syncs, failures } = heldLog(config)
      let count = 0
      disk.failWhen((operation) => operation.startsWith('sync') && ++count === failing)
      const offsets = Array.from({ length: COUNT }, (_, i) => produce(log, i))
      await syncs.release()
      await Promise.all(offsets)
      if (count < failing) return
      expect([log.isOpen, failures.length]).toEqual([false, 1])
      expectSound(disk, log.recoveryPoint)
    }
  })
})
