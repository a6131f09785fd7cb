/** `verify --bootstrap-server` judges a running cluster, and only reads. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { shellQuoted } from '../../../src/base/text/shell-quoted.ts'
import Verify from '../../../src/commands/verify.ts'
import { Cluster, withCluster } from '../../../src/kafka/client/cluster.ts'
import { commitGroupOffsets } from '../../../src/kafka/client/group-coordinator.ts'
import { refusal } from '../../../src/kafka/client/refusal.ts'
import type { DescribeLogDirsResponse } from '../../../src/kafka/protocol/messages/describe-log-dirs-response.ts'
import type { MetadataResponse } from '../../../src/kafka/protocol/messages/metadata-response.ts'
import type { ClusterVerdict } from '../../../src/operations/verify/cluster/run.ts'
import { STANDARD_AUTHORIZER } from '../../../src/server/security/authorizer.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { clusterOf } from '../../support/kafka/test-cluster.ts'
import { callJson } from '../../support/protocol/json-requests.ts'
import { runCommand } from '../../support/run-command.ts'
import { blocksOf } from '../../support/shown-commands.ts'
import { createAcls, SteppedProducer, UNVERIFIED } from '../../support/server/hanging.ts'
import { connected, served } from '../../support/server/served.ts'

const SMALL = { 'offsets.topic.num.partitions': '1', 'transaction.state.log.num.partitions': '1' }

interface Served {
  readonly bootstrapServers: readonly string[]
}

/** Without a time for retries, the command asks again at once. */
const run = ({ bootstrapServers }: Served, ...flags: string[]) =>
  runCommand(Verify, ['-b', bootstrapServers.join(), '--retry-timeout', '0', ...flags], {
    columns: 80,
  })

async function verdict(cluster: Served, ...flags: string[]) {
  const { exitStatus, stdout, stderr } = await run(cluster, ...flags, '--json')
  return { exitStatus, stderr, ...(JSON.parse(stdout) as ClusterVerdict) }
}

const changes = new Map<number, (response: unknown) => unknown>()

/** Rewrites the responses to one API, for a state that the test brokers do not reach quickly. */
function rewrite<A>(apiKey: number, change: (response: A) => A): void {
  changes.set(apiKey, change as (response: unknown) => unknown)
  if (changes.size > 1) return
  onTestFinished(() => changes.clear())
  for (const method of ['send', 'sendToAny'] as const) {
    // oxlint-disable-next-line typescript/unbound-method
    const original = Cluster.prototype[method] as (...args: unknown[]) => Promise<unknown>
    const spy = vi.spyOn(Cluster.prototype, method)
    spy.mockImplementation(async function (this: Cluster, ...args: unknown[]) {
      const { request } = args.at(-2) as { request: { apiKey: number } }
      const response = await original.apply(this, args)
      return changes.get(request.apiKey)?.(response) ?? response
    })
    onTestFinished(() => spy.mockRestore())
  }
}
const [METADATA, DESCRIBE_LOG_DIRS, LIST_REASSIGNMENTS, DESCRIBE_CLUSTER] = [3, 35, 46, 60]

type PartitionChange = Partial<MetadataResponse['topics'][number]['partitions'][number]>

const rewritePartitions = (change: (topic: string | null) => PartitionChange): void =>
  rewrite<MetadataResponse>(METADATA, (response) => ({
    ...response,
    topics: response.topics.map((topic) => ({
      ...topic,
      partitions: topic.partitions.map((each) => ({ ...each, ...change(topic.name) })),
    })),
  }))

const rewriteLogDirs = (change: Partial<DescribeLogDirsResponse['results'][number]>): void =>
  rewrite<DescribeLogDirsResponse>(DESCRIBE_LOG_DIRS, (response) => ({
    ...response,
    results: response.results.map((each) => ({ ...each, logDir: '/data', ...change })),
  }))

const threeBrokers = (minIsr = 2) =>
  clusterOf({
    topics: { orders: { replicationFactor: 3, config: { 'min.insync.replicas': `${minIsr}` } } },
    brokerConfig: SMALL,
  })

