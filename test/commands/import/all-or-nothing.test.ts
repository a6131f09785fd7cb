import { createHash } from 'node:crypto'
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Copy from '../../../src/commands/copy.ts'
import Import from '../../../src/commands/import.ts'
import Read from '../../../src/commands/read.ts'
import Verify from '../../../src/commands/verify.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { addressOf } from '../../support/mirrored.ts'
import { skipUnlessTaken } from '../../support/part.ts'
import { runCommand } from '../../support/run-command.ts'
import { served } from '../../support/server/served.ts'
import { succeeds } from '../../support/succeeds.ts'

const lineOf = (row: object): string => `${JSON.stringify({ key: 'k', value: 'v', ...row })}\n`
/** They fill several batches and segments. */
const goodRows = (row: object = {}): string =>
  Array.from({ length: 600 }, (_, n) =>
    lineOf({ key: `k${n}`, value: 'v'.repeat(1000), ...row }),
  ).join('')
const GOOD = goodRows()
const NOISE = createHash('shake256', { outputLength: 30_000 }).digest('base64')
const LIMITS = { 'cleanup.policy': 'compact', 'max.message.bytes': '10000' }
const BAD_ROWS = [
  ['is no JSON', GOOD, '{]\n'],
  ['has no key', GOOD, lineOf({ key: null })],
  ['is too large', GOOD, lineOf({ value: NOISE })],
  [
    'lies in the future',
    goodRows({ timestamp: Date.UTC(2020, 0) }),
    lineOf({ timestamp: Date.UTC(9000, 0) }),
  ],
]

function fileOf(text: string): string {
  const path = join(temporaryDir(), 'rows.ndjson')
  writeFileSync(path, text)
  return path
}

function contentsOf(dir: string): Record<string, string> {
  const hashOf = (path: string) =>
    statSync(path).isFile() ? createHash('md5').update(readFileSync(path)).digest('hex') : 'dir'
  const names = readdirSync(dir, { recursive: true, encoding: 'utf8' })
  return Object.fromEntries(names.map((name) => [name, hashOf(join(dir, name))]))
}

describe.each(BAD_ROWS)('a late row that %s', (_, good, bad) => {
  const configs = Object.entries({ ...LIMITS, 'segment.bytes': '50000' }).flatMap((pair) => [
    '--config',
    pair.join('='),
  ])

  test.each([
    ['a new partition', 'new/t-0', []],
    ['a used partition', 'used/t-0', []],
    ['a new topic', 'new', ['--topic', 't', '--partitions', '3']],
    ['a used topic that grows', 'used', ['--topic', 't', '--partitions', '3']],
  ])('leaves %s as it was', async (_, name, flags) => {
    skipUnlessTaken(2)
    const logDir = temporaryDir()
    await succeeds(Append, join(logDir, 'used', 't-0'), '--key', 'k', '--value', 'old')
    const before = contentsOf(logDir)
    const files = [fileOf(good), fileOf(good + bad)]
    const run = await runCommand(Import, [join(logDir, name), ...files, ...flags, ...configs])
    expect(run).toMatchObject({
      exitStatus: 1,
      stderr: expect.stringMatching(/line [56]\d\d\b/) as string,
    })
    expect(run.stdout).not.toMatch(/[1-9]\d* records/)
    expect(contentsOf(logDir)).toEqual(before)
  })

  test('keeps the whole file from a cluster', async () => {
    const broker = await served({ topics: { t: { partitions: 2, config: LIMITS } } })
    const to = ['-b', addressOf(broker), '--topic', 't']
    const run = await runCommand(Import, [fileOf(good + bad), ...to])
    expect([run.exitStatus, run.stderr]).toEqual([1, expect.stringContaining('line 601')])
    expect(await succeeds(Read, ...to, '--count')).toBe('0\n')
    await succeeds(Import, fileOf(good), ...to)
    expect(await succeeds(Read, ...to, '--count')).toBe('600\n')
  })
})

test("a bad row leaves the partitions of a broker's directory as they were", async () => {
  const broker = await served({ topics: { t: { partitions: 2 } } })
  const { root: logDir } = broker.logs
  await succeeds(Import, fileOf(GOOD), '-b', addressOf(broker), '--topic', 't')
  await broker.close()
  const before = contentsOf(logDir)
  const argv = [logDir, fileOf(`${GOOD}{]\n`), '--topic', 't', '--config', 'segment.bytes=50000']
  expect((await runCommand(Import, argv)).exitStatus).toBe(1)
  expect(contentsOf(logDir)).toEqual(before)
  await succeeds(Verify, logDir, '--fail-on', 'warning')
})

test('a record that fits only compressed does not hide a smaller one that does not fit', async () => {
  const to = ['-b', addressOf(await served({ topics: { t: { config: LIMITS } } })), '--topic', 't']
  const rows = [{}, { value: 'v'.repeat(100_000) }, { value: NOISE }].map(lineOf)
  expect((await runCommand(Import, [fileOf(rows.join('')), ...to])).stderr).toContain('line 3')
  expect(await succeeds(Read, ...to, '--count')).toBe('0\n')
})

test('the rows of a pipe stay', async () => {
  const dir = join(temporaryDir(), 't-0')
  expect((await runCommand(Import, [dir], { stdin: `${GOOD}{]\n` })).exitStatus).toBe(1)
  expect(await succeeds(Read, dir, '--count')).toBe('600\n')
})

test('copy --topic adds nothing to a used topic that refuses a late record', async () => {
  const [from, used] = [temporaryDir(), temporaryDir()]
  await succeeds(Import, join(from, 't-0'), fileOf(GOOD + lineOf({ key: null })))
  const cluster = ['-b', addressOf(await served({ topics: { t: { config: LIMITS } } }))]
  for (const to of [[used], cluster].map((place) => [...place, '--topic', 't'])) {
    await succeeds(Append, ...to, '--partition', '0', '--key', 'k', '--value', 'old')
    const run = await runCommand(Copy, [from, ...to, '--config', 'cleanup.policy=compact'])
    expect([run.exitStatus, run.stderr]).toEqual([1, expect.stringContaining('has no key')])
    expect(await succeeds(Read, ...to, '--count')).toBe('1\n')
  }
})
