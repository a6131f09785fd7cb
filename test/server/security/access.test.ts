/** A setting that keeps people out holds, or the broker does not start. No test here binds any address but loopback. */
import { once } from 'node:events'
import { existsSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { connect as connectTls } from 'node:tls'
import { describe, expect, it, vi } from 'vitest'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import Adopt from '../../../src/commands/adopt.ts'
import Serve from '../../../src/commands/serve.ts'
import { brokerSettingsAt } from '../../../src/kafka/internal-topics/configs/kafka-broker-settings.ts'
import { readMetadata } from '../../../src/kafka/internal-topics/metadata/read-metadata-image.ts'
import { NEWEST_LEVEL } from '../../../src/kafka/internal-topics/metadata/releases.ts'
import { BrokerConfig } from '../../../src/server/config/broker-config.ts'
import { startBroker, startCluster } from '../../../src/server/index.ts'
import { checkAccess } from '../../../src/server/security/access.ts'
import { STANDARD_AUTHORIZER } from '../../../src/server/security/authorizer.ts'
import { diskFileSystem } from '../../../src/storage/index.ts'
import { randomUuid } from '../../../src/base/bytes/uuid.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { callJson, type JsonObject } from '../../support/protocol/json-requests.ts'
import { runCommand } from '../../support/run-command.ts'
import { makeCertificate } from '../../support/server/certificate.ts'
import { listenForTest } from '../../support/server/listening.ts'
import { RawClient } from '../../support/server/raw-client.ts'

type Configs = Readonly<Record<string, string>>

const top = temporaryDir()
const { cert, key, certFile, keyFile } = makeCertificate(top)
const TLS = ['--tls-cert', certFile, '--tls-key', keyFile]
const USERS = ['--sasl-users', saved('ada:ada\n')]
const NODE = {
  'process.roles': 'broker,controller',
  'node.id': '1',
  'controller.listener.names': 'CONTROLLER',
}
const JAAS = 'listener.name.sasl_ssl.plain.sasl.jaas.config'
const FILE_USERS = { 'sasl.enabled.mechanisms': 'PLAIN', [JAAS]: 'X required user_ada="ada";' }
const STARTS = 'starts'
const ALLOW_LIST = {
  'max.connections.per.ip': '0',
  'max.connections.per.ip.overrides': '127.0.0.1:5',
}

function saved(content: string): string {
  const file = join(temporaryDir(), 'file')
  writeFileSync(file, content, { mode: 0o600 })
  return file
}

const pairsOf = (configs: Configs): string[] =>
  Object.entries(configs).map((pair) => pair.join('='))
const flagsOf = (configs: Configs): string[] =>
  pairsOf(configs).flatMap((pair) => ['--broker-config', pair])
const fileOf = (configs: Configs): string[] => [
  '--config-file',
  saved(pairsOf({ ...NODE, ...configs }).join('\n')),
]
const newLogDir = (): string => join(temporaryDir(), 'data')

/** The refusal of `serve`, or {@link STARTS}. The port is taken, so a broker that passes every check ends before it listens. */
async function verdict(
  argv: (port: number) => readonly string[],
  dir = newLogDir(),
): Promise<string> {
  const { stderr, exitStatus } = await runCommand(Serve, [
    dir,
    ...argv(await listenForTest(createServer())),
    '--',
    'true',
  ])
  if (exitStatus === 1 && stderr.includes('in use')) return STARTS
  expect(exitStatus, stderr).toBe(2)
  return stderr
}

const onLoopback = (port: number): string[] => ['--listen', `127.0.0.1:${port}`]
const listenerOf = (protocol: string, port: number): Configs => ({
  listeners: `${protocol}://127.0.0.1:${port}`,
})

/** Runs `serve` while `work` uses its port. */
async function serving(
  argv: readonly string[],
  work: (port: number) => Promise<void>,
): Promise<void> {
  let onPort: (port: number) => void = () => undefined
  const listening = new Promise<number>((resolve) => (onPort = resolve))
  const onStdout = (text: string): void => onPort(Number(text.trim().split(':').at(-1)))
  const running = runCommand(Serve, [newLogDir(), ...argv], { onStdout })
  const port = await Promise.race([listening, running.then(({ stderr }) => expect.fail(stderr))])
  await work(port).finally(() => {
    process.emit('SIGTERM')
    return running
  })
}

async function metadataAt(client: RawClient): Promise<JsonObject> {
  const request = { topics: [{ name: 'orders' }], allowAutoTopicCreation: false }
  return callJson(client, 'Metadata', 4, request).finally(() => client.close())
}

function portOf({ bootstrapServers }: { readonly bootstrapServers: readonly string[] }): number {
  return Number(bootstrapServers[0]?.split(':').at(-1))
}

describe("each of Kafka's configs about authentication, authorization and listeners", () => {
  const CONCERNED =
    /^(ssl|sasl|security|principal|delegation|authorizer|connections?|config)\.|listener|max\.connection|(policy|callback)\.class/
  const names = [...brokerSettingsAt(NEWEST_LEVEL).keys()].filter((name) => CONCERNED.test(name))
  names.push('super.users', 'allow.everyone.if.no.acl.found')

  /** With a value that keeps somebody out. */
  const REFUSED: Configs = {
    'alter.config.policy.class.name': 'com.example.Policy',
    'config.providers': 'file',
    'connections.max.reauth.ms': '60000',
    'create.topic.policy.class.name': 'com.example.Policy',
    'max.connections.per.ip.overrides': '10.0.0.1:5,127.0.0.1:0',
    'principal.builder.class': 'com.example.Builder',
    'sasl.server.callback.handler.class': 'com.example.Ldap',
    'ssl.cipher.suites': 'TLS_AES_256_GCM_SHA384',
    'ssl.client.auth': 'required',
    'ssl.engine.factory.class': 'com.example.Factory',
  }

  const errorAt = async (port: number): Promise<unknown> =>
    ((await metadataAt(await RawClient.connect(port)))['topics'] as JsonObject[])[0]?.['errorCode']
  const isAllowed = async (port: number): Promise<void> =>
    expect(await errorAt(port)).toBe(ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION)
  const closesSecond = async (port: number): Promise<void> => {
    const first = await RawClient.connect(port)
    await callJson(first, 'ApiVersions', 0, {})
    const second = await RawClient.connect(port)
    expect(await second.receive()).toBeUndefined()
    for (const client of [first, second]) client.close()
  }
  const AUTHORIZER = { 'authorizer.class.name': STANDARD_AUTHORIZER }

  /** These take effect wherever they are given. */
  const EFFECTS: Readonly<Record<string, readonly [Configs, (port: number) => Promise<void>]>> = {
    'authorizer.class.name': [
      AUTHORIZER,
      async (port) => expect(await errorAt(port)).toBe(ERROR_CODES.TOPIC_AUTHORIZATION_FAILED),
    ],
    'super.users': [{ ...AUTHORIZER, 'super.users': 'User:ANONYMOUS' }, isAllowed],
    'allow.everyone.if.no.acl.found': [
      { ...AUTHORIZER, 'allow.everyone.if.no.acl.found': 'true' },
      isAllowed,
    ],
    'max.connections': [{ 'max.connections': '1' }, closesSecond],
    'max.connections.per.ip': [{ 'max.connections.per.ip': '1' }, closesSecond],
    'connections.max.idle.ms': [
      { 'connections.max.idle.ms': '1' },
      async (port) => {
        const client = await RawClient.connect(port)
        expect(await client.receive()).toBeUndefined()
        client.close()
      },
    ],
  }

  /** These take effect in a file. As a flag or an option they are refused. */
  const IN_FILE: Configs = {
    listeners: 'OUTSIDE://127.0.0.1:0',
    'advertised.listeners': 'OUTSIDE://kafka.example:1',
    'listener.security.protocol.map': 'OUTSIDE:SASL_SSL',
    'sasl.enabled.mechanisms': 'PLAIN',
    'listener.name.outside.plain.sasl.jaas.config': 'X required user_ada="ada";',
    'ssl.enabled.protocols': 'TLSv1.3',
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.location': saved(`${cert.toString()}${key.toString()}`),
  }

  /** The others, and why ignoring them lets nobody in. Some are refused all the same. */
  const HARMLESS: readonly (readonly [RegExp, reason: string])[] = [
    [/^sasl\.(kerberos|oauthbearer)\./, 'nobody can log in with these mechanisms'],
    [/^delegation\.token\./, 'the broker issues no tokens, and takes none'],
    [
      /^sasl\.(login|client|mechanism)\.|^(security\.)?inter\.broker\./,
      'it says how the broker itself logs in to other nodes',
    ],
    [
      /^ssl\.(truststore|trustmanager|principal|endpoint)\./,
      'no client is admitted by its certificate',
    ],
    [
      /^ssl\.(keystore|key|keymanager|allow)\./,
      'it is about the certificate of the broker, which --tls-cert replaces',
    ],
    [
      /^(ssl\.(protocol|provider|secure\.random\.implementation)|security\.providers)$/,
      'it chooses among the implementations of Java',
    ],
    [
      /^(controller\.listener\.names|early\.start\.listeners)$/,
      'no listener of a controller is opened',
    ],
    [
      /^(max\.connection\.creation\.rate|client\.quota\.callback\.class|connection\.failed\..*)$/,
      'it only slows clients down',
    ],
    [/^remote\.log\./, 'there is no tiered storage'],
    [/^sasl\.server\.max\.receive\.size$/, 'a smaller size admits the same logins'],
  ]

  const WAYS = ['flag', 'file', 'flag beside a file', 'option'] as const

  /** A broker that lets nobody in without a login, but for a listener with TLS alone. */
  async function verdictBy(way: (typeof WAYS)[number], configs: Configs): Promise<string> {
    const base = (port: number): Configs =>
      'ssl.client.auth' in configs
        ? listenerOf('SSL', port)
        : { ...listenerOf('SASL_SSL', port), ...FILE_USERS }
    if (way === 'flag') return verdict((port) => [...onLoopback(port), ...TLS, ...flagsOf(configs)])
    if (way === 'file') return verdict((port) => [...TLS, ...fileOf({ ...base(port), ...configs })])
    if (way !== 'option')
      return verdict((port) => [...TLS, ...fileOf(base(port)), ...flagsOf(configs)])
    const port = await listenForTest(createServer())
    const error = (await startBroker({ port, tls: { cert, key }, brokerConfig: configs }).catch(
      (reason: unknown) => reason,
    )) as NodeJS.ErrnoException
    return error.code === 'EADDRINUSE' ? STARTS : error.message
  }

  const isInFile = (name: string): boolean =>
    Object.keys(IN_FILE).some((each) => each === name || each.endsWith(`.plain.${name}`))
  const others = names.filter((name) => !(name in REFUSED || name in EFFECTS || isInFile(name)))

  it.each(WAYS)('is refused as a %s if it cannot hold', async (way) => {
    expect(await verdictBy(way, {})).toBe(STARTS)
    for (const [name, value] of Object.entries(REFUSED))
      expect(await verdictBy(way, { [name]: value }), name).toContain(name)
  })

  it.each(Object.entries(EFFECTS))('takes effect: %s', async (_, [configs, check]) => {
    await serving([...onLoopback(0), ...flagsOf(configs)], check)
    await serving(fileOf({ ...listenerOf('PLAINTEXT', 0), ...configs }), check)
    await using broker = await startBroker({ brokerConfig: configs })
    await check(broker.address.port)
  })

  it.each([[[]], [TLS]])('takes effect in a file, and is refused elsewhere (%#)', async (flags) => {
    await serving([...fileOf(IN_FILE), ...flags], async (port) => {
      await expect(RawClient.login(port, cert, 'eve')).rejects.toThrow()
      const old = connectTls({ port, host: '127.0.0.1', ca: cert, maxVersion: 'TLSv1.2' })
      await expect(once(old, 'secureConnect')).rejects.toThrow()
      expect(await metadataAt(await RawClient.login(port, cert, 'ada'))).toMatchObject({
        brokers: [{ host: 'kafka.example', port: 1 }],
      })
    })
    for (const [name, value] of Object.entries(IN_FILE))
      for (const way of ['flag', 'option'] as const)
        expect(await verdictBy(way, { [name]: value })).toContain(`${name} would have no effect`)
  })

  it('or has a reason why ignoring it lets nobody in', () => {
    expect(others.filter((name) => !HARMLESS.some(([pattern]) => pattern.test(name)))).toEqual([])
  })

  it.each(WAYS)('and as a %s it then starts, or is refused by its name', async (way) => {
    const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined)
    for (const name of others) {
      const found = await verdictBy(way, { [name]: 'SSL' })
      expect(found === STARTS || found.includes(name), `${name}: ${found}`).toBe(true)
    }
    warn.mockRestore()
  })
})

