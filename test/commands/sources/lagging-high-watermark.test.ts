import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import Copy from '../../../src/commands/copy.ts'
import Export from '../../../src/commands/export.ts'
import Read from '../../../src/commands/read.ts'
import { partOfLogDir } from '../../support/dirs/partial-log-dir.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'

const LOG_END = 2642
const COMMITTED = ['--isolation', 'read_committed']
const NOTE = /reading of payments-0 stops at offset (\d+): the log ends at 2642/g

/** A log with transactions, all of which have ended. */
function logWith(highWatermark: number): string {
  const logDir = partOfLogDir('payments-0', '__transaction_state-0')
  const checkpoint = join(logDir, 'replication-offset-checkpoint')
  const text = readFileSync(checkpoint, 'utf8')
  writeFileSync(checkpoint, text.replace(`payments 0 ${LOG_END}`, `payments 0 ${highWatermark}`))
  return join(logDir, 'payments-0')
}

function stopsIn({ stderr }: { stderr: string }): number[] {
  return [...stderr.replace(/\s+/g, ' ').matchAll(NOTE)].map(([, offset]) => Number(offset))
}

const read = (...args: string[]) => runCommand(Read, args)
const output = (name: string) => join(temporaryDir(), name)

const READERS: Record<string, (dir: string) => ReturnType<typeof read>> = {
  read: (dir) => read(dir, ...COMMITTED),
  'read --count': (dir) => read(dir, ...COMMITTED, '--count'),
  'read --last': (dir) => read(dir, ...COMMITTED, '--last', '3'),
  'read --last --key': (dir) => read(dir, ...COMMITTED, '--last', '3', '--key', 'absent'),
  'read --skip-damaged': (dir) => read(dir, ...COMMITTED, '--skip-damaged'),
  'read --threads': (dir) => read(dir, ...COMMITTED, '--threads', '2'),
  'read --latest-per-key': (dir) => read(dir, ...COMMITTED, '--latest-per-key'),
  export: (dir) => runCommand(Export, [dir, '--output', output('a.csv'), ...COMMITTED]),
  'export --latest-per-key': (dir) =>
    runCommand(Export, [dir, '--output', output('a.csv'), '--latest-per-key', ...COMMITTED]),
}

describe.each([0, 1300, LOG_END - 1, LOG_END])('a checkpointed high watermark of %i', (offset) => {
  it.each(Object.entries(READERS))('is named once by %s if the log goes on', async (_, run) => {
    const result = await run(logWith(offset))
    expect(result.exitStatus, result.stderr).toBe(0)
    expect(stopsIn(result)).toHaveLength(offset < LOG_END ? 1 : 0)
  })
})

it.each([0, 1300])('does not end a read without --isolation at %i', async (offset) => {
  const [lagging, whole] = [logWith(offset), logWith(LOG_END)]
  for (const flags of [[], ['--latest-per-key'], ['--last', '3']])
    expect((await read(lagging, ...flags)).stdout).toBe(
      (await read(whole, ...flags, ...COMMITTED)).stdout,
    )
  const copy = output('logs')
  await runCommand(Copy, [lagging, copy, '--topic', 'again', '--partitions', '1'])
  expect((await read(copy, '--count')).stdout).toBe('1711\n')
})

it('names the offset below which all committed records are printed', async () => {
  const offsets = [...COMMITTED, '--template', '%o\n']
  const lagging = await read(logWith(1300), ...offsets)
  const [stop] = stopsIn(lagging)
  const whole = await read(logWith(LOG_END), ...offsets, '--until-offset', String(stop))
  expect(lagging.stdout).toBe(whole.stdout)
  expect(stop).toBeGreaterThan(1000)
})

it.each([
  ['all records', []],
  ['all records by key', ['--latest-per-key', '--isolation', 'read_uncommitted']],
  ['records below it', [...COMMITTED, '--until-offset', '100']],
])('has no note about the checkpoint when it reads %s', async (_, args) => {
  const result = await read(logWith(1300), ...args)
  expect(result.exitStatus, result.stderr).toBe(0)
  expect(stopsIn(result)).toEqual([])
})
