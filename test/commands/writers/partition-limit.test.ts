import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { parseInitialTopic } from '../../../src/cli/flags/parse.ts'
import Append from '../../../src/commands/append.ts'
import Copy from '../../../src/commands/copy.ts'
import Import from '../../../src/commands/import.ts'
import PartitionOf from '../../../src/commands/partition-of.ts'
import { startBroker, startCluster } from '../../../src/server/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'

test('a command refuses more partitions than its limit, and names that', async () => {
  const dir = temporaryDir()
  const flags = ['--topic=t', '--partitions=10001']
  const runs = [
    await runCommand(Append, [dir, ...flags, '--input=batches']),
    await runCommand(Import, [dir, join(dir, 'missing.csv'), ...flags]),
    await runCommand(Copy, [join(dir, 'missing-0'), dir, ...flags]),
  ]
  for (const { exitStatus, stderr } of runs)
    expect([exitStatus, stderr]).toEqual([2, expect.stringMatching(/\b10000\b/)])
  expect((await runCommand(PartitionOf, ['key', '--partitions=1000000000'])).exitStatus).toBe(0)
})

test('the broker, which names its limit, gets any count of serve --topic', async () => {
  const { name, partitions } = parseInitialTopic('t:1000000000')
  await expect(startBroker({ topics: { [name]: { partitions } } })).rejects.toMatchObject({
    hint: expect.stringContaining('10000') as unknown,
  })
})

test('a log with a large number in its name does not give its topic so many partitions', async () => {
  const dir = temporaryDir()
  await runCommand(Append, [join(dir, 'log-10002'), '--value=x'])
  const { exitStatus, stderr } = await runCommand(Append, [dir, '--topic=log', '--value=x'])
  expect([exitStatus, readdirSync(dir)]).toEqual([2, ['log-10002']])
  expect(stderr).toContain('log-10002')
})

test.each([
  { topics: { t: { partitions: 10_001 } } },
  { brokerConfig: { 'num.partitions': '10001' } },
  { brokerConfig: { 'offsets.topic.num.partitions': '10001' } },
  { brokerConfig: { 'transaction.state.log.num.partitions': '10001' } },
])('neither a broker nor a cluster starts with %j', async (options) => {
  for (const start of [startBroker, startCluster]) {
    await expect(start(options).then((started) => started.close())).rejects.toThrow(/10001/)
  }
})