describe('a config file', () => {
  const required = { 'ssl.client.auth': 'required' }
  const own = { 'listener.name.sasl_ssl.ssl.client.auth': 'required' }
  const handler = (mechanism: string): Configs => ({
    [`listener.name.sasl_ssl.${mechanism}.sasl.server.callback.handler.class`]: 'com.example.Ldap',
  })

  it.each<[string, Configs, readonly string[], string]>([
    ['SSL', required, [...TLS, ...USERS], STARTS],
    ['SSL', required, [...TLS, ...flagsOf({ 'ssl.client.auth': '' })], STARTS],
    ['SSL', { ...required, 'listener.name.ssl.ssl.client.auth': 'none' }, TLS, STARTS],
    ['SSL', { ...required, 'listener.name.SSL.ssl.client.auth': 'none' }, TLS, 'no certificates'],
    ['SSL', { 'listener.name.SSL.ssl.client.auth': 'required' }, TLS, 'no certificates'],
    ['SSL', { 'listener.name.controller.ssl.client.auth': 'required' }, TLS, STARTS],
    ['SSL', { 'ssl.client.auth': 'true' }, TLS, 'no certificates'],
    ['SSL', { 'ssl.client.auth': 'requested' }, TLS, STARTS],
    ['PLAINTEXT', required, [], STARTS],
    ['PLAINTEXT', required, TLS, 'no certificates'],
    ['PLAINTEXT', { 'listener.name.plaintext.max.connections': '0' }, [], 'same limit'],
    ['PLAINTEXT', { 'max.connections.per.ip.overrides': '10.0.0.1:100' }, [], STARTS],
    ['PLAINTEXT', ALLOW_LIST, [], 'nobody could connect'],
    ['PLAINTEXT', ALLOW_LIST, flagsOf({ 'max.connections.per.ip': '5' }), STARTS],
    ['PLAINTEXT', { 'max.connections': '0' }, [], 'nobody could connect'],
    [
      'PLAINTEXT',
      {
        'principal.builder.class':
          'org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder',
      },
      [],
      STARTS,
    ],
    ['SASL_SSL', { ...FILE_USERS, ...required }, TLS, STARTS],
    ['SASL_SSL', { ...FILE_USERS, ...own }, TLS, 'no certificates'],
    ['SASL_SSL', { ...FILE_USERS, ...handler('plain') }, TLS, 'no classes'],
    ['SASL_SSL', { ...FILE_USERS, ...handler('oauthbearer') }, TLS, STARTS],
    ['SASL_SSL', { ...own, ...handler('plain') }, [...TLS, ...USERS], STARTS],
    ['PLAINTEXT', { 'authorizer.classname': 'x' }, [], 'did you mean authorizer.class.name?'],
    ['PLAINTEXT', { Authorizer_Class_Name: 'x' }, [], 'did you mean authorizer.class.name?'],
    ['PLAINTEXT', { '\u200bsuper.users': 'x' }, [], 'did you mean super.users?'],
    [
      'PLAINTEXT',
      { 'listeners.name.ssl.ssl.clientauth': 'x' },
      [],
      'mean listener.name.ssl.ssl.client.auth?',
    ],
    [
      'PLAINTEXT',
      { 'confluent.support.metrics.enable': 'x', 'zookeeper.connect': 'x' },
      [],
      STARTS,
    ],
  ])('with %s and %j (%#)', async (protocol, configs, flags, expected) => {
    const found = await verdict((port) => [
      ...fileOf({ ...listenerOf(protocol, port), ...configs }),
      ...flags,
    ])
    expect(found).toContain(expected)
  })

  it('has its first setting after a byte order mark', async () => {
    const lines = pairsOf({
      'authorizer.class.name': STANDARD_AUTHORIZER,
      ...NODE,
      ...listenerOf('PLAINTEXT', 0),
    })
    await serving(['--config-file', saved(`\ufeff${lines.join('\n')}`)], async (port) => {
      expect(await metadataAt(await RawClient.connect(port))).toMatchObject({
        topics: [{ errorCode: ERROR_CODES.TOPIC_AUTHORIZATION_FAILED }],
      })
    })
  })

  it('needs the users on the very listener that asks for certificates', async () => {
    const listeners = (port: number): string => `SASL_SSL://127.0.0.1:${port},SSL://127.0.0.1:0`
    const found = await verdict((port) => [
      ...fileOf({ listeners: listeners(port), ...required }),
      ...TLS,
      ...USERS,
    ])
    expect(found).toContain('on the listener SSL,')
  })

  // The first listener is on a port that is taken, so not even a broker that passed would bind the second.
  it.each([
    ['PLAINTEXT', []],
    ['SASL_PLAINTEXT', USERS],
  ])('opens no address beside %s without a login', async (protocol, flags) => {
    const argv = (port: number): string[] => [
      ...fileOf({
        listeners: `FIRST://127.0.0.1:${port},OTHER://:0`,
        'listener.security.protocol.map': `FIRST:${protocol},OTHER:PLAINTEXT`,
      }),
      ...flags,
    ]
    expect(await verdict(argv)).toMatch(
      /every address of the listener OTHER .*\n.*--allow-anonymous/,
    )
    expect(await verdict((port) => [...argv(port), '--allow-anonymous'])).toBe(STARTS)
  })
})

