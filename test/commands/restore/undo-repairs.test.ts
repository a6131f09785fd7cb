import { readdirSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import Erase from '../../../src/commands/erase.ts'
import Reindex from '../../../src/commands/reindex.ts'
import Restore from '../../../src/commands/restore.ts'
import Retain from '../../../src/commands/retain.ts'
import Truncate from '../../../src/commands/truncate.ts'
import Verify from '../../../src/commands/verify.ts'
import { verify } from '../../../src/operations/index.ts'
import { logFileName, timeIndexFileName } from '../../../src/storage/index.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { logBytes } from '../../support/dirs/written-replicas.ts'
import { runLine } from '../../support/readers.ts'
import { succeeds } from '../../support/succeeds.ts'

const inBroker = (name: string): string => join(copyFixture('broker-4.1.0'), name)

async function backupOf(...line: Parameters<typeof succeeds>): Promise<string> {
  return (JSON.parse(await succeeds(...line, '--json')) as { backup: string }).backup
}

it('undoes a truncation before later repairs of other segments, and then those', async () => {
  const dir = inBroker('payments-0')
  const original = logBytes(dir)
  const first = await backupOf(Truncate, dir, '--to-offset=1500')
  const second = await backupOf(Erase, dir, '--offset=1000')
  const third = await backupOf(Retain, dir, '--config=retention.bytes=120000')
  for (const backup of [first, third, second]) {
    await succeeds(Restore, backup)
    await succeeds(Verify, dir, '--fail-on=warning')
  }
  expect(logBytes(dir).equals(original)).toBe(true)
  expect(readdirSync(dir).join()).not.toContain('kafkats-cut')
})

it('links whole segments back, so that they need no space', async () => {
  const dir = inBroker('orders-none-0')
  const backup = await backupOf(Retain, dir, '--config=retention.bytes=100000')
  const { ino } = statSync(join(backup, logFileName(0n)))
  await succeeds(Restore, backup)
  expect(statSync(join(dir, logFileName(0n)))).toMatchObject({ ino, nlink: 1 })
})

it('is advised by verify after an interruption, and does without a changed index', async () => {
  const dir = inBroker('orders-none-0')
  const original = logBytes(dir)
  const backup = await backupOf(Truncate, dir, '--to-offset=1400')
  writeFileSync(join(backup, 'unfinished'), '')
  truncateSync(join(backup, timeIndexFileName(1800n)), 1200)
  rmSync(join(dir, '../.kafka_cleanshutdown'))
  rmSync(join(dir, timeIndexFileName(1350n)))
  const { hint = '' } =
    (await verify(dir)).findings.find(({ severity }) => severity !== 'info') ?? {}
  expect(hint).toContain('"truncate" or its undoing was interrupted')
  const { output, exitStatus } = await runLine(/"kafkats ([^"]+)"/.exec(hint)?.[1] ?? '')
  expect(output).toContain('reindex')
  expect(exitStatus).toBe(0)
  expect(logBytes(dir).equals(original)).toBe(true)
  await succeeds(Reindex, dir)
  await succeeds(Verify, dir, '--fail-on=warning')
})
