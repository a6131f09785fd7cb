import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { startBroker } from '../../../src/server/index.ts'
import { ProcessMetrics } from '../../../src/server/metrics/process.ts'
import { openFileLimit } from '../../../src/storage/files/open-file-limit.ts'
import { diskFileSystem, mayBrokerRun } from '../../../src/storage/index.ts'
import { isOwnerAlive } from '../../../src/storage/locks/lock-owner.ts'
import { isOnLocalDisk } from '../../../src/storage/locks/posix-lock.ts'
import { SendfileThread } from '../../../src/storage/transfer/sendfile-thread.ts'
import { unmountProc } from '../../support/dirs/other-systems.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { needLinux } from '../../support/linux.ts'
import { BIN } from '../../support/run-bin.ts'
import { replaceProperty } from '../../support/run-command.ts'

/** Runs a command without HOME, SHELL and NODE_ENV, after a script has changed Node's modules. Returns its output. */
function outputAfter(script: string, argv: readonly string[]): string {
  const preload = join(temporaryDir(), 'preload.cjs')
  writeFileSync(preload, `${script}\nrequire('node:module').syncBuiltinESMExports()`)
  const { stdout, stderr, status } = spawnSync(
    process.execPath,
    ['--require', preload, BIN, ...argv],
    {
      encoding: 'utf8',
      env: { ...process.env, HOME: undefined, SHELL: undefined, NODE_ENV: undefined },
    },
  )
  expect(status, stderr).toBe(0)
  return stdout
}

test('a user needs no account, HOME or SHELL, and the command of serve gets its environment', () => {
  const withoutAccount = `
    const os = require('node:os')
    os.userInfo = os.homedir = () => { throw new Error('no account') }`
  const child = [
    process.execPath,
    '-p',
    '["HOME", "SHELL", "NODE_ENV"].flatMap((name) => process.env[name] ?? []).join()',
  ]
  expect(outputAfter(withoutAccount, ['serve', temporaryDir(), '--', ...child])).toBe('\n')
})

test('on Windows no process is started to find the shell', () => {
  const windows = `
    const os = require('node:os')
    os.platform = () => 'win32'
    os.userInfo = () => ({ shell: null })
    require('node:child_process').execSync = () => process.exit(9)`
  expect(outputAfter(windows, ['version'])).toContain('kafkats/')
})

test('without /proc, the limit of files, locks and metrics are still known', () => {
  needLinux()
  const limit = openFileLimit()
  unmountProc()
  expect(openFileLimit()).toBe(limit)
  const root = temporaryDir()
  writeFileSync(join(root, '.lock'), '')
  expect(mayBrokerRun(diskFileSystem, root)).toBe(false)

  // A container that starts again has the same host name and process id.
  const lock = join(temporaryDir(), '.lock')
  writeFileSync(lock, '')
  const owner = { pid: process.pid, host: hostname(), startTime: '', hasOsLock: true } as const
  expect(isOwnerAlive(owner, lock)).toBe(!isOnLocalDisk(lock))

  const metrics = new ProcessMetrics()
  const names = metrics.collect().map(({ name }) => name)
  metrics.close()
  expect(names).toContain('nodejs_heap_size_used_bytes')
  expect(names).not.toContain('process_resident_memory_bytes')
})

test.each(['bun', 'deno'])('%s gets no thread for sendfile', (runtime) => {
  onTestFinished(replaceProperty(process.versions, runtime, '2.0.0'))
  expect(SendfileThread.start()).toBeUndefined()
})

test('only a broker with a directory of the caller syncs', async () => {
  const file = diskFileSystem.open(join(temporaryDir(), 'file'), 'create')
  file.close()
  const spies = [
    vi.spyOn(Object.getPrototypeOf(file) as typeof file, 'sync'),
    vi.spyOn(diskFileSystem, 'syncDirectory'),
  ]
  onTestFinished(() => void vi.restoreAllMocks())
  for (const dir of [undefined, temporaryDir()]) {
    const broker = await startBroker({ dir, topics: { t: {} } })
    await broker.seed('t', [{ value: 'a' }])
    await broker.close()
    for (const spy of spies) expect(spy.mock.calls.length > 0).toBe(dir !== undefined)
  }
})