const oneBroker = (config = {}) =>
  served({ topics: { orders: {}, refunds: {} }, brokerConfig: { ...SMALL, ...config } })

it('gives two lines for a healthy cluster, and creates no topic', async () => {
  const cluster = await threeBrokers()
  const { exitStatus, output } = await run(cluster)
  expect(output).toMatch(/^3 brokers, 1 topic, 1 partition, 0 groups in .*\nHealthy\n$/)
  expect(exitStatus).toBe(0)
  expect(cluster.partitions.map(({ topic }) => topic)).toEqual(['orders'])
  expect((await run(cluster, '--quiet')).output).toBe('')
  expect((await run(cluster, '--topic', 'other')).stderr).toContain('has no topic other')
  expect(cluster.partitions).toHaveLength(1)
})

it('lists a leader that is not the preferred one only with --verbose', async () => {
  const cluster = await threeBrokers()
  await cluster.moveLeader('orders', 0)
  await cluster.settled()
  expect((await run(cluster)).output).toMatch(/^.*\nHealthy \(1 note\).*\n$/)
  const { output } = await run(cluster, '--verbose')
  expect(output).toContain('C10-leader-not-preferred')
  // The command stays in one line, so that it can be pasted.
  expect(output).toMatch(/"kafka-leader-election.sh .* --all-topic-partitions"/)
})

it('makes one finding of an absent broker and its partitions', async () => {
  const cluster = await clusterOf({
    topics: { orders: { partitions: 3, replicationFactor: 3 }, lone: { replicationFactor: 1 } },
  })
  const id = cluster.leaderOf('lone')
  await cluster.stop(id)
  await cluster.settled()
  const orders = ['orders-0', 'orders-1', 'orders-2']
  const absent = { code: 'C6-broker-absent', file: `broker ${id}`, brokers: [id] }
  const effects = '3 partitions of orders are under-replicated'
  expect(await verdict(cluster)).toMatchObject({
    exitStatus: 3,
    ok: false,
    findings: [
      {
        ...absent,
        code: 'C1-no-leader',
        severity: 'error',
        partitions: ['lone-0', ...orders],
        message: `broker ${id} is down or fenced, and lone-0 has no leader; ${effects}`,
      },
    ],
  })
  expect(await verdict(cluster, '--topic', 'orders')).toMatchObject({
    exitStatus: 0,
    ok: true,
    findings: [{ ...absent, severity: 'warning', partitions: orders }],
  })
  const strict = await run(cluster, '--topic', 'orders', '--fail-on', 'warning', '--format=ndjson')
  expect(strict.exitStatus).toBe(3)
  expect(JSON.parse(strict.stdout)).toMatchObject(absent)
})

it('prints what the page on troubleshooting shows', async () => {
  const cluster = await clusterOf({ topics: { orders: { partitions: 3, replicationFactor: 3 } } })
  await cluster.stop(3)
  await cluster.settled()
  const shown = blocksOf('docs/troubleshooting.md').find(({ language }) => language === 'text')
  const { stdout } = await run(cluster)
  expect(stdout.replace(/ in [\d.]+ m?s$/m, ' in 2.1 s')).toBe(shown?.text)
})

