import { createHash } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { createServer, type IncomingMessage } from 'node:http'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Read from '../../../src/commands/read.ts'
import { SchemaRegistryError } from '../../../src/formats/decode/schemas/errors.ts'
import { schemasInRegistry } from '../../../src/formats/decode/schemas/registry.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { type CommandRun, runCommand } from '../../support/run-command.ts'
import { listenForTest } from '../../support/server/listening.ts'

/** Schemas as Confluent's serializers, Connect and Debezium write them. Bytes are given in hex. */

const ID = '0000000001'
const base64 = (hex: string): object => ({ base64: Buffer.from(hex, 'hex').toString('base64') })
const record = (name: string, ...fields: object[]): object => ({ type: 'record', name, fields })
const one = (name: string): string => JSON.stringify(record('R', { name, type: 'int' }))

/** @param ids the values of headers that name a schema */
async function orders(hex: string, ids: string[] = [], logDir = temporaryDir()): Promise<string> {
  const headers = ids.map((id) => ['__value_schema_id', base64(id)])
  const stdin = JSON.stringify({ value: base64(hex), headers })
  await runCommand(Append, [join(logDir, 'orders-0'), '--input', 'ndjson'], { stdin })
  return join(logDir, 'orders-0')
}

function read(dir: string, decoder: string, ...flags: string[]): Promise<CommandRun> {
  return runCommand(Read, [dir, '--value-decoder', decoder, '--template', '%s', ...flags])
}

async function withFile(decoder: string, schema: string, hex: string): Promise<string> {
  const file = join(temporaryDir(), decoder === 'avro' ? 'a.avsc' : 'a.proto')
  writeFileSync(file, schema)
  return (await read(await orders(hex), decoder, '--value-schema', file)).output
}

describe('Avro', () => {
  const decimal = { type: 'bytes', logicalType: 'decimal', precision: 9, scale: 2 }
  const connect = { 'connect.name': 'org.apache.kafka.connect.data.Decimal' }
  const node = record('a-b.class', { name: '1 x', type: ['null', 'class'] })
  test.each([
    [
      'a long as an object',
      { type: 'long', logicalType: 'timestamp-nanos' },
      'e49febd0c8bce58631',
      '1767323045678901234',
    ],
    [
      'a long inside two objects',
      { type: { type: 'long' } },
      'feffffffffffffffff01',
      '9223372036854775807',
    ],
    [
      'a decimal with a default',
      record('R', { name: 'a', type: decimal, default: '\0' }),
      '040096',
      '{"a":"1.50"}',
    ],
    [
      'a wrong default',
      record('R', { name: 'a', type: ['int', 'null'], default: null }),
      '02',
      '{"a":null}',
    ],
    ['names that Avro forbids, in a type inside itself', node, '0200', '{"1 x":{"1 x":null}}'],
    [
      'the name __proto__',
      record('R', { name: '__proto__', type: 'int' }),
      '02',
      '{"__proto__":1}',
    ],
    ['such symbols', { type: 'enum', name: 'E', symbols: ['a', 'b-c'], default: 'x' }, '02', 'b-c'],
    ['bytes without a length', 'bytes', '6869', '"hi"'],
    ['a decimal without a length', decimal, 'ff', '-0.01'],
    [
      "Connect's decimal",
      { type: 'bytes', ...connect, 'connect.parameters': { scale: '-2' } },
      '07',
      '700',
    ],
  ])('%s', async (_, schema, hex, expected) => {
    expect(await withFile('avro', JSON.stringify(schema), ID + hex)).toBe(expected)
  })

  test('bytes without an id have their length', async () => {
    expect(await withFile('avro', '"bytes"', '046869')).toBe('"hi"')
  })

  test('a GUID may stand before the bytes', async () => {
    expect(await withFile('avro', one('a'), `01${'ab'.repeat(16)}06`)).toBe('{"a":3}')
  })

  test('the last header counts', async () => {
    const schemas = temporaryDir()
    for (const id of [1, 2]) writeFileSync(join(schemas, `${id}.avsc`), one(`of${id}`))
    const run = await read(
      await orders('06', [ID, '0000000002']),
      'avro',
      '--value-schema',
      schemas,
    )
    expect(run.output).toBe('{"of2":3}')
  })
})

