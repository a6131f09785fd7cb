import { execFileSync } from 'node:child_process'
import { createPrivateKey } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { connect, createServer, type Socket } from 'node:net'
import { dirname, join } from 'node:path'
import { createServer as createTlsServer, type TlsOptions } from 'node:tls'
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { resolveSettings } from '../../../src/kafka/client/resolve-settings.ts'
import { Cluster } from '../../../src/kafka/client/cluster.ts'
import {
  API_VERSIONS,
  SASL_AUTHENTICATE,
  SASL_HANDSHAKE,
} from '../../../src/kafka/client/exchanges.ts'
import { NodeConnection } from '../../../src/kafka/client/node-connection.ts'
import Append from '../../../src/commands/append.ts'
import { readRequestStart, writeResponse } from '../../../src/kafka/protocol/frame.ts'
import type { Message } from '../../../src/kafka/protocol/message.ts'
import { type BrokerOptions, startBroker } from '../../../src/server/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { type CommandRun, runCommand } from '../../support/run-command.ts'
import { type Certificate, makeCertificate } from '../../support/server/certificate.ts'
import { listenForTest } from '../../support/server/listening.ts'
import { tokenEndpoint } from '../../support/server/token-endpoint.ts'
import { trustOnSystem } from '../../support/system-authority.ts'

const SECRET = 's3cret,=ä'
const ESCAPED = 's3cret,=\\u00e4'
const APPENDED = /^t-0: 1 record/
const USERS = { users: [{ name: 'a=,b', password: SECRET }], allowCleartextPasswords: true }
let [ec, rsa] = [] as unknown as [Certificate, Certificate]

beforeAll(() => {
  ec = makeCertificate(temporaryDir())
  rsa = makeCertificate(temporaryDir(), 'rsa')
})

function saved(content: string | Buffer, name = 'client.properties'): string {
  const file = join(temporaryDir(), name)
  writeFileSync(file, content)
  return file
}

async function broker(options: Partial<BrokerOptions> = {}): Promise<number> {
  const started = await startBroker(options)
  onTestFinished(() => started.close())
  return started.address.port
}

/** A broker behind a proxy that ends TLS, as an ingress does. */
async function ingress(options: TlsOptions = {}): Promise<{ port: number; names: Set<unknown> }> {
  const names = new Set<unknown>()
  const server = createTlsServer({ cert: ec.cert, key: ec.key, ...options }, (socket) => {
    names.add(socket.on('error', () => undefined).servername)
    const behind = connect(brokerPort, '127.0.0.1').on('error', () => socket.destroy())
    socket.pipe(behind).pipe(socket)
  })
  const port = await listenForTest(server)
  const brokerPort = await broker({ advertised: { host: 'localhost', port } })
  return { port, names }
}

const mutual = (): TlsOptions => ({ requestCert: true, ca: [ec.cert, rsa.cert] })
const trusting = (): string[] => ['security.protocol=SSL', `ssl.truststore.location=${ec.certFile}`]
const continued = (pem: Buffer | string): string => String(pem).trim().replaceAll('\n', ' \\\n  ')

function append(port: number, lines: readonly string[], ...argv: string[]): Promise<CommandRun> {
  const file = lines.length === 0 ? [] : ['--command-config', saved(lines.join('\n'))]
  const topic = ['--bootstrap-server', `127.0.0.1:${port}`, '--topic', 't']
  return runCommand(Append, [...topic, ...file, ...argv], { stdin: 'a\n' })
}

function pkcs12({ certFile, keyFile }: Certificate, ...argv: string[]): string {
  const parts = ['-in', certFile, ...(argv.includes('-nokeys') ? [] : ['-inkey', keyFile])]
  const command = ['pkcs12', '-export', ...parts, '-passout', 'pass:changeit', ...argv]
  return saved(execFileSync('openssl', command), 'store.p12')
}

const login = (mechanism: string, password = ESCAPED): string[] => [
  'security.protocol=SASL_PLAINTEXT',
  `sasl.mechanism=${mechanism}`,
  `sasl.jaas.config=Module required \\\n  username="a=,b" \\\n  password="${password}";`,
]

