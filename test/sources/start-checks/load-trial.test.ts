import { join } from 'node:path'
import { expect, it } from 'vitest'
import { tryLoading } from '../../../src/sources/start-checks/load-trial.ts'
import { startBroker } from '../../../src/server/index.ts'
import { CountingFileSystem } from '../../support/counting-file-system.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

it('the metadata log is read once for all partitions of a root, and again when it has changed', async () => {
  const dir = temporaryDir()
  const startAndStop = async (): Promise<void> =>
    (await startBroker({ dir, topics: { orders: { partitions: 3 } } })).close()
  const counted = new CountingFileSystem()
  const { fs } = counted
  const readsMetadata = (partition: number): boolean => {
    counted.bytesRead = 0
    const state = { cleanShutdown: false, recoveryPoint: 0n, logStartOffset: 0n }
    expect(tryLoading(fs, join(dir, `orders-${partition}`), state)).toMatchObject({
      logEndOffset: 0n,
    })
    // The logs are empty.
    return counted.bytesRead > 500
  }
  await startAndStop()
  expect([0, 1, 2].map(readsMetadata)).toEqual([true, false, false])
  await startAndStop()
  expect([0, 1].map(readsMetadata)).toEqual([true, false])
})
