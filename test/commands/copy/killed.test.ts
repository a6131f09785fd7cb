import { hash } from 'node:crypto'
import { appendFileSync, cpSync, mkdirSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { basename, join } from 'node:path'
import { describe, expect, test, vi } from 'vitest'
import { StorageIoError } from '../../../src/base/errors.ts'
import Append from '../../../src/commands/append.ts'
import Copy from '../../../src/commands/copy.ts'
import Read from '../../../src/commands/read.ts'
import Recover from '../../../src/commands/recover.ts'
import Verify from '../../../src/commands/verify.ts'
import { diskFileSystem, logFileName } from '../../../src/storage/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { logsOf } from '../../support/dirs/written-replicas.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'

const TOPIC = ['--topic', 'orders', '--partitions', '3']

async function source(): Promise<string> {
  const logDir = temporaryDir()
  const stdin = Array.from({ length: 20 }, (_, n) => `k${n}:v${n}\n`).join('')
  await runCommand(Append, [logDir, '--topic', 'orders', '--partitions', '2', '-K', ':'], { stdin })
  return logDir
}

function contentsOf(dir: string): Record<string, string> {
  const names = readdirSync(dir, { recursive: true, encoding: 'utf8' })
  // The indexes of an unfinished copy have megabytes, so each file is represented by a hash.
  const contentOf = (path: string) =>
    statSync(path).isFile() ? hash('sha1', readFileSync(path)) : 'dir'
  return Object.fromEntries(names.map((name) => [name, contentOf(join(dir, name))]))
}

const namedIn = (dir: string) => readdirSync(dir).filter((name) => name.startsWith('orders-'))

/** What a kill after each rename would leave of `out`. The locks are left out, because their writer would be dead. */
async function statesOf(out: string, work: () => Promise<unknown>): Promise<string[]> {
  const states: string[] = []
  const rename = diskFileSystem.rename.bind(diskFileSystem)
  const spy = vi.spyOn(diskFileSystem, 'rename').mockImplementation((from, to) => {
    rename(from, to)
    const state = temporaryDir()
    cpSync(out, state, { recursive: true, filter: (path) => !basename(path).startsWith('.lock') })
    states.push(state)
  })
  await work().finally(() => spy.mockRestore())
  return states
}

describe.each([
  ['copy', [], []],
  ['copy into a partition directory that exists', [], ['orders-1']],
  ['copy --topic', TOPIC, []],
])('%s', (_, flags, existing) => {
  test('that is killed after any rename is unfinished, and the same command replaces it', async () => {
    const [from, out] = [await source(), temporaryDir()]
    for (const name of existing) mkdirSync(join(out, name))
    const states = await statesOf(out, () => succeeds(Copy, from, out, ...flags))
    const whole = contentsOf(out)
    expect(Object.keys(whole).filter((name) => name.includes('unfinished'))).toEqual([])
    expect(new Set(states.map((state) => namedIn(state).length)).size).toBeGreaterThan(1)
    for (const state of states) {
      const logs = Object.keys(contentsOf(state)).filter((name) =>
        /^orders-\d.\d+\.log$/.test(name),
      )
      const paths = logs.flatMap((name) => [join(state, name), join(state, name, '..')])
      for (const path of [state, ...paths.slice(0, 2)]) {
        for (const command of [Read, Verify]) {
          const { exitStatus, output } = await runCommand(command, [path])
          expect([exitStatus !== 0, output]).toEqual([true, expect.stringMatching(/unfinished/)])
        }
      }
      const other = temporaryDir()
      cpSync(state, other, { recursive: true })
      await succeeds(Recover, other, '--take-back')
      expect(Object.keys(contentsOf(other))).toEqual(existing)
      await succeeds(Copy, from, state, ...flags)
      expect(contentsOf(state)).toEqual(whole)
    }
  })
})

async function halfCopy(flags = TOPIC): Promise<{ from: string; half: string }> {
  const [from, out] = [await source(), temporaryDir()]
  const states = await statesOf(out, () => succeeds(Copy, from, out, ...flags))
  return { from, half: states.find((state) => namedIn(state).length === 2) ?? '' }
}

test('nothing else writes to an unfinished copy, but another topic can go beside it', async () => {
  const { from, half } = await halfCopy()
  const before = contentsOf(half)
  for (const [command, ...argv] of [
    [Append, join(half, 'orders-0'), '--value', 'x'],
    [Append, half, '--topic', 'orders', '--value', 'x'],
    [Copy, from, half, '--topic', 'orders'],
    [Copy, from, half, '--topic', 'orders', '--partitions', '2'],
  ] as const) {
    const { exitStatus, stderr } = await runCommand(command, argv)
    expect([exitStatus !== 0, stderr]).toEqual([true, expect.stringMatching(/unfinished/)])
    expect(contentsOf(half)).toEqual(before)
  }
  await succeeds(Copy, from, half, '--topic', 'other', '--partitions', '1')
  expect(contentsOf(half)).toMatchObject(before)
})

test.each([0, 1, 'a new one'] as const)(
  'a partition is not replaced or taken back if segment %s has changed since the kill',
  async (which) => {
    const flags = [...TOPIC, '--batch-size', '1', '--config', 'segment.bytes=200']
    const { from, half } = await halfCopy(flags)
    const logs = logsOf(join(half, 'orders-1'))
    expect(logs.length).toBeGreaterThan(1)
    appendFileSync(
      which === 'a new one' ? join(half, 'orders-1', logFileName(99n)) : logs[which],
      'more',
    )
    const before = contentsOf(half)
    for (const [command, ...argv] of [
      [Copy, from, half, ...flags],
      [Recover, half, '--take-back'],
    ] as const) {
      const { exitStatus, stderr } = await runCommand(command, argv)
      expect([exitStatus, stderr]).toEqual([2, expect.stringContaining('orders-1 has changed')])
      expect(contentsOf(half)).toEqual(before)
    }
  },
)

test('a rename that fails leaves nothing', async () => {
  const [from, out] = [await source(), temporaryDir()]
  const rename = diskFileSystem.rename.bind(diskFileSystem)
  const spy = vi.spyOn(diskFileSystem, 'rename').mockImplementation((old, to) => {
    if (to === join(out, 'orders-1')) throw new StorageIoError('the disk has failed')
    rename(old, to)
  })
  const run = await runCommand(Copy, [from, out]).finally(() => spy.mockRestore())
  expect([run.exitStatus, readdirSync(out)]).toEqual([1, []])
})
