import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Groups from '../../../src/commands/groups.ts'
import type { GroupSummary } from '../../../src/operations/groups/list-groups.ts'
import { writeGroupRecord } from '../../../src/kafka/protocol/coordinator-record.ts'
import type { GroupRecord } from '../../../src/kafka/protocol/messages/group-records.ts'
import { SHARE_SNAPSHOT_KEY } from '../../../src/kafka/protocol/messages/share-snapshot-key.ts'
import { SHARE_UPDATE_KEY } from '../../../src/kafka/protocol/messages/share-update-key.ts'
import {
  SHARE_UPDATE_VALUE,
  type ShareUpdateValue,
} from '../../../src/kafka/protocol/messages/share-update-value.ts'
import { ProtocolWriter } from '../../../src/kafka/protocol/writer.ts'
import { batchAt } from '../../../src/records/batches.ts'
import { parseJsonExact } from '../../../src/render/json.ts'
import { groupsText } from '../../../src/render/summary/groups.ts'
import { emptyBatch } from '../../../src/storage/cleaner/batch-filter.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { runCommand } from '../../support/run-command.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const ROOT = join(FIXTURES, 'broker-4.1.0')
/** An hour after the groups were left. */
const NOW = ['--now', '2026-11-21T03:35:00Z']

async function groupsOf(argv: readonly string[]): Promise<readonly GroupSummary[]> {
  const run = await runCommand(Groups, [...argv, '--json'])
  expect(run.stderr).toBe('')
  expect(run.exitStatus).toBe(0)
  return parseJsonExact(run.stdout) as readonly GroupSummary[]
}

/** Appends an update of where the group is in t-none-0, or deletes that. */
async function append(
  logDir: string,
  update: Pick<ShareUpdateValue, 'startOffset' | 'deliveryCompleteCount'> | null,
): Promise<void> {
  const place = { groupId: 'g-share', topicId: 'rLjrOXnNSk6CD8MMF7_cpw', partition: 0 }
  const key = new ProtocolWriter().int16(update === null ? 0 : 1)
  if (update === null) SHARE_SNAPSHOT_KEY.write(key, place, 0)
  else SHARE_UPDATE_KEY.write(key, place, 0)
  const value = new ProtocolWriter().int16(0)
  const rest = { snapshotEpoch: 0, leaderEpoch: 0, stateBatches: [] }
  if (update !== null) SHARE_UPDATE_VALUE.write(value, { ...rest, ...update }, 0)
  const record = {
    key: key.view().toString('base64'),
    value: update === null ? null : value.view().toString('base64'),
  }
  const argv = [join(logDir, '__share_group_state-1'), '--input', 'ndjson', '--encoding', 'base64']
  const run = await runCommand(Append, argv, { stdin: JSON.stringify(record) })
  expect(run).toMatchObject({ exitStatus: 0 })
}

async function appendGroupRecords(logDir: string, records: readonly GroupRecord[]): Promise<void> {
  const lines = records.map((record) => {
    const { key, value } = writeGroupRecord(record, 0)
    return JSON.stringify({ key: key.toString('base64'), value: value?.toString('base64') ?? null })
  })
  const argv = [join(logDir, '__consumer_offsets-0'), '--input', 'ndjson', '--encoding', 'base64']
  expect(await runCommand(Append, argv, { stdin: lines.join('\n') })).toMatchObject({
    exitStatus: 0,
  })
}

it('groups have a type, a state and a lag', async () => {
  const groups = await groupsOf([ROOT, ...NOW])
  expect(groups).toMatchObject([
    { groupId: 'billing', type: 'Classic', state: 'Empty', protocolType: 'consumer', lag: 1760 },
    { groupId: 'billing-kip848', type: 'Consumer', state: 'Empty', lag: 0 },
    { groupId: 'txgroup', type: 'Classic', state: 'Empty', protocolType: null, lag: 2637 },
  ])
  expect(groups.flatMap(({ offsets }) => offsets.map(({ problem }) => problem))).toEqual(
    Array.from({ length: 7 }, () => null),
  )
})

