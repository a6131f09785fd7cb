import { type Admin, Kafka, logLevel, type Producer } from 'kafkajs'
import { beforeAll, expect, test } from 'vitest'
import { setupOf } from '../../../src/server/cluster-broker/options.ts'
import type { InterNodeCredentials } from '../../../src/kafka/client/credentials.ts'
import type { ClusterBrokerOptions } from '../../../src/server/cluster-broker/options.ts'
import { startClusterBroker } from '../../../src/server/cluster-broker/start.ts'
import type { Broker } from '../../../src/server/broker.ts'
import { SCRAM_TYPES, scramVerifier } from '../../../src/server/security/scram.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { MiniController } from '../../support/kafka/mini-controller.ts'
import { type Certificate, makeCertificate } from '../../support/server/certificate.ts'

const MECHANISM = 'SCRAM-SHA-512'
const [TOPIC, CLUSTER, LITERAL, ALLOW] = [2, 4, 3, 3]
const [ALL, WRITE, CLUSTER_ACTION] = [2, 4, 9]

let certificate: Certificate
beforeAll(() => {
  certificate = makeCertificate(temporaryDir())
})

/** With the users `broker`, `ada` and `bob`, whose passwords are their names, and rights for the first two. */
async function controllerWithUsers(): Promise<MiniController> {
  const controller = await MiniController.start()
  controller.hasAuthorizer = true
  for (const name of ['broker', 'ada', 'bob']) {
    const verifier = await scramVerifier(MECHANISM, name)
    const value = { name, mechanism: SCRAM_TYPES[MECHANISM], ...verifier }
    controller.write({ type: 'UserScramCredentialRecord', value })
  }
  for (const [i, [principal, resourceType, resourceName, operation]] of [
    ['User:broker', CLUSTER, 'kafka-cluster', CLUSTER_ACTION] as const,
    ['User:ada', TOPIC, 'orders', WRITE] as const,
    ['User:ada', CLUSTER, 'kafka-cluster', ALL] as const,
  ].entries()) {
    const resource = { resourceType, resourceName, patternType: LITERAL }
    const rest = { id: String(i).repeat(22), host: '*', permissionType: ALLOW }
    const value = { principal, operation, ...resource, ...rest }
    controller.write({ type: 'AccessControlEntryRecord', value })
  }
  return controller
}

async function started(
  controller: MiniController,
  nodeId: number,
  options: Partial<ClusterBrokerOptions>,
): Promise<Broker> {
  const broker = await startClusterBroker({
    ...{ dir: temporaryDir(), port: 0, nodeId, controllers: [controller.address] },
    brokerConfig: { 'broker.heartbeat.interval.ms': '50' },
    controllerCredentials: {},
    ...options,
  })
  atEndOfTest(() => broker.close())
  return broker
}

async function clientOf(
  broker: { readonly address: { readonly port: number } },
  user: string,
  options: { readonly hasTls?: boolean; readonly mechanism?: 'plain' | 'scram-sha-512' } = {},
): Promise<{ admin: Admin; producer: Producer }> {
  const { hasTls = false, mechanism = 'scram-sha-512' } = options
  const kafka = new Kafka({
    brokers: [`127.0.0.1:${broker.address.port}`],
    logLevel: logLevel.NOTHING,
    retry: { retries: 2 },
    sasl: { mechanism, username: user, password: user } as never,
    ...(hasTls && { ssl: { ca: [certificate.cert] } }),
  })
  const [admin, producer] = [kafka.admin(), kafka.producer()]
  atEndOfTest(() => Promise.all([admin.disconnect(), producer.disconnect()]).then(() => undefined))
  await Promise.all([admin.connect(), producer.connect()])
  return { admin, producer }
}