it('any address but loopback needs users or consent', () => {
  const check = (host: string, options = {}, sasl?: { users: [] }): void =>
    checkAccess(
      [{ name: 'A', host, sasl, advertised: { host: 'a', port: 1 } }],
      new BrokerConfig(),
      options,
    )
  for (const host of ['', '0.0.0.0', '::', '192.0.2.1', 'kafka.example']) {
    expect(() => check(host)).toThrow('without authentication')
    check(host, { allowAnonymous: true })
    check(host, {}, { users: [] })
  }
  for (const host of ['localhost', '127.0.0.2', '::1']) check(host)
})

it('a test cluster refuses such a config before it makes its directory', async () => {
  const [dir, brokerConfig] = [newLogDir(), { 'principal.builder.class': 'com.example.Builder' }]
  await expect(startCluster({ dir, brokerConfig })).rejects.toThrow('principal.builder.class')
  expect(existsSync(dir)).toBe(false)
})

describe.each([
  ['a single node', () => startBroker()],
  ['a cluster', () => startCluster({ brokers: 1 })],
])('a config that a client sets on %s', (_, start) => {
  it('is refused if a start would refuse it, and otherwise holds at once', async () => {
    await using served = await start()
    const admin = await RawClient.connect(portOf(served))
    const set = async (name: string, value: string): Promise<unknown> => {
      const configs = [{ name, value, configOperation: 0 }]
      const { responses } = await callJson(admin, 'IncrementalAlterConfigs', 1, {
        resources: [{ resourceType: 4, resourceName: '', configs }],
        validateOnly: false,
      })
      return (responses as JsonObject[])[0]?.['errorCode']
    }
    for (const [name, value] of [
      ['max.connections.per.ip.overrides', '127.0.0.1:0'],
      ['max.connections.per.ip', '0'],
    ] as const)
      expect(await set(name, value)).toBe(ERROR_CODES.INVALID_CONFIG)
    expect(await set('max.connections.per.ip', '1')).toBe(0)
    // A broker of a cluster learns of the change a moment after the controller's answer.
    await vi.waitFor(async () => {
      await expect(metadataAt(await RawClient.connect(portOf(served)))).rejects.toThrow()
    }, 10_000)
    admin.close()
  })
})