describe('TLS', () => {
  it('sends the name of the server, and no IP address', async () => {
    const { port, names } = await ingress()
    expect((await append(port, trusting())).output).toMatch(APPENDED)
    expect(names).toEqual(new Set([false, 'localhost']))
  })

  it("needs no file with the system's authorities", async () => {
    const { port } = await ingress()
    expect((await append(port, [], '--tls')).stderr).toContain('certificate that is not trusted')
    trustOnSystem(ec.certFile)
    expect((await append(port, [], '--tls')).output).toMatch(APPENDED)
    expect((await append(port, ['security.protocol=ssl'])).output).toMatch(APPENDED)
  })

  const inStore = (path: string): string[] => [
    `ssl.keystore.location=${path}`,
    'ssl.keystore.password=changeit',
  ]
  const encrypted = (): string | Buffer =>
    createPrivateKey(rsa.key).export({
      type: 'pkcs8',
      format: 'pem',
      cipher: 'aes-128-cbc',
      passphrase: 'pw',
    })

  it.each([
    ['PKCS#12 with EC', () => inStore(pkcs12(ec))],
    ['PKCS#12 with RSA', () => inStore(pkcs12(rsa))],
    ['PKCS#12 with 3DES', () => inStore(pkcs12(rsa, '-descert', '-keypbe', 'PBE-SHA1-3DES'))],
    ['a PEM file', () => inStore(saved(`${String(ec.cert)}${String(rsa.key)}${String(rsa.cert)}`))],
    [
      'continued lines of PEM',
      () => [
        `ssl.keystore.key=${continued(encrypted())}`,
        `ssl.keystore.certificate.chain=${continued(rsa.cert)}`,
        'ssl.key.password=pw',
      ],
    ],
    [
      "librdkafka's files",
      () => [`ssl.certificate.location=${rsa.certFile}`, `ssl.key.location=${rsa.keyFile}`],
    ],
  ])('shows a client certificate from %s', async (_, keystore) => {
    const { port } = await ingress(mutual())
    const truststore = `ssl.truststore.location=${pkcs12(ec, '-nokeys')}`
    const lines = ['security.protocol=SSL', truststore, 'ssl.truststore.password=changeit']
    expect((await append(port, [...lines, ...keystore()])).output).toMatch(APPENDED)
  })

  it.each(['TLSv1.2', 'TLSv1.3'] as const)(
    'finds the key of a store that the broker accepts, in %s',
    async (maxVersion) => {
      const lines = [
        ...trusting(),
        ...inStore(saved([ec.key, ec.cert, rsa.key, rsa.cert].join(''))),
      ]
      const accepting = async (ca: Buffer): Promise<CommandRun> =>
        append((await ingress({ requestCert: true, ca, maxVersion })).port, lines)
      for (const { cert } of [ec, rsa]) expect((await accepting(cert)).output).toMatch(APPENDED)
      const { stderr } = await accepting(makeCertificate(temporaryDir()).cert)
      expect(stderr).toContain('rejected the client certificates of all 2 keys')
    },
  )

  const hashed = (): string => {
    const dir = dirname(saved(ec.cert, 'ca.pem'))
    execFileSync('openssl', ['rehash', dir])
    return dir
  }
  it.each([
    [() => `ssl.ca.location=${saved(ec.cert, 'ä\\user.pem')}`, APPENDED],
    [() => `ssl.ca.location=${hashed()}`, APPENDED],
    [() => `ssl.ca.pem=${String(ec.cert).replaceAll('\n', '\\n')}`, APPENDED],
    [() => `ssl.ca.pem=${continued(ec.cert)}`, APPENDED],
    [() => 'enable.ssl.certificate.verification=false', APPENDED],
    [() => 'enable.ssl.certificate.verification=true', /not trusted/],
    [() => 'ssl.ca.location=probe', /not trusted/],
    [() => `ssl.ca.location=${rsa.certFile}`, /not trusted/],
  ])('trusts what a file of librdkafka trusts (%#)', async (line, output) => {
    const key = [`ssl.key.location=${saved(encrypted())}`, 'ssl.key.password=pw']
    const lines = ['security.protocol=ssl', `ssl.certificate.location=${rsa.certFile}`, ...key]
    const { port } = await ingress(mutual())
    expect((await append(port, [...lines, line()])).output).toMatch(output)
  })

  it('checks the name of the host unless the file turns that off', async () => {
    const [cert, key] = ['other.pem', 'other.key'].map((name) => saved('', name)) as [
      string,
      string,
    ]
    const curve = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes']
    const made = ['req', '-x509', ...curve, '-subj', '/CN=other', '-keyout', key, '-out', cert]
    execFileSync('openssl', made, { stdio: 'ignore' })
    const { port } = await ingress({ cert: readFileSync(cert), key: readFileSync(key) })
    expect((await append(port, [], '--tls-ca', cert)).stderr).toContain('for another name')
    for (const value of ['', 'none']) {
      const off = [`ssl.endpoint.identification.algorithm=${value}`]
      expect((await append(port, off, '--tls-ca', cert)).output).toMatch(APPENDED)
    }
  })

  it.each([
    ['is a JKS store', () => inStore(saved(Buffer.from('feedfeed00000002', 'hex'), 'a.jks'))],
    ['keytool -importkeystore', () => inStore(saved(Buffer.from('cececece', 'hex'), 'a.jks'))],
    [
      'ssl.keystore.password is wrong',
      () => [...inStore(pkcs12(ec)), 'ssl.keystore.password=s3cret'],
    ],
    ['holds no private key', () => inStore(ec.certFile)],
    ['no certificate for its key', () => inStore(saved(`${String(ec.cert)}${String(rsa.key)}`))],
    ['ssl.key.password is missing', () => inStore(saved(`${String(encrypted())}`))],
    ['cannot be read: no such file', () => inStore(join(temporaryDir(), 'none'))],
    ['config.providers', () => ['config.providers=env', 'ssl.keystore.location=${env:A}']],
    ['ssl.certificate.location is missing', () => [`ssl.key.location=${rsa.keyFile}`]],
    [
      'sasl.username is missing',
      () => ['security.protocol=sasl_ssl', 'sasl.mechanisms=PLAIN', 'sasl.password=s3cret'],
    ],
    ['GSSAPI', () => ['security.protocol=SASL_SSL', 'sasl.password=s3cret']],
    ['cannot be read', () => [...login('PLAIN'), 'sasl.jaas.config=M required password="s3cret']],
    ['endpoint.url is missing', () => login('OAUTHBEARER')],
  ])('refuses a file with "%s", and shows no password', async (talk, lines) => {
    const run = await append(1, [...trusting(), ...lines()])
    expect([run.exitStatus, run.stderr]).toEqual([2, expect.stringContaining(talk)])
    expect(run.stderr).not.toMatch(/s3cret|changeit/)
  })
})