test.each([
  ['SASL_SSL', true],
  ['SASL_PLAINTEXT', false],
])(
  'brokers log in to each other with %s, and users have their rights',
  async (protocol, hasTls) => {
    const controller = await controllerWithUsers()
    const sasl = { mechanism: MECHANISM, user: 'broker', password: 'broker' } as const
    const credentials: InterNodeCredentials = { sasl, tlsCa: hasTls ? certificate.cert : undefined }
    const options = { credentials, tls: hasTls ? certificate : undefined }
    const leader = await started(controller, 2, options)
    const follower = await started(controller, 3, options)
    controller.createTopic('orders', [2, 3])
    const { producer } = await clientOf(leader, 'ada', { hasTls })
    await producer.send({ topic: 'orders', acks: -1, messages: [{ value: 'a' }] })
    expect(follower.logs.logs.get('orders-0')?.log.logEndOffset).toBe(1n)
    const other = await clientOf(leader, 'bob', { hasTls })
    const refused = other.producer.send({ topic: 'orders', acks: -1, messages: [{ value: 'b' }] })
    await expect(refused).rejects.toThrow('Topic authorization failed')
    await expect(clientOf(leader, 'eve', { hasTls })).rejects.toThrow(/SASL/)
    const securityProtocol = hasTls ? 3 : 2
    const listeners = controller.registrations.map((each) => each.listeners)
    const listener = { name: protocol, securityProtocol }
    expect(listeners).toMatchObject([[listener], [listener]])
  },
)

test('brokers that log in with PLAIN know each other, and who is in the file', async () => {
  const controller = await controllerWithUsers()
  const sasl = { mechanism: 'PLAIN', user: 'broker', password: 'secret' } as const
  const users = [{ name: 'ada', password: 'ada' }]
  const options = { credentials: { sasl }, sasl: { users }, listenerName: 'INSIDE' }
  const leader = await started(controller, 2, options)
  const follower = await started(controller, 3, options)
  controller.createTopic('orders', [2, 3])
  const { producer } = await clientOf(leader, 'ada', { mechanism: 'plain' })
  await producer.send({ topic: 'orders', acks: -1, messages: [{ value: 'a' }] })
  expect(follower.logs.logs.get('orders-0')?.log.logEndOffset).toBe(1n)
  expect(controller.registrations[0]?.listeners).toMatchObject([{ name: 'INSIDE' }])
})

test('clients of a further listener meet the other brokers at the same one', async () => {
  const controller = await controllerWithUsers()
  const outside = { name: 'OUTSIDE', host: '127.0.0.1', port: 0, sasl: { users: [] } }
  const brokerConfig = { 'super.users': 'User:ANONYMOUS', 'broker.heartbeat.interval.ms': '50' }
  const options = { clientListeners: [outside], brokerConfig }
  const brokers = [await started(controller, 2, options), await started(controller, 3, options)]
  controller.createTopic('orders', [3, 2])
  const listeners = controller.registrations.map((each) => each.listeners)
  expect(listeners.map((each) => each.map(({ name }) => name))).toEqual([
    ['PLAINTEXT', 'OUTSIDE'],
    ['PLAINTEXT', 'OUTSIDE'],
  ])
  const ports = listeners.map((each) => each[1]?.port ?? 0)
  const { admin, producer } = await clientOf({ address: { port: ports[0] ?? 0 } }, 'ada')
  const cluster = await admin.describeCluster()
  expect(cluster.brokers.map(({ port }) => port)).toEqual(ports)
  await producer.send({ topic: 'orders', acks: -1, messages: [{ value: 'a' }] })
  for (const { logs } of brokers) expect(logs.logs.get('orders-0')?.log.logEndOffset).toBe(1n)
})

test('a further listener can be open to everybody, if that is intended', async () => {
  const controller = await MiniController.start()
  const open = { name: 'OPEN', host: '0.0.0.0', port: 0, advertised: { host: 'a', port: 1 } }
  const refused = started(controller, 2, { clientListeners: [open] })
  await expect(refused).rejects.toThrow(
    'other machines could reach 0.0.0.0 of the listener OPEN without authentication',
  )
  const options = { dir: 'unused', nodeId: 2, controllers: [], clientListeners: [open] }
  expect(setupOf({ ...options, allowAnonymous: true }).listeners).toMatchObject([
    {},
    { name: 'OPEN' },
  ])
})

test('refuses to start with half of what a protocol needs', async () => {
  const controller = await MiniController.start()
  const { cert: tlsCa } = certificate
  const refusals: [Partial<ClusterBrokerOptions>, string][] = [
    [{ tls: certificate }, 'the connections to the other brokers need TLS, too'],
    [{ credentials: { tlsCa } }, 'this one has no certificate'],
    [{ sasl: { users: [] } }, 'this broker must also authenticate to the other brokers'],
  ]
  for (const [options, message] of refusals) {
    await expect(started(controller, 2, options)).rejects.toThrow(message)
  }
})
