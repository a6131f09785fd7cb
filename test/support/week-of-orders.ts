import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import Append from '../../src/commands/append.ts'
import Export from '../../src/commands/export.ts'
import { temporaryDir } from './dirs/temporary.ts'
import { runCommand } from './run-command.ts'
import { avroRecord, type SchemaFormat } from './schema-log.ts'
import { servedRegistry } from './server/registry.ts'

export const SCHEMA_FORMATS = ['avro', 'protobuf', 'json-schema'] as const
export const SCHEMA_PLACES = ['file', 'directory', '_schemas', 'registry'] as const

type Place = (typeof SCHEMA_PLACES)[number]

const avro = (...more: object[]): string => {
  const { fields } = avroRecord({ id: 'long', amount: 'double' }) as { fields: object[] }
  return JSON.stringify({ type: 'record', name: 'Order', fields: [...fields, ...more] })
}
const proto = (more = ''): string =>
  `syntax = "proto3"; message Order { int64 id = 1; double amount = 2; ${more} } message Address { string city = 1; }`
const json = (more = {}): string =>
  JSON.stringify({
    type: 'object',
    additionalProperties: false,
    properties: { id: { type: 'integer' }, amount: { type: 'number' }, ...more },
  })

/** The second version adds the optional fields `tip` and `address`. */
const VERSIONS = {
  avro: [
    avro(),
    avro(
      { name: 'tip', type: ['null', 'double'], default: null },
      { name: 'address', type: ['null', avroRecord({ city: 'string' }, 'Address')], default: null },
    ),
  ],
  protobuf: [proto(), proto('optional double tip = 3; Address address = 4;')],
  'json-schema': [
    json(),
    json({ tip: { type: 'number' }, address: { properties: { city: { type: 'string' } } } }),
  ],
}
const EXTENSIONS = { avro: 'avsc', protobuf: 'proto', 'json-schema': 'json' }
const TYPES = { avro: 'AVRO', protobuf: 'PROTOBUF', 'json-schema': 'JSON' }

/** The version and the values of each day. The first and the sixth have none, and a text is no value of any schema. */
const DAYS: readonly (readonly [version: number, ...values: unknown[]])[] = [
  [1],
  [1, { id: 1, amount: 10 }, { id: 2, amount: 20 }],
  [2, { id: 3, amount: 30 }],
  [2, { id: 4, amount: 0.25, tip: 2 }, null, { id: 5, amount: 0.5 }],
  [2, 'x', { id: 6, amount: 1 }],
  [2],
  [2, { id: 7, amount: 0.125, tip: 0.5, address: { city: 'Oslo, Nord' } }],
]
const DAY_MS = 86_400_000
const START_MS = 1767225600000

/** The topic `orders` with seven days of records. */
export async function weekOfOrders(
  format: SchemaFormat,
  place: Place,
): Promise<{ readonly logDir: string; readonly decoding: readonly string[] }> {
  const [logDir, schemas] = [temporaryDir(), join(temporaryDir(), 'schemas')]
  const fileOf = (id: number): string => join(schemas, `${id}.${EXTENSIONS[format]}`)
  mkdirSync(schemas)
  VERSIONS[format].forEach((text, index) => writeFileSync(fileOf(index + 1), text))
  for (const [day, [version, ...values]] of DAYS.entries()) {
    for (const value of values) {
      const encoding = ['--value-schema', fileOf(place === 'file' ? 2 : version)]
      const stdin = JSON.stringify({ key: 'k', value, timestamp: START_MS + day * DAY_MS })
      const words = [join(logDir, 'orders-0'), '--input=ndjson', ...(value === 'x' ? [] : encoding)]
      expect(await runCommand(Append, words, { stdin })).toMatchObject({ exitStatus: 0 })
    }
  }
  const decoding = ['--value-decoder', format]
  const versions = VERSIONS[format].map((schema) => ({ schema, schemaType: TYPES[format] }))
  if (place === 'file' || place === 'directory')
    decoding.push('--value-schema', place === 'file' ? fileOf(2) : schemas)
  else if (place === 'registry') {
    const { broker, ask } = await servedRegistry()
    await ask('PUT /config', { compatibility: 'NONE' })
    for (const version of versions) await ask('POST /subjects/orders-value/versions', version)
    decoding.push('--schema-registry', String(broker.schemaRegistryUrl))
  } else await writeSubject(logDir, versions)
  return { logDir, decoding }
}

/** Writes `_schemas-0` with the subject `orders-value`, whose versions have their numbers as ids. */
export async function writeSubject(logDir: string, versions: readonly object[]): Promise<void> {
  const stdin = versions
    .map((each, i) =>
      JSON.stringify({ subject: 'orders-value', version: i + 1, id: i + 1, ...each }),
    )
    .join('\n')
  await runCommand(Append, [join(logDir, '_schemas-0')], { stdin })
}

/** Exports each day to `day-N` in a new folder, and returns the files. */
export async function exportDays(
  { logDir, decoding }: Awaited<ReturnType<typeof weekOfOrders>>,
  extension: 'parquet' | 'csv',
): Promise<string[]> {
  const dir = temporaryDir()
  const files = DAYS.map((_, day) => join(dir, `day-${day}.${extension}`))
  for (const [day, file] of files.entries()) {
    const start = START_MS + day * DAY_MS
    const range = [`--timestamp=${start}`, `--until-timestamp=${start + DAY_MS}`]
    const words = [
      logDir,
      '--topic=orders',
      ...decoding,
      '--value-as=decoded',
      ...range,
      '-o',
      file,
    ]
    const run = await runCommand(Export, words)
    expect(run.exitStatus, run.output).toBe(0)
  }
  return files
}
