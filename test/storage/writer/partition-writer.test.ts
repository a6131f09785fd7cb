import { existsSync, readFileSync, statSync, utimesSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { PartitionLockedError, StorageIoError } from '../../../src/base/errors.ts'
import { ForwardingFileSystem } from '../../../src/storage/files/forwarding.ts'
import { PartitionLock } from '../../../src/storage/locks/partition-lock.ts'
import { diskFileSystem, LogManager, PartitionWriter } from '../../../src/storage/index.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { dirBytes } from '../../support/dirs/repaired.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

/** As for somebody who may write in the directories of another user. */
class NotOwner extends ForwardingFileSystem {
  override setModified(path: string): void {
    throw new StorageIoError('EPERM: operation not permitted', { file: path })
  }
}

it('leaves a directory of another user as it was, but for its times, if nothing was appended', () => {
  const logDir = copyFixture('broker-4.1.0')
  const before = dirBytes(logDir)
  const writer = PartitionWriter.open(join(logDir, 'orders-none-0'), {
    fs: new NotOwner(diskFileSystem),
    keepCutsFor: 'append',
  })
  expect(existsSync(join(logDir, '.kafka_cleanshutdown'))).toBe(false)
  writer.discard()
  expect(dirBytes(logDir)).toEqual(before)
})

it('lowers the recovery point of the log directory before it recovers from a lower one, unless it is refused', () => {
  const logDir = temporaryDir()
  const logs = LogManager.open(logDir, { configOf: () => ({}) })
  const { log } = logs.create({ topic: 'orders', partition: 0 }, 'AAECAwQFBgcICQoLDA0ODw')
  log.truncateFullyAndStartAt(5n)
  logs.close()
  const path = join(logDir, 'recovery-point-offset-checkpoint')
  const noted = (): string => readFileSync(path, 'utf8')
  const open = (): PartitionWriter =>
    PartitionWriter.open(log.dir, { cleanShutdown: false, recoveryPoint: 0n })
  utimesSync(path, 1, 1)
  const lock = PartitionLock.acquire(diskFileSystem, log.dir)
  expect(open).toThrow(PartitionLockedError)
  expect(statSync(path).mtimeMs).toBe(1000)
  lock.release()
  expect(noted()).toContain('orders 0 5')
  const writer = open()
  expect(noted()).toContain('orders 0 0')
  writer.close({ flush: true })
  expect(noted()).toContain('orders 0 5')
})
