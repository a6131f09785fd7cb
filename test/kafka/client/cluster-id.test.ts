import { expect, onTestFinished, test } from 'vitest'
import { Cluster } from '../../../src/kafka/client/cluster.ts'
import Append from '../../../src/commands/append.ts'
import Groups from '../../../src/commands/groups.ts'
import Mirror from '../../../src/commands/mirror.ts'
import Offsets from '../../../src/commands/offsets.ts'
import Read from '../../../src/commands/read.ts'
import Topics from '../../../src/commands/topics.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { clusterOf } from '../../support/kafka/test-cluster.ts'
import { addressOf, source } from '../../support/mirrored.ts'
import { runCommand } from '../../support/run-command.ts'
import { tcpProxy } from '../../support/server/tcp-proxy.ts'
import { succeeds } from '../../support/succeeds.ts'

const topics = { orders: {} }
const TOPIC = '--topic=orders'

test.each([
  ['append', Append, () => [TOPIC, '--value=new']],
  ['append with a key', Append, () => ['--topic=wide', '--key=ada', '--value=new']],
  ['read', Read, () => [TOPIC]],
  ['offsets', Offsets, () => [TOPIC]],
  ['topics', Topics, () => []],
  ['groups', Groups, () => []],
  ['a reset', Groups, () => [TOPIC, '--group=g', '--reset-offsets', '--to-offset=0', '--execute']],
  ['mirror --once', Mirror, () => [temporaryDir(), '--once', '--keep=0']],
  ['mirror', Mirror, () => [temporaryDir(), '--keep=0']],
])('%s fails at once if a broker advertises another cluster', async (_, command, argv) => {
  const other = await source({ topics })
  const toOther = await tcpProxy(() => other.address.port)
  const wanted = await source({
    topics: { ...topics, wide: { partitions: 2 } },
    advertised: { host: '127.0.0.1', port: toOther.port },
  })
  const run = await runCommand(command, [...argv(), '-b', addressOf(wanted)])
  expect([run.exitStatus, run.stderr.replaceAll(/\s+/g, ' ')]).toEqual([
    1,
    expect.stringContaining(
      `${toOther.address} leads to another cluster than ${addressOf(wanted)}`,
    ),
  ])
  expect(toOther.requests).toEqual(new Set(['ApiVersions', 'Metadata']))
})

test('a client refuses an address that leads to another cluster when it connects again', async () => {
  let behind = await source({ topics })
  const tunnel = await tcpProxy(() => behind.address.port)
  const [bootstrap, advertised] = [tunnel.address, { host: '127.0.0.1', port: tunnel.port }]
  behind = await source({ topics, advertised })
  const cluster = await Cluster.connect({ bootstrap })
  onTestFinished(() => cluster.close())
  tunnel.disconnect()
  await cluster.leadersOf('orders')

  behind = await source({ topics, advertised })
  tunnel.disconnect()
  const refused = { kafkaError: 'INCONSISTENT_CLUSTER_ID' }
  await expect(cluster.leadersOf('orders')).rejects.toMatchObject(refused)
  await expect(Cluster.connect({ bootstrap, sameAs: cluster })).rejects.toMatchObject(refused)
})

test('a cluster behind one load balancer is written, read and mirrored', async () => {
  const cluster = await clusterOf({ topics: { orders: { partitions: 3 } } })
  let count = 0
  const balancer = await tcpProxy(() => cluster.broker(1 + (count++ % 3)).address.port)
  const at = ['-b', balancer.address, TOPIC]
  await succeeds(Append, ...at, '--partitioner=round-robin', '--value=a', '--value=b', '--value=c')
  expect(await succeeds(Read, ...at, '--count')).toBe('3\n')
  const backup = temporaryDir()
  await succeeds(Mirror, backup, ...at, '--once', '--keep=0')
  expect(await succeeds(Read, backup, TOPIC, '--count')).toBe('3\n')
})
