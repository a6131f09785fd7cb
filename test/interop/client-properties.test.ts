import { execFile, execFileSync } from 'node:child_process'
import { pbkdf2Sync } from 'node:crypto'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { Cluster, metadataRequest } from '../../src/kafka/client/cluster.ts'
import { METADATA } from '../../src/kafka/client/exchanges.ts'
import Append from '../../src/commands/append.ts'
import Export from '../../src/commands/export.ts'
import Groups from '../../src/commands/groups.ts'
import Metadata from '../../src/commands/metadata.ts'
import Mirror from '../../src/commands/mirror.ts'
import Offsets from '../../src/commands/offsets.ts'
import Read from '../../src/commands/read.ts'
import Topics from '../../src/commands/topics.ts'
import { ALTER_USER_SCRAM_CREDENTIALS_REQUEST } from '../../src/kafka/protocol/messages/alter-user-scram-credentials-request.ts'
import { ALTER_USER_SCRAM_CREDENTIALS_RESPONSE } from '../../src/kafka/protocol/messages/alter-user-scram-credentials-response.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { KafkaBroker } from '../support/kafka/broker.ts'
import { freePort } from '../support/kafka/free-port.ts'
import { javaOptions } from '../support/kafka/node.ts'
import { classPath } from '../support/kafka/oracle.ts'
import { runCommand } from '../support/run-command.ts'
import { makeCertificate } from '../support/server/certificate.ts'
import { tokenEndpoint } from '../support/server/token-endpoint.ts'
import { skipProxyOnLoopback } from '../support/loopback.ts'

skipProxyOnLoopback()

/** One Kafka with a listener for each way to log in, and the same files for its console producer and for kafkats. */

const SECURITY = 'org.apache.kafka.common.security'
const OAUTH = `${SECURITY}.oauthbearer.OAuthBearer`
const dir = temporaryDir()
const { server: endpoint } = tokenEndpoint('app', 's3cret')
const [own, client] = [makeCertificate(temporaryDir()), makeCertificate(temporaryDir(), 'rsa')]
const ports = { PLAINTEXT: 0, MUTUAL: 0, SCRAM: 0, OAUTH: 0, CONTROLLER: 0 }
type Listener = keyof typeof ports
let kafka: KafkaBroker
let issuer: string

function store(name: string, { certFile, keyFile }: typeof own): string {
  const argv = ['-in', certFile, '-inkey', keyFile, '-passout', 'pass:changeit']
  execFileSync('openssl', ['pkcs12', '-export', ...argv, '-out', join(dir, name)])
  return join(dir, name)
}

const keytool = (name: string, ...argv: string[]): Buffer =>
  execFileSync(
    'keytool',
    [...argv, '-keystore', join(dir, name), '-storetype', 'JKS', '-storepass', 'changeit'],
    { stdio: 'pipe' },
  )

/** Makes a key in a JKS store of its own, and returns its certificate. */
function makeJks(algorithm: string): Buffer {
  const key = ['-keyalg', algorithm, '-dname', 'CN=localhost', '-keypass', 'other-password']
  keytool(`${algorithm}.jks`, '-genkeypair', ...key)
  return keytool(`${algorithm}.jks`, '-exportcert', '-rfc')
}

const truststore = (): string[] => [
  `ssl.truststore.location=${join(dir, 'trust.p12')}`,
  'ssl.truststore.password=changeit',
]
const scram = (user: string): string[] => [
  ...['security.protocol=SASL_SSL', 'sasl.mechanism=SCRAM-SHA-512'],
  `sasl.jaas.config=${SECURITY}.scram.ScramLoginModule required /* who */ \\`,
  `  username = "${user}" password = "${user}-secret";`,
  'ssl.truststore.type=PEM',
  `ssl.truststore.certificates=${String(own.cert).trim().replaceAll('\n', ' \\\n  ')}`,
]
const FILES = {
  MUTUAL: () => [
    ...['security.protocol=SSL', ...truststore(), 'ssl.keystore.type=PKCS12'],
    ...[`ssl.keystore.location=${store('client.p12', client)}`, 'ssl.keystore.password=changeit'],
  ],
  SCRAM: () => scram('alice'),
  OAUTH: () => [
    ...['security.protocol=SASL_SSL', 'sasl.mechanism=OAUTHBEARER', ...truststore()],
    `sasl.oauthbearer.token.endpoint.url=${issuer}/token`,
    `sasl.login.callback.handler.class=${OAUTH}LoginCallbackHandler`,
    `sasl.jaas.config=${OAUTH}LoginModule required clientId="app" clientSecret="s3cret" scope="kafka";`,
  ],
}

