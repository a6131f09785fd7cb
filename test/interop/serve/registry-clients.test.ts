import { SchemaRegistry } from '@kafkajs/confluent-schema-registry'
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect, it } from 'vitest'
import Read from '../../../src/commands/read.ts'
import type { Broker } from '../../../src/server/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { skipProxyOnLoopback } from '../../support/loopback.ts'
import { runCommand } from '../../support/run-command.ts'
import { avro } from '../../support/server/registry.ts'
import { served } from '../../support/server/served.ts'

skipProxyOnLoopback()

const run = promisify(execFile)
const path = (name: string) => fileURLToPath(new URL(name, import.meta.url))
/** Each topic is named after its decoder. */
const options = { schemaRegistry: true, topics: { avro: {}, protobuf: {}, 'json-schema': {} } }

async function expectValue(broker: Broker, topic: string, json: string) {
  const words = [broker.logs.root, '--topic', topic, '--value-decoder', topic, '--format', 'ndjson']
  for (const source of [[], ['--schema-registry', broker.schemaRegistryUrl]])
    expect((await runCommand(Read, [...words, ...source])).stdout).toContain(`"value":${json}`)
}

it("Python's serializers write and read all types, and the descriptors are the compiler's", async () => {
  const { stdout: python } = await run('bash', [
    path('../clients/setup-python.sh'),
    '',
    path('../serializers/requirements.txt'),
  ])
  const broker = await served(options)
  await run(python.trim(), [
    path('registry/client.py'),
    broker.schemaRegistryUrl,
    ...broker.bootstrapServers,
    temporaryDir(),
  ])
  await expectValue(broker, 'avro', '{"id":4611686018427387905}')
  await expectValue(broker, 'json-schema', '{"id":7}')
  await expectValue(broker, 'protobuf', '{"lines":{"pear":{"qty":3}},"points":0,"card":"x"}')
})

it.each([
  ['AVRO', 'avro', avro('Order').schema.replace('{', '{"namespace":"shop",')],
  ['JSON', 'json-schema', '{"type":"object","properties":{"id":{"type":"integer"}}}'],
  ['PROTOBUF', 'protobuf', 'syntax = "proto3"; package shop; message Order { int32 id = 1; }'],
])('the client of kafkajs writes and reads %s', async (type, topic, schema) => {
  const broker = await served(options)
  const client = () => new SchemaRegistry({ host: broker.schemaRegistryUrl })
  const subject = `${topic}-value`
  const { id } = await client().register({ type, schema }, { subject, compatibility: 'FULL' })
  expect(await client().getLatestSchemaId(subject)).toBe(id)
  await broker.seed(topic, [{ value: await client().encode(id, { id: 7 }) }])
  const [record] = await broker.records(topic)
  expect(await client().decode(record.value)).toEqual({ id: 7 })
})
