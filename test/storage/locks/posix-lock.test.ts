import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, openSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { PartitionLockedError } from '../../../src/base/errors.ts'
import { diskFileSystem } from '../../../src/storage/files/disk.ts'
import { PartitionLock } from '../../../src/storage/locks/partition-lock.ts'
import { PartitionWriter } from '../../../src/storage/writer/partition-writer.ts'
import {
  isOnLocalDisk,
  isPosixLocked,
  tryPosixLock,
} from '../../../src/storage/locks/posix-lock.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const MODULE = fileURLToPath(new URL('../../../src/storage/locks/posix-lock.ts', import.meta.url))

/** Another process that locks a file, reports the result, and keeps the lock until it is ended. */
async function otherProcess(path: string): Promise<{ said: string; end: () => Promise<void> }> {
  const code = `
    import { openSync } from 'node:fs'
    const { tryPosixLock } = await import(${JSON.stringify(MODULE)})
    console.log(tryPosixLock(openSync(${JSON.stringify(path)}, 'r+')))
    setInterval(() => {}, 1000)`
  const child = spawn(process.execPath, ['--input-type=module', '-e', code], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const [said] = (await once(child.stdout, 'data')) as [Buffer]
  return {
    said: said.toString().trim(),
    end: async () => {
      child.kill('SIGKILL')
      await once(child, 'exit')
    },
  }
}

test('one process has the lock, and another gets it when the first is gone', async () => {
  const path = join(temporaryDir(), '.lock')
  writeFileSync(path, '')
  const other = await otherProcess(path)
  expect(other.said).toBe('acquired')
  const fd = openSync(path, 'r+')
  expect(tryPosixLock(fd)).toBe('held')
  await other.end()
  expect(tryPosixLock(fd)).toBe('acquired')
  closeSync(fd)
})

test('a writer keeps a broker out of the log directory, and is kept out by one', async () => {
  const logDir = temporaryDir()
  writeFileSync(join(logDir, 'meta.properties'), 'version=1\ncluster.id=c\nnode.id=1\n')
  const lockPath = join(logDir, '.lock')
  const writer = PartitionWriter.open(join(logDir, 'orders-0'))
  // The close of this descriptor would end a lock of the process.
  readFileSync(lockPath)
  const refused = await otherProcess(lockPath)
  expect(refused.said).toBe('held')
  await refused.end()
  writer.close({ flush: true })

  writeFileSync(lockPath, '')
  const broker = await otherProcess(lockPath)
  expect(() => PartitionWriter.open(join(logDir, 'orders-0'))).toThrow(PartitionLockedError)
  await broker.end()
  // a dead broker left its file and no clean marker: that the lock can be taken shows it is dead
  const open = (): PartitionWriter => PartitionWriter.open(join(logDir, 'orders-0'))
  open().close({ flush: true })
})

test.each([
  ['another host', { host: 'elsewhere' }],
  ['another container with the same name', { startTime: '1' }],
])('the OS lock shows whether a writer in %s lives', (_, other) => {
  const dir = join(temporaryDir(), 'orders-0')
  const path = join(dir, '.lock')
  const open = (): void => PartitionWriter.open(dir).close({ flush: true })
  const writer = PartitionWriter.open(dir)
  const owner = JSON.parse(readFileSync(path, 'utf8')) as object
  writeFileSync(path, JSON.stringify({ ...owner, ...other }))
  const hasOsLock = isOnLocalDisk(dir)
  expect('hasOsLock' in owner).toBe(hasOsLock)
  if (hasOsLock) expect(open).toThrow('is being written by process')
  // It leaves the file, which names another.
  writer.close({ flush: true })
  expect(isPosixLocked(path)).toBe(false)
  if (hasOsLock || !('host' in other)) open()
  else expect(open).toThrow('on elsewhere')
})

test('a free OS lock says nothing about a writer that took none', () => {
  const dir = join(temporaryDir(), 'orders-0')
  PartitionWriter.open(dir).close({ flush: true })
  writeFileSync(join(dir, '.lock'), JSON.stringify({ pid: 1, host: 'elsewhere', startTime: '1' }))
  expect(() => PartitionWriter.open(dir)).toThrow('on elsewhere')
})

test('only one process replaces a dead lock, and no broker gets the old file', () => {
  const dir = temporaryDir()
  const path = join(dir, '.lock')
  const rival = openSync(path, 'w+')
  const broker = openSync(path, 'r+')
  expect(tryPosixLock(rival)).toBe('acquired')
  expect(() => PartitionLock.acquire(diskFileSystem, dir)).toThrow('was just locked')
  closeSync(rival)
  const lock = PartitionLock.acquire(diskFileSystem, dir)
  expect(tryPosixLock(broker)).toBe(isOnLocalDisk(dir) ? 'held' : 'acquired')
  lock.release()
  expect(tryPosixLock(broker)).toBe('acquired')
  closeSync(broker)
})
