import { join } from 'node:path'
import { expect, it } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Read from '../../../src/commands/read.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'
import { SchemaLog } from '../../support/schema-log.ts'
import { avro, servedRegistry } from '../../support/server/registry.ts'

const proto = (text: string) => ({ schemaType: 'PROTOBUF', schema: `syntax = "proto3"; ${text}` })

it.each([
  [
    'an import for options',
    'protobuf',
    proto(
      'import "rules.proto"; import public "unused.proto"; message M { int32 id = 1 [(rules.field).int32 = {in: [1, 2]}]; }',
    ),
    '{"id":1}',
  ],
  [
    'hyphens',
    'protobuf',
    proto(
      'package my-db.eu-1; message M { .my-db.eu-1.N n = 1; map<string, eu-1.E> e = 2; } message N { int32 id = 1; } enum E { A = 0; B = -1; }',
    ),
    '{"n":{"id":1},"e":{"a":"B"}}',
  ],
  [
    'an invalid name and default',
    'avro',
    avro('my-db.R', { name: 'a-b', type: 'string', default: null }),
    '{"id":1,"a-b":"c"}',
  ],
  ['metadata', 'avro', { ...avro('R'), metadata: { tags: { 'R.id': ['PII'] } } }, '{"id":1}'],
])(
  'a registered schema with %s is written and read in a backup',
  async (_, decoder, body, value) => {
    const dir = temporaryDir()
    const { broker, ask } = await servedRegistry({ dir, topics: { t: {} } })
    await ask('PUT /config', { validateNewSchemas: false })
    expect(await ask('POST /subjects/t-value/versions', body)).toMatchObject({ id: 1 })
    await broker.close()
    const log = join(dir, 't-0')
    const run = await runCommand(Append, [log, '--value-subject=t-value', '--value', value])
    expect(run.exitStatus, run.stderr).toBe(0)
    const read = await runCommand(Read, [log, '--value-decoder', decoder, '--template=%s'])
    expect(JSON.parse(read.stdout)).toEqual(JSON.parse(value))
  },
)

it('--register adds a file and its import, although another context has them', async () => {
  const { broker, ask } = await servedRegistry()
  const log = new SchemaLog('protobuf', proto('import "n.proto"; message M { N n = 1; }').schema)
  log.file('n.proto', proto('message N {}').schema)
  const flags = [`--schema-registry=${broker.schemaRegistryUrl}`, '--register', '--value={}']
  for (const subject of [':.eu:m', 'm'])
    await runCommand(Append, [
      log.dir,
      ...flags,
      '--value-schema',
      log.schema,
      '--value-subject',
      subject,
    ])
  expect(await ask('GET /subjects')).toEqual([':.eu:m', ':.eu:n.proto', 'm', 'n.proto'])
})

it('a record has the message indexes of the registered text, and not of the file', async () => {
  const { broker, ask } = await servedRegistry()
  const [map, nested] = ['map<bool, bool> m = 1;', 'message A {} message B {}']
  await ask('POST /subjects/orders-value/versions', proto(`message M { ${nested} ${map} }`))
  const log = new SchemaLog('protobuf', proto(`message M { ${map} ${nested} }`).schema)
  const flags = [`--schema-registry=${broker.schemaRegistryUrl}`, `--value-schema=${log.schema}#A`]
  await runCommand(Append, [log.dir, ...flags, '--value={}'])
  const { stdout } = await runCommand(Read, [log.dir, '--value-decoder=hex', '--template=%s'])
  expect(stdout).toBe('0000000001040000')
})