describe('a partition whose brokers are up', () => {
  const REPLICAS = { leaderId: 1, replicaNodes: [1, 2, 3] }

  it.each<[string, PartitionChange, number[] | undefined, number]>([
    ['C7-under-replicated', { isrNodes: [1, 2] }, [3], 0],
    ['C2-below-min-isr', { isrNodes: [1] }, [2, 3], 3],
    ['C1-no-leader', { leaderId: -1, isrNodes: [] }, undefined, 3],
    ['C3-log-dir-offline', { isrNodes: [1, 2], offlineReplicas: [3] }, [3], 3],
  ])('gives %s', async (code, change, brokers, exitStatus) => {
    const cluster = await threeBrokers()
    rewritePartitions(() => ({ ...REPLICAS, ...change }))
    const found = await verdict(cluster)
    expect(found).toMatchObject({ exitStatus, findings: [{ code, partitions: ['orders-0'] }] })
    expect(found.findings[0]?.brokers).toEqual(brokers)
  })

  it('may have fewer replicas than min.insync.replicas, except before Kafka 3.7', async () => {
    const cluster = await threeBrokers(4)
    expect(await verdict(cluster)).toMatchObject({ exitStatus: 0, findings: [] })
    rewrite(DESCRIBE_CLUSTER, () => {
      throw refusal('UNSUPPORTED_VERSION', 'the broker is too old')
    })
    expect((await verdict(cluster)).findings).toMatchObject([{ code: 'C2-below-min-isr' }])
  })

  it('is asked about again, so that an election is not reported', async () => {
    const cluster = await threeBrokers()
    // The reassignments are listed once in each look at the partitions, after the metadata.
    let looks = 0

    for (const { id } of cluster.brokers)
      cluster.broker(id).intercept('ListPartitionReassignments', () => void looks++)
    rewritePartitions(() => (looks === 0 ? { isrNodes: [] } : {}))
    expect(await verdict(cluster)).toMatchObject({ exitStatus: 0, findings: [] })
    expect(looks).toBe(2)
  })

  it('is not under-replicated while a reassignment fills a replica', async () => {
    const cluster = await threeBrokers()
    const partitions = [{ partitionIndex: 0, addingReplicas: [3] }]
    rewrite<object>(LIST_REASSIGNMENTS, () => ({
      errorCode: 0,
      topics: [{ name: 'orders', partitions }],
    }))
    rewritePartitions(() => ({ ...REPLICAS, isrNodes: [1, 2] }))
    expect(await verdict(cluster, '--fail-on', 'warning')).toMatchObject({
      exitStatus: 0,
      findings: [{ code: 'C9-reassignment', partitions: ['orders-0'] }],
    })
  })
})

it.each([
  ['C4-log-dir-full', { totalBytes: 1n << 30n, usableBytes: 4096n }],
  ['C3-log-dir-offline', { errorCode: 56 }],
])('gives %s with the path', async (code, change) => {
  const broker = await oneBroker()
  rewriteLogDirs(change)
  expect(await verdict(broker)).toMatchObject({
    exitStatus: 3,
    findings: [{ code, message: expect.stringContaining('/data') as string }],
  })
})

it('reports a hanging transaction once, and no live one', async () => {
  const broker = await oneBroker(UNVERIFIED)
  const client = await connected(broker)
  const live = await SteppedProducer.init(client, 'live')
  await live.add('orders')
  await live.write('orders')
  expect(await verdict(broker)).toMatchObject({ exitStatus: 0, findings: [] })
  const forgotten = new SteppedProducer(client, 'forgotten', 7000)
  await forgotten.write('orders')
  await forgotten.write('refunds')
  expect(await verdict(broker)).toMatchObject({
    exitStatus: 3,
    findings: [
      {
        code: 'C5-hanging-transaction',
        file: 'producer 7000',
        partitions: ['orders-0', 'refunds-0'],
        hint: `"kafkats transactions --bootstrap-server ${broker.bootstrapServers.join()} --abort-hanging --execute" aborts it`,
      },
    ],
  })
})

it('reports a group below the log start, unless it has no members and nothing to read', async () => {
  const broker = await oneBroker()
  const client = await connected(broker)
  await broker.seed('orders', [{ value: 'a' }, { value: 'b' }, { value: 'c' }, { value: 'd' }])
  await withCluster({ bootstrap: broker.bootstrapServers.join() }, (cluster) =>
    commitGroupOffsets(cluster, 'billing', [{ topic: 'orders', partition: 0, offset: 1n }]),
  )
  const findingsFrom = async (offset: number) => {
    const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, offset }] }]
    await callJson(client, 'DeleteRecords', 1, { topics, timeoutMs: 1000 })
    return (await verdict(broker)).findings
  }
  expect(await findingsFrom(1)).toEqual([])
  expect(await findingsFrom(3)).toMatchObject([
    {
      code: 'C8-group-lost-records',
      file: 'group billing',
      message: '2 offsets of orders-0 were deleted before the group had read that far',
    },
  ])
  expect(await verdict(broker, '--topic', 'refunds')).toMatchObject({ groups: 0, findings: [] })
  expect(await findingsFrom(4)).toEqual([])
})