describe('SASL', () => {
  it.each(['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512'])('logs in with %s', async (mechanism) => {
    const port = await broker({ sasl: USERS })
    expect((await append(port, login(mechanism))).output).toMatch(APPENDED)
    const { stderr } = await append(port, login(mechanism, 's3cret'))
    expect(stderr).toContain('rejected the login')
    expect(stderr).not.toContain('s3cret')
  })

  it.each(['utf8', 'utf16le'] as const)(
    'takes a file in %s with a byte order mark',
    async (charset) => {
      const file = saved(Buffer.from(`\ufeff${login('PLAIN', SECRET).join('\r\n')}`, charset))
      const run = await append(await broker({ sasl: USERS }), [], '--command-config', file)
      expect(run.output).toMatch(APPENDED)
    },
  )

  it.each(['', '\ufeff'])(
    'takes the password of a kcat.conf as it is written (%#)',
    async (mark) => {
      const password = 'ä\\user #1\\'
      const port = await broker({ sasl: { users: [{ name: 'a=b', password }] } })
      const lines = [
        `${mark}# kcat`,
        'security.protocol=sasl_plaintext\r',
        `sasl.password=${password}`,
        'sasl.username=a\\=b',
        'sasl.mechanisms=SCRAM-SHA-256',
      ]
      expect((await append(port, lines)).output).toMatch(APPENDED)
    },
  )

  const jaas = (options: string): string[] => [
    `sasl.jaas.config=M required ${options} oauth.sasl.extension.pool="7";`,
  ]
  it.each([
    [
      "Strimzi's audience",
      (url: string) =>
        jaas(
          `oauth.token.endpoint.uri="${url}" oauth.client.id="app" oauth.client.secret="s3cret" oauth.audience="kafka"`,
        ),
      ['grant_type=client_credentials&audience=kafka'],
    ],
    ["Strimzi's token", () => jaas('oauth.access.token="eyA"'), []],
    ["Strimzi's file", () => jaas(`oauth.access.token.location="${saved('eyA\n')}"`), []],
    [
      "librdkafka's names",
      (url: string) =>
        [
          'method=oidc',
          `token.endpoint.url=${url}`,
          'client.id=app',
          'client.secret=s3cret',
          'scope=a',
          'extensions=pool=7',
        ].map((line) => `sasl.oauthbearer.${line}`),
      ['grant_type=client_credentials&scope=a'],
    ],
  ])('logs in with OAuth and %s', async (_, lines, expected) => {
    const { server, requests } = tokenEndpoint('app', 's3cret')
    const own = lines(`http://127.0.0.1:${await listenForTest(server)}`)
    const propertiesFile = saved(
      ['security.protocol=SASL_PLAINTEXT', 'sasl.mechanism=OAUTHBEARER', ...own].join('\n'),
    )
    const settings = await resolveSettings({ propertiesFile, onNote: (text) => expect.fail(text) })
    const { port, logins } = await fakeNode({ 17: 1, 36: 2 })
    await (await NodeConnection.open({ host: '127.0.0.1', port }, settings)).close()
    expect(logins.join().replaceAll('\x01', '|')).toMatch(/auth=Bearer ey[\w.-]+\|pool=7\|/)
    expect(requests).toEqual(expected)
  })

  const oauth = (port: number, secret: string): string =>
    saved(
      [
        ...['security.protocol=SASL_PLAINTEXT', 'sasl.mechanism=OAUTHBEARER'],
        `sasl.oauthbearer.token.endpoint.url=http://127.0.0.1:${port}/token`,
        `sasl.jaas.config=M required clientId="app" clientSecret="${secret}" scope="a b" extension_pool="7";`,
      ].join('\n'),
    )

  it('logs in with one token on all connections, although the endpoint is busy at first', async () => {
    const { server, requests } = tokenEndpoint('app', 's3cret', 1)
    const propertiesFile = oauth(await listenForTest(server), 's3cret')
    const settings = await resolveSettings({ propertiesFile })
    const { port, logins } = await fakeNode({ 17: 1, 36: 2 })
    for (const host of ['127.0.0.1', 'localhost']) {
      await (await NodeConnection.open({ host, port }, settings)).close()
    }
    const login: unknown = expect.stringMatching(/^n,,\|auth=Bearer ey[\w.-]+\|pool=7\|\|$/)
    expect(logins.map((each) => each.replaceAll('\x01', '|'))).toEqual([login, login])
    expect(requests).toEqual(Array(2).fill('grant_type=client_credentials&scope=a+b'))
  })

  it('says that the endpoint refuses the client, without its secret', async () => {
    const file = oauth(await listenForTest(tokenEndpoint('app', 'other').server), 's3cret')
    const { port } = await fakeNode({ 17: 1, 36: 2 })
    const { stderr } = await append(port, [], '--command-config', file)
    expect(stderr).toContain('issued no token: 401 invalid_client')
    expect(stderr).not.toContain('s3cret')
  })
})