it('an offset committed in a transaction counts', async () => {
  const [group] = await groupsOf([ROOT, '--group', 'txgroup', ...NOW])
  expect(group?.offsets).toMatchObject([
    { topic: 'payments', partition: 0, offset: 5, metadata: 'note', logEndOffset: 2642 },
  ])
})

it('a group that has read past the high watermark of a killed broker has no negative lag', async () => {
  const logDir = join(temporaryDir(), 'data')
  cpSync(ROOT, logDir, { recursive: true })
  const path = join(logDir, 'replication-offset-checkpoint')
  writeFileSync(path, readFileSync(path, 'utf8').replaceAll(/^(\S+ \d+) \d+$/gm, '$1 1'))
  const [group] = await groupsOf([logDir, '--group', 'billing-kip848', ...NOW])
  expect(group?.offsets.length).toBeGreaterThan(0)
  expect(group?.offsets.map(({ lag }) => lag)).toEqual(group?.offsets.map(() => 0))
})

it('a share group has its start offsets, and the lag without what it has done', async () => {
  const logDir = join(temporaryDir(), 'data')
  cpSync(join(FIXTURES, 'share-groups'), logDir, { recursive: true })
  const offsets = async (): Promise<readonly unknown[]> => {
    const [group] = await groupsOf([logDir, '--group', 'g-share'])
    return group?.offsets.map((each) => [each.topic, each.partition, each.offset, each.lag]) ?? []
  }
  const grown = [
    ['t-grow', 0, 0, 1],
    ['t-grow', 1, 0, 4],
    ['t-grow', 2, 0, 3],
  ]
  expect(await offsets()).toEqual([...grown, ['t-none', 0, 0, 272]])
  await append(logDir, { startOffset: 100n, deliveryCompleteCount: 0 })
  expect(await offsets()).toEqual([...grown, ['t-none', 0, 100, 300]])
  await append(logDir, { startOffset: -1n, deliveryCompleteCount: 7 })
  expect(await offsets()).toEqual([...grown, ['t-none', 0, 100, 293]])
  // Kafka 4.1 does not say how many are done.
  await append(logDir, { startOffset: 400n, deliveryCompleteCount: -1 })
  expect(await offsets()).toEqual([...grown, ['t-none', 0, 400, null]])
  await append(logDir, null)
  expect(await offsets()).toEqual(grown)
})

it('a member of a streams group has the partitions of its tasks', async () => {
  const logDir = join(temporaryDir(), 'data')
  cpSync(join(FIXTURES, 'share-groups'), logDir, { recursive: true })
  const [groupId, memberId] = ['app', 'm1']
  const none = { stateChangelogTopics: [], repartitionSinkTopics: [], sourceTopicRegex: [] }
  const records: readonly GroupRecord[] = [
    {
      type: 'StreamsGroupTopology',
      key: { groupId },
      value: {
        epoch: 1,
        subtopologies: [
          {
            ...{ ...none, subtopologyId: '0', sourceTopics: ['t-grow', 't-none'] },
            ...{ repartitionSourceTopics: [], copartitionGroups: [] },
          },
        ],
      },
    },
    {
      type: 'StreamsGroupCurrentMemberAssignment',
      key: { groupId, memberId },
      value: {
        ...{ memberEpoch: 0, previousMemberEpoch: 0, state: 0, standbyTasks: [], warmupTasks: [] },
        activeTasks: [{ subtopologyId: '0', partitions: [0, 2], assignmentEpochs: null }],
        activeTasksPendingRevocation: [],
        standbyTasksPendingRevocation: [],
        warmupTasksPendingRevocation: [],
      },
    },
  ]
  await appendGroupRecords(logDir, records)
  const [group] = await groupsOf([logDir, '--group', groupId])
  expect(group).toMatchObject({ type: 'Streams', members: [{ memberId }] })
  // t-none has one partition.
  expect(group?.members[0]?.partitions).toEqual(['t-grow-0', 't-grow-2', 't-none-0'])
})

