import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { beforeAll, describe, expect, it } from 'vitest'
import { startBroker, startCluster } from '../../../src/server/index.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { part } from '../../support/part.ts'
import { processWarnings } from '../../support/process-warnings.ts'
import { BIN } from '../../support/run-bin.ts'
import { avro, refusal, registryAt, servedRegistry } from '../../support/server/registry.ts'
import { served } from '../../support/server/served.ts'

async function serveCommand(dir: string, ...flags: string[]) {
  const child = spawn(process.execPath, [
    BIN,
    'serve',
    dir,
    '--listen=127.0.0.1:0',
    '--schema-registry-port=0',
    ...flags,
  ])
  const ended = once(child, 'exit')
  const kill = async () => void (child.kill('SIGKILL') && (await ended))
  atEndOfTest(kill)
  let said = ''
  for await (const line of createInterface({ input: child.stderr })) {
    const [, url] = /^schema registry on (.*)/.exec(line) ?? []
    if (url) return { ask: registryAt(url), kill }
    said += line
  }
  throw new Error(said)
}

it("the records are Confluent's, and compaction frees no id", async () => {
  const { broker, ask } = await servedRegistry()
  await ask('POST /subjects/s/versions', { schema: '"int"' })
  await ask('PUT /config', { compatibility: 'FULL' })
  await ask('DELETE /subjects/s')
  await ask('DELETE /subjects/s?permanent=true')
  const records = await broker.records('_schemas')
  expect(records.map(({ key, value }) => `${String(key)} ${String(value)}`)).toEqual([
    '{"keytype":"SCHEMA","subject":"s","version":1,"magic":1} {"subject":"s","version":1,"id":1,"schemaType":"AVRO","schema":"\\"int\\"","deleted":false}',
    '{"keytype":"CONFIG","magic":0} {"compatibilityLevel":"FULL"}',
    '{"keytype":"DELETE_SUBJECT","subject":"s","magic":0} {"subject":"s","version":1}',
    '{"keytype":"NOOP","magic":0} {"highestIds":{"":1}}',
    '{"keytype":"SCHEMA","subject":"s","version":1,"magic":1} null',
  ])
  const next = await servedRegistry()
  await next.broker.seed('_schemas', records.slice(1, -1))
  expect(await next.ask('POST /subjects/s/versions', avro('R'))).toMatchObject({
    id: 2,
    version: 1,
  })
  expect(await next.ask('GET /config')).toEqual({ compatibilityLevel: 'FULL' })
  const ofKarapace = { key: '{"subject":null,"magic":0,"keytype":"CONFIG"}', value: '' }
  await next.broker.seed('_schemas', [{ key: 'other', value: '[' }, ofKarapace])
  expect(await next.ask('GET /config')).toEqual({ compatibilityLevel: 'BACKWARD' })
})

it('answered writes survive a kill', async () => {
  const dir = temporaryDir()
  const first = await serveCommand(dir)
  const answered: { id: number }[] = []
  await Promise.allSettled(
    Array.from({ length: 30 }, async (_, i) => {
      if (answered.push(await first.ask(`POST /subjects/s${i}/versions`, avro(`R${i}`))) === 10)
        await first.kill()
    }),
  )
  expect(answered.length).toBeGreaterThanOrEqual(10)
  const { ask } = await serveCommand(dir)
  for (const each of answered) expect(await ask(`GET /schemas/ids/${each.id}`)).toMatchObject(each)
})

it('reset removes subjects, configs and modes, and ids stay valid', async () => {
  const { broker, ask } = await servedRegistry({ schemaRegistry: { compatibility: 'FULL' } })
  await ask('POST /subjects/s/versions', avro('A'))
  await ask('PUT /config', { compatibility: 'NONE' })
  await ask('PUT /mode', { mode: 'READONLY' })
  await broker.reset()
  expect(await ask('GET /subjects')).toEqual([])
  expect(await ask('GET /config')).toEqual({ compatibilityLevel: 'FULL' })
  expect(await ask('GET /schemas/ids/1')).toMatchObject(avro('A'))
  expect(await ask('POST /subjects/s/versions', avro('B'))).toMatchObject({ id: 2 })
  await broker.close()
  await expect(ask('GET /')).rejects.toThrow('fetch failed')
})

it('references that clients have cached outlast a reset', async () => {
  const { broker, ask } = await servedRegistry()
  const body = {
    ...avro('B', { name: 'a', type: 'A' }),
    references: [{ name: 'A', subject: 'a', version: 1 }],
  }
  await ask('POST /subjects/a/versions', avro('A'))
  await ask('POST /subjects/b/versions', body)
  await broker.reset()
  expect(await ask('GET /subjects/a/versions/1')).toMatchObject(avro('A'))
  expect(await ask('GET /subjects/b/versions/1')).toMatchObject(refusal(40401))
  expect(await ask('POST /subjects/b/versions', body)).toMatchObject({ id: 2 })
  expect(await ask('GET /subjects')).toEqual(['b'])
})