it.each(['PLAINTEXT', 'SASL_PLAINTEXT', 'my-listener'])(
  'takes addresses after %s://',
  async (name) => {
    const address = `${name}://127.0.0.1:${await broker()}`
    const argv = ['--bootstrap-server', `${address}, ${address}`, '--topic', 't']
    expect((await runCommand(Append, argv, { stdin: 'a\n' })).output).toMatch(APPENDED)
  },
)

it('names in one note the ignored settings that could matter', async () => {
  const harmless = ['linger.ms=5', 'acks=all', 'ssl.truststore.type=JKS', 'compression.type=none']
  const others = ['sasl.password=s3cret', 'transactional.id=a', 'isolation.level=committed']
  const run = await append(await broker(), [...harmless, ...others])
  expect(run.stdout).toMatch(APPENDED)
  expect(run.stderr).toMatch(
    /^Note: kafkats ignores sasl.password, transactional.id, isolation.level in\s.*client.properties\n$/,
  )
})

describe('a message names the cause', () => {
  const [none, tls] = [
    (): string[] => [],
    (): Partial<BrokerOptions> => ({ tls: { cert: ec.cert, key: ec.key } }),
  ]
  it.each([
    ['expects TLS', () => broker(tls()), none],
    ['expects TLS', () => broker({ ...tls(), sasl: USERS }), () => login('PLAIN')],
    ['does not use TLS', () => broker(), trusting],
    ['expects a SASL login with', () => broker({ sasl: USERS }), none],
    ['expects a SASL login with', () => broker({ ...tls(), sasl: USERS }), trusting],
    ['does not use SASL', () => broker(), () => login('PLAIN')],
    ['does not offer PLAIN', () => broker({ sasl: { users: USERS.users } }), () => login('PLAIN')],
    ['requires a client certificate', async () => (await ingress(mutual())).port, trusting],
    [
      'requires a client certificate',
      async () => (await ingress({ ...mutual(), maxVersion: 'TLSv1.2' })).port,
      trusting,
    ],
    [
      'rejected the client certificate',
      async () => (await ingress({ requestCert: true, ca: ec.cert })).port,
      () => [
        ...trusting(),
        `ssl.keystore.location=${saved(`${String(rsa.cert)}${String(rsa.key)}`)}`,
      ],
    ],
  ])('%s (%#)', async (talk, start, lines) => {
    const run = await append(await start(), lines())
    expect([run.exitStatus, run.stderr]).toEqual([1, expect.stringContaining(talk)])
  })

  it('and blames no certificate if none was asked for', async () => {
    const server = createTlsServer({ cert: ec.cert, key: ec.key }, (socket) => socket.destroy())
    const { stderr } = await append(await listenForTest(server), trusting())
    expect(stderr).toContain('does not answer')
  })

  it('is too old', async () => {
    const { port } = await fakeNode({ 3: 2 })
    await expect(Cluster.connect({ bootstrap: `127.0.0.1:${port}` })).rejects.toThrow(
      'is too old: it serves Metadata up to version 2, and this needs version 4',
    )
  })
})