it('an open transaction before the log end is named', async () => {
  const logDir = join(temporaryDir(), 'data')
  cpSync(ROOT, logDir, { recursive: true })
  const txn = ['--transactional', '--producer-id', '77', '--producer-epoch', '0']
  const append = await runCommand(Append, [join(logDir, 'payments-0'), ...txn], { stdin: 'a\n' })
  expect(append).toMatchObject({ exitStatus: 0 })
  const held = 'txgroup: 1 offset at or before an open transaction'
  expect((await runCommand(Groups, [logDir, ...NOW])).stdout).toContain(held)
  const [group] = await groupsOf([logDir, '--group', 'txgroup', ...NOW])
  expect(group?.offsets).toMatchObject([{ logEndOffset: 2643, lastStableOffset: 2642 }])
  const path = join(logDir, 'replication-offset-checkpoint')
  writeFileSync(path, readFileSync(path, 'utf8').replace('payments 0 2643', 'payments 0 2642'))
  expect((await runCommand(Groups, [logDir, ...NOW])).stdout).not.toContain(held)
})

it('the lag of a partition has separators, unlike its offsets', async () => {
  const { stdout } = await runCommand(Groups, [ROOT, '--group', 'txgroup', ...NOW])
  expect(stdout).toMatch(/^payments-0 +5 +2642 +2,637 /m)
})

it('a lag without a committed record is explained', async () => {
  const logDir = join(temporaryDir(), 'data')
  cpSync(ROOT, logDir, { recursive: true })
  const path = join(logDir, 'replication-offset-checkpoint')
  const checkpoint = readFileSync(path, 'utf8')
  const append = async (...flags: string[]): Promise<void> => {
    const argv = [join(logDir, 'orders-none-0'), ...flags]
    expect((await runCommand(Append, argv, { stdin: 'a\n' })).exitStatus).toBe(0)
  }
  const lagTo = async (logEnd: number): Promise<readonly unknown[]> => {
    writeFileSync(path, checkpoint.replace('orders-none 0 2000', `orders-none 0 ${logEnd}`))
    const [group] = await groupsOf([logDir, '--group', 'billing-kip848', ...NOW])
    return [group?.lag, group?.offsets[0]?.problem]
  }
  await append('--transactional', '--producer-id', '7', '--abort')
  expect(await lagTo(2002)).toEqual([2, 'only-aborted'])
  const { stdout } = await runCommand(Groups, [logDir, ...NOW])
  expect(stdout).toContain('billing-kip848: 1 offset followed by aborted records alone')
  // The transaction is open at this high watermark.
  expect(await lagTo(2001)).toEqual([1, null])
  await append('--transactional', '--producer-id', '8', '--commit')
  expect(await lagTo(2004)).toEqual([4, null])
  await append()
  expect(await lagTo(2005)).toEqual([5, null])
})

it('a lag of markers alone is explained', async () => {
  const logDir = join(temporaryDir(), 'data')
  cpSync(ROOT, logDir, { recursive: true })
  const key = { group: 'billing', topic: 'payments', partition: 0 }
  const at = { offset: 2640n, leaderEpoch: 0, metadata: '' }
  const value = { ...at, commitTimestamp: 1795228480388n, expireTimestamp: -1n, topicId: '' }
  await appendGroupRecords(logDir, [{ type: 'OffsetCommit', key, value }])
  const [group] = await groupsOf([logDir, '--group', 'billing', ...NOW])
  const [payments] = group?.offsets.slice(-1) ?? []
  expect(payments).toMatchObject({ offset: 2640, lag: 2, problem: 'only-markers' })
  // The cleaner keeps the header of a producer's last marker, without its record.
  const path = join(logDir, 'payments-0/00000000000000002640.log')
  const markers = readFileSync(path)
  const emptied = emptyBatch(batchAt(markers.subarray(78)))
  writeFileSync(path, Buffer.concat([markers.subarray(0, 78), emptied]))
  expect(await groupsOf([logDir, '--group', 'billing', ...NOW])).toEqual([group])
})

it('the text shows how a share group comes to its lag', async () => {
  const run = await runCommand(Groups, [
    join(FIXTURES, 'share-groups'),
    '--group',
    'g-share',
    '--now',
    '2026-12-01',
  ])
  expect(run.stdout).toMatch(/^partition +start +done +log end +lag +behind +at$/m)
  expect(run.stdout).toMatch(/^t-none-0 +0 +128 +400 +272 /m)
})

