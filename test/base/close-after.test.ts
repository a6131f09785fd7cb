import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { closeAfter } from '../../src/base/close-after.ts'
import { StorageIoError } from '../../src/base/errors.ts'
import Recover from '../../src/commands/recover.ts'
import { recover } from '../../src/operations/library/recover.ts'
import { replaceFile } from '../../src/storage/files/file-operations.ts'
import { diskFileSystem, tryPosixLock } from '../../src/storage/index.ts'
import { busyBroker, PARTITION } from '../support/dirs/busy-broker.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { needLinux } from '../support/linux.ts'
import { runCommand } from '../support/run-command.ts'

const IO_ERROR = Object.assign(new Error('i/o error'), { code: 'EIO' })

/** Makes a call of `node:fs` fail after it has had its effect, whenever `isDue` says so before it. */
function failAfter(
  name: 'closeSync' | 'readSync' | 'writeSync',
  isDue: (fd: number) => boolean = () => true,
): void {
  const call = fs[name] as (...args: unknown[]) => number
  const spy = vi.spyOn(fs, name).mockImplementation((fd: number, ...args: unknown[]) => {
    const fails = isDue(fd)
    const result = call(fd, ...args)
    if (fails) throw IO_ERROR
    return result
  })
  syncBuiltinESMExports()
  onTestFinished(() => {
    spy.mockRestore()
    syncBuiltinESMExports()
  })
}

test('a handle stays open until the promise of its work has settled', async () => {
  const close = vi.fn()
  const { promise, resolve } = Promise.withResolvers<number>()
  const result = closeAfter({ close }, () => promise)
  expect(close).not.toHaveBeenCalled()
  resolve(7)
  expect(await result).toBe(7)
  await expect(closeAfter({ close }, () => Promise.reject(IO_ERROR))).rejects.toBe(IO_ERROR)
  expect(close).toHaveBeenCalledTimes(2)
})

test.each([[['closeSync']], [['writeSync', 'closeSync']]] as const)(
  'a file is not replaced if %j fail',
  (names) => {
    const path = join(temporaryDir(), 'checkpoint')
    for (const name of names) failAfter(name)
    expect(() => replaceFile(diskFileSystem, path, Buffer.from('0\n'))).toThrow(StorageIoError)
    expect(fs.existsSync(path)).toBe(false)
  },
)

test('a command reports our error whichever read fails together with the next close', async () => {
  needLinux()
  const dir = join(busyBroker(false), 'd1', PARTITION)
  const isData = (fd: number): boolean => fs.readlinkSync(`/proc/self/fd/${fd}`).includes(PARTITION)
  let [readsLeft, closesLeft] = [0, 0]
  failAfter('readSync', (fd) => isData(fd) && --readsLeft === 0)
  failAfter('closeSync', (fd) => isData(fd) && readsLeft <= 0 && closesLeft-- > 0)
  const actions = new Set<string | undefined>()
  for (let nth = 1; ; nth++) {
    readsLeft = nth
    closesLeft = 1
    const { exitStatus, stderr } = await runCommand(Recover, [dir, '--dry-run'])
    if (readsLeft > 0) break
    // The command does without some files that it cannot read, or plans to repair them.
    if (exitStatus === 0 || exitStatus === 3) continue
    expect([exitStatus, stderr]).toEqual([1, expect.stringContaining('[KAFKA_STORAGE_ERROR]')])
    actions.add(/cannot (\w+)/.exec(stderr)?.[1])
  }
  expect(actions).toContain('close')
})

test('a dry run that fails, and cannot close the files it holds, rejects with our error', async () => {
  needLinux()
  const logDir = join(busyBroker(false), 'd1')
  const lock = fs.openSync(join(logDir, '.lock'), 'w')
  expect(tryPosixLock(lock)).toBe('acquired')
  const stop = new AbortController()
  failAfter('closeSync', (fd) => fd !== lock && stop.signal.aborted)
  onTestFinished(() => fs.closeSync(lock))
  const onNote = (): never => {
    stop.abort()
    throw stop.signal.reason
  }
  const planned = recover(join(logDir, PARTITION), { dryRun: true, signal: stop.signal, onNote })
  await expect(planned).rejects.toThrow(StorageIoError)
})
