import {
  AclOperationTypes,
  AclPermissionTypes,
  AclResourceTypes,
  type Admin,
  Kafka,
  logLevel,
} from 'kafkajs'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { logDifference } from '../support/dirs/log-difference.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { KafkaCluster } from '../support/kafka/cluster.ts'
import { Member } from '../support/kafka/member.ts'
import { KafkaOracle } from '../support/kafka/oracle.ts'
import { callJson, type Json, type JsonObject } from '../support/protocol/json-requests.ts'
import { type Certificate, makeCertificate } from '../support/server/certificate.ts'
import { DENIED_REQUESTS } from '../support/server/denied-requests.ts'
import { RawClient } from '../support/server/raw-client.ts'

/**
 * A broker of kafkats beside one of Kafka, with SASL_SSL between all nodes and access control. The password of each user is its name;
 * `ada` has rights, `bob` has none, and `eve`, whom only the brokers' own files know, neither.
 */
const [KAFKA, KAFKATS] = [1, 2]
const LOGIN = 'org.apache.kafka.common.security'
const PLAIN = `${LOGIN}.plain.PlainLoginModule required`
const SCRAM = `${LOGIN}.scram.ScramLoginModule required`
const SUPER_USERS = 'super.users=User:broker;User:admin'

let certificate: Certificate
let cluster: KafkaCluster
let clients: KafkaOracle
let member: Member

function serverSettings(store: string, { certFile }: Certificate): readonly string[] {
  return [
    'listener.security.protocol.map=CONTROLLER:SASL_SSL,INSIDE:SASL_SSL',
    'inter.broker.listener.name=INSIDE',
    ...['ssl.keystore.type=PEM', `ssl.keystore.location=${store}`],
    ...['ssl.truststore.type=PEM', `ssl.truststore.location=${certFile}`],
    'sasl.mechanism.controller.protocol=PLAIN',
    'listener.name.controller.sasl.enabled.mechanisms=PLAIN',
    `listener.name.controller.plain.sasl.jaas.config=${PLAIN} username="broker" password="broker" user_broker="broker";`,
    'sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512',
    'listener.name.inside.sasl.enabled.mechanisms=SCRAM-SHA-512,PLAIN',
    `listener.name.inside.scram-sha-512.sasl.jaas.config=${SCRAM} username="broker" password="broker";`,
    `listener.name.inside.plain.sasl.jaas.config=${PLAIN} user_eve="eve";`,
    'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    SUPER_USERS,
  ]
}

beforeAll(async () => {
  const dir = temporaryDir()
  certificate = makeCertificate(dir)
  const [store, password, users] = ['store.pem', 'password', 'users'].map((name) =>
    join(dir, name),
  ) as [string, string, string]
  writeFileSync(store, Buffer.concat([certificate.key, certificate.cert]))
  writeFileSync(password, 'broker\n')
  writeFileSync(users, 'eve:eve\n')
  const settings = serverSettings(store, certificate)
  ;[cluster, clients] = await Promise.all([
    KafkaCluster.start(dir, {
      ...{ controllers: 1, brokers: 1, settings, listener: 'INSIDE' },
      users: ['broker', 'admin', 'ada', 'bob'],
    }),
    KafkaOracle.start('KafkaClients'),
  ])
  member = await Member.start(cluster, KAFKATS, join(dir, String(KAFKATS)), [
    ...['--tls-cert', certificate.certFile, '--tls-key', certificate.keyFile],
    ...['--tls-ca', certificate.certFile, '--sasl-users', users],
    ...['--sasl-user', 'broker', '--sasl-password-file', password],
    ...['--controller-mechanism', 'PLAIN', '--listener-name', 'INSIDE'],
    ...['--broker-config', SUPER_USERS],
  ])
  await prepare()
}, 300_000)

afterAll(async () => {
  await member.kill()
  await clients.close()
  await cluster.kill()
})

function adminOf({ address }: Member): Admin {
  return new Kafka({
    ...{ brokers: [address], logLevel: logLevel.NOTHING },
    ssl: { ca: [certificate.cert] },
    sasl: { mechanism: 'scram-sha-512', username: 'admin', password: 'admin' },
  }).admin()
}

/** Topics and rights, made through kafkats. */
async function prepare(): Promise<void> {
  const admin = adminOf(member)
  await admin.connect()
  const topics = [
    ['led', [KAFKATS, KAFKA]] as const,
    ['followed', [KAFKA, KAFKATS]] as const,
    ['orders', [KAFKATS, KAFKA]] as const,
  ].map(([topic, replicas]) => {
    return { topic, replicaAssignment: [{ partition: 0, replicas: [...replicas] }] }
  })
  await admin.createTopics({ topics, waitForLeaders: true })
  const acl = topics.slice(0, 2).flatMap(({ topic: resourceName }) =>
    [AclOperationTypes.READ, AclOperationTypes.WRITE].map((operation) => ({
      ...{ resourceType: AclResourceTypes.TOPIC, resourceName, resourcePatternType: 3 },
      ...{ principal: 'User:ada', host: '*', operation },
      permissionType: AclPermissionTypes.ALLOW,
    })),
  )
  await admin.createAcls({ acl })
  await admin.disconnect()
}

