import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { once } from 'node:events'
import { join } from 'node:path'
import { Worker } from 'node:worker_threads'
import { beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { DescriptorPool } from '../../../src/storage/files/descriptor-pool.ts'
import {
  diskFileSystem,
  hasLiveWriter,
  lockLogDir,
  PartitionLock,
  thisProcess,
} from '../../../src/storage/index.ts'
import { bundledScript } from '../../support/dirs/bundled-script.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { imitateLocking, LOCKING_SYSTEMS } from './locking-systems.ts'

const OTHER_CONTAINER = { pidNamespace: 'pid:[1]', startTime: '1' }

function acquire(dir: string): PartitionLock {
  const lock = PartitionLock.acquire(new DescriptorPool(diskFileSystem, 1), dir)
  onTestFinished(() => lock.release())
  return lock
}

function changeOwner(dir: string, fields: object): void {
  const path = join(dir, '.lock')
  writeFileSync(
    path,
    JSON.stringify({ ...(JSON.parse(readFileSync(path, 'utf8')) as object), ...fields }),
  )
}

describe.each(LOCKING_SYSTEMS)('with %s', (system) => {
  beforeEach(() => imitateLocking(system))

  test('a worker thread has its lock until it ends', async () => {
    const dir = temporaryDir()
    const worker = new Worker(await bundledScript('test/storage/locks/locking-worker.ts'), {
      workerData: { dir, system },
    })
    try {
      await once(worker, 'message')
      expect(() => acquire(dir)).toThrow('open for writing')
    } finally {
      await worker.terminate()
    }
    expect(acquire(dir).tookOver).toBe(true)
    expect(() => acquire(dir)).toThrow('open for writing')
  })

  test('the copy of a locked directory has no writer', () => {
    const [dir, copy] = [temporaryDir(), temporaryDir()]
    acquire(dir)
    cpSync(dir, copy, { recursive: true })
    expect(hasLiveWriter(diskFileSystem, copy, undefined)).toBe(false)
    expect(acquire(copy).tookOver).toBe(true)
    expect(hasLiveWriter(diskFileSystem, dir, undefined)).toBe(true)
  })

  test('a container with the same host name is kept out, until a free OS lock shows the end', () => {
    const dir = temporaryDir()
    const lock = acquire(dir)
    expect(readFileSync(join(dir, '.lock'), 'utf8')).toContain('"pidNamespace":"pid:[')
    changeOwner(dir, OTHER_CONTAINER)
    expect(() => acquire(dir)).toThrow('by process')
    // The file stays, because it names another.
    lock.release()
    if (system === 'no OS lock') expect(() => acquire(dir)).toThrow('of another container')
    else expect(acquire(dir).tookOver).toBe(true)
  })

  test('a writer that only names its process keeps others out', () => {
    const dir = temporaryDir()
    const { pid, host, startTime } = thisProcess()
    writeFileSync(join(dir, '.lock'), JSON.stringify({ pid, host, startTime }))
    expect(() => acquire(dir)).toThrow('open for writing')
  })
})

test.each([
  ['another host', { host: 'elsewhere' }],
  ['another mount', { file: { device: '0', inode: '0', fd: 0, isLocked: true } }],
])('a free OS lock on NFS says nothing of a writer on %s', (_, fields) => {
  onTestFinished(imitateLocking('NFS'))
  const dir = temporaryDir()
  const lock = acquire(dir)
  changeOwner(dir, fields)
  lock.release()
  expect(() => acquire(dir)).toThrow(/by process|open for writing/)
})

test.each([
  ['this process already has a log of', 'writer', {}],
  ['is being written by process', 'writer', { pid: process.ppid, startTime: '' }],
  ['by a broker or by process', 'writer', OTHER_CONTAINER],
  // Kafka locks the file of a dead writer without changing it.
  ['a broker is running', 'writer', { startTime: '1' }],
  ['a broker is running', 'broker', {}],
] as const)('a locked log directory is refused with "%s" for a %s', (message, role, fields) => {
  const logDir = temporaryDir()
  const lock = lockLogDir(diskFileSystem, logDir, {}, role)
  onTestFinished(() => lock.release())
  changeOwner(logDir, fields)
  expect(() => lockLogDir(diskFileSystem, logDir, {})).toThrow(message)
})