beforeAll(async () => {
  await once(endpoint.listen(0, '127.0.0.1'), 'listening')
  issuer = `http://127.0.0.1:${(endpoint.address() as AddressInfo).port}`
  vi.stubEnv(
    'JAVA_TOOL_OPTIONS',
    `-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${issuer}/token,${issuer}/keys`,
  )
  const trusted = [
    '-file',
    own.certFile,
    '-keystore',
    join(dir, 'trust.p12'),
    '-storepass',
    'changeit',
  ]
  execFileSync('keytool', ['-importcert', '-noprompt', ...trusted], { stdio: 'ignore' })
  keytool('trust.jks', '-importcert', '-noprompt', '-file', own.certFile)
  const clients = join(dir, 'clients.pem')
  writeFileSync(clients, [client.cert, makeJks('RSA'), makeJks('EC')].join(''))
  for (const name of Object.keys(ports) as Listener[]) ports[name] = await freePort()
  const listeners = Object.entries(ports).map(([name, port]) => `${name}://127.0.0.1:${port}`)
  const ofOauth = 'listener.name.oauth.oauthbearer'
  kafka = await KafkaBroker.format(dir, {
    port: ports.PLAINTEXT,
    settings: [
      `listeners=${listeners.join()}`,
      `advertised.listeners=${listeners.join()}`,
      `controller.quorum.bootstrap.servers=127.0.0.1:${ports.CONTROLLER}`,
      'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,MUTUAL:SSL,SCRAM:SASL_SSL,OAUTH:SASL_SSL',
      ...[`ssl.keystore.location=${store('broker.p12', own)}`, 'ssl.keystore.password=changeit'],
      ...['ssl.truststore.type=PEM', `ssl.truststore.location=${clients}`],
      'listener.name.mutual.ssl.client.auth=required',
      'listener.name.scram.sasl.enabled.mechanisms=SCRAM-SHA-512',
      `listener.name.scram.scram-sha-512.sasl.jaas.config=${SECURITY}.scram.ScramLoginModule required;`,
      'listener.name.scram.scram-sha-512.connections.max.reauth.ms=2000',
      'listener.name.oauth.sasl.enabled.mechanisms=OAUTHBEARER',
      `${ofOauth}.sasl.jaas.config=${OAUTH}LoginModule required;`,
      `${ofOauth}.sasl.server.callback.handler.class=${OAUTH}ValidatorCallbackHandler`,
      `sasl.oauthbearer.jwks.endpoint.url=${issuer}/keys`,
      ...['sasl.oauthbearer.expected.audience=kafka', 'sasl.oauthbearer.expected.issuer=test'],
      'group.initial.rebalance.delay.ms=0',
      'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users=User:ANONYMOUS;User:CN=localhost;User:alice;User:app',
    ],
  })
  await kafka.start()
  const cluster = await Cluster.connect({ bootstrap: kafka.bootstrap })
  const salt = Buffer.from('salt')
  const upsertions = ['alice', 'eve'].map((name) => {
    const saltedPassword = pbkdf2Sync(`${name}-secret`, salt, 4096, 64, 'sha512')
    return { name, mechanism: 2, iterations: 4096, salt, saltedPassword }
  })
  const [request, response] = [
    ALTER_USER_SCRAM_CREDENTIALS_REQUEST,
    ALTER_USER_SCRAM_CREDENTIALS_RESPONSE,
  ]
  await cluster.sendToAny({ request, response, lastVersion: 0 }, { deletions: [], upsertions })
  await cluster.close()
})

afterAll(async () => {
  await kafka.kill()
  endpoint.close()
  vi.unstubAllEnvs()
})