it('what a broker will remove is named, in lines of 80 columns', async () => {
  const run = await runCommand(Groups, [ROOT, '--now', '2026-12-24'], { columns: 80 })
  expect(run.stdout).toContain('billing: 5 offsets past offsets.retention.minutes')
  expect(run.stdout.split('\n').filter((line) => line.length > 80)).toEqual([])
})

it('groups after damage are listed, too, and the exit status is 3', async () => {
  const logDir = join(temporaryDir(), 'data')
  cpSync(ROOT, logDir, { recursive: true })
  const path = join(logDir, '__consumer_offsets-0/00000000000000000000.log')
  const bytes = readFileSync(path)
  const position = bytes.indexOf('billing')
  bytes.write('X', position) // still a valid record
  writeFileSync(path, bytes)
  const run = await runCommand(Groups, [logDir, '--json', ...NOW])
  for (const group of ['billing', 'billing-kip848', 'txgroup']) {
    expect(run.stdout).toContain(`"groupId": "${group}"`)
  }
  expect(run.stderr).toContain('crc')
  expect(run.exitStatus).toBe(3)
})

it('partitions that are not in the directory, or without a commit, are named', async () => {
  const logDir = join(temporaryDir(), 'data')
  cpSync(ROOT, logDir, { recursive: true })
  rmSync(join(logDir, 'payments-0'), { recursive: true })
  const run = await runCommand(Groups, [logDir, ...NOW], { columns: 200 })
  expect(run.stdout).toContain('txgroup: 1 offset of partitions that are not in this directory')
  for (const name of readdirSync(logDir)) {
    if (name.startsWith('__consumer_offsets')) rmSync(join(logDir, name), { recursive: true })
  }
  const none = await runCommand(Groups, [logDir, ...NOW])
  expect(none.stdout).toBe('No groups.\n')
  expect(none.stderr).toContain('this directory has no partition of __consumer_offsets')
})

it('what more than three groups have is one line', async () => {
  const [billing] = await groupsOf([ROOT, '--now', '2026-12-24'])
  if (billing === undefined) throw new Error('no group')
  const linesOf = (count: number): readonly string[] => {
    const groups = Array.from({ length: count }, (_, i) => ({ ...billing, groupId: `g${i}` }))
    return groupsText(groups, { width: 1000 })
      .split('\n')
      .filter((line) => line.includes('past'))
  }
  expect(linesOf(3)).toHaveLength(3)
  expect(linesOf(4)).toEqual([
    expect.stringMatching(/^4 groups: 20 offsets past .* \(g0, g1, g2, …\)$/),
  ])
})

it('an unknown group and a partition directory are wrong usage', async () => {
  const run = await runCommand(Groups, [ROOT, '--group', 'nobody'])
  expect(run.stderr).toContain('there are billing, billing-kip848, txgroup')
  expect(run.exitStatus).toBe(2)
  expect((await runCommand(Groups, [join(ROOT, 'keyed-0')])).exitStatus).toBe(2)
})

it.each([
  ['--group', 'txgroup'],
  ['--topic', 'payments'],
])('%s fails for a damaged end of another log, but not for its lost offsets', async (...flag) => {
  const logDir = join(temporaryDir(), 'root')
  cpSync(ROOT, logDir, { recursive: true })
  const run = () => runCommand(Groups, [logDir, ...flag, ...NOW])
  const { stdout } = await run()
  const dir = join(logDir, 'keyed-0')
  const log = join(dir, readdirSync(dir).findLast((name) => name.endsWith('.log')) ?? '')
  writeFileSync(log, readFileSync(log).fill(0xff))
  expect(await run()).toMatchObject({ stdout, exitStatus: 3 })
  writeFileSync(log, '')
  expect(await run()).toMatchObject({ stdout, exitStatus: 0 })
  expect((await runCommand(Groups, [logDir, '--topic', 'keyed'])).exitStatus).toBe(3)
})
