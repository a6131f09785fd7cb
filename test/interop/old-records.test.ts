import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import kafkajs from 'kafkajs'
import { expect, onTestFinished, test } from 'vitest'
import { withCluster } from '../../src/kafka/client/cluster.ts'
import Append from '../../src/commands/append.ts'
import Import from '../../src/commands/import.ts'
import { ALTER_CLIENT_QUOTAS_REQUEST } from '../../src/kafka/protocol/messages/alter-client-quotas-request.ts'
import { ALTER_CLIENT_QUOTAS_RESPONSE } from '../../src/kafka/protocol/messages/alter-client-quotas-response.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { KafkaBroker } from '../support/kafka/broker.ts'
import { type CommandRun, runCommand } from '../support/run-command.ts'

const DAY_MS = 86_400_000
const { AclResourceTypes, AclOperationTypes, AclPermissionTypes, ResourcePatternTypes } = kafkajs

function saved(text: string): string {
  const file = join(temporaryDir(), 'file')
  writeFileSync(file, text)
  return file
}

function rowsOf(ageInDays: number): string {
  const timestamp = Date.now() - ageInDays * DAY_MS
  const lineOf = (_: unknown, at: number): string =>
    `${JSON.stringify({ key: `k${at}`, value: 'v'.repeat(100), timestamp })}\n`
  return Array.from({ length: 100 }, lineOf).join('')
}

test("a user with a producer's ACLs and a quota loses no record in Kafka", async () => {
  const broker = await KafkaBroker.format(temporaryDir(), {
    settings: [
      'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'allow.everyone.if.no.acl.found=true',
      'log.retention.hours=24',
      'log.retention.check.interval.ms=300',
      'log.initial.task.delay.ms=0',
      'quota.window.num=2',
    ],
  })
  onTestFinished(() => broker.kill())
  await broker.start()
  const { bootstrap } = broker
  const admin = new kafkajs.Kafka({ brokers: [bootstrap], logLevel: 0 }).admin()
  onTestFinished(() => admin.disconnect())
  const topics = [
    { topic: 'empty' },
    { topic: 'live', configEntries: [{ name: 'segment.ms', value: '1' }] },
    { topic: 'table', configEntries: [{ name: 'cleanup.policy', value: 'compact' }] },
  ]
  await admin.createTopics({ topics, waitForLeaders: false })
  const acl = (['WRITE', 'DESCRIBE', 'CREATE'] as const).map((name) => ({
    ...{ resourceType: AclResourceTypes.TOPIC, resourceName: '*', host: '*' },
    ...{ principal: 'User:ANONYMOUS', operation: AclOperationTypes[name] },
    resourcePatternType: ResourcePatternTypes.LITERAL,
    permissionType: AclPermissionTypes.ALLOW,
  }))
  await admin.createAcls({ acl })
  const to = (topic: string): string[] => [`--bootstrap-server=${bootstrap}`, `--topic=${topic}`]
  const load = (topic: string, days: number, ...flags: string[]): Promise<CommandRun> =>
    runCommand(Import, [saved(rowsOf(days)), ...to(topic), ...flags])
  const countOf = async (topic: string): Promise<number> =>
    (await admin.fetchTopicOffsets(topic)).reduce((sum, it) => sum + +it.high - +it.low, 0)
  await expect
    .poll(
      () =>
        admin
          .describeConfigs({ includeSynonyms: false, resources: [{ type: 2, name: 'live' }] })
          .catch(String),
      { timeout: 30_000 },
    )
    .toMatch(/authoriz/i)

  const runs = [
    await load('new', 90),
    await load('new', 90),
    await load('days', 3),
    await runCommand(Import, to('piped'), { stdin: rowsOf(90) }),
    await load('live', 0),
    await load('live', 90),
    await load('empty', 3),
    await load('empty', 90, '--config=retention.ms=-1'),
    await load('empty', 90, '--new-timestamps'),
  ]
  expect(runs.map(({ exitStatus }) => exitStatus)).toEqual([0, 0, 0, 0, 0, 0, 2, 1, 0])
  // Two records that expire one after the other show that a whole check of retention has run.
  for (let round = 0; round < 2; round++) {
    const run = await runCommand(Append, [...to('expiring'), '--value=x', '--timestamp=2020-01-01'])
    expect(run.exitStatus).toBe(0)
    await expect.poll(() => countOf('expiring'), { timeout: 60_000 }).toBe(0)
  }
  const counts = await Promise.all(['new', 'days', 'piped', 'live', 'empty'].map(countOf))
  expect(counts).toEqual([200, 100, 100, 200, 100])

  const refused = await runCommand(Append, [...to('table'), '-K:'], { stdin: 'a:1\nb\nc:3\n' })
  expect(refused.stderr).toContain('line 2: ')

  const exchange = {
    request: ALTER_CLIENT_QUOTAS_REQUEST,
    response: ALTER_CLIENT_QUOTAS_RESPONSE,
    lastVersion: 1,
  }
  const entity = [{ entityType: 'client-id', entityName: 'loader' }]
  const ops = [{ key: 'producer_byte_rate', value: 60_000, remove: false }]
  await withCluster({ bootstrap }, (cluster) =>
    cluster.sendToAny(exchange, { entries: [{ entity, ops }], validateOnly: false }),
  )
  const config = saved('client.id=loader\nenable.idempotence=false\nrequest.timeout.ms=4000\n')
  const lines = saved(`${'x'.repeat(99)}\n`.repeat(6000))
  const slow = await runCommand(Append, [lines, ...to('slow'), `--command-config=${config}`])
  expect([slow.exitStatus, await countOf('slow')]).toEqual([0, 6000])
  expect(slow.stderr).toContain('a quota of')
})