let files = 0
function flags(listener: Listener, lines: readonly string[], topic = 'orders'): string[] {
  const file = join(dir, `client-${files++}.properties`)
  writeFileSync(file, `${lines.join('\n')}\n`)
  return [
    '--bootstrap-server',
    `127.0.0.1:${ports[listener]}`,
    '--topic',
    topic,
    '--command-config',
    file,
  ]
}

test.each(['MUTUAL', 'SCRAM', 'OAUTH'] as const)(
  "appends and reads through %s with the file of Kafka's producer",
  async (listener) => {
    const argv = flags(listener, FILES[listener](), listener)
    const tool = ['-cp', await classPath(), 'org.apache.kafka.tools.ConsoleProducer']
    const theirs = argv.map((word) => word.replace('--command-config', '--producer.config'))
    const producing = promisify(execFile)('java', [...javaOptions(undefined), ...tool, ...theirs])
    producing.child.stdin?.end('of Kafka\n')
    await producing
    expect((await runCommand(Append, argv, { stdin: 'of kafkats\n' })).stderr).toBe('')
    const run = await runCommand(Read, [...argv, '--template', '%s\\n'])
    expect(run.output).toBe('of Kafka\nof kafkats\n')
  },
)

test.each(['RSA', 'EC'])('logs in with an %s key that keytool has made in JKS', async (name) => {
  const lines = [
    'security.protocol=SSL',
    `ssl.truststore.location=${join(dir, 'trust.jks')}`,
    `ssl.keystore.location=${join(dir, `${name}.jks`)}`,
    'ssl.keystore.password=changeit',
    'ssl.key.password=other-password',
  ]
  const argv = flags('MUTUAL', lines, name)
  expect((await runCommand(Append, argv, { stdin: 'a\n' })).stderr).toBe('')
  expect((await runCommand(Read, [...argv, '--template', '%s\\n'])).output).toBe('a\n')
})

test('finds the key of a keystore that Kafka trusts', async () => {
  const keys = join(dir, 'two.pem')
  writeFileSync(keys, [own.key, own.cert, client.key, client.cert].join(''))
  const argv = flags('MUTUAL', [...FILES.MUTUAL(), `ssl.keystore.location=${keys}`], 'keys')
  expect(await runCommand(Append, argv, { stdin: 'a\n' })).toMatchObject({ exitStatus: 0 })
})

test('renews a login that ends', async () => {
  const [, bootstrap = '', , , , propertiesFile] = flags('SCRAM', FILES.SCRAM())
  const cluster = await Cluster.connect({ bootstrap, propertiesFile, retryTimeoutMs: 0 })
  for (const end = performance.now() + 5000; performance.now() < end; await sleep(200)) {
    expect(await cluster.send(1, METADATA, metadataRequest([]))).toHaveProperty('brokers')
  }
  await cluster.close()
})

test.each([
  ['expects TLS', 'SCRAM', () => []],
  ['does not use TLS', 'PLAINTEXT', () => ['security.protocol=SSL']],
  ['has a certificate that is not trusted', 'MUTUAL', () => ['security.protocol=SSL']],
  ['requires a client certificate', 'MUTUAL', () => ['security.protocol=SSL', ...truststore()]],
  [
    'client certificate',
    'MUTUAL',
    () => [...FILES.MUTUAL(), `ssl.keystore.location=${store('other.p12', own)}`],
  ],
  [
    'expects a SASL login with OAUTHBEARER',
    'OAUTH',
    () => ['security.protocol=SSL', ...truststore()],
  ],
  ['does not use SASL', 'PLAINTEXT', () => [...FILES.SCRAM(), 'security.protocol=SASL_PLAINTEXT']],
  ['does not offer SCRAM-SHA-512, but OAUTHBEARER', 'OAUTH', FILES.SCRAM],
  ['rejected the login', 'SCRAM', () => scram('nobody')],
  ['the user is not authorized', 'SCRAM', () => scram('eve')],
] as const)('says "%s" at the listener %s', async (talk, listener, lines) => {
  const argv = flags(listener, lines())
  for (const run of [
    await runCommand(Read, argv),
    await runCommand(Mirror, [temporaryDir(), ...argv, '--keep=0']),
  ]) {
    expect([run.exitStatus, run.stderr]).toEqual([1, expect.stringContaining(talk)])
  }
})

