import { once } from 'node:events'
import { readdirSync, readFileSync, rmSync } from 'node:fs'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { describe, expect, it, vi } from 'vitest'
import Diff from '../../src/commands/diff.ts'
import Export from '../../src/commands/export.ts'
import Info from '../../src/commands/info.ts'
import Mirror from '../../src/commands/mirror.ts'
import Verify from '../../src/commands/verify.ts'
import { readerOf } from '../../src/formats/decode/schemas/registry-contents.ts'
import { Registry } from '../../src/formats/decode/schemas/registry.ts'
import type { MirrorState } from '../../src/kafka/internal-topics/placement/mirror-state.ts'
import { mirror } from '../../src/mirror/mirror.ts'
import { atEndOfTest } from '../support/cleanup.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { skipProxyOnLoopback } from '../support/loopback.ts'
import { newStateDirectory, newTarget, recordsIn } from '../support/restore.ts'
import { runCommand } from '../support/run-command.ts'
import { avro, optional, refusal, servedRegistry } from '../support/server/registry.ts'

skipProxyOnLoopback()

const ALL = 'GET /schemas?subjectPrefix=:*:&deleted=true'
const proto = (body: string, ...references: object[]) => ({
  schemaType: 'PROTOBUF',
  schema: `syntax = "proto3"; ${body}`,
  references,
})
const line = (field: string) => proto(`message Line { int32 ${field} = 1; }`)
const cart = proto('import "line.proto"; message Cart { Line line = 1; }', {
  name: 'line.proto',
  subject: 'line',
  version: 1,
})
/** A value in Confluent's framing. */
const framed = (id: number, ...bytes: number[]) => ({ value: Buffer.of(0, 0, 0, 0, id, ...bytes) })

/**
 * A registry behind a server that records the requests, and gives at most three items a page.
 * `front.answer` may return the status with which a request fails, or delay the request.
 */
async function registryWithFront() {
  const { broker, ask } = await servedRegistry()
  const front = {
    requests: [] as string[],
    logins: new Set<string | undefined>(),
    answer: (_request: string): Promise<unknown> | number | void => undefined,
    edit: (body: string) => body,
  }
  const forward = async (request: IncomingMessage, response: ServerResponse) => {
    const { method = '', url = '', headers } = request
    front.requests.push(`${method} ${url}`)
    front.logins.add(headers.authorization)
    const status = await front.answer(`${method} ${url}`)
    if (typeof status === 'number')
      return void response.writeHead(status).end(JSON.stringify(refusal(status)))
    const answer = await fetch(broker.schemaRegistryUrl + url.replace('limit=1000', 'limit=3'), {
      method,
      headers: { 'content-type': 'application/json' },
      body: (await text(request)) || undefined,
    })
    response.writeHead(answer.status).end(front.edit(await answer.text()))
  }
  const server = createServer((...call) => void forward(...call)).listen(0, '127.0.0.1')
  await once(server, 'listening')
  atEndOfTest(() => void server.close().closeAllConnections())
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const writes = () => front.requests.filter((each) => !each.startsWith('GET'))
  return { broker, ask, front, writes, url, flag: ['--schema-registry', url] }
}

/** A cluster without `_schemas`, whose topic `t` has a record of the id 1, and its registry. */
async function managed() {
  const cluster = await newTarget({ topics: { t: {} } })
  const registry = await registryWithFront()
  await registry.ask('POST /subjects/t-value/versions', avro('Order'))
  await cluster.broker.seed('t', [framed(1, 14)])
  const dir = join(temporaryDir(), 'backup')
  const run = (...argv: string[]) =>
    runCommand(Mirror, [dir, ...cluster.flags, '--once', '--keep', '30d', ...argv])
  const values = async () =>
    (await recordsIn(dir, '--topic', 't', '--value-decoder', 'schema')).map(({ value }) => value)
  const stored = async () => (await recordsIn(dir, '--topic', '_schemas')).length
  const isComplete = async () =>
    (JSON.parse((await runCommand(Info, [dir, '--json'])).stdout) as { mirror: MirrorState }).mirror
      .isComplete
  const backUp = () => run(...registry.flag)
  return { cluster, ...registry, dir, run, backUp, values, stored, isComplete }
}

