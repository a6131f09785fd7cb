import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { sleep } from '../../../src/base/platform/timers.ts'
import Copy from '../../../src/commands/copy.ts'
import Export from '../../../src/commands/export.ts'
import Import from '../../../src/commands/import.ts'
import Restore from '../../../src/commands/restore.ts'
import { ThroughputLimit } from '../../../src/operations/append/throughput.ts'
import { useFakeTimers } from '../../support/fake-timers.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { newStateDirectory, newTarget } from '../../support/restore.ts'
import { runCommand } from '../../support/run-command.ts'

/** Each partition has one batch. The rows are not where their keys lead, so an import holds them back at first. */
const RECORDS = Array.from({ length: 6 }, (_, id) => ({
  key: 'k',
  value: `${id}`,
  partition: id % 2,
}))
const TOPIC = { partitions: 2 }

test.each([
  'copy of a topic',
  'copy of a directory',
  'import of a file',
  'import of a pipe',
  'restore of a backup',
])('the %s sends records one by one, when they are due', async (how) => {
  newStateDirectory()
  const dir = temporaryDir()
  const source = await newTarget({ dir, topics: { t: TOPIC } })
  await source.broker.seed('t', RECORDS)
  await source.broker.close()
  const { broker, flags } = await newTarget({ topics: { t: TOPIC, from: TOPIC } })
  await broker.seed('from', RECORDS)
  const { stdout: stdin } = await runCommand(Export, [dir, '--topic', 't'])
  const file = join(temporaryDir(), 't.ndjson')
  writeFileSync(file, stdin)
  const argv = [...flags, '--topic', 't', '--throughput', '2']
  const command = how.startsWith('copy') ? Copy : how.startsWith('restore') ? Restore : Import
  if (how === 'copy of a topic') argv.push('--from-topic', 'from')
  else if (how !== 'import of a pipe') argv.push(command === Import ? file : dir)

  useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] })
  const takes = vi.spyOn(ThroughputLimit.prototype, 'take')
  onTestFinished(() => {
    takes.mockRestore()
    vi.useRealTimers()
  })
  const run = runCommand(command, argv, { stdin })
  for (let due = 1; due < RECORDS.length; due++) {
    // The clock stands still until the command waits for its next record.
    while (takes.mock.calls.length <= due) await sleep(1)
    await vi.advanceTimersByTimeAsync(499)
    expect([takes.mock.calls.length, (await broker.records('t')).length]).toEqual([due + 1, due])
    await vi.advanceTimersByTimeAsync(1)
  }
  expect(await run).toMatchObject({ exitStatus: 0 })
  const values = (await broker.records('t')).map(({ value }) => String(value))
  expect(values.toSorted()).toEqual(RECORDS.map(({ value }) => value))
})