test('topics, offsets, groups and metadata describe the running cluster', async () => {
  const argv = flags('SCRAM', FILES.SCRAM(), 'asked')
  await runCommand(Append, argv, { stdin: 'a\nb\n' })
  const tool = ['-cp', await classPath(), 'org.apache.kafka.tools.consumer.ConsoleConsumer']
  const theirs = argv.map((word) => word.replace('--command-config', '--consumer.config'))
  for (const group of ['classic', 'consumer']) {
    const own = [
      '--group',
      group,
      '--consumer-property',
      `group.protocol=${group}`,
      '--from-beginning',
    ]
    const consumer = execFile('java', [...javaOptions(undefined), ...tool, ...theirs, ...own])
    onTestFinished(() => void consumer.kill('SIGKILL'))
  }
  const json = async (
    command: Parameters<typeof runCommand>[0],
    ...words: string[]
  ): Promise<unknown> => {
    const run = await runCommand(command, [...words, '--json'])
    expect([run.exitStatus, run.stderr]).toEqual([0, ''])
    return JSON.parse(run.stdout)
  }
  const cluster = argv.filter((word) => word !== '--topic' && word !== 'asked')
  const reading = {
    state: 'Stable',
    lag: 0,
    members: [{ partitions: ['asked-0'] }],
    offsets: [{ offset: 2 }],
  }
  await expect
    .poll(() => json(Groups, ...cluster), { interval: 1000, timeout: 200_000 })
    .toMatchObject([
      { ...reading, groupId: 'classic', type: 'Classic', assignor: 'range' },
      { ...reading, groupId: 'consumer', type: 'Consumer', assignor: 'uniform' },
    ])
  const ends = { logStartOffset: 0, highWatermark: 2, lastStableOffset: 2, logEndOffset: 2 }
  expect(await json(Offsets, ...argv, '--timestamp', '0')).toMatchObject([
    { partition: 'asked-0', ...ends, found: { offset: 0 } },
  ])
  const local = (await json(Topics, kafka.root)) as object[]
  expect(await json(Topics, ...cluster)).toEqual(
    local.map((topic) => ({ ...topic, segments: null })),
  )
  const ofLog = { directories: null, partitionEpoch: null, leaderRecoveryState: null }
  const { features, partitions } = (await json(
    Metadata,
    '--bootstrap-controller',
    `127.0.0.1:${ports.CONTROLLER}`,
  )) as { features: object; partitions: object[] }
  expect(await json(Metadata, ...cluster)).toMatchObject({
    features,
    controllers: [{ id: 1, isLeader: true }],
    brokers: [{ id: 1, state: 'active', listeners: [{ port: ports.SCRAM }] }],
    partitions: partitions.map((partition) => ({ ...partition, ...ofLog })),
  })
  const ofEve = flags('SCRAM', scram('eve')).filter(
    (word) => word !== '--topic' && word !== 'orders',
  )
  expect(await json(Topics, ...ofEve)).toEqual([])
  expect(await json(Groups, ...ofEve)).toEqual([])
  const refused = await runCommand(Metadata, [...ofEve, '--json'])
  expect(refused.exitStatus).toBe(0)
  expect(refused.stderr).toContain('its controllers [CLUSTER_AUTHORIZATION_FAILED]')
  expect(JSON.parse(refused.stdout)).toMatchObject({ endOffset: null, partitions: [] })
})

test('an export has every record once although the leader is restarted', async () => {
  const argv = [...flags('SCRAM', FILES.SCRAM(), 'large'), '--retry-timeout', '240']
  const lines = Array.from({ length: 3000 }, (_, i) => `${i} ${'x'.repeat(10_000)}`)
  expect((await runCommand(Append, argv, { stdin: lines.join('\n') })).exitStatus).toBe(0)
  let restarted: Promise<void> | undefined
  const onStdout = (): void => void (restarted ??= kafka.kill().then(() => kafka.start()))
  const run = await runCommand(Export, [...argv, '--format', 'ndjson'], { onStdout })
  await restarted
  expect([run.exitStatus, run.stderr]).toEqual([0, expect.stringContaining('trying again')])
  const found = Array.from(run.stdout.matchAll(/"value":"(\d+) /g), ([, number]) => Number(number))
  expect(found).toEqual([...lines.keys()])
})
