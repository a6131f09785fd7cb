import { statSync, writeFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { startError } from '../../../src/cli/start-error.ts'
import { PartitionLockedError } from '../../../src/base/errors.ts'
import {
  ensureNoBroker,
  hasLiveWriter,
  logDirLockState,
  type LockProbe,
} from '../../../src/storage/locks/log-dir-guard.ts'
import { diskFileSystem } from '../../../src/storage/files/disk.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

function probe(locks: (inode: bigint) => string | undefined): LockProbe {
  const inode = (path: string): bigint => statSync(path, { bigint: true }).ino
  return { inode, locks: () => locks(inode(lockPath)), lock: () => 'unavailable' }
}

let lockPath = ''

function logDir(options: { readonly lock?: string; readonly marker?: boolean }): string {
  const dir = temporaryDir()
  lockPath = join(dir, '.lock')
  if (options.lock !== undefined) writeFileSync(lockPath, options.lock)
  if (options.marker === true) writeFileSync(join(dir, '.kafka_cleanshutdown'), '{}')
  return dir
}

const HELD = probe((inode) => `1: POSIX  ADVISORY  WRITE 812 08:01:${inode} 0 EOF\n`)
const NOT_HELD = probe(
  (inode) =>
    `1: POSIX  ADVISORY  WRITE 812 08:01:${inode}7 0 EOF\n2: FLOCK  ADVISORY  WRITE 9 00:1:1 0 EOF\n`,
)
const NO_LIST = probe(() => undefined)

describe('the lock of a log directory', () => {
  test('is free if there is none', () => {
    const dir = logDir({})
    expect(logDirLockState(diskFileSystem, dir, NO_LIST)).toBe('free')
  })

  test('is held if the system lists its inode', () => {
    const dir = logDir({ lock: '', marker: true })
    expect(logDirLockState(diskFileSystem, dir, HELD)).toBe('held')
    expect(() =>
      ensureNoBroker(diskFileSystem, dir, { probe: HELD, brokerIsStopped: true }),
    ).toThrow(PartitionLockedError)
  })

  test('is unknown without a list, or without a clean marker', () => {
    for (const [marker, locks, state] of [
      [true, NOT_HELD, 'free'],
      [false, NOT_HELD, 'unknown'],
      [true, NO_LIST, 'unknown'],
      [false, NO_LIST, 'unknown'],
    ] as const) {
      expect(logDirLockState(diskFileSystem, logDir({ lock: '', marker }), locks)).toBe(state)
    }
    const dir = logDir({ lock: '' })
    expect(() => ensureNoBroker(diskFileSystem, dir, { probe: NOT_HELD })).toThrow(
      /no process holds/,
    )
    expect(() => ensureNoBroker(diskFileSystem, dir, { probe: NO_LIST })).toThrow(/may be running/)
    ensureNoBroker(diskFileSystem, dir, { probe: NOT_HELD, brokerIsStopped: true })
  })

  test('of kafkats names its writer', () => {
    const dir = logDir({ lock: JSON.stringify({ pid: 1, host: 'x', startTime: '' }) })
    expect(logDirLockState(diskFileSystem, dir, NOT_HELD)).toBe('free')
  })
})

describe('a live writer', () => {
  const lock = (owner: object, dir = temporaryDir()): string => {
    writeFileSync(join(dir, '.lock'), JSON.stringify({ startTime: '', ...owner }))
    return dir
  }

  test('is a process that a lock names and that runs, or may run elsewhere', () => {
    const live = (dir: string): boolean => hasLiveWriter(diskFileSystem, dir, undefined)
    expect(live(temporaryDir())).toBe(false)
    expect(live(lock({ pid: process.pid, host: hostname() }))).toBe(true)
    expect(live(lock({ pid: 2 ** 22 + 1, host: hostname() }))).toBe(false)
    expect(live(lock({ pid: 2 ** 22 + 1, host: 'elsewhere' }))).toBe(true)
    const dir = temporaryDir()
    writeFileSync(join(dir, '.lock'), '')
    expect(live(dir)).toBe(false)
  })

  test('is a broker that holds the lock of the root; a crashed one is none', () => {
    const dir = logDir({ lock: '' })
    const partition = temporaryDir()
    expect(hasLiveWriter(diskFileSystem, partition, dir, HELD)).toBe(true)
    expect(hasLiveWriter(diskFileSystem, partition, dir, NOT_HELD)).toBe(false)
    expect(hasLiveWriter(diskFileSystem, partition, dir, NO_LIST)).toBe(false)
  })
})

test('where no OS lock shows that a broker is dead, serve says how to start', () => {
  const start = (): void => {
    try {
      ensureNoBroker(diskFileSystem, logDir({ lock: '' }), { probe: NO_LIST })
    } catch (error) {
      throw startError(error, { host: 'localhost', port: 9092 })
    }
  }
  expect(start).toThrow(
    expect.objectContaining({ hint: 'stop that broker; if it has crashed, remove the file' }),
  )
})
