/** `info --bootstrap-server` sums up a running cluster. */
import { expect, it } from 'vitest'
import Groups from '../../src/commands/groups.ts'
import Info from '../../src/commands/info.ts'
import Metadata from '../../src/commands/metadata.ts'
import Read from '../../src/commands/read.ts'
import Topics from '../../src/commands/topics.ts'
import Verify from '../../src/commands/verify.ts'
import { withCluster } from '../../src/kafka/client/cluster.ts'
import { commitGroupOffsets } from '../../src/kafka/client/group-coordinator.ts'
import type { ClusterInfo } from '../../src/operations/verify/cluster/info.ts'
import { STANDARD_AUTHORIZER } from '../../src/server/security/authorizer.ts'
import { clusterOf } from '../support/kafka/test-cluster.ts'
import { callJson } from '../support/protocol/json-requests.ts'
import { runCommand } from '../support/run-command.ts'
import { createAcls } from '../support/server/hanging.ts'
import { connected, served } from '../support/server/served.ts'

const COMMANDS = { groups: Groups, metadata: Metadata, read: Read, topics: Topics, verify: Verify }

async function info(cluster: { bootstrapServers: readonly string[] }, ...flags: string[]) {
  const words = ['-b', cluster.bootstrapServers.join(), '--retry-timeout', '0', ...flags]
  const text = await runCommand(Info, words)
  const { stdout, exitStatus } = await runCommand(Info, [...words, '--json'])
  expect(exitStatus).toBe(text.exitStatus)
  return { ...text, json: JSON.parse(stdout) as ClusterInfo }
}

it('sums up a healthy cluster, and creates no topic', async () => {
  const broker = await served({ topics: { orders: { partitions: 2 }, users: {} } })
  await broker.seed('users', [{ value: 'a' }])
  const bytes = broker.logs.logs.get('users-0')?.log.sizeInBytes
  const { stdout, json, exitStatus } = await info(broker)
  expect(json).toMatchObject({ kind: 'cluster', facts: { topics: 2, partitions: 3, bytes } })
  expect(stdout).toMatch(/: a running cluster\n[^]* verdict +Healthy\n\nNext\n/)
  expect(exitStatus).toBe(0)
  const { facts } = (await info(broker, '--topic', 'orders')).json
  expect(facts).toMatchObject({ topics: 1, partitions: 2, bytes: 0 })
  expect((await info(broker, '--topic', 'other')).exitStatus).toBe(1)
  expect([...broker.services.metadata.image.topics.keys()]).toEqual(['orders', 'users'])
})

it.each([[[]], [['--topic', 'orders', '--partition', '0']]])(
  'suggests commands that work, with %j',
  async (flags) => {
    const { json } = await info(await served({ topics: { orders: {} } }), ...flags)
    expect(json.next.length).toBeGreaterThan(3)
    for (const { command } of json.next) {
      const [name, ...words] = command.split(' ')
      expect(
        (await runCommand(COMMANDS[name as keyof typeof COMMANDS], words)).exitStatus,
        command,
      ).toBe(0)
    }
  },
)

it('fails with the findings of verify if a broker is down, and gives no partial size', async () => {
  const config = { 'min.insync.replicas': '3' }
  const cluster = await clusterOf({ topics: { orders: { replicationFactor: 3, config } } })
  await cluster.stop(3)
  const { json, stdout, exitStatus } = await info({
    bootstrapServers: cluster.bootstrapServers.slice(0, 1),
  })
  expect(json.facts).toMatchObject({ liveBrokers: ['1', '2'], replicas: 3, bytes: null })
  expect(json.problems).toEqual([expect.stringContaining('broker 3')])
  expect(json.next[0].command).toMatch(/^verify --bootstrap-server \S+$/)
  expect(stdout).toContain('Unhealthy')
  expect(exitStatus).toBe(3)
})

it('exits with 1 if the user may not ask everything', async () => {
  const broker = await served({ brokerConfig: { 'authorizer.class.name': STANDARD_AUTHORIZER } })
  const { stdout, exitStatus } = await info(broker)
  expect(stdout).toContain('Not fully checked')
  expect(exitStatus).toBe(1)
})

it('needs either a path or a cluster', async () => {
  for (const words of [[], ['data', '-b', '127.0.0.1:1']])
    expect((await runCommand(Info, words)).exitStatus).toBe(2)
})

it('says what the verdict on a topic has left out', async () => {
  const broker = await served({
    topics: { orders: {} },
    brokerConfig: {
      'authorizer.class.name': STANDARD_AUTHORIZER,
      'allow.everyone.if.no.acl.found': 'true',
    },
  })
  await createAcls(await connected(broker), 'ANONYMOUS', [
    ['deny', 'all', 'cluster', 'kafka-cluster'],
  ])
  const { stderr, exitStatus } = await info(broker, '--topic', 'orders')
  expect(stderr).toMatch(/^Note: not checked: /)
  expect(exitStatus).toBe(0)
})

it('names the subject of a problem, and escapes it', async () => {
  const broker = await served({
    topics: { orders: {} },
    brokerConfig: { 'offsets.topic.num.partitions': '1' },
  })
  await broker.seed('orders', [{ value: 'a' }, { value: 'b' }])
  await withCluster({ bootstrap: broker.bootstrapServers.join() }, (cluster) =>
    commitGroupOffsets(cluster, 'bill\x1bing', [{ topic: 'orders', partition: 0, offset: 0n }]),
  )
  const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, offset: 1 }] }]
  await callJson(await connected(broker), 'DeleteRecords', 1, { topics, timeoutMs: 1000 })
  expect((await info(broker)).stdout).toContain(String.raw`group bill\x1bing: 1 offset of orders-0`)
})
