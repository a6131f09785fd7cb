/** What a cluster does not tell is unknown, and never taken for absent. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import kafkajs from 'kafkajs'
import { expect, onTestFinished, test, vi } from 'vitest'
import { readCatalog } from '../../../src/kafka/client/catalog.ts'
import { metadataRequest, withCluster } from '../../../src/kafka/client/cluster.ts'
import { DESCRIBE_CONFIGS, METADATA } from '../../../src/kafka/client/exchanges.ts'
import { NodeConnection } from '../../../src/kafka/client/node-connection.ts'
import { refusal } from '../../../src/kafka/client/refusal.ts'
import { readGroupCommits } from '../../../src/kafka/client/group-offsets.ts'
import Groups from '../../../src/commands/groups.ts'
import Metadata from '../../../src/commands/metadata.ts'
import Offsets from '../../../src/commands/offsets.ts'
import Topics from '../../../src/commands/topics.ts'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import { type Broker, failNext, type Intervention } from '../../../src/server/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { adminOf, numbered, put } from '../../support/follower.ts'
import { newTarget } from '../../support/restore.ts'
import { runCommand } from '../../support/run-command.ts'

/** The topic `t` has ten records, and the group `g` stands at 4. */
async function running() {
  const cluster = await newTarget({
    topics: { t: { config: { 'retention.ms': '-1' } } },
    brokerConfig: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'allow.everyone.if.no.acl.found': 'true',
    },
  })
  await put(cluster.bootstrap, numbered(10))
  await cluster.commit('g', 4n)
  return cluster
}

/** Gives the group `g` and the cluster itself to another user. */
async function hide(bootstrap: string): Promise<void> {
  const { AclResourceTypes, AclOperationTypes, AclPermissionTypes, ResourcePatternTypes } = kafkajs
  const acl = [
    { resourceType: AclResourceTypes.GROUP, resourceName: 'g' },
    { resourceType: AclResourceTypes.CLUSTER, resourceName: 'kafka-cluster' },
  ].map((resource) => ({
    ...{ ...resource, principal: 'User:other', host: '*', operation: AclOperationTypes.ALL },
    resourcePatternType: ResourcePatternTypes.LITERAL,
    permissionType: AclPermissionTypes.ALLOW,
  }))
  await (await adminOf(bootstrap)).createAcls({ acl })
}

test.each([
  ['ListGroups', 'COORDINATOR_LOAD_IN_PROGRESS'],
  ['OffsetFetch', 'NOT_COORDINATOR'],
] as const)('%s is repeated after %s, and a lasting failure is returned', async (api, error) => {
  const { broker, bootstrap } = await running()
  broker.intercept(api, failNext(2, error))
  const failed = await withCluster({ bootstrap, retryTimeoutMs: 0 }, readGroupCommits)
  expect([...failed.listingFailures, ...failed.unknown.values()]).toMatchObject([
    { kafkaError: error },
  ])
  expect(await withCluster({ bootstrap }, readGroupCommits)).toMatchObject({
    commits: [{ group: 'g', offset: 4n }],
    unknown: new Map(),
    listingFailures: [],
  })
})

test('a group that ACLs hide is not a missing group', async () => {
  const { bootstrap, flags } = await running()
  await hide(bootstrap)
  const save = '--topic t --reset-offsets --to-current --export'
  for (const [words, stdout] of [
    ['--group g', ''],
    [`--group g ${save}`, ''],
    [`--group g --group new ${save}`, 'new,t,0,10\n'],
  ] as const) {
    const run = await runCommand(Groups, [...flags, ...words.split(' ')])
    expect(run).toMatchObject({ exitStatus: 1, stdout })
    expect(run.stderr).toContain('GROUP_AUTHORIZATION_FAILED')
  }
  const { unknown } = await withCluster({ bootstrap }, (cluster) =>
    readGroupCommits(cluster, { expected: ['g', 'deleted'] }),
  )
  expect([...unknown.keys()]).toEqual(['g'])
})