/** Adds each kind of thing that a registry can have. */
async function filled() {
  const source = await managed()
  const { ask } = source
  await ask('POST /subjects/t-value/versions', avro('Order', optional('note')))
  await ask('DELETE /subjects/t-value/versions/1')
  await ask('POST /subjects/line/versions', line('count'))
  await ask('POST /subjects/cart/versions', cart)
  await ask('POST /subjects/a%2Fclick/versions', {
    schemaType: 'JSON',
    schema: '{"type":"object","title":"Click"}',
    metadata: { properties: { owner: 'web' } },
  })
  await ask('POST /subjects/:.staging:t-value/versions', avro('Draft'))
  await ask('POST /subjects/old-line/versions', line('old'))
  await ask('POST /subjects/old-total/versions', {
    ...cart,
    references: [{ ...cart.references[0], subject: 'old-line' }],
  })
  await ask('DELETE /subjects/old-total')
  await ask('DELETE /subjects/old-line')
  await ask('PUT /config', { compatibility: 'FULL', normalize: true })
  await ask('PUT /config/cart', { compatibility: 'NONE' })
  await ask('PUT /config/:.staging:', { compatibility: 'FORWARD' })
  return source
}

async function destination(dir: string) {
  newStateDirectory()
  const [cluster, registry] = [await newTarget(), await registryWithFront()]
  const restore = (...argv: string[]) => cluster.restore(dir, ...registry.flag, ...argv)
  const topics = async () => (await runCommand(Info, [...cluster.flags, '--json'])).stdout
  return { cluster, ...registry, restore, topics }
}

