import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { StorageIoError } from '../../../src/errors.ts'
import { ForwardingFileSystem } from '../../../src/storage/files/forwarding.ts'
import { diskFileSystem, LogManager, PartitionWriter } from '../../../src/storage/index.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { folderBytes } from '../../support/folders/repaired.ts'
import { temporaryFolder } from '../../support/folders/temporary.ts'

/** As for somebody who may write in the folders of another user. */
class NotOwner extends ForwardingFileSystem {
  override setModified(path: string): void {
    throw new StorageIoError('EPERM: operation not permitted', { file: path })
  }
}

it('leaves a folder of another user as it was, but for its times, if nothing was appended', () => {
  const root = copyFixture('broker-4.1.0')
  const before = folderBytes(root)
  const writer = PartitionWriter.open(join(root, 'orders-none-0'), {
    fs: new NotOwner(diskFileSystem),
    keepCutsFor: 'append',
  })
  expect(existsSync(join(root, '.kafka_cleanshutdown'))).toBe(false)
  writer.discard()
  expect(folderBytes(root)).toEqual(before)
})

it('lowers the recovery point of the data root before it recovers from a lower one', () => {
  const root = temporaryFolder()
  const logs = LogManager.open(root, { configOf: () => ({}) })
  const { log } = logs.create({ topic: 'orders', partition: 0 }, 'AAECAwQFBgcICQoLDA0ODw')
  log.truncateFullyAndStartAt(5n)
  logs.close()
  const noted = (): string => readFileSync(join(root, 'recovery-point-offset-checkpoint'), 'utf8')
  expect(noted()).toContain('orders 0 5')
  const writer = PartitionWriter.open(log.dir, { cleanShutdown: false, recoveryPoint: 0n })
  expect(noted()).toContain('orders 0 0')
  writer.close({ flush: true })
  expect(noted()).toContain('orders 0 5')
})