/** A node that knows only version 0 of ApiVersions, as Kafka 0.10 does, and takes every login. @param served the last version by api key */
async function fakeNode(
  served: Record<number, number>,
): Promise<{ port: number; logins: string[] }> {
  const logins: string[] = []
  const respond = (socket: Socket, frame: Buffer): void => {
    const { api, header, reader } = readRequestStart(frame.subarray(4))
    const { requestApiVersion: version, correlationId } = header
    const send = <T>(message: Message<T>, value: T, apiVersion = version): void => {
      const { chunks } = writeResponse(message, { apiVersion, correlationId }, value)
      socket.write(Buffer.concat(chunks as Buffer[]))
    }
    if (api.name === 'SaslHandshake')
      send(SASL_HANDSHAKE.response, { errorCode: 0, mechanisms: [] })
    else if (api.name === 'SaslAuthenticate') {
      logins.push(String(SASL_AUTHENTICATE.request.read(reader, version).authBytes))
      send(SASL_AUTHENTICATE.response, { errorCode: 0, errorMessage: null, authBytes: Buffer.of() })
    } else {
      const apiKeys = Object.entries(served).map(([key, maxVersion]) => ({
        apiKey: Number(key),
        minVersion: 0,
        maxVersion,
      }))
      send(
        API_VERSIONS.response,
        version > 0 ? { errorCode: 35, apiKeys: [] } : { errorCode: 0, apiKeys },
        0,
      )
    }
  }
  const server = createServer((socket) => socket.on('data', (frame) => respond(socket, frame)))
  return { port: await listenForTest(server), logins }
}