test('metadata says what the cluster does not describe', async () => {
  const { bootstrap, flags } = await running()
  expect((await runCommand(Metadata, flags)).stderr).toBe('')
  await hide(bootstrap)
  expect((await runCommand(Metadata, flags)).stderr).toContain('describe its reassignments')
})

test.each([
  ['topics', 'DescribeConfigs', 1],
  // This request asks for the largest timestamp, which old brokers do not know.
  ['topics', 'ListOffsets', 5],
  ['offsets', 'Metadata', 3],
] as const)('%s repeats %s number %i after a time-out', async (name, api, nth) => {
  const { broker, flags } = await running()
  const run = () => runCommand(name === 'topics' ? Topics : Offsets, [...flags, '--json'])
  const { stdout } = await run()
  let count = 0
  broker.intercept(api, () => (++count === nth ? { error: 'REQUEST_TIMED_OUT' } : 'pass'))
  expect(await run()).toMatchObject({ stdout, exitStatus: 0 })
  expect(count).toBeGreaterThan(nth)
})

function withoutDescribeConfigs(): void {
  const send = Reflect.get(NodeConnection.prototype, 'send')
  const spy = vi.spyOn(NodeConnection.prototype, 'send')
  spy.mockImplementation(function (this: NodeConnection, ...request) {
    if ((request[0] as unknown) !== DESCRIBE_CONFIGS) return send.apply(this, request)
    return Promise.reject(refusal('UNSUPPORTED_VERSION', 'it does not serve them'))
  })
  onTestFinished(() => spy.mockRestore())
}

const answering = (intervention: Intervention) => (broker: Broker) =>
  broker.intercept('DescribeConfigs', () => intervention)

test.each<[string, (broker: Broker) => unknown, RegExp]>([
  ['does not serve them', withoutDescribeConfigs, /configs: it does not serve them/],
  ['closes the connection', answering('close'), /configs: .*closed/s],
  ['hides them', answering({ error: 'TOPIC_AUTHORIZATION_FAILED' }), /^$/],
  ['keeps timing out', answering({ error: 'REQUEST_TIMED_OUT' }), /^$/],
])('topics does without configs if the cluster %s', { timeout: 30_000 }, async (_, harm, note) => {
  const { broker, flags } = await running()
  const [row] = JSON.parse((await runCommand(Topics, [...flags, '--json'])).stdout) as object[]
  harm(broker)
  const { stdout, stderr, exitStatus } = await runCommand(Topics, [...flags, '--json'])
  expect([exitStatus, JSON.parse(stdout)]).toEqual([0, [{ ...row, settings: null }]])
  expect(stderr).toMatch(note)
  const text = await runCommand(Topics, [...flags, '--retry-timeout', '0'])
  expect(text.stdout).toContain('The configs are not known')
})

test('a failed response to Metadata is no empty catalog', async () => {
  await withCluster(await running(), async (cluster) => {
    const whole = await cluster.sendToAny(METADATA, metadataRequest(null))
    const errorCode = ERROR_CODES.LEADER_NOT_AVAILABLE
    const topics = whole.topics.map((topic) => ({ ...topic, errorCode, partitions: [] }))
    for (const failure of [{ brokers: [], topics: [] }, { topics }]) {
      vi.spyOn(cluster, 'sendToAny').mockResolvedValueOnce({ ...whole, ...failure })
      await expect(readCatalog(cluster)).rejects.toThrow('does not describe')
    }
  })
})

test('requests carry the client.id of the file', async () => {
  const [{ broker, flags }, file] = [await running(), join(temporaryDir(), 'client.properties')]
  writeFileSync(file, 'client.id=nightly\n')
  const ids = new Set<string | null>()
  for (const api of ['ApiVersions', 'Fetch'] as const)
    broker.intercept(api, ({ clientId }) => void ids.add(clientId))
  await runCommand(Topics, [...flags, '--command-config', file])
  expect([...ids]).toEqual(['nightly'])
})