it('the registry of a cluster follows the leader of its topic', async () => {
  await using cluster = await startCluster({ schemaRegistry: true })
  const ask = registryAt(cluster.schemaRegistryUrl)
  expect(cluster.isrOf('_schemas')).toEqual([1, 2, 3])
  for (const [i, fault] of (['kill', 'isolate', 'stop'] as const).entries()) {
    expect(await ask(`POST /subjects/${fault}/versions`, avro(fault))).toMatchObject({ id: i + 1 })
    await cluster[fault](cluster.leaderOf('_schemas'))
  }
  expect(await ask('GET /subjects')).toEqual(['isolate', 'kill', 'stop'])
  await cluster.reset()
  expect(await ask('GET /subjects')).toEqual([])
  expect(await ask('GET /schemas/ids/3')).toMatchObject(avro('stop'))
})

it.each([
  [{ topics: { _schemas: { partitions: 2 } } }, 'has 2 partitions'],
  [{ topics: { _schemas: {} } }, 'retention would delete'],
  [{ readOnly: true }, 'has no _schemas-0'],
  [{ schemaRegistry: { compatibility: 'SOME' } }, 'not a compatibility level'],
  [{ schemaRegistry: { port: 70_000 } }, 'a port from 0'],
  [{ sasl: { users: [] } }, 'without TLS'],
])('the start refuses %j', async (options, message) => {
  await expect(servedRegistry(options)).rejects.toThrow(message)
})

it('a port that is taken stops the start before anything is written', async () => {
  const [dir, { port }] = [temporaryDir(), (await served()).address]
  await expect(served({ dir, schemaRegistry: { port } })).rejects.toMatchObject({
    code: 'EADDRINUSE',
    port,
  })
  expect(readdirSync(dir)).toEqual([])
})

describe('read-only', () => {
  const original = temporaryDir()
  beforeAll(async () => {
    await using broker = await startBroker({ dir: original, schemaRegistry: true })
    const ask = registryAt(broker.schemaRegistryUrl)
    for (const name of ['First', 'Second', 'Third']) {
      await ask(`POST /subjects/${name}/versions`, avro(name))
      broker.logs.logs.get('_schemas-0').log.roll()
    }
    await ask('POST /subjects/:.qa:s/versions', avro('Qa'))
    await ask('DELETE /subjects/Third')
    await ask('DELETE /subjects/Third?permanent=true')
  })
  const copy = () => {
    const dir = temporaryDir()
    cpSync(original, dir, { recursive: true })
    return dir
  }
  const segment = (dir: string, base: number) =>
    join(dir, '_schemas-0', `${base}.log`.padStart(24, '0'))
  const change = (file: string, how: (bytes: Buffer) => Buffer | string) =>
    writeFileSync(file, how(readFileSync(file)))

  describe.each([
    ['startBroker', (dir: string) => servedRegistry({ dir, readOnly: true })],
    ['serve', (dir: string) => serveCommand(dir, '--read-only')],
  ])('%s', (name, start) => {
    it('serves all ids past a stale high watermark, and changes no file', async () => {
      const dir = copy()
      writeFileSync(join(dir, 'replication-offset-checkpoint'), '0\n1\n_schemas 0 1\n')
      const before = dirState(dir)
      const { ask } = await start(dir)
      expect(await ask('GET /subjects')).toEqual([':.qa:s', 'First', 'Second'])
      expect(await ask('GET /schemas/ids/3')).toMatchObject(avro('Third'))
      expect(await ask('GET /schemas/ids/4')).toMatchObject(refusal(40403))
      expect(await ask('POST /subjects/Second/versions', avro('Second'))).toMatchObject({ id: 2 })
      expect(await ask('POST /subjects/new/versions', avro('R'))).toMatchObject(refusal(42205))
      expect(await ask('PUT /mode', { mode: 'READWRITE' })).toMatchObject(refusal(42205))
      expect(dirState(dir)).toEqual(before)
    })

    const harms = [
      [
        'a wrong checksum',
        1,
        (dir: string) => change(segment(dir, 0), (bytes) => bytes.fill(0, 90, 99)),
      ],
      [
        'a wrong length',
        1,
        (dir: string) => change(segment(dir, 0), (bytes) => bytes.fill(1, 8, 12)),
      ],
      ['a lost end', 4, (dir: string) => change(segment(dir, 3), () => '')],
    ] as const
    // The command needs a process for each.
    const taken = name === 'serve' ? part(harms, 3) : harms

    it.each(taken)('calls an id unknown after %s, and serves the others', async (_, id, harm) => {
      processWarnings()
      const dir = copy()
      harm(dir)
      const { ask } = await start(dir)
      expect(await ask(`GET /schemas/ids/${id}`)).toMatchObject(refusal(50001))
      expect(await ask('GET /schemas/ids/2')).toMatchObject(avro('Second'))
    })
  })

  it('serve also knows of a lost segment, which the engine cannot tell from compaction', async () => {
    const dir = copy()
    rmSync(segment(dir, 2))
    const { ask } = await serveCommand(dir, '--read-only')
    expect(await ask('GET /schemas/ids/3')).toMatchObject(refusal(50001))
  })

  it('is what a damaged topic makes of a writable registry, which could repeat an id', async () => {
    const [dir, warnings] = [copy(), processWarnings()]
    change(segment(dir, 1), (bytes) => bytes.fill(0, 90, 99))
    const { ask } = await servedRegistry({ dir })
    expect(await ask('POST /subjects/new/versions', avro('R'))).toMatchObject(refusal(50001))
    expect(warnings).toEqual([expect.stringContaining('_schemas is incomplete')])
  })
})