it('says that the groups of a topic are not checked if they have no coordinator', async () => {
  const broker = await oneBroker()
  await withCluster({ bootstrap: broker.bootstrapServers.join() }, (cluster) =>
    commitGroupOffsets(cluster, 'billing', [{ topic: 'orders', partition: 0, offset: 0n }]),
  )
  rewritePartitions((topic) => (topic === '__consumer_offsets' ? { leaderId: -1 } : {}))
  expect((await verdict(broker)).findings).toMatchObject([{ code: 'C1-no-leader' }])
  const { findings } = await verdict(broker, '--topic', 'orders')
  expect(findings).toMatchObject([{ code: 'C11-not-checked' }])
})

it('does not take a log for tiered if retention moves its start during --deep', async () => {
  const broker = await oneBroker()
  const client = await connected(broker)
  await broker.seed(
    'orders',
    Array.from({ length: 20 }, () => ({ value: 'a' })),
  )
  let offset = 0
  broker.intercept('ListOffsets', async () => {
    const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, offset: ++offset }] }]
    await callJson(client, 'DeleteRecords', 1, { topics, timeoutMs: 1000 })
  })
  expect(await verdict(broker, '--deep')).toMatchObject({ deep: { tieredPartitions: 0 } })
})

describe('what the user may not ask', () => {
  const SECURED = {
    'authorizer.class.name': STANDARD_AUTHORIZER,
    'allow.everyone.if.no.acl.found': 'true',
  }

  it('is named once with status 1, and --topic narrows the question', async () => {
    const broker = await oneBroker(SECURED)
    await createAcls(await connected(broker), 'ANONYMOUS', [
      ['deny', 'all', 'cluster', 'kafka-cluster'],
    ])
    const { exitStatus, findings } = await verdict(broker)
    expect(exitStatus).toBe(1)
    expect(findings).toMatchObject([{ code: 'C11-not-checked' }])
    expect(findings[0]?.message).toMatch(/the reassignments.*the log directories/)
    expect((await run(broker)).stdout).toMatch(/\nNot fully checked \(1 error\)\n$/)
    expect(await verdict(broker, '--topic', 'orders')).toMatchObject({
      exitStatus: 0,
      findings: [],
      stderr: expect.stringMatching(/^Note: not checked: [^N]+$/) as string,
    })
  })

  it('includes the topics that the metadata hides', async () => {
    const broker = await oneBroker(SECURED)
    await createAcls(await connected(broker), 'ANONYMOUS', [['deny', 'all', 'topic', 'refunds']])
    expect(await verdict(broker)).toMatchObject({
      exitStatus: 1,
      findings: [{ message: expect.stringContaining('refunds') as string }],
    })
  })
})

it("gives Kafka's tools in the hints the login, under each tool's name for it", async () => {
  const cluster = await threeBrokers()
  const file = join(temporaryDir(), 'client.properties')
  writeFileSync(file, 'security.protocol=PLAINTEXT\n')
  rewritePartitions(() => ({ leaderId: 2, replicaNodes: [1, 2, 3] }))
  const hintsOf = async (): Promise<string> =>
    (await verdict(cluster, '--command-config', file)).findings.map(({ hint }) => hint).join()
  expect(await hintsOf()).toContain(` --admin.config ${shellQuoted(file)} --election-type`)
  rewrite<object>(LIST_REASSIGNMENTS, () => ({
    errorCode: 0,
    topics: [{ name: 'orders', partitions: [{ partitionIndex: 0, addingReplicas: [3] }] }],
  }))
  rewrite<object>(DESCRIBE_CLUSTER, () => ({ brokers: [{ brokerId: 9, isFenced: true }] }))
  const hints = await hintsOf()
  expect(hints).toContain(` --command-config ${shellQuoted(file)} --list`)
  expect(hints).toContain(` --config ${shellQuoted(file)} --id 9`)
})
