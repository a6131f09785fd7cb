/** The sizes of `topics` are those of kafka-log-dirs.sh, on a running cluster and in its directories. */
import { execFile } from 'node:child_process'
import { appendFileSync, readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, test } from 'vitest'
import Append from '../../src/commands/append.ts'
import Topics from '../../src/commands/topics.ts'
import type { BrokerSummary } from '../../src/operations/summary/replica-sizes.ts'
import type { ListedTopic } from '../../src/operations/summary/topics.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { KafkaCluster } from '../support/kafka/cluster.ts'
import { classPath } from '../support/kafka/oracle.ts'
import { runCommand } from '../support/run-command.ts'

const SEGMENT_BYTES = 2 * 1024 * 1024
const WITHIN = { timeout: 60_000, interval: 250 }
/** The replicas of each partition. Broker 3 leads none, and so none is left without a leader. */
const TOPICS = {
  orders: [
    [1, 2, 3],
    [2, 3, 1],
    [1, 3, 2],
  ],
  pairs: [
    [1, 2],
    [2, 1],
  ],
  reserved: [[2, 3]],
}
let cluster: KafkaCluster
let dirs: string[]

async function tool(...argv: string[]): Promise<string> {
  const java = ['-XX:TieredStopAtLevel=1', '-cp', await classPath()]
  return (await promisify(execFile)('java', [...java, ...argv])).stdout
}

beforeAll(async () => {
  const dir = temporaryDir()
  cluster = await KafkaCluster.start(dir, { brokers: 3, idle: [1] })
  const [config, second] = [join(dir, '1/server.properties'), join(dir, '1/second')]
  appendFileSync(config, `log.dirs=${cluster.broker(1).root},${second}\n`)
  const format = ['format', '-t', cluster.clusterId, '-c', config, '--ignore-formatted']
  await tool('kafka.tools.StorageTool', ...format, '--no-initial-controllers')
  await cluster.broker(1).start()
  dirs = [...[...cluster.controllers, ...cluster.brokers].map(({ node }) => node.root), second]
  let count = 100
  for (const [name, replicas] of Object.entries(TOPICS)) {
    const preallocate = String(name === 'reserved')
    await cluster.createTopic(name, replicas, { preallocate, 'segment.bytes': `${SEGMENT_BYTES}` })
    for (const partition of replicas.keys()) {
      const argv = ['-b', cluster.bootstrap, '--topic', name, '--partition', `${partition}`]
      const stdin = `${'x'.repeat(5000)}\n`.repeat((count += 100))
      expect(await runCommand(Append, argv, { stdin })).toMatchObject({ exitStatus: 0 })
    }
  }
}, 300_000)

afterAll(() => cluster.kill())

interface KafkasBroker {
  broker: number
  logDirs: { logDir: string; partitions: { partition: string; size: number }[] }[]
}

/** The replicas and bytes of each log directory, and the bytes of each topic. */
async function kafkasSizes() {
  const argv = ['--describe', '--bootstrap-server', cluster.bootstrap]
  const stdout = await tool('org.apache.kafka.tools.LogDirsCommand', ...argv)
  const { brokers } = JSON.parse(stdout.slice(stdout.indexOf('{'))) as { brokers: KafkasBroker[] }
  const sizes = { logDirs: {} as Record<string, unknown>, topics: {} as Record<string, number> }
  for (const { broker, logDirs } of brokers) {
    for (const { logDir, partitions } of logDirs) {
      const bytes = partitions.reduce((sum, { size }) => sum + size, 0)
      sizes.logDirs[`${broker} ${logDir}`] = [partitions.length, bytes]
      for (const { partition, size } of partitions) {
        const topic = partition.replace(/-\d+$/, '')
        sizes.topics[topic] = (sizes.topics[topic] ?? 0) + size
      }
    }
  }
  return sizes
}

async function ours(argv: readonly string[]) {
  const byBroker = await runCommand(Topics, [...argv, '--by', 'broker', '--json'])
  const byTopic = await runCommand(Topics, [...argv, '--fast', '--json'])
  const brokers = JSON.parse(byBroker.stdout) as BrokerSummary[]
  const topics = JSON.parse(byTopic.stdout) as ListedTopic[]
  const logDirs = brokers.flatMap(({ broker, logDirs }) =>
    logDirs.map(({ path, replicas, bytes }) => [`${broker} ${path}`, [replicas, bytes]] as const),
  )
  const sizes = {
    logDirs: Object.fromEntries(logDirs),
    topics: Object.fromEntries(topics.map((each) => [each.topic, each.replicatedBytes])),
  }
  return { byBroker, byTopic, brokers, topics, sizes }
}

test('running, with one broker down, and stopped', async () => {
  const running = ['--bootstrap-server', cluster.bootstrap]
  const whole = await kafkasSizes()
  expect(Object.keys(whole.logDirs)).toHaveLength(4)
  const before = await ours(running)
  expect(before.sizes).toEqual(whole)
  expect([before.byBroker, before.byTopic]).toMatchObject(
    Array(2).fill({ exitStatus: 0, stderr: '' }),
  )
  expect(before.brokers).toMatchObject([
    { broker: 1, replicas: 5, leaders: 3, isComplete: true },
    { broker: 2, replicas: 6, leaders: 3, isComplete: true },
    { broker: 3, replicas: 4, leaders: 0, isComplete: true },
  ])
  expect(before.brokers[0]?.logDirs[0]?.usableBytes).toBeGreaterThan(0)

  // A crash leaves the preallocated segment untrimmed.
  await cluster.broker(3).kill()
  const reserved = join(cluster.broker(3).root, 'reserved-0')
  const active = readdirSync(reserved)
    .filter((name) => name.endsWith('.log'))
    .sort()
    .at(-1)
  await expect.poll(async () => (await ours(running)).byBroker.stderr, WITHIN).toMatch(/is down/)
  const down = await ours(running)
  expect(down.sizes).toEqual(await kafkasSizes())
  expect(down.byBroker.exitStatus).toBe(1)
  expect(down.byBroker.stderr).toContain('lack broker 3')
  expect(down.brokers[2]).toMatchObject({ broker: 3, replicas: 4, bytes: null, isComplete: false })
  expect(down.byTopic.exitStatus).toBe(0)
  expect(down.byTopic.stderr).toContain('lack broker 3')
  expect(down.topics.map((each) => each.unmeasuredBrokers)).toEqual([[3], [], [3]])
  expect(statSync(join(reserved, active ?? '')).size).toBe(SEGMENT_BYTES)

  for (const id of [1, 2]) await cluster.broker(id).stop()
  await cluster.controllers[0]?.node.stop()
  const stopped = await ours(dirs)
  expect(stopped.sizes).toEqual(whole)
  expect(stopped.brokers).toMatchObject(Array(3).fill({ leaders: 0, isComplete: true }))
  expect(stopped.byBroker.exitStatus).toBe(0)
}, 300_000)