/** What Kafka's Java clients do as a user. */
function as(user: string, command: JsonObject): ReturnType<KafkaOracle['call']> {
  const client = {
    'security.protocol': 'SASL_SSL',
    'sasl.mechanism': 'SCRAM-SHA-512',
    'sasl.jaas.config': `${SCRAM} username="${user}" password="${user}";`,
    'ssl.truststore.type': 'PEM',
    'ssl.truststore.location': certificate.certFile,
  }
  return clients.call({ bootstrap: member.address, client, ...command } as never)
}

test.each(['led', 'followed'])(
  'a Java client has its rights on a partition that kafkats has %s',
  async (topic) => {
    const records = ['a', 'b'].map((text) => {
      return { key: null, value: Buffer.from(text).toString('base64') }
    })
    const send = { cmd: 'send', topic, records }
    const sent = await as('ada', { ...send, producer: `ada/${topic}` })
    expect(sent).toMatchObject({ ok: true, offsets: [0, 1] })
    const read = await as('ada', { cmd: 'consume', topic })
    expect(read).toMatchObject({ ok: true, records })
    const [mine, theirs] = [member.root, cluster.broker(KAFKA).root].map((logDir) =>
      join(logDir, `${topic}-0`),
    ) as [string, string]
    for (const end = Date.now() + 30_000; Date.now() < end; await sleep(200)) {
      if (logDifference(mine, theirs) === undefined) break
    }
    expect(logDifference(mine, theirs)).toBeUndefined()
    // The leader of one of the topics is Kafka: both refuse in the same words.
    expect(await as('bob', { ...send, producer: `bob/${topic}` })).toMatchObject({
      ...{ ok: false, message: expect.stringContaining(REFUSAL) as string },
    })
  },
  120_000,
)

const REFUSAL = 'Not authorized to access topics'

/** Who answers, and words that tell of the request's own object in Kafka. */
const OWN = ['controllerId', 'errorMessage', 'throttleTimeMs']

function withoutOwn(value: Json): Json {
  if (Array.isArray(value)) return (value as readonly Json[]).map(withoutOwn)
  if (typeof value !== 'object' || value === null) return value
  const fields = Object.entries(value as JsonObject).filter(([name]) => !OWN.includes(name))
  return Object.fromEntries(fields.map(([name, field]) => [name, withoutOwn(field)]))
}

test('who has no rights gets the answers of Kafka, whatever the request', async () => {
  const ports = [cluster.bootstrap, member.address].map((address) => Number(address.split(':')[1]))
  const [theirs, ours] = (await Promise.all(
    ports.map((port) => RawClient.login(port, certificate.cert, 'eve')),
  )) as [RawClient, RawClient]
  for (const { api, version, body } of DENIED_REQUESTS) {
    const expected = withoutOwn(await callJson(theirs, api, version, body))
    const answer = withoutOwn(await callJson(ours, api, version, body))
    expect.soft([api, version, answer]).toEqual([api, version, expected])
  }
  for (const client of [theirs, ours]) client.close()
}, 120_000)

test('the server.properties of the Kafka broker lets another one of kafkats in', async () => {
  const [id, dir] = [3, temporaryDir()]
  const logDir = join(dir, 'data')
  const other = await Member.startLike(cluster, KAFKA, { id, folder: dir, roots: [logDir] })
  try {
    const admin = adminOf(other)
    await admin.connect()
    const replicaAssignment = [{ partition: 0, replicas: [id, KAFKA] }]
    await admin.createTopics({ topics: [{ topic: 'configured', replicaAssignment }] })
    await admin.disconnect()
    const records = [{ key: null, value: 'YQ==' }]
    const send = { cmd: 'send', topic: 'configured', producer: 'admin', records }
    expect(await as('admin', send)).toMatchObject({ ok: true, offsets: [0] })
    const [mine, theirs] = [logDir, cluster.broker(KAFKA).root].map((each) =>
      join(each, 'configured-0'),
    ) as [string, string]
    const difference = (): string | undefined => logDifference(mine, theirs)
    await expect.poll(difference, { timeout: 30_000, interval: 200 }).toBeUndefined()
  } finally {
    await other.stop()
  }
}, 120_000)