describe('mirror --schema-registry', () => {
  it('makes a backup that decodes, verifies, compares and serves without the registry', async () => {
    const { ask, backUp, cluster, dir, values, isComplete } = await filled()
    expect(await backUp()).toMatchObject({ exitStatus: 0, stderr: '' })
    expect(await values()).toEqual([{ id: 7 }])
    expect(await isComplete()).toBe(true)
    const file = join(temporaryDir(), 't.csv')
    await runCommand(Export, [dir, '--topic', 't', '--value-decoder', 'schema', '--output', file])
    expect(readFileSync(file, 'utf8')).toContain('{""id"":7}')
    expect((await runCommand(Verify, [dir])).exitStatus).toBe(0)
    const diff = await runCommand(Diff, [dir, ...cluster.flags])
    expect([diff.exitStatus, diff.output.includes('_schemas')]).toEqual([0, false])
    const served = await servedRegistry({ dir, readOnly: true })
    expect(await served.ask(ALL)).toEqual(await ask(ALL))
  })

  it('adds only what is new, and keeps what the registry has lost', async () => {
    const { ask, backUp, run, stored, values } = await managed()
    await backUp()
    const before = await stored()
    await backUp()
    expect(await run()).toMatchObject({
      exitStatus: 0,
      stderr: expect.stringContaining('schemas in the mirror stay') as string,
    })
    expect(await stored()).toBe(before)
    await ask('DELETE /subjects/t-value')
    await ask('DELETE /subjects/t-value?permanent=true')
    await ask('POST /subjects/other/versions', avro('Other'))
    expect((await backUp()).stdout).toContain('2 schema versions')
    expect(await stored()).toBe(before + 1)
    expect(await values()).toEqual([{ id: 7 }])
  })

  it('keeps and restores the ids whose version numbers were given to other schemas', async () => {
    const { ask, backUp, cluster, dir, values } = await managed()
    await ask('POST /subjects/line/versions', line('before'))
    await ask('POST /subjects/cart/versions', cart)
    await cluster.broker.seed('t', [framed(3, 0, 10, 2, 8, 5)])
    await backUp()
    for (const subject of ['cart', 'line'])
      for (const query of ['', '?permanent=true']) await ask(`DELETE /subjects/${subject}${query}`)
    await ask('POST /subjects/line/versions', line('after'))
    expect((await backUp()).exitStatus).toBe(0)
    expect((await values())[1]).toEqual({ line: { before: 5 } })
    const target = await destination(dir)
    expect((await target.restore()).exitStatus).toBe(0)
    expect(await target.ask('GET /subjects/line/versions/latest')).toMatchObject({ id: 4 })
    const read = await recordsIn(...target.cluster.flags, '--topic', 't', ...target.flag)
    expect(read.map(({ value }) => value)).toEqual(await values())
  })

  it('copies the records but no schemas if an id has come to name another schema', async () => {
    const { backUp, run, cluster, values, isComplete } = await managed()
    await backUp()
    const rebuilt = await registryWithFront()
    await rebuilt.ask('POST /subjects/t-value/versions', { schema: '"boolean"' })
    await cluster.broker.seed('t', [framed(1, 16)])
    const { exitStatus, stderr } = await run(...rebuilt.flag)
    expect([exitStatus, stderr]).toEqual([1, expect.stringContaining('id 1 names different')])
    expect(await values()).toEqual([{ id: 7 }, { id: 8 }])
    expect(await isComplete()).toBe(false)
  })

  it.each(['GET /subjects', 'GET /schemas', 'GET /config/t-value'])(
    'copies the records, fails and shows no password if %s is refused',
    async (refused) => {
      const { run, url, front, dir, isComplete } = await managed()
      front.answer = (request) => (request.startsWith(refused) ? 403 : undefined)
      const { exitStatus, output } = await run(
        '--schema-registry',
        url.replace('//', '//me:hunter2@'),
      )
      expect(exitStatus).toBe(1)
      expect([...front.logins]).toEqual([`Basic ${btoa('me:hunter2')}`])
      expect(await recordsIn(dir, '--topic', 't')).toHaveLength(1)
      expect(await isComplete()).toBe(false)
      const files = readdirSync(dir, { recursive: true, withFileTypes: true })
        .filter((each) => each.isFile())
        .map((each) => readFileSync(join(each.parentPath, each.name), 'latin1'))
      expect(output + files.join()).not.toContain('hunter2')
    },
  )

  it.each(['has no list of schemas', 'does not mark deleted versions'])(
    'reads all of a registry that %s',
    async (quirk) => {
      const { ask, backUp, front, dir } = await filled()
      if (quirk.includes('mark')) front.edit = (body) => body.replaceAll(',"deleted":true', '')
      else front.answer = (request) => (request.startsWith('GET /schemas') ? 404 : undefined)
      expect((await backUp()).exitStatus).toBe(0)
      const served = await servedRegistry({ dir, readOnly: true })
      expect(await served.ask(ALL)).toEqual(await ask(ALL))
    },
  )

  it.each([404, 422])('fails if a later page gets the status %i', async (status) => {
    const { backUp, front } = await filled()
    front.answer = (request) => (/schemas.*offset=[1-9]/.test(request) ? status : undefined)
    expect((await backUp()).exitStatus).toBe(1)
  })

  it('misses no version if a deletion shifts the list between two pages', async () => {
    const { ask, backUp, front, dir } = await managed()
    for (const names of ['a', 'ab', 'abc', 'abcd'])
      await ask('POST /subjects/t-value/versions', avro('Order', ...Array.from(names, optional)))
    front.answer = async (request) => {
      if (!/schemas.*offset=[1-9]/.test(request)) return
      front.answer = () => undefined
      for (const path of ['1', '1?permanent=true', '2', '2?permanent=true'])
        await ask(`DELETE /subjects/t-value/versions/${path}`)
    }
    expect((await backUp()).exitStatus).toBe(0)
    const served = await servedRegistry({ dir, readOnly: true })
    expect(await served.ask('GET /subjects/t-value/versions')).toEqual([3, 4, 5])
  })

  it('ends at an interrupt while the registry hangs', async () => {
    const { backUp, front, isComplete } = await managed()
    front.answer = () => new Promise(() => void process.emit('SIGINT', 'SIGINT'))
    expect([(await backUp()).exitStatus, await isComplete()]).toEqual([130, false])
  })

  it('restores a withdrawn version as softly deleted, and a lost subject as it was', async () => {
    const { ask, backUp, dir, stored } = await filled()
    await ask('POST /subjects/t-value/versions', avro('Order', optional('mistake')))
    await backUp()
    for (const path of ['t-value/versions/3', 'cart'])
      for (const query of ['', '?permanent=true']) await ask(`DELETE /subjects/${path}${query}`)
    await backUp()
    const before = await stored()
    await backUp()
    expect(await stored()).toBe(before)
    const target = await destination(dir)
    expect((await target.restore()).exitStatus).toBe(0)
    expect(await target.ask('GET /subjects/t-value/versions')).toEqual([2])
    expect(await target.ask('GET /subjects/t-value/versions?deleted=true')).toEqual([1, 2, 3])
    expect(await target.ask('GET /subjects/cart/versions')).toEqual([1])
  })

  it('copies schemas while it keeps running, and once more when it stops', async () => {
    const { ask, cluster, url, dir, stored } = await managed()
    const start = (refreshMs: number) => {
      const stop = new AbortController()
      const options = { keepMs: 1000, refreshMs, registry: readerOf(new Registry(url, {})) }
      const { bootstrap } = cluster
      const result = mirror({ bootstrap }, dir, { ...options, signal: stop.signal })
      return () => (stop.abort(), result)
    }
    let stop = start(60_000)
    await vi.waitFor(async () => expect(await stored()).toBe(2), 10_000)
    await ask('POST /subjects/second/versions', avro('Second'))
    expect((await stop()).schemas).toBe(2)
    stop = start(10)
    for (const [i, name] of ['third', 'fourth'].entries()) {
      await ask(`POST /subjects/${name}/versions`, avro(name))
      await vi.waitFor(async () => expect(await stored()).toBe(4 + i), 10_000)
    }
    await stop()
  })

  describe("beside the cluster's own topic _schemas", () => {
    async function selfManaged() {
      const { broker, ask, front, flag } = await registryWithFront()
      await ask('POST /subjects/t-value/versions', avro('Order'))
      const dir = temporaryDir()
      const run = (...argv: string[]) =>
        runCommand(Mirror, [
          dir,
          '-b',
          broker.bootstrapServers.join(),
          '--once',
          '--keep=0',
          ...argv,
        ])
      return { ask, front, flag, dir, run }
    }

    it('does not copy that topic into the backup of a registry', async () => {
      const { flag, dir, run } = await selfManaged()
      for (const argv of [flag, [], flag]) {
        const { exitStatus, stdout } = await run(...argv)
        expect([exitStatus, stdout.includes('_schemas')]).toEqual([0, false])
      }
      expect(readdirSync(dir).filter((name) => name.includes('stray'))).toEqual([])
    })

    it('copies that topic without the flag if the registry was never read', async () => {
      const { front, flag, run } = await selfManaged()
      front.answer = () => 403
      expect((await run(...flag)).exitStatus).toBe(1)
      const { exitStatus, stdout, stderr } = await run()
      expect([exitStatus, stdout.includes('_schemas-0'), stderr]).toEqual([0, true, ''])
    })

    it('accepts a copy that has all versions, or lacks only later ones', async () => {
      const { ask, front, flag, dir, run } = await selfManaged()
      await run()
      front.answer = () => ask('POST /subjects/later/versions', avro('Later'))
      for (const count of ['1 schema version,', '2 schema versions,']) {
        const { exitStatus, stdout, stderr } = await run(...flag)
        expect([exitStatus, stdout, stderr]).toEqual([0, expect.stringContaining(count), ''])
      }
      const served = await servedRegistry({ dir, readOnly: true })
      expect(await served.ask(ALL)).toEqual(await ask(ALL))
    })

    it.each([
      ['other', 'it lacks version 1 of other'],
      ['t-value', 'id 1 names different schemas'],
    ])('refuses another registry that has the subject %s', async (subject, proof) => {
      const { run } = await selfManaged()
      await run()
      const { ask, flag } = await registryWithFront()
      await ask(`POST /subjects/${subject}/versions`, avro('Other'))
      const { exitStatus, stderr } = await run(...flag)
      expect([exitStatus, stderr.replaceAll('\n', ' ')]).toEqual([
        2,
        expect.stringContaining(proof),
      ])
    })
  })

  it.each(['registry:8081', 'http://127.0.0.1:1/contexts/.a'])(
    'refuses the URL %s at once',
    async (url) => {
      const dir = temporaryDir()
      const argv = [
        dir,
        '--bootstrap-server',
        '127.0.0.1:1',
        '--keep',
        '0',
        '--schema-registry',
        url,
      ]
      expect([(await runCommand(Mirror, argv)).exitStatus, readdirSync(dir)]).toEqual([2, []])
    },
  )

  it('reports once that it has lost the schemas, and copies them again', async () => {
    const { backUp, dir, values } = await managed()
    await backUp()
    rmSync(join(dir, '_schemas-0'), { recursive: true })
    expect([(await backUp()).exitStatus, (await backUp()).exitStatus]).toEqual([3, 0])
    expect(await values()).toEqual([{ id: 7 }])
  })
})