describe('Protobuf', () => {
  const proto = (text: string, hex: string): Promise<string> =>
    withFile('protobuf', `syntax = "proto3"; ${text}`, ID + hex)

  test.each([
    [
      'google/type/date',
      'google.type.Date',
      '0a0708ea0f10011802',
      '{"year":2026,"month":1,"day":2}',
    ],
    ['confluent/type/decimal', 'confluent.type.Decimal', '0a060a0207cf1802', '"19.99"'],
    ['google/type/dayofweek', 'google.type.DayOfWeek', '0807', '"SUNDAY"'],
    [
      'google/type/interval',
      'google.type.Interval',
      '0a040a020805',
      '{"start_time":{"seconds":5,"nanos":0},"end_time":null}',
    ],
  ])('knows %s.proto', async (file, type, hex, expected) => {
    const text = `import "${file}.proto"; message M { ${type} a = 1; }`
    expect(await proto(text, `00${hex}`)).toBe(`{"a":${expected}}`)
  })

  test('knows all other files that a registry never lists, together', async () => {
    const types =
      'calendar_period color datetime decimal expr fraction latlng localized_text money month phone_number postal_address quaternion timeofday'
    const files = [
      ...types.split(' ').map((name) => `google/type/${name}`),
      ...['api', 'any', 'type', 'source_context', 'struct'].map(
        (name) => `google/protobuf/${name}`,
      ),
      ...['meta', 'type/variant', 'types/decimal'].map((name) => `confluent/${name}`),
    ]
    const text = `${files.map((file) => `import "${file}.proto";`).join(' ')}
      extend google.protobuf.FieldOptions { bool pii = 50000; }
      message M { int32 a = 1 [(pii) = true]; }`
    expect(await proto(text, '000805')).toBe('{"a":5}')
  })

  const nested = (...names: string[]): string =>
    `message M { map<string, string> tags = 1; ${names.map((name) => `message ${name} { int32 in${name} = 1; }`).join(' ')} }`
  test.each([
    ['with the entries of a map', '040002'],
    ['without them', '040000'],
  ])('finds a nested message by indexes %s', async (_, indexes) => {
    expect(await proto(nested('A'), `${indexes}0805`)).toBe('{"inA":5}')
  })

  test('notes indexes that may mean two messages', async () => {
    expect(await proto(nested('A', 'B'), '0400020805')).toMatch(
      /^Note: .*M\.A.*M\.B.*\n\{"inA":5\}$/,
    )
  })
})

/** A schema of the context `dev` that refers to another of that context. */
const OUTER = {
  subject: ':.dev:orders-value',
  schema: JSON.stringify(record('Outer', { name: 'r', type: 'R' })),
  references: [{ name: 'R', subject: 'inner', version: 1 }],
}

