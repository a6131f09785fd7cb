import { Ajv } from 'ajv'
import { cpSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { describe, expect, it, onTestFinished } from 'vitest'
import Mirror from '../../src/commands/mirror.ts'
import type { MirrorResult } from '../../src/mirror/mirror.ts'
import { failNext } from '../../src/server/index.ts'
import { Log } from '../../src/storage/index.ts'
import { runToCompletion } from '../../src/base/concurrency/steps.ts'
import { FIXTURES } from '../support/fixtures.ts'
import { addressOf, commit, committed, logsOf, once, produce, source } from '../support/mirrored.ts'
import { runCommand } from '../support/run-command.ts'
import { served } from '../support/server/served.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { addPartitions, deleteTopic, fetchOffsets } from '../support/whole-steps.ts'

const SCHEMA = fileURLToPath(new URL('../../schemas/mirror.json', import.meta.url))

it.each([
  [['--keep=0'], 0],
  [['--keep=0', '--once'], 130],
])('stops at a signal while the first connection is silent, with %j', async (flags, status) => {
  const server = createServer((socket) => {
    socket.on('error', () => undefined).once('data', () => process.emit('SIGINT'))
  })
  onTestFinished(() => void server.close())
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const bootstrap = `127.0.0.1:${(server.address() as AddressInfo).port}`
  const run = await runCommand(Mirror, [temporaryDir(), '-b', bootstrap, ...flags])
  expect([run.exitStatus, run.stderr]).toEqual([status, expect.stringContaining('by SIGINT')])
})

it('has the logs, topic ids, settings and groups of the cluster, and serves them', async () => {
  const broker = await source()
  const config = new Map([
    ['segment.bytes', '1048576'],
    ['retention.ms', '1'],
  ])
  const { topicId } = broker.services.topics.create('orders', 2, config)
  produce(broker, 'orders', 5, 1)
  await commit(broker, 'billing', 0n)
  const copy = join(temporaryDir(), 'copy')
  const argv = ['--bootstrap-server', addressOf(broker), '--once', '--keep=0', '--json']
  const run = await runCommand(Mirror, [copy, ...argv])
  expect([run.exitStatus, run.stderr]).toEqual([0, ''])
  const result = JSON.parse(run.stdout) as MirrorResult
  const schema = JSON.parse(readFileSync(SCHEMA, 'utf8')) as object
  expect(new Ajv().validate(schema, result)).toBe(true)
  expect(result).toMatchObject({ groups: 1, partitions: [{}, { topicId, logEndOffset: 15 }] })
  expect(logsOf(join(copy, 'orders-1'))).toEqual(logsOf(join(broker.logs.root, 'orders-1')))
  const { services } = await served({ dir: copy, readOnly: true })
  expect(services.metadata.image.topics.get('orders')?.topicId).toBe(topicId)
  expect(services.metadata.image.topicConfigs.get('orders')).toEqual(config)
  expect(
    fetchOffsets(services.groups, 'billing', [{ topic: 'orders', partition: 0 }], true),
  ).toMatchObject([{ offset: 0n, metadata: 'here' }])
})

describe('a second run', () => {
  it('continues where the directory ends, also after a crash', async () => {
    const broker = await source({ topics: { orders: { partitions: 2 } } })
    const logDir = temporaryDir()
    produce(broker, 'orders', 4)
    expect((await once(broker, logDir)).bytes).toBeGreaterThan(0)
    expect((await once(broker, logDir)).bytes).toBe(0)
    produce(broker, 'orders', 4)
    produce(broker, 'orders', 1, 1)
    // What a crash leaves: no marker, and a log that ends inside a batch.
    rmSync(join(logDir, '.kafka_cleanshutdown'))
    const log = Log.open(join(logDir, 'orders-0'), { isLogDirLocked: true })
    log.truncateTo(6n)
    log.abandon()
    const { partitions, notes } = await once(broker, logDir)
    expect(partitions.map(({ logEndOffset }) => logEndOffset)).toEqual([24n, 3n])
    expect(notes).toEqual([])
    expect(logsOf(join(logDir, 'orders-0'))).toEqual(logsOf(join(broker.logs.root, 'orders-0')))
  })

  it('begins while a broker fails', async () => {
    const broker = await source({ topics: { orders: {} } })
    produce(broker, 'orders', 2)
    await commit(broker, 'billing', 3n)
    let left = 2
    broker.intercept('ListGroups', () => (left-- > 0 ? 'close' : 'pass'))
    const result = await once(broker, temporaryDir())
    expect(result).toMatchObject({ notes: [], groups: 1, partitions: [{ logEndOffset: 6n }] })
  })

  it('follows a leader that has lost records, and keeps them', async () => {
    const dir = temporaryDir()
    const first = await source({ dir, topics: { orders: {} } })
    produce(first, 'orders', 5)
    const logDir = temporaryDir()
    await once(first, logDir)
    await first.close()
    const log = Log.open(join(dir, 'orders-0'))
    log.truncateTo(6n)
    log.close()
    const second = await source({ dir, acceptLoss: true })
    produce(second, 'orders', 1)
    const { notes } = await once(second, logDir)
    expect(notes).toEqual([
      expect.stringMatching(/lost offsets 6 to 14 of orders-0; .*-stray, and "kafkats restore /),
    ])
    expect(logsOf(join(logDir, 'orders-0'))).toEqual(logsOf(join(dir, 'orders-0')))
    const aside = readdirSync(logDir).filter((name) => name.endsWith('-stray'))
    expect(aside.length).toBe(1)
    const kept = Log.open(join(logDir, aside[0] ?? ''), { readOnly: true })
    expect(kept.logEndOffset).toBe(15n)
    kept.close()
  })

  it('sets a topic aside that was deleted and created again', async () => {
    const broker = await source({ topics: { orders: {} } })
    const { topics } = broker.services
    produce(broker, 'orders', 2)
    const logDir = temporaryDir()
    await once(broker, logDir)
    const old = broker.services.metadata.image.topics.get('orders')
    if (old !== undefined) deleteTopic(topics, old)
    topics.create('orders', 1, new Map())
    produce(broker, 'orders', 3)
    const { notes, partitions } = await once(broker, logDir)
    expect(notes).toEqual([expect.stringMatching(/^orders-0 was renamed to orders-0\..*-stray/)])
    expect(partitions[0]).toMatchObject({ partition: 'orders-0', logEndOffset: 9n })
    expect(partitions[0]?.topicId).not.toBe(old?.topicId)
  })
})

describe('a mirror that runs', () => {
  it('follows new records, partitions and topics, deletions, commits and failures, until it is stopped', async () => {
    const broker = await source({ topics: { orders: {}, other: {} } })
    const { topics, metadata, replicas } = broker.services
    produce(broker, 'orders', 3)
    await commit(broker, 'billing', 3n)
    const logDir = temporaryDir()
    const stop = new AbortController()
    const running = once(broker, logDir, {
      once: false,
      topics: ['ord.*'],
      signal: stop.signal,
      refreshMs: 50,
    })
    const inMirror = (name: string): number =>
      Object.values(logsOf(join(logDir, name))).join('').length
    const size = (name: string): number =>
      Object.values(logsOf(join(broker.logs.root, name))).join('').length
    await expect.poll(() => inMirror('orders-0')).toBe(size('orders-0'))
    await expect.poll(() => committed(logDir, 'billing')).toBe(3n)
    const target = replicas.partition('orders', 0)
    if (typeof target !== 'string') runToCompletion(replicas.deleteRecords(target, 4n))
    broker.intercept('Fetch', failNext(1, 'NOT_LEADER_OR_FOLLOWER'))
    produce(broker, 'orders', 2)
    topics.create('orders2', 1, new Map([['segment.bytes', '1048576']]))
    produce(broker, 'orders2', 1)
    const orders = metadata.image.topics.get('orders')
    if (orders !== undefined) await addPartitions(topics, orders, 2)
    produce(broker, 'orders', 1, 1)
    await commit(broker, 'billing', 14n)
    for (const name of ['orders-0', 'orders-1', 'orders2-0']) {
      await expect.poll(() => inMirror(name)).toBe(size(name))
    }
    await expect.poll(() => committed(logDir, 'billing')).toBe(14n)
    stop.abort()
    const { partitions, notes } = await running
    expect(notes).toEqual([expect.stringMatching(/^removed the records at 4 offsets of orders-0/)])
    expect(partitions).toMatchObject([
      { partition: 'orders-0', logStartOffset: 4n, logEndOffset: 15n },
      { partition: 'orders-1', logEndOffset: 3n },
      { partition: 'orders2-0', logEndOffset: 3n },
    ])
    const mirrored = await served({ dir: logDir, readOnly: true })
    expect(mirrored.services.metadata.image.topicConfigs.get('orders2')?.get('segment.bytes')).toBe(
      '1048576',
    )
  })
})

describe('what is refused', () => {
  it('changes nothing', async () => {
    const broker = await source({ topics: { orders: {} } })
    const target = ['--bootstrap-server', addressOf(broker), '--once', '--keep=0']
    const run = async (...argv: string[]): Promise<readonly [number, string]> => {
      const { exitStatus, stderr } = await runCommand(Mirror, argv)
      return [exitStatus, stderr]
    }
    const logDir = temporaryDir()
    expect(await run(logDir, ...target, '--topic', 'nothing')).toEqual([
      1,
      expect.stringContaining('UNKNOWN_TOPIC_OR_PARTITION'),
    ])
    expect(await run(logDir, ...target, '--topic', '(')).toEqual([
      2,
      expect.stringContaining('"("'),
    ])
    expect(readdirSync(logDir)).toEqual([])
    const used = temporaryDir()
    cpSync(join(FIXTURES, 'broker-4.1.0', 'keyed-0'), join(used, 'keyed-0'), { recursive: true })
    expect(await run(used, ...target)).toEqual([2, expect.stringContaining('is not a mirror')])
    await once(broker, logDir)
    const other = await source()
    expect(await run(logDir, '--bootstrap-server', addressOf(other), '--once', '--keep=0')).toEqual(
      [2, expect.stringContaining('is a mirror of the cluster')],
    )
  })
})
