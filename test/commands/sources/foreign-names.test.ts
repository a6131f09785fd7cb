/** A name alone proves nothing: other programs number their files and date their logs too. */
import { copyFileSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { openLog } from '../../../src/index.ts'
import { startBroker } from '../../../src/server/index.ts'
import { lookingLogDirLines } from '../../support/command-lines.ts'
import { copyFixture, FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { commandNamed, logDirWith } from '../../support/readers.ts'
import { runCommand } from '../../support/run-command.ts'

const run = async ([name = '', ...argv]: readonly string[]) =>
  runCommand(await commandNamed(name), argv)

function put(path: string, content: string | Buffer): string {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, content)
  return dirname(path)
}

const TEXT = '2026-01-04 10:00:00 INFO the job has ended\n'
const ROTATED = 'server.log.2026-01-01-10'

describe.each([
  ['000008.log', Buffer.alloc(0)],
  ['000009.log', Buffer.from('b1c3f09a1d000101000000000000000100000001036b657905', 'hex')],
  ['20260104.log', Buffer.from(TEXT)],
])('the file %s of another program', (name, bytes) => {
  test.each(['read', 'verify'])('gets no note from %s', async (command) => {
    const data = temporaryDir()
    await run(['append', join(data, 'orders-0'), '--value', 'a'])
    put(join(data, 'streams/0_0/rocksdb', name), bytes)
    put(join(data, 'jobs', name), bytes)
    const { output, exitStatus } = await run([command, data])
    expect(output).not.toMatch(/streams|jobs/)
    expect(exitStatus).toBe(0)
  })

  test.each([
    ['recover'],
    ['reindex'],
    ['truncate', '--to-offset', '0', '--yes'],
    ['retain', '--config', 'retention.ms=1'],
  ])('gets nothing beside it from %s', async (command, ...flags) => {
    for (const directory of ['store', '2026-01']) {
      const dir = put(join(temporaryDir(), directory, name), bytes)
      for (const path of [dir, dirname(dir)]) {
        const { exitStatus, stderr } = await run([command, path, ...flags])
        expect(stderr).toContain('neither a partition nor a log directory')
        expect(exitStatus).toBe(1)
      }
      expect(readdirSync(dir)).toEqual([name])
    }
  })

  test('does not make its directory a log to append to', async () => {
    const dir = put(join(temporaryDir(), 'store', name), bytes)
    expect((await run(['append', dir, '--value', 'a'])).stderr).toContain('holds no segment')
    await expect(openLog(dir)).rejects.toThrow('holds no segment')
    expect(readdirSync(dir)).toEqual([name])
  })
})

test('a segment with a short name is read, and is noted where it is left out', async () => {
  const data = temporaryDir()
  await run(['append', join(data, 'orders-0'), '--value', 'a'])
  const file = join(data, 'saved', '000008.log')
  put(file, '')
  copyFileSync(join(FIXTURES, 'broker-4.1.0/keyed-0/00000000000000000000.log'), file)
  for (const path of [file, dirname(file)])
    expect((await run(['read', path, '--count'])).stdout).toBe('87\n')
  expect((await run(['read', data])).stderr).toContain('saved looks like a log')
})

describe('a file that is named like a partition', () => {
  test.each(['kraft', 'zookeeper'])('changes no result on a log directory of %s', async (mode) => {
    const logDir =
      mode === 'kraft'
        ? logDirWith(join(temporaryDir(), 'data'), ['keyed-0'])
        : copyFixture('releases/1.1.1')
    const results = async () => {
      const all = []
      for (const line of lookingLogDirLines(logDir)) {
        const { stdout, stderr, exitStatus } = await run(line)
        all.push([line[0], exitStatus, stderr, stdout.replace(/ in [\d.]+ m?s/, '')])
      }
      return all
    }
    const before = await results()
    put(join(logDir, ROTATED), TEXT)
    expect(await results()).toEqual(before)
  })

  test('is no partition of the topic that is appended to', async () => {
    const data = temporaryDir()
    await run(['append', join(data, 'orders-0'), '--value', 'a'])
    put(join(data, 'orders-2026'), TEXT)
    expect((await run(['append', data, '--topic', 'orders', '--value', 'b'])).exitStatus).toBe(0)
    expect(readdirSync(data)).toEqual(['orders-0', 'orders-2026'])
  })

  test('leaves room for an adoption', async () => {
    const into = put(join(temporaryDir(), 'new', ROTATED), TEXT)
    const adopted = await run(['adopt', join(FIXTURES, 'broker-4.1.0/keyed-0'), '--into', into])
    expect(adopted.exitStatus, adopted.stderr).toBe(0)
  })

  test('lets a broker start, also in a directory that is named like a partition', async () => {
    const dir = put(join(temporaryDir(), 'broker-1', ROTATED), TEXT)
    put(join(dir, 'server.log'), TEXT)
    for (let start = 0; start < 2; start++) {
      const broker = await startBroker({ dir })
      await broker.close()
    }
    rmSync(join(dir, 'server.log'))
    expect((await run(['verify', dir])).exitStatus).toBe(0)
  })
})
