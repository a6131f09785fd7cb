import { cpSync, existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import { PartitionLockedError } from '../../../src/base/errors.ts'
import { openRecordLog } from '../../../src/open-log/open.ts'
import { diskFileSystem, type FileSystem, PartitionWriter } from '../../../src/storage/index.ts'
import { PartitionLock } from '../../../src/storage/locks/partition-lock.ts'
import { lockLogDir } from '../../../src/storage/locks/log-dir-lock.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { part } from '../../support/part.ts'

/** The disk, on which something else happens before each call. */
function diskAfter(before: (call: number) => void): FileSystem {
  let calls = 0
  return new Proxy(diskFileSystem, {
    get(disk, name) {
      const value: unknown = Reflect.get(disk, name)
      if (typeof value !== 'function') return value
      return (...args: unknown[]) => (before(calls++), value.apply(disk, args) as unknown)
    },
  })
}

/** Undefined for the lock's error. Any other fails the test. */
function unlessLocked<Lock>(take: () => Lock): Lock | undefined {
  try {
    return take()
  } catch (error) {
    if (error instanceof PartitionLockedError) return undefined
    throw error
  }
}

const LOCKS = {
  partition: (fs: FileSystem, dir: string) => PartitionLock.acquire(fs, dir),
  'log directory': (fs: FileSystem, dir: string) => lockLogDir(fs, dir, {}),
}

test.each([
  ['partition', false],
  ['partition', true],
  ['log directory', false],
  ['log directory', true],
] as const)(
  "wherever a rival takes and releases the lock of a %s, the error is the lock's; dead lock: %s",
  (kind, isDead) => {
    const take = LOCKS[kind]
    const directory = temporaryDir()
    let hasCome = true
    for (let comes = 0; hasCome; comes++) {
      for (let leaves = comes, hasLeft = true; hasLeft; leaves++) {
        const dir = join(directory, `${comes}-${leaves}`)
        mkdirSync(dir)
        if (isDead) writeFileSync(join(dir, '.lock'), '')
        let rival: { release(): void } | undefined
        hasCome = hasLeft = false
        const fs = diskAfter((call) => {
          if (call === comes)
            [hasCome, rival] = [true, unlessLocked(() => take(diskFileSystem, dir))]
          if (call !== leaves) return
          hasLeft = rival !== undefined
          rival?.release()
          rival = undefined
        })
        const own = unlessLocked(() => take(fs, dir))
        expect(own !== undefined && rival !== undefined, `${comes} ${leaves}`).toBe(false)
        own?.release()
        rival?.release()
        take(diskFileSystem, dir).release()
        expect(existsSync(join(dir, '.lock'))).toBe(false)
      }
    }
  },
)

test('a directory that is missing is not taken for a race', () => {
  expect(() => PartitionLock.acquire(diskFileSystem, join(temporaryDir(), 'gone'))).toThrow(
    'ENOENT',
  )
})

test.each([
  ['partition', 'opens'],
  ['partition', 'closes'],
  ['partition', 'compacts'],
  ['log directory', 'opens'],
  ['log directory', 'closes'],
  ['log directory', 'compacts'],
] as const)(
  "openLog in a %s gets the lock's error or the log, wherever a rival %s",
  async (kind, deed) => {
    const template = temporaryDir()
    if (kind === 'log directory') writeFileSync(join(template, '.kafka_cleanshutdown'), '')
    const first = await openRecordLog(join(template, 't-0'), { config: { 'segment.bytes': 100 } })
    for (const value of 'abc') await first.append({ key: 'k', value })
    await first.close()

    /** @returns how many calls the opening has made */
    async function race(at: number): Promise<number> {
      const dir = join(temporaryDir(), 't-0')
      cpSync(template, dirname(dir), { recursive: true })
      let rival = deed === 'closes' ? PartitionWriter.open(dir) : undefined
      let calls = 0
      const fs = diskAfter((call) => {
        calls++
        if (call !== at) return
        rival ??= unlessLocked(() => PartitionWriter.open(dir))
        if (deed === 'opens') return
        if (deed === 'compacts')
          rival?.log.clean({ firstDirtyOffset: 0n, firstUncleanableOffset: 2n })
        rival?.close({ flush: true })
        rival = undefined
      })
      const log = await openRecordLog(dir, { onNote: () => undefined }, fs).catch(
        (error: unknown) => {
          if (!(error instanceof PartitionLockedError)) throw error
        },
      )
      const opening = calls
      expect(log?.logEndOffset ?? 3n, `${at}`).toBe(3n)
      await log?.close()
      rival?.close({ flush: true })
      return opening
    }

    const calls = Array.from({ length: await race(-1) }, (_, at) => at)
    for (const at of part(calls, 10)) await race(at)
  },
)

test('a second opening in one process says so, and does not advise to stop it', () => {
  for (const take of Object.values(LOCKS)) {
    const dir = temporaryDir()
    const lock = take(diskFileSystem, dir)
    expect(() => take(diskFileSystem, dir)).toThrow(
      expect.objectContaining({
        message: expect.stringMatching(/^this process .*already has /) as string,
        hint: expect.not.stringContaining('stop') as string,
      }),
    )
    lock.release()
  }
})