describe('what the metadata log has', () => {
  const acl = (
    resourceType: number,
    patternType: number,
    resourceName: string,
    permissionType: number,
  ) => ({
    ...{ resourceType, patternType, resourceName, permissionType },
    ...{ principal: 'User:guest', host: '*', operation: 2 },
  })
  const [TOPIC, CLUSTER, LITERAL, PREFIXED, DENY, ALLOW] = [2, 4, 3, 4, 2, 3]
  const ACLS = [
    acl(TOPIC, LITERAL, 'salaries', DENY),
    acl(TOPIC, PREFIXED, 'sal', ALLOW),
    acl(TOPIC, LITERAL, 'orders', ALLOW),
    acl(CLUSTER, LITERAL, 'kafka-cluster', ALLOW),
  ]

  async function stored(acls = ACLS, configs: Configs = {}, topic = 'salaries'): Promise<string> {
    const dir = newLogDir()
    await using broker = await startBroker({ dir, topics: { [topic]: {} } })
    broker.services.metadata.apply([
      ...acls.map((entry) => ({ kind: 'add-acl' as const, entry: { ...entry, id: randomUuid() } })),
      {
        kind: 'configure',
        resource: { type: 'broker', name: '1' },
        values: new Map(Object.entries(configs)),
      },
    ])
    return dir
  }

  const aclsIn = (dir: string): unknown[] => [
    ...(readMetadata(dir, diskFileSystem)?.state.accessControl.values() ?? []),
  ]

  it('ACLs need an authorizer with users or on a network', async () => {
    const dir = await stored()
    const by = (...flags: string[]): Promise<string> =>
      verdict((port) => [...onLoopback(port), ...flags], dir)
    expect(await by(...USERS)).toContain('the metadata has 4 ACLs')
    expect(await by(...USERS, '--read-only')).toContain('the metadata has 4 ACLs')
    await expect(startBroker({ dir, sasl: { users: [] } })).rejects.toThrow('4 ACLs')
    const open = { name: 'A', host: '192.0.2.1' }
    expect(() =>
      checkAccess([open], new BrokerConfig(), { allowAnonymous: true }, { aclCount: 1 }),
    ).toThrow('1 ACL,')
    expect(await by()).toBe(STARTS)
    for (const name of [STANDARD_AUTHORIZER, '']) {
      const configs = { 'authorizer.class.name': name }
      expect(await by(...USERS, ...flagsOf(configs))).toBe(STARTS)
      expect(await by(...USERS, ...fileOf(configs))).toBe(STARTS)
    }
  })

  it.each([
    ['has users', { name: 'B', sasl: { users: [] } }],
    ['is on a network', { name: 'B', host: '192.0.2.1' }],
  ])('ACLs need an authorizer if one listener of two %s', (_, other) => {
    const check = (listeners: Parameters<typeof checkAccess>[0]) => () =>
      checkAccess(listeners, new BrokerConfig(), { allowAnonymous: true }, { aclCount: 1 })
    expect(check([{ name: 'A' }, other])).toThrow('1 ACL,')
    expect(check([other, { name: 'A' }])).toThrow('1 ACL,')
    expect(check([{ name: 'A' }, { name: 'B' }])).not.toThrow()
  })

  it('a dynamic config counts like one in the file', async () => {
    const name = 'listener.name.ssl.ssl.client.auth'
    const dir = await stored([], { [name]: 'required' })
    const by = (...flags: string[]): Promise<string> =>
      verdict((port) => [...onLoopback(port), ...flags], dir)
    expect(await by(...TLS)).toContain(`${name}, a dynamic config`)
    expect(await by(...TLS, '--broker-config', `${name}=`)).toBe(STARTS)
    expect(await by()).toBe(STARTS)
  })

  it('a stored limit of 0 for all addresses is refused with users, and ignored on loopback', async () => {
    const dir = await stored([], ALLOW_LIST)
    const by = (...flags: string[]): Promise<string> =>
      verdict((port) => [...onLoopback(port), ...USERS, ...flags], dir)
    expect(await by()).toContain('max.connections.per.ip, a dynamic config')
    expect(await by('--broker-config', 'max.connections.per.ip=5')).toBe(STARTS)
    await using broker = await startBroker({ dir })
    expect(await metadataAt(await RawClient.connect(portOf(broker)))).toHaveProperty('brokers')
  })

  it('a new log directory gets all ACLs, and serve --adopt refuses before it copies', async () => {
    const [from, logDir] = [await stored(), newLogDir()]
    expect(
      await verdict((port) => [...onLoopback(port), ...USERS, '--adopt', logDir], from),
    ).toContain('4 ACLs')
    expect(existsSync(logDir)).toBe(false)
    expect((await runCommand(Adopt, [from, '--into', logDir])).stderr).toContain(
      '4 ACLs were copied',
    )
    expect(aclsIn(logDir)).toEqual(aclsIn(from))
  })

  it('another gets only those of the adopted topics, and an existing topic only denials', async () => {
    const [from, other, same] = [await stored(), await stored([], {}, 'sales'), await stored([])]
    for (const logDir of [other, same])
      expect((await runCommand(Adopt, [from, '--into', logDir])).exitStatus).toBe(0)
    const denial = acl(TOPIC, LITERAL, 'salaries', DENY)
    expect(aclsIn(other)).toMatchObject([denial, acl(TOPIC, LITERAL, 'salaries', ALLOW)])
    expect(aclsIn(same)).toMatchObject([denial])
  })

  it('a range of addresses is not adopted for a Kafka that would ignore it', async () => {
    const from = await stored([{ ...acl(TOPIC, LITERAL, 'salaries', DENY), host: '10.0.0.0/8' }])
    const run = await runCommand(Adopt, [from, '--into', newLogDir(), '--release-version', '4.1'])
    expect(run).toMatchObject({
      exitStatus: 2,
      stderr: expect.stringContaining('10.0.0.0/8') as string,
    })
  })
})
