import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Groups from '../../../src/commands/groups.ts'
import Truncate from '../../../src/commands/truncate.ts'
import { groups, readRecords } from '../../../src/operations/index.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { flip, nth, storedBatches } from '../../support/dirs/written-replicas.ts'
import { runLine } from '../../support/readers.ts'
import { runCommand } from '../../support/run-command.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { ACKNOWLEDGE_TYPES } from '../../support/server/share-client.ts'
import { ShareBroker } from '../../support/server/share-groups.ts'

async function truncate(dir: string, ...flags: string[]) {
  const { exitStatus, stdout, output } = await runCommand(Truncate, [dir, ...flags])
  expect(exitStatus, output).toBe(0)
  return stdout
}

async function offsetsIn(logDir: string) {
  return (await groups(logDir)).flatMap(({ groupId, offsets }) =>
    offsets.map(({ topic, partition, offset }) => ({ groupId, topic, partition, offset })),
  )
}

it('names the groups beyond the log end, with a command that moves only those offsets', async () => {
  const logDir = copyFixture('broker-4.1.0')
  const dir = join(logDir, 'orders-none-0')
  const before = await offsetsIn(logDir)
  const named = 'the group billing-kip848 is at offset 2000, beyond the new log end 450'
  expect(await truncate(dir, '--to-offset=450', '--dry-run')).toContain(named)
  const text = await truncate(dir, '--to-offset=450')
  expect(text).toContain(named)
  expect(text).not.toContain('txgroup')
  expect((await runLine(/"kafkats (groups .*)"/.exec(text)?.[1] ?? '')).exitStatus).toBe(0)
  expect(await offsetsIn(logDir)).toEqual(
    before.map((it) =>
      it.topic === 'orders-none' && it.offset > 450n ? { ...it, offset: 450n } : it,
    ),
  )
})

it('leaves them marked in the list of groups', async () => {
  const logDir = copyFixture('broker-4.1.0')
  expect((await runCommand(Groups, [logDir])).stdout).not.toContain('beyond')
  await truncate(join(logDir, 'orders-none-0'), '--to-offset=450')
  expect((await runCommand(Groups, [logDir])).stdout).toMatch(
    /billing-kip848: 1 offset beyond the log end.*\(orders-none-0\)/,
  )
})

it('says nothing of groups if none is beyond the log end', async () => {
  const dir = join(copyFixture('broker-4.1.0'), 'payments-0')
  expect(await truncate(dir, '--to-epoch=2')).not.toContain('group')
})

it.each<[string, (dir: string) => void]>([
  ['is not there', (dir) => rmSync(dir, { recursive: true })],
  ['is damaged', (dir) => flip(nth(storedBatches(dir), 1))],
])('says that groups are unknown if their partition %s', async (_, harm) => {
  const logDir = copyFixture('broker-4.1.0')
  harm(join(logDir, '__consumer_offsets-0'))
  expect(await truncate(join(logDir, 'orders-none-0'), '--to-offset=450')).toContain(
    'not all groups were checked',
  )
})

it('names the running cluster if the offsets cannot be reset in the log directory', async () => {
  const logDir = copyFixture('broker-4.1.0')
  rmSync(join(logDir, '__cluster_metadata-0'), { recursive: true })
  expect(await truncate(join(logDir, 'orders-none-0'), '--to-offset=450')).toContain(
    'groups --bootstrap-server HOST:PORT --reset-offsets',
  )
})

it('names a share group', async () => {
  const logDir = copyFixture('share-groups')
  for (const state of [0, 1].map((n) => join(logDir, `__share_group_state-${n}`))) {
    let stdin = ''
    for await (const { key, value } of readRecords(state, { encoding: 'hex' })) {
      if (typeof key !== 'string' || typeof value !== 'string' || !key.startsWith('0000')) continue
      // In a snapshot, the start offset follows the version and three epochs.
      const bytes = Buffer.from(value, 'hex')
      bytes.writeBigInt64BE(50n, 14)
      stdin += `${key}:${bytes.toString('hex')}\n`
    }
    await runCommand(Append, [state, '-K:', '--encoding=hex'], { stdin })
  }
  expect(await truncate(join(logDir, 't-grow-0'), '--to-offset=0')).toMatch(
    /the share group \S+ is at offset 50, beyond/,
  )
})

it('names a share group that has finished records beyond the log end, but not its first', async () => {
  const dir = temporaryDir()
  const shares = await ShareBroker.start({ dir })
  await shares.alter([0])
  for (const value of ['held', 'accepted'])
    await shares.broker.seed('jobs', [{ value, partition: 0 }])
  const member = await shares.joined('a')
  const partition = { topicId: shares.topicId(), partition: 0 }
  await member.fetch([partition])
  const acknowledgements = [{ first: 1, last: 1, types: [ACKNOWLEDGE_TYPES.accept] }]
  await member.acknowledge([{ ...partition, acknowledgements }])
  await shares.broker.close()
  expect(await truncate(join(dir, 'jobs-0'), '--to-offset=1')).toContain(
    'the share group g is at offset 2, beyond the new log end 1',
  )
})
