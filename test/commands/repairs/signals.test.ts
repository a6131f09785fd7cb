import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, vi } from 'vitest'
import Erase from '../../../src/commands/erase.ts'
import Read from '../../../src/commands/read.ts'
import Verify from '../../../src/commands/verify.ts'
import { startBroker } from '../../../src/server/index.ts'
import { diskFileSystem } from '../../../src/storage/index.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { BIN } from '../../support/run-bin.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'
import { needLinux } from '../../support/linux.ts'

it.each(['SIGINT', 'SIGTERM'] as const)(
  'append closes its log at %s, and commits nothing',
  async (signal) => {
    needLinux()
    const logDir = copyFixture('broker-4.1.0')
    const dir = join(logDir, 'keyed-0')
    const argv = ['append', dir, '--transactional', '--producer-id=77', '--commit']
    const child = spawn(process.execPath, [BIN, ...argv])
    atEndOfTest(() => void child.kill('SIGKILL'))
    const stdout = child.stdout.toArray()
    const last = async () =>
      (await runCommand(Read, [dir, '--last=1', '--control', '--template=%s'])).stdout
    child.stdin.write('typed\nhalf a li')
    await expect.poll(last).toBe('typed')
    child.kill(signal)
    expect(await once(child, 'close')).toEqual([null, signal])
    expect((await stdout).join('')).toContain('1 record in 1 batch')
    expect(await last()).toBe('typed')
    expect(readdirSync(logDir).filter((name) => name.startsWith('.'))).toEqual([
      '.kafka_cleanshutdown',
    ])
    await succeeds(Verify, logDir, '--fail-on=warning')
  },
)

it('append tells at SIGINT what a cluster has taken', async () => {
  needLinux()
  const broker = await startBroker({ dir: temporaryDir(), port: 0 })
  atEndOfTest(() => broker.close())
  const topic = [`--bootstrap-server=127.0.0.1:${broker.address.port}`, '--topic=t']
  const child = spawn(process.execPath, [BIN, 'append', ...topic])
  atEndOfTest(() => void child.kill('SIGKILL'))
  const stdout = child.stdout.toArray()
  const values = async () => (await runCommand(Read, [...topic, '--template=%s'])).stdout
  child.stdin.write('typed\n')
  await expect.poll(values).toBe('typed')
  child.kill('SIGINT')
  expect(await once(child, 'close')).toEqual([null, 'SIGINT'])
  expect((await stdout).join('')).toContain('1 record in 1 batch')
})

it('a repair finishes the partition that it has begun, and leaves the others', async () => {
  const logDir = copyFixture('broker-4.1.0')
  const before = dirState(join(logDir, 'keyed-1'))
  const rename = diskFileSystem.rename.bind(diskFileSystem)
  const spy = vi.spyOn(diskFileSystem, 'rename').mockImplementationOnce((from, to) => {
    process.emit('SIGTERM', 'SIGTERM')
    rename(from, to)
  })
  atEndOfTest(() => spy.mockRestore())
  const run = await runCommand(Erase, [logDir, '--topic=keyed', '--offset=1'])
  expect(run.exitStatus).toBe(143)
  expect(run.output).toMatch(/1 record was erased[^]*keyed-0[^]*interrupted by SIGTERM/)
  expect(dirState(join(logDir, 'keyed-1'))).toEqual(before)
  expect(existsSync(join(logDir, '.kafka_cleanshutdown'))).toBe(true)
})
