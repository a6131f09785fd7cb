import { cpSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import Read from '../../../src/commands/read.ts'
import Restore from '../../../src/commands/restore.ts'
import Retain from '../../../src/commands/retain.ts'
import Verify from '../../../src/commands/verify.ts'
import { tearLastBatch } from '../../support/dirs/torn.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { threeNodes } from '../../support/dirs/three-nodes.ts'
import { jbodNode, unpackedFixture } from '../../support/dirs/unpacked.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'

const ALL = ['--config=retention.bytes=0', '--no-backup']

it('shows the topics by what they free, asks once, and then frees that', async () => {
  const logDir = join(threeNodes(), 'node-1')
  const before = dirState(logDir)
  const refused = await runCommand(Retain, [logDir, ...ALL], { terminal: true, stdin: 'n\n' })
  expect(refused.stderr).toMatch(/\norders .*\npayments .*\nquiet /)
  expect(refused.exitStatus).toBe(1)
  await succeeds(Retain, logDir, ...ALL, '--dry-run')
  expect(dirState(logDir)).toEqual(before)
  const agreed = await runCommand(Retain, [logDir, ...ALL], { terminal: true, stdin: 'y\n' })
  expect(agreed.stderr.match(/Do it\?/g)).toHaveLength(1)
  expect(agreed.stdout).toContain(`Removed ${/would remove (.*)/.exec(refused.stderr)?.[1]}`)
  expect(await succeeds(Read, logDir, '--topic=orders', '--count')).toBe('0\n')
  expect(await succeeds(Retain, logDir, ...ALL)).toContain('No segment is removed.')
  await succeeds(Verify, logDir, '--fail-on=warning')
})

it('spares compacted, internal and stray partitions on every disk, unless the topic is named', async () => {
  const first = join(threeNodes(), 'node-1')
  const second = join(temporaryDir(), 'far/away')
  cpSync(join(first, 'meta.properties'), join(second, 'meta.properties'))
  rmSync(join(first, 'cleaner-offset-checkpoint'))
  const moves = {
    'profiles-0': 'profiles-0',
    '__consumer_offsets-1': '__consumer_offsets-1',
    'quiet-0': `quiet-0.${'a'.repeat(32)}-stray`,
  }
  for (const [from, to] of Object.entries(moves)) renameSync(join(first, from), join(second, to))
  const before = dirState(second)
  const argv = [first, second, ...ALL, '--config=cleanup.policy=delete']
  expect(await succeeds(Retain, ...argv)).toContain('Spared as compacted: profiles.')
  expect(dirState(second)).toEqual(before)
  await succeeds(Retain, ...argv, '--topic=profiles')
  expect(await succeeds(Read, join(second, 'profiles-0'), '--count')).toBe('0\n')
})

it('spares tiered topics', async () => {
  const logDir = join(unpackedFixture('tiered/aiven-plain'), 'aiven-plain/broker-1')
  expect(await succeeds(Retain, logDir, ...ALL, '--dry-run')).toContain('Spared as tiered')
})

it('assumes no limit', async () => {
  const { exitStatus, stderr } = await runCommand(Retain, [copyFixture('releases/1.1.1')])
  expect(stderr).toContain('retention is not known')
  expect(exitStatus).toBe(2)
})

it('says that backups keep the space', async () => {
  const { first } = jbodNode()
  const text = await succeeds(Retain, first, '--topic=orders', '--config=retention.bytes=0')
  expect(text).toContain('No space is freed')
  await succeeds(Restore, /such as (.*)/.exec(text)?.[1] ?? '')
  expect(await succeeds(Read, join(first, 'orders-0'), '--count')).toBe('10\n')
})

it('says that it cuts the torn batch which a full disk has left', async () => {
  const logDir = copyFixture('broker-4.1.0')
  tearLastBatch(join(logDir, 'orders-lz4-0'))
  const flags = ['--topic=orders-lz4', '--config=retention.bytes=100000', '--broker-is-stopped']
  expect(await succeeds(Retain, logDir, ...flags)).toContain(
    'the log was cut: the last batch is not complete',
  )
})
