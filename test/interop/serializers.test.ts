import { execFile, execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import Append from '../../src/commands/append.ts'
import Export from '../../src/commands/export.ts'
import Read from '../../src/commands/read.ts'
import { hyphenatedUuid } from '../../src/base/bytes/uuid.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { runCommand } from '../support/run-command.ts'
import { listenForTest } from '../support/server/listening.ts'
import { skipProxyOnLoopback } from '../support/loopback.ts'

skipProxyOnLoopback()

const HERE = fileURLToPath(new URL('.', import.meta.url))
const SETUP = [
  join(HERE, 'clients/setup-python.sh'),
  '',
  join(HERE, 'serializers/requirements.txt'),
]
const python = execFileSync('bash', SETUP, { encoding: 'utf8' }).trim()

const [MAX, NANOS] = ['9223372036854775807', '1767323045678901234']
const UUID = '"00000000-0000-0000-0000-000000000007"'
const AVRO_ROW = [
  `"id":${MAX},"price":"-19.99","wide":"12345678901234567890.000000001","day":20455`,
  '"time_ms":11045678,"time_us":11045678901',
  `"at_ms":1767323045678,"at_us":1767323045678901,"at_ns":${NANOS}`,
  `"local_ms":1767323045678,"local_us":1767323045678901,"local_ns":${NANOS}`,
  `"uuid":${UUID},"uuid16":${UUID},"span":{"months":1,"days":2,"milliseconds":3},"big":"1.999"`,
  `"nano":${NANOS},"zoned":"2026-01-02T03:04:05Z","json":"{\\"a\\":1}","bits":{"base64":"/w=="}`,
  '"order-no":5',
].join()
const PROTOBUF_ROW = [
  `"id":${MAX},"small":-3,"price":"-19.99","day":{"year":2026,"month":1,"day":2}`,
  '"time":{"hours":3,"minutes":4,"seconds":5,"nanos":6}',
  '"at":{"seconds":1767323045,"nanos":678901234},"note":{"value":"a"}',
  '"total":{"currency_code":"EUR","units":7,"nanos":8}',
].join()
const DEBEZIUM_NOTE =
  'Note: the column "value.before.nano" is a time or a decimal of Connect or Debezium; --value-decoder debezium gives such columns their types\n'

interface Stored {
  readonly subject: string
  readonly version: number
  readonly id: number
  readonly guid: string
  readonly schema: string
}

/** A registry that takes every schema. Confluent's turns a descriptor of Protobuf into text; this one has that text from the file. */
async function registry(stored: Stored[]): Promise<string> {
  const server = createServer((request, response) => {
    const [, first, kind, name] = new URL(request.url ?? '', 'http://a').pathname.split('/')
    const respond = (found: object | undefined): void =>
      void response
        .writeHead(found ? 200 : 404)
        .end(JSON.stringify(found ?? { error_code: 40401, message: '' }))
    if (request.method === 'GET') {
      return respond(
        stored.find(
          ({ id, guid }) => first === 'schemas' && [String(id), guid].includes(name ?? ''),
        ),
      )
    }
    void json(request).then((body) => {
      const sent = body as { schema: string; schemaType?: string }
      const isProtobuf = sent.schemaType === 'PROTOBUF'
      const schema = isProtobuf
        ? readFileSync(join(HERE, 'serializers/envelope.proto'), 'utf8')
        : sent.schema
      const guid = hyphenatedUuid(createHash('md5').update(schema).digest())
      const id = stored.length + 1
      stored.push({ ...sent, subject: kind ?? '', version: id, id, guid, schema })
      respond(stored.at(-1))
    })
  })
  return `http://127.0.0.1:${await listenForTest(server)}`
}

test.each([
  ['avro', [`{"before":null,"after":{${AVRO_ROW}},"snapshot":null,"op":"c"}`, '"raw"']],
  [
    'protobuf',
    [
      `{"source":{"db":"shop"},"before":null,"after":{${PROTOBUF_ROW}},"op":"c"}`,
      `{${PROTOBUF_ROW}}`,
    ],
  ],
  ['json-schema', [`{"after":{"id":${MAX}},"op":"c"}`]],
])(
  "what Confluent's serializer of %s writes is decoded, with its id in front or its GUID in a header",
  async (decoder, values) => {
    const stored: Stored[] = []
    const url = await registry(stored)
    const written = await promisify(execFile)(python, [
      join(HERE, 'serializers/write.py'),
      url,
      decoder,
    ])
    expect(written.stdout).toContain('__value_schema_id')
    const logDir = temporaryDir()
    const orders = join(logDir, 'orders-0')
    await runCommand(Append, [orders, '--input', 'ndjson'], { stdin: written.stdout })
    const read = [orders, '--value-decoder', decoder, '--template', '%s\\n']
    const expected = `${[...values, ...values].join('\n')}\n`
    expect((await runCommand(Read, [...read, '--schema-registry', url])).output).toBe(expected)

    const stdin = stored.map((each) => JSON.stringify({ ...each, guid: undefined })).join('\n')
    await runCommand(Append, [join(logDir, '_schemas-0')], { stdin })
    expect((await runCommand(Read, read)).output).toBe(expected)
    const typed = ['--value-decoder', decoder, '-n', '1']
    const run = await runCommand(Export, [orders, ...typed, '-o', join(logDir, 'orders.parquet')])
    expect([run.exitStatus, run.stderr]).toEqual([0, decoder === 'avro' ? DEBEZIUM_NOTE : ''])
  },
)