describe('restore --schema-registry', () => {
  it('brings back all versions with their ids and GUIDs, and the levels', async () => {
    const source = await filled()
    await source.backUp()
    const { ask, restore, writes, front, topics } = await destination(source.dir)
    await ask('PUT /mode/cart', { mode: 'READWRITE' })
    const plan = JSON.parse((await restore('--dry-run', '--json')).stdout) as { schemas: object }
    expect(plan.schemas).toEqual({ versions: 8, versionsBefore: 0, deletions: 3, configs: 3 })
    expect(writes()).toEqual([])
    expect(await restore()).toMatchObject({ exitStatus: 0, stderr: '' })
    for (const request of [
      ALL,
      'GET /config',
      'GET /config/cart',
      'GET /config/:.staging:',
      'GET /config/line',
      'GET /mode',
      'GET /mode/line',
    ])
      expect(await ask(request)).toEqual(await source.ask(request))
    expect(await ask('GET /mode/cart')).toEqual({ mode: 'READWRITE' })
    expect(await topics()).not.toContain('_schemas')
    front.requests = []
    expect(await restore()).toMatchObject({ exitStatus: 0, stderr: '' })
    expect(writes()).toEqual([])
  })

  it.each([undefined, 'READWRITE'])(
    'puts back the mode %s that an earlier run has replaced',
    async (mode) => {
      const { backUp, dir } = await managed()
      await backUp()
      const { ask, restore, front } = await destination(dir)
      if (mode) await ask('PUT /mode/t-value', { mode })
      const before = await ask('GET /mode/t-value')
      // Nothing arrives after the import, as if the process was killed there.
      front.answer = (request) => {
        if (request.startsWith('POST')) front.answer = () => 403
      }
      await restore()
      expect(await ask('GET /mode/t-value')).toEqual({ mode: 'IMPORT' })
      front.answer = () => undefined
      expect(await restore()).toMatchObject({ exitStatus: 0, stderr: '' })
      expect(await ask('GET /mode/t-value')).toEqual(before)
      await ask('PUT /mode/t-value?force=true', { mode: 'IMPORT' })
      await restore()
      expect(await ask('GET /mode/t-value')).toEqual({ mode: 'IMPORT' })
    },
  )

  it('names a subject that somebody else has put into the mode IMPORT', async () => {
    const { backUp, dir } = await managed()
    await backUp()
    const { ask, restore } = await destination(dir)
    await ask('PUT /mode/t-value', { mode: 'IMPORT' })
    expect((await restore()).stderr).toContain('the mode of t-value is IMPORT')
  })

  it('restores only the topics without the flag, and says so', async () => {
    const { backUp, dir } = await managed()
    await backUp()
    const { stdout, stderr } = await (await newTarget()).restore(dir, '--json')
    expect(JSON.parse(stdout)).toMatchObject({ topics: [{ topic: 't' }] })
    expect(stderr).toContain('only with --schema-registry')
  })

  it.each<[string, [string, object][]]>([
    ['id 1 names different schemas', [['POST /subjects/x/versions', avro('Other')]]],
    [
      'has the id 1 in the backup, and 9',
      [
        ['PUT /mode', { mode: 'IMPORT' }],
        ['POST /subjects/t-value/versions', { ...avro('Other'), id: 9 }],
      ],
    ],
    ['mode READONLY', [['PUT /mode', { mode: 'READONLY' }]]],
  ])('refuses before it changes anything: %s', async (reason, requests) => {
    const { backUp, dir } = await managed()
    await backUp()
    const { ask, restore, writes, cluster } = await destination(dir)
    for (const [request, body] of requests) await ask(request, body)
    const { exitStatus, stderr } = await restore()
    expect([exitStatus, stderr, writes()]).toEqual([2, expect.stringContaining(reason), []])
    expect(await cluster.records()).toEqual([])
  })

  it('takes another spelling for the same schema, and keeps the levels of a registry in use', async () => {
    const source = await managed()
    await source.ask('PUT /config', { compatibility: 'NONE' })
    await source.backUp()
    const { ask, restore, writes, front } = await destination(source.dir)
    await ask('POST /subjects/t-value/versions', avro('Order'))
    front.edit = (body) => body.replaceAll(String.raw`\"long\"`, String.raw` \"long\"`)
    const { exitStatus, stderr } = await restore()
    expect([exitStatus, stderr, writes()]).toEqual([0, expect.stringContaining('own config'), []])
  })

  it.each([
    ['a failure', () => 422, 1],
    ['an interrupt', () => void process.emit('SIGINT', 'SIGINT'), 130],
  ])('puts the mode back after %s, and continues', async (_, disturb, status) => {
    const source = await filled()
    await source.backUp()
    const { ask, restore, front, cluster } = await destination(source.dir)
    front.answer = (request) => (request === 'POST /subjects/cart/versions' ? disturb() : undefined)
    expect((await restore()).exitStatus).toBe(status)
    expect(await ask('GET /mode/cart')).toMatchObject(refusal(40409))
    expect(await cluster.records()).toEqual([])
    front.answer = () => undefined
    expect((await restore()).exitStatus).toBe(0)
    expect(await ask(ALL)).toEqual(await source.ask(ALL))
  })
})