describe('a registry', () => {
  async function registry(
    respond: (request: IncomingMessage) => number | object | undefined,
  ): Promise<string> {
    const server = createServer((request, response) => {
      const found = respond(request) ?? 404
      const status = typeof found === 'number' ? found : 'message' in found ? 404 : 200
      response.writeHead(status).end(JSON.stringify(found))
    })
    return `127.0.0.1:${await listenForTest(server)}`
  }
  const readAt = async (url: string): Promise<CommandRun> =>
    read(await orders(`${ID}06`), 'avro', '--schema-registry', url)

  test('is asked again while it is busy', async () => {
    const statuses = [408, 429, 503]
    const host = await registry(() => statuses.shift() ?? { schema: one('a') })
    expect((await readAt(`http://${host}`)).output).toBe('{"a":3}')
  })

  test('that stays away is an error', async () => {
    for (const host of [await registry(() => 500), '127.0.0.1:1']) {
      await expect(
        schemasInRegistry(`http://${host}`, { retryTimeoutMs: 0 })('1', ''),
      ).rejects.toThrow(SchemaRegistryError)
    }
  })

  test.each([
    ['http', 'there is no schema registry at this URL'],
    ['https', 'does not answer with TLS'],
  ])('that is some web server is an error with %s', async (scheme, words) => {
    const { stderr, exitStatus } = await readAt(`${scheme}://${await registry(() => 404)}`)
    expect(stderr).toContain(words)
    expect(exitStatus).toBe(1)
  })

  test.each([
    [404, false, 1],
    [undefined, false, 1],
    [404, true, 0],
    [40403, false, 0],
  ])('with the error code %s and subjects (%s) gives status %i', async (code, lists, status) => {
    const host = await registry(({ url = '' }) =>
      lists && url.startsWith('/subjects') ? [] : { error_code: code, message: 'Not Found' },
    )
    const { exitStatus, stderr } = await readAt(`http://${host}`)
    expect([exitStatus, stderr.includes('no schema registry')]).toEqual([status, status === 1])
  })

  test('with several URLs is asked where it has answered last', async () => {
    const logins: unknown[] = []
    const gone = await registry((request) => void request.socket.destroy())
    const busy = await registry(({ headers }) => logins.push(headers.authorization) && 503)
    const host = await registry(() => ({ schema: one('a') }))
    const urls = `http://a:b@${gone},http://${busy}/, http://c:d@${host},`
    const schemas = schemasInRegistry(urls, { retryTimeoutMs: 0 })
    for (const id of ['1', '2']) await schemas(id, '')
    expect(logins).toEqual([undefined])
    expect((await readAt(urls)).output).toBe('{"a":3}')
  })

  test('is reached through a proxy', async () => {
    const host = 'registry.invalid'
    const proxy = await registry(({ url = '' }) =>
      url.startsWith(`http://${host}/`) ? { schema: one('a') } : 400,
    )
    vi.stubEnv('http_proxy', proxy)
    onTestFinished(() => void vi.unstubAllEnvs())
    expect((await readAt(`http://${host}`)).output).toBe('{"a":3}')
  })

  test.each(['a,b', 'a/b+c', 'p@ss#?:', '100%', 'a%2Fb'])(
    'gets the password %s, which no error shows',
    async (password) => {
      const login = `Basic ${btoa(`me:${password.replace('%2F', '/')}`)}`
      const host = await registry(({ headers }) =>
        headers.authorization === login ? { schema: one('a') } : 401,
      )
      expect((await readAt(`http://me:${password}@${host}`)).output).toBe('{"a":3}')
      const refused = await readAt(`http://you:${password}@${host}`)
      expect([refused.exitStatus, refused.stderr]).toEqual([
        1,
        expect.stringContaining('refuses the login'),
      ])
      const invalid = await readAt(`me:${password}@${host}`)
      expect(invalid.exitStatus).toBe(2)
      expect(refused.output + invalid.output).not.toContain(password)
    },
  )

  test('finds an id in the context of its subject, and references there, deleted ones too', async () => {
    const responses: Record<string, object> = {
      '/schemas/ids/1?subject=orders-value': OUTER,
      '/subjects/%3A.dev%3Ainner/versions/1?deleted=true': { schema: one('a') },
    }
    const host = await registry(({ url = '' }) => responses[url])
    expect((await readAt(`http://${host}`)).output).toBe('{"r":{"a":3}}')
  })

  test('says that a schema has another format', async () => {
    const host = await registry(() => ({ schemaType: 'PROTOBUF', schema: 'message M {}' }))
    expect((await readAt(`http://${host}`)).stderr).toContain('its schema is PROTOBUF')
  })
})

describe('the topic _schemas', () => {
  async function logDirectory(): Promise<string> {
    const logDir = temporaryDir()
    const values = [
      { compatibilityLevel: 'FULL' },
      { subject: 'inner', version: 1, id: 1, schema: one('ofDefault') },
      { subject: ':.dev:inner', version: 1, id: 2, schema: one('a'), deleted: true },
      { ...OUTER, version: 1, id: 1 },
      { subject: 'again', version: 1, id: 3, schema: one('old') },
      null,
      { subject: 'again', version: 1, id: 4, schema: one('new') },
    ]
    const stdin = values
      .map((value) => JSON.stringify({ value: value && JSON.stringify(value) }))
      .join('\n')
    await runCommand(Append, [join(logDir, '_schemas-0'), '--input', 'ndjson'], { stdin })
    return logDir
  }

  test.each([
    [ID, '{"r":{"a":3}}'],
    ['0000000003', '{"old":3}'],
    [`01${createHash('md5').update(one('new')).digest('hex')}`, '{"new":3}'],
  ])('decodes the topics beside it, with the id %s', async (id, expected) => {
    const dir = await orders(`${id}06`, [], await logDirectory())
    expect((await read(dir, 'avro')).output).toBe(expected)
  })

  test('may be elsewhere', async () => {
    const [dir, logDir] = [await orders('000000000406'), await logDirectory()]
    for (const path of [logDir, join(logDir, '_schemas-0')]) {
      expect((await read(dir, 'avro', '--value-schema', path)).output).toBe('{"new":3}')
    }
  })
})
