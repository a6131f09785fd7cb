import { describe, expect, it } from 'vitest'
import {
  readServerProperties,
  type ServerProperties,
  type ServerPropertiesOptions,
} from '../../../src/server/config/server-properties.ts'

const ALONE = [
  'process.roles=broker,controller',
  'node.id=7',
  'controller.quorum.bootstrap.servers=localhost:9093',
  'listeners=PLAINTEXT://:9092,CONTROLLER://:9093',
  'controller.listener.names=CONTROLLER',
]
const MEMBER = [
  'process.roles=broker',
  'node.id=4',
  'controller.quorum.voters=1@one:9093,2@[::1]:9093',
  'controller.listener.names=CONTROLLER',
]

function read(
  lines: readonly string[],
  options: Partial<ServerPropertiesOptions> = {},
): ServerProperties {
  return readServerProperties(lines.join('\n'), { file: 'server.properties', ...options })
}

describe('a server.properties', () => {
  it('of a node of its own', () => {
    const lines = ['advertised.listeners=PLAINTEXT://kafka.example:19092', 'log.dirs=/srv/kafka']
    expect(read([...ALONE, ...lines])).toEqual({
      nodeId: 7,
      controllers: undefined,
      logDirs: ['/srv/kafka'],
      listener: {
        ...{ name: 'PLAINTEXT', protocol: 'PLAINTEXT', host: '', port: 9092 },
        advertised: { host: 'kafka.example', port: 19_092 },
      },
      unsupportedConfig: expect.any(Map) as unknown,
      rack: undefined,
      brokerConfig: {},
      clientListeners: [],
      hasSecrets: false,
      notes: [],
    })
  })

  it('of a broker of a cluster', () => {
    const lines = [
      ...['listeners=internal://10.0.0.4:9092', 'inter.broker.listener.name=INTERNAL'],
      'listener.security.protocol.map=INTERNAL:PLAINTEXT, CONTROLLER:PLAINTEXT',
      ...['log.dir=/srv/kafka', 'broker.rack = a', 'num.partitions: 3', 'log.retention.hours 2'],
    ]
    expect(read([...MEMBER, ...lines])).toMatchObject({
      nodeId: 4,
      controllers: [
        { host: 'one', port: 9093 },
        { host: '::1', port: 9093 },
      ],
      logDirs: ['/srv/kafka'],
      listener: { name: 'INTERNAL', host: '10.0.0.4', port: 9092, advertised: undefined },
      rack: 'a',
      brokerConfig: { 'num.partitions': '3', 'log.retention.hours': '2' },
      notes: [],
    })
  })

  it('has the listener of Kafka if it names none', () => {
    expect(read(MEMBER)).toMatchObject({
      listener: { name: 'PLAINTEXT', host: '', port: 9092 },
    })
  })

  it('gives way to what is given, in any unit', () => {
    const given = { 'log.retention.minutes': '5', 'node.id': '8', 'broker.id': '' }
    const { nodeId, brokerConfig } = read([...ALONE, 'broker.id=7', 'log.retention.ms=1'], {
      given,
    })
    expect(nodeId).toBe(8)
    expect(brokerConfig).toEqual({ 'log.retention.minutes': '5' })
  })

  it('has listeners for clients beside the one between brokers', () => {
    const lines = [
      ...['listeners=OUTSIDE://:9094, INSIDE://:9092', 'inter.broker.listener.name=INSIDE'],
      'listener.security.protocol.map=OUTSIDE:SASL_PLAINTEXT,INSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT',
      'listener.name.outside.sasl.enabled.mechanisms=SCRAM-SHA-512',
    ]
    expect(read([...MEMBER, ...lines])).toMatchObject({
      listener: { name: 'INSIDE', port: 9092 },
      sasl: undefined,
      clientListeners: [
        { listener: { name: 'OUTSIDE', port: 9094 }, sasl: { mechanisms: ['SCRAM-SHA-512'] } },
      ],
    })
  })

  it('names what has no effect', () => {
    const lines = [
      ...['num.io.threads=8', 'listener.name.plaintext.scram-sha-256.sasl.jaas.config=x'],
      ...['zookeeper.connect=localhost:2181', 'my.plugin=1', 'socket.request.max.bytes=1048576'],
    ]
    expect(read([...ALONE, ...lines]).notes).toEqual([
      'server.properties: these configs have no effect in kafkats: num.io.threads, listener.name.plaintext.scram-sha-256.sasl.jaas.config',
      'server.properties: Kafka has no broker config zookeeper.connect, my.plugin',
    ])
  })

  it('shows nothing of a key or a password whose lines are not continued', () => {
    const lines = [
      ...['ssl.keystore.key=-----BEGIN PRIVATE KEY-----', 'MIIEvQIBADANBg+kq/hkiG9w0B'],
      ...['A7b==', '-----END PRIVATE KEY-----', 'password="secret";', 'constructor=1'],
    ]
    expect(read([...ALONE, ...lines], { given: { 'num.partitions': '1' } }).notes).toEqual([
      'server.properties: these configs have no effect in kafkats: ssl.keystore.key',
      'server.properties: 5 lines are no settings; a backslash continues the line before',
    ])
  })

  it('finds certificate and key of a listener with TLS', () => {
    const lines = [
      ...ALONE.filter((line) => !line.startsWith('listeners')),
      'listeners=SSL://:9092,CONTROLLER://:9093',
      'listener.security.protocol.map=SSL:SSL,CONTROLLER:PLAINTEXT',
    ]
    const inFile = ['ssl.keystore.location=/key.pem', 'listener.name.ssl.ssl.keystore.type=PEM']
    expect(read([...lines, ...inFile]).keystore).toEqual({
      source: { location: '/key.pem' },
      passphrase: undefined,
    })
    const inline = [
      ...['ssl.keystore.type=PEM', 'ssl.key.password=secret', 'ssl.enabled.protocols=TLSv1.3'],
      ...['ssl.keystore.certificate.chain=-a-\\\n b', 'ssl.keystore.key=-c-\\nd'],
    ]
    expect(read([...lines, ...inline]).keystore).toEqual({
      source: { certificateChain: '-a-b', key: '-c-\nd' },
      passphrase: 'secret',
    })
    expect(read([...lines, ...inline]).minVersion).toBe('TLSv1.3')
    expect(() => read([...lines, 'ssl.keystore.location=/key.jks'])).toThrow('is JKS')
    expect(read([...lines, 'ssl.keystore.location=/key.jks'], { hasTls: true }).keystore).toBe(
      undefined,
    )
  })

  it('has users of PLAIN, and logs in to the other nodes', () => {
    const plain = 'listener.name.sasl_ssl.plain.sasl.jaas.config'
    const controller = 'listener.name.controller.scram-sha-512.sasl.jaas.config'
    const lines = [
      ...['listeners=SASL_SSL://:9092', 'security.inter.broker.protocol=SASL_SSL'],
      'listener.security.protocol.map=SASL_SSL:SASL_SSL,CONTROLLER:SASL_PLAINTEXT',
      ...['sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256', 'ssl.keystore.type=PEM'],
      ...['ssl.keystore.location=/own.pem', 'ssl.truststore.type=PEM'],
      ...['ssl.truststore.location=/ca.pem', 'sasl.mechanism.inter.broker.protocol=PLAIN'],
      'sasl.mechanism.controller.protocol=SCRAM-SHA-512',
      `${plain}=X required username="four" password="4" user_four="4" user_alice="a";`,
      `${controller}=X required username="broker" password="b";`,
    ]
    // Of all listeners it does not concern those with SASL.
    expect(read([...MEMBER, ...lines, 'ssl.client.auth=required'])).toMatchObject({
      notes: ['server.properties: these configs have no effect in kafkats: ssl.client.auth'],
    })
    expect(read([...MEMBER, ...lines])).toMatchObject({
      keystore: { source: { location: '/own.pem' } },
      sasl: {
        users: [
          { name: 'four', password: '4' },
          { name: 'alice', password: 'a' },
        ],
        mechanisms: ['PLAIN', 'SCRAM-SHA-256'],
      },
      toBrokers: {
        tls: { truststore: { location: '/ca.pem' } },
        login: { mechanism: 'PLAIN', user: 'four', password: '4' },
      },
      toControllers: {
        tls: undefined,
        login: { mechanism: 'SCRAM-SHA-512', user: 'broker', password: 'b' },
      },
      notes: [],
    })
  })

  it('is refused with the misspelt setting', () => {
    expect(() => read(['proces.roles=broker', 'MIIEvQIBADANBgkq=='])).toThrow(
      expect.objectContaining({
        message: expect.stringContaining('config proces.roles') as string,
        hint: 'did you mean process.roles?',
      }),
    )
  })

  it.each([
    ['a wrong escape', ['process.roles=\\ubroker'], 'without four hexadecimal digits'],
    ['no role', [], 'process.roles is missing'],
    ['a controller', ['process.roles=controller'], 'kafkats is always a broker'],
    ['no id', ['process.roles=broker'], 'node.id is missing'],
    ['a large id', [...MEMBER, 'node.id=2147483648'], 'not a number from 0 to 2147483647'],
    [
      'controllers whose protection it does not know',
      [
        ...[...MEMBER, 'listeners=SSL://:1', 'security.inter.broker.protocol=SSL'],
        ...['ssl.keystore.type=PEM', 'ssl.keystore.location=/key.pem'],
      ],
      'map lacks the listener CONTROLLER',
    ],
    ['two ids', [...ALONE, 'broker.id=1'], 'node.id is 7, and broker.id is 1'],
    ['no controller', ['process.roles=broker', 'node.id=1'], 'bootstrap.servers is missing'],
    ['a quorum', [...ALONE, 'controller.quorum.bootstrap.servers=a:1,b:1'], 'several controllers'],
    ['a port that is none', [...MEMBER, 'listeners=PLAINTEXT://:99999'], 'is not a listener'],
    [
      'a second listener without its key',
      [...ALONE, 'listeners=PLAINTEXT://:1,SSL://:2'],
      'reads only PEM',
    ],
    ['only the other one', [...MEMBER, 'listeners=SSL://:1'], 'lacks PLAINTEXT'],
    ['no such listener', [...MEMBER, 'advertised.listeners=SSL://a:1'], 'which listeners lacks'],
    ['an unmapped one', [...MEMBER, 'listeners=OWN://:1'], 'map lacks the listener OWN'],
    ['Kerberos', [...ALONE, 'listeners=SASL_PLAINTEXT://:1'], 'kafkats does not support GSSAPI'],
    [
      'no login',
      [...ALONE, 'listeners=SASL_PLAINTEXT://:1', 'sasl.enabled.mechanisms=PLAIN'],
      'listener.name.sasl_plaintext.plain.sasl.jaas.config is missing',
    ],
    ['a policy', [...ALONE, 'create.topic.policy.class.name=X'], 'it runs no policies'],
    [
      'metadata elsewhere',
      [...ALONE, 'log.dir=/a', 'metadata.log.dir=/b'],
      'metadata.log.dir is /b',
    ],
  ])('is refused with %s', (_, lines, reason) => {
    expect(() => read(lines)).toThrow(
      expect.objectContaining({
        code: 'KAFKATS_INVALID_CONFIG',
        file: 'server.properties',
        message: expect.stringContaining(reason) as string,
      }) as Error,
    )
  })

  it('may name what changes nothing, and policies that the controllers of its cluster run', () => {
    const harmless = ['remote.log.storage.system.enable=false', 'authorizer.class.name=']
    expect(read([...MEMBER, ...harmless, 'create.topic.policy.class.name=X']).notes).toEqual([
      'server.properties: these configs have no effect in kafkats: create.topic.policy.class.name',
    ])
  })
})
