import kafkajs from 'kafkajs'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import Import from '../../src/commands/import.ts'
import { mirror } from '../../src/mirror/mirror.ts'
import { REPLACED_TOPICS_DIR } from '../../src/storage/index.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { KafkaBroker } from '../support/kafka/broker.ts'
import { KafkaOracle } from '../support/kafka/oracle.ts'
import { type CommandRun, runCommand } from '../support/run-command.ts'

const WAIT = { timeout: 60_000, interval: 200 }
let source: KafkaBroker
let admin: kafkajs.Admin

beforeAll(async () => {
  const settings = [
    'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found=true',
  ]
  source = await KafkaBroker.format(temporaryDir(), { settings })
  await source.start()
  const options = { logLevel: kafkajs.logLevel.NOTHING, connectionTimeout: WAIT.timeout }
  admin = new kafkajs.Kafka({ brokers: [source.bootstrap], ...options }).admin()
  await admin.connect()
}, 300_000)

afterAll(async () => {
  await admin.disconnect()
  await source.kill()
})

/** Imports one batch of three records. */
function send(topic: string, config = 'retention.ms=-1'): Promise<CommandRun> {
  const argv = ['--bootstrap-server', source.bootstrap, '--topic', topic, '--config', config]
  return runCommand(Import, argv, { stdin: '{"value":"a"}\n'.repeat(3) })
}

test('Kafka serves a mirror with a gap, and leaves its replaced topics alone', async () => {
  const logDir = temporaryDir()
  const copy = (): Promise<unknown> =>
    mirror({ bootstrap: source.bootstrap }, logDir, { once: true, keepMs: Infinity })
  for (const topic of ['orders', 'users']) await send(topic)
  const producer = new kafkajs.Kafka({ brokers: [source.bootstrap], logLevel: 0 }).producer({
    transactionalId: 'open',
  })
  onTestFinished(() => producer.disconnect())
  await producer.connect()
  const transaction = await producer.transaction()
  await transaction.send({ topic: 'orders', messages: [{ value: 'its marker is missed' }] })
  await copy()
  await transaction.commit()
  await expect.poll(() => admin.fetchTopicOffsets('orders'), WAIT).toMatchObject([{ high: '5' }])
  await admin.deleteTopics({ topics: ['users'] })
  await expect.poll(() => admin.listTopics(), WAIT).not.toContain('users')
  for (const topic of ['orders', 'orders', 'users']) await send(topic)
  await admin.fetchTopicOffsets('orders')
  await admin.deleteTopicRecords({ topic: 'orders', partitions: [{ partition: 0, offset: '9' }] })
  await expect(copy()).rejects.toThrow('offsets 4 to 8 of orders-0 before they were copied')

  const replaced = (): unknown =>
    readdirSync(join(logDir, REPLACED_TOPICS_DIR, 'users'), { recursive: true })
  const before = replaced()
  const kafka = await KafkaBroker.over(temporaryDir(), logDir, '4.4.0')
  onTestFinished(() => kafka.kill())
  await kafka.start()
  const clients = await KafkaOracle.start('KafkaClients')
  onTestFinished(() => clients.close())
  const question = { cmd: 'consume', topic: 'orders', isolation: 'read_committed' }
  const { records } = await clients.ask({ ...question, bootstrap: kafka.bootstrap })
  expect((records as { offset: unknown }[]).map(({ offset }) => Number(offset))).toEqual([
    0, 1, 2, 9, 10,
  ])
  expect(replaced()).toEqual(before)
}, 400_000)

test('import sets --config, and fails if the user may only write', async () => {
  expect(await send('prices')).toMatchObject({ exitStatus: 0, stderr: '' })
  expect((await send('prices', 'min.cleanable.dirty.ratio=.10')).stderr).toContain('it was 0.5')
  expect((await send('prices', 'retention.ms=soon')).exitStatus).toBe(1)
  const entry = {
    resourceType: kafkajs.AclResourceTypes.TOPIC,
    resourceName: 'prices',
    resourcePatternType: kafkajs.ResourcePatternTypes.LITERAL,
    principal: 'User:ANONYMOUS',
    host: '*',
    operation: kafkajs.AclOperationTypes.WRITE,
    permissionType: kafkajs.AclPermissionTypes.ALLOW,
  }
  await admin.createAcls({ acl: [entry] })
  await expect.poll(async () => (await send('prices')).exitStatus, WAIT).toBe(1)
  const argv = ['--bootstrap-server', source.bootstrap, '--topic', 'prices']
  expect((await runCommand(Import, argv, { stdin: '{"value":"a"}\n' })).exitStatus).toBe(0)
}, 200_000)

test('a mirror tells a topic that was deleted with its ACLs from a hidden one', async () => {
  const logDir = temporaryDir()
  const topics = ['retired', 'hidden']
  const copy = (): Promise<unknown> =>
    mirror({ bootstrap: source.bootstrap }, logDir, { once: true, keepMs: 0, topics })
  for (const topic of topics) await send(topic)
  await copy()
  // An ACL of another user has the effect that a missing one has without allow.everyone.if.no.acl.found.
  const hide = async (topic: string): Promise<void> => {
    const entry = {
      ...{ resourceType: kafkajs.AclResourceTypes.TOPIC, resourceName: topic },
      ...{ principal: 'User:other', host: '*', operation: kafkajs.AclOperationTypes.READ },
      resourcePatternType: kafkajs.ResourcePatternTypes.LITERAL,
      permissionType: kafkajs.AclPermissionTypes.ALLOW,
    }
    await admin.createAcls({ acl: [entry] })
    await expect
      .poll(() => admin.fetchTopicMetadata({ topics: [topic] }).then(String, String), WAIT)
      .toContain('Not authorized')
  }
  await admin.deleteTopics({ topics: ['retired'] })
  await hide('retired')
  await copy()
  await hide('hidden')
  await expect(copy()).rejects.toThrow('the mirror no longer copies hidden:')
}, 200_000)
