import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import Truncate from '../../../src/commands/truncate.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { threeNodes } from '../../support/dirs/three-nodes.ts'
import { newStateDirectory, newTarget, recordsIn, withoutOffsets } from '../../support/restore.ts'
import { succeeds } from '../../support/succeeds.ts'

const disks = threeNodes()
const FEW = ['--exclude-topic', 'forked|late|orders|p.*|quiet|reborn']

test.each([
  [FEW, 'gone', 0],
  [[...FEW, '--exclude-topic', 'gone'], 'gone', 0],
  [[...FEW, '--rename', 'gone=back'], 'back', 50],
  [['--topic', 'gone'], 'gone', 50],
  [['--topic', 'gone', '--topic', 'late'], 'gone', 50],
])('a deleted topic is restored only by name: %j', async (flags, topic, count) => {
  const target = await newTarget({ topics: { gone: {} } })
  const { exitStatus, stderr } = await target.restore(disks, ...flags)
  expect(exitStatus, stderr).toBe(0)
  expect(await target.values(topic)).toHaveLength(count)
})

test.each([
  ['audit', '150'],
  ['gone', '30'],
])('a restore that began with the stale replica of %s continues', async (topic, endOffset) => {
  const stale = join(disks, 'node-3', `${topic}-0`)
  const logDir = join(temporaryDir(), 'node')
  cpSync(join(disks, 'node-3'), logDir, { recursive: true })
  await succeeds(
    Truncate,
    join(logDir, `${topic}-0`),
    '--to-offset',
    endOffset,
    '--broker-is-stopped',
  )
  const target = await newTarget()
  await target.restore(logDir, '--topic', topic)
  // Earlier releases wrote no journal.
  newStateDirectory()
  const { exitStatus, stderr } = await target.restore(disks, ...FEW)
  expect(exitStatus, stderr).toBe(0)
  expect(withoutOffsets(await target.records(topic))).toEqual(
    withoutOffsets(await recordsIn(stale)),
  )
})

test('records that no replica has still stop a restore', async () => {
  const target = await newTarget({ topics: { audit: {} } })
  await target.broker.seed('audit', [{ value: 'other' }])
  expect((await target.restore(disks, ...FEW)).exitStatus).toBe(2)
})
