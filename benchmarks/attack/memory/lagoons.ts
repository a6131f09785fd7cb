// Members with several log directories or few descriptors, and ordinary changes of many replicas.
import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import * as fs from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { MiniController } from '../../../test/support/kafka/mini-controller.ts'
import {
  type Attack,
  batch,
  COMPACTED_AT_ONCE,
  connectAll,
  createTopics,
  fetchOf,
  fill,
  range,
} from '../attacks.ts'
import { AttackClient } from '../client.ts'
import { commit } from '../deletions.ts'
import { DESCRIBE_LOG_DIRS, FETCH } from '../exchanges.ts'
import { addPeer, servedFetches } from '../member/peer.ts'
import { set, soon } from '../member/replicas.ts'
import { msOf } from '../node/rolls.ts'
import { onGo } from '../wide.ts'
import { append, endOf } from './overflows.ts'
import { processOf } from './seams.ts'
import { batchOf, oneOf } from './tides.ts'

const HEAP_METER = `data:text/javascript,process.on('SIGUSR2',()=>{gc();console.log(process.memoryUsage().heapUsed)})`

interface Member {
  readonly child: ChildProcess
  readonly port: number
  readonly client: AttackClient
  readonly ensureAlive: () => void
  readonly heapMb: () => Promise<number>
  readonly stop: () => Promise<unknown>
}

export interface Site {
  readonly controller: MiniController
  readonly pathOf: (name: string) => string
  readonly idOf: (dir: string) => string
  readonly start: (
    dirs: readonly string[],
    options?: {
      readonly files?: number
      readonly node?: number
      readonly startMs?: number
      /** A command that runs it. */
      readonly within?: readonly string[]
      /** In place of a file with settings. */
      readonly flags?: readonly string[]
    },
  ) => Promise<Member>
}

/** Members of the same build, beside the broker that is measured: only the outcome counts. */
export function aside(
  name: string,
  work: (site: Site) => Promise<string>,
  family = 'lagoons',
): Attack {
  const run: Attack['run'] = async (_, root) => {
    const controller = await MiniController.start(() => undefined)
    const folder = fs.mkdtempSync('/dev/shm/kafkats-attack-')
    const pathOf = (each: string): string => join(folder, each)
    const words = fs.readFileSync(join(processOf(root), 'cmdline'), 'utf8').split('\0')
    const children: ChildProcess[] = []
    const start: Site['start'] = async (
      dirs,
      { files = 20_000, node = 2, within = [], flags, startMs = 80_000 } = {},
    ) => {
      const settings = [
        ...['process.roles=broker', `node.id=${node}`, `log.dirs=${dirs.map(pathOf).join()}`],
        `controller.quorum.bootstrap.servers=127.0.0.1:${controller.address.port}`,
        ...['controller.listener.names=CONTROLLER', 'listeners=PLAINTEXT://127.0.0.1:0'],
        ...[
          'log.cleaner.backoff.ms=500',
          'log.retention.check.interval.ms=2000',
          'broker.heartbeat.interval.ms=200',
          'log.flush.offset.checkpoint.interval.ms=5000',
        ],
      ]
      fs.writeFileSync(pathOf('settings'), settings.join('\n'))
      const child = spawn('prlimit', [
        ...[
          `--nofile=${files}`,
          ...within,
          process.execPath,
          '--expose-gc',
          '--import',
          HEAP_METER,
        ],
        ...[words[words.indexOf('serve') - 1] ?? '', 'serve'],
        ...(flags ?? ['--config-file', pathOf('settings')]),
      ])
      children.push(child)
      let said = ''
      child.stderr.on('data', (chunk) => (said = `${said}${String(chunk)}`.slice(-500)))
      const ended = once(child, 'close')
      const ensureAlive = (): void =>
        assert(child.exitCode === null, `it has ended with status ${child.exitCode}: ${said}`)
      const nextNumber = async (): Promise<number> => {
        const line = String(await Promise.race([once(child.stdout, 'data'), ended]))
        ensureAlive()
        return Number(line.split(':').at(-1))
      }
      const stuck = sleep(startMs).then(() => assert.fail(`it neither serves nor ends: ${said}`))
      const port = await Promise.race([nextNumber(), stuck])
      return {
        ...{ child, port, ensureAlive, client: await AttackClient.connect(port) },
        heapMb: async () =>
          child.kill('SIGUSR2') ? Math.round((await nextNumber()) / 1e5) / 10 : NaN,
        stop: () => {
          child.kill()
          return ended
        },
      }
    }
    const idOf = (dir: string): string =>
      /directory.id=(.*)/.exec(fs.readFileSync(pathOf(`${dir}/meta.properties`), 'utf8'))?.[1] ?? ''
    try {
      const late = sleep(80_000).then(() => assert.fail('not over after 80 s'))
      return await Promise.race([work({ controller, pathOf, idOf, start }), late])
    } finally {
      for (const child of children) if (child.kill('SIGKILL')) await once(child, 'exit')
      fs.rmSync(folder, { recursive: true })
    }
  }
  return { name: `${family}: ${name}`, startsBrokers: true, run }
}

export async function untilLed(client: AttackClient, name: string): Promise<void> {
  while ((await append(client, batchOf({ a: 'b' }), name)) !== 0 && !client.isClosed)
    await sleep(20)
}

/** A creation just after the move makes the directory again. */
function bringBack(path: string): void {
  fs.rmSync(path, { recursive: true, force: true })
  fs.renameSync(`${path}-gone`, path)
}

function elect(controller: MiniController, topicId: string, count: number, leader: number): void {
  for (const partitionId of range(count)) {
    const value = {
      ...{ topicId, partitionId, leader, isr: null, replicas: null, directories: null },
      ...{ removingReplicas: null, addingReplicas: null, leaderRecoveryState: -1 },
      ...{ eligibleLeaderReplicas: null, lastKnownElr: null },
    }
    controller.write({ type: 'PartitionChangeRecord', value })
  }
}

/** The connections of the fetchers need descriptors, too. */
function crowded(leaders: number, files: number): Attack {
  return aside(
    `a follower of ${leaders} leaders with ${files} descriptors, and all the clients that it admits`,
    async ({ controller, start }) => {
      const addBroker = (_: number, port: number): void =>
        range(leaders).forEach((i) => controller.addBroker(10 + i, port))
      addPeer({ addBroker } as MiniController, [servedFetches(500, () => ({}))])
      for (const i of range(1250))
        controller.createTopic(`t${i}`, [10 + (i % leaders), 2], undefined, 10)
      const { child, port, client, ensureAlive } = await start(['a'], { files })
      await sleep(2000)
      const count = (): number => fs.readdirSync(`/proc/${child.pid}/fd`).length
      // The files of logs take between 15/16 of their share and all of it.
      const fullCount = (3 * files) / 8 + 4 * leaders + 15
      for (let i = 0; count() < fullCount; i++) {
        controller.createTopic(`more${i}`, [2], undefined, Math.ceil((fullCount - count()) / 4))
        await untilLed(client, `more${i}`)
        await sleep(200)
      }
      const before = count()
      for (let i = 0; i < files / 2; i += 100) await connectAll(port, 100).catch(() => undefined)
      await sleep(12_000)
      ensureAlive()
      return `${before} descriptors, then ${count()}`
    },
  )
}

const UNMOUNTED = aside(
  'a start while one of two disks is not mounted, and one with both',
  async ({ controller, start, pathOf, idOf }) => {
    const first = await start(['a', 'b'])
    controller.createTopic('t', [2], [idOf('b')])
    for (let i = 0; i < 100; i++) await untilLed(first.client, 't')
    await first.stop()
    fs.renameSync(pathOf('b'), pathOf('disk'))
    const second = await start(['a', 'b']).catch(() => undefined)
    if (second === undefined) return 'it is refused'
    const end = await endOf(second.client)
    const code = await append(second.client, batch(1))
    await second.stop()
    fs.rmSync(pathOf('b'), { recursive: true })
    fs.renameSync(pathOf('disk'), pathOf('b'))
    const third = await start(['a', 'b']).then(() => 'it starts', String)
    assert(code !== 0, `it leads with ${end} of 100 records; with the disk: ${third}`)
    return third
  },
)

const DESCRIBED = aside(
  'DescribeLogDirs just after one of two directories has gone',
  async ({ start, pathOf }) => {
    const { client } = await start(['a', 'b'])
    fs.renameSync(pathOf('b'), pathOf('gone'))
    const answer = await client.call(DESCRIBE_LOG_DIRS, 4, { topics: null })
    assert(answer?.results.length === 2, `no directory is described: error ${answer?.errorCode}`)
    return 'both are described'
  },
)

const FAILURES = aside(
  '23 of 24 directories fail under load, and a start with all',
  async ({ controller, start, pathOf, idOf }) => {
    const dirs = range(24).map((i) => `d${i}`)
    const member = await start(dirs)
    const ids = dirs.map(idOf)
    let isOver = false
    const acked = dirs.map(() => 0n)
    const write = async (name: string, onAck?: () => void): Promise<void> => {
      for (let client = await AttackClient.connect(member.port); !isOver; await sleep(20)) {
        const records = batchOf(
          { a: 'x'.repeat(oneOf([1, 200_000])) },
          { compressionType: oneOf(['none', 'lz4']) },
        )
        if ((await append(client, records, name)) === 0) onAck?.()
        await client.call(FETCH, 12, fetchOf(name, [0]))
        if (client.isClosed) client = await AttackClient.connect(member.port)
      }
    }
    const replace = async (name: string): Promise<void> => {
      while (!isOver) {
        const topicId = controller.createTopic(name, [2], undefined, 12)
        set(controller, name, 'file.delete.delay.ms', '0')
        await sleep(randomInt(600))
        controller.write({ type: 'RemoveTopicRecord', value: { topicId } })
      }
    }
    const load = Promise.allSettled([
      ...ids.map((id, i) => {
        controller.createTopic(`t${i}`, [2], [id])
        for (const entry of Object.entries(COMPACTED_AT_ONCE)) set(controller, `t${i}`, ...entry)
        return write(`t${i}`, () => (acked[i] = (acked[i] ?? 0n) + 1n))
      }),
      ...range(4).flatMap((i) => [replace(`r${i}`), write(`r${i}`)]),
    ])
    for (const dir of dirs.slice(1))
      fs.renameSync(await sleep(700, pathOf(dir)), pathOf(`${dir}-gone`))
    isOver = await sleep(2000, true)
    await load
    member.ensureAlive()
    assert.equal(controller.offlineLogDirs.length, 23)
    for (const i of range(4)) controller.createTopic(`r${i}`, [2], undefined, 12)
    await sleep(1000)
    for (const i of range(4)) {
      const parts = (await member.client.call(FETCH, 12, fetchOf(`r${i}`, range(12))))?.responses[0]
        ?.partitions
      assert.deepEqual(
        parts?.filter(({ errorCode }) => errorCode !== 0),
        [],
      )
    }
    await member.stop()
    for (const dir of dirs.slice(1)) bringBack(pathOf(dir))
    const { client } = await start(dirs)
    for (const [i, count] of acked.entries())
      assert(((await endOf(client, `t${i}`)) ?? 0n) >= count, `t${i} lacks records`)
    return `${acked.reduce((a, b) => a + b)} offsets are kept`
  },
)

/** A failure inside a creation leaves a folder that nobody knows of, or an offline log without a role. */
function halfCreated(then: 'a start with all' | 'the topic is created again'): Attack {
  return aside(
    `directories that fail while a topic is created, and ${then}`,
    async ({ controller, start, pathOf, idOf }) => {
      const dirs = range(24).map((i) => `d${i}`)
      const failing = dirs.slice(1)
      const { client, stop } = await start(dirs)
      for (const dir of failing) {
        const topicId = controller.createTopic(dir, [2], [idOf(dir)], 100)
        while (!fs.existsSync(pathOf(`${dir}/${dir}-5`))) await sleep(1)
        fs.renameSync(pathOf(dir), pathOf(`${dir}-gone`))
        await sleep(200)
        if (then === 'a start with all') continue
        controller.write({ type: 'RemoveTopicRecord', value: { topicId } })
        controller.createTopic(dir, [2], [idOf('d0')], 100)
      }
      await sleep(2000)
      if (then === 'a start with all') {
        await stop()
        for (const dir of failing) bringBack(pathOf(dir))
        return start(dirs).then(() => 'it starts')
      }
      controller.createTopic('later', [2])
      await untilLed(client, 'later')
      const topics = failing.flatMap((name) => fetchOf(name, range(100)).topics)
      const { responses } =
        (await client.call(FETCH, 12, { ...fetchOf('', []), topics })) ?? assert.fail()
      const codes = responses
        .flatMap(({ partitions }) => partitions.map(({ errorCode }) => errorCode))
        .filter(Boolean)
      assert(codes.length === 0, `new partitions have the errors ${codes.join()}`)
      return 'all are served'
    },
  )
}

/** Each directory has threads of its own. */
function loaded(count: number): Attack {
  return aside(
    `54 MB for each of 24 topics, with ${count} directories`,
    async ({ controller, start }) => {
      for (const i of range(24)) controller.createTopic(`t${i}`, [2])
      const { child, client } = await start(range(count).map((i) => `d${i}`))
      const records = batch(900_000)
      for (const i of range(24 * 60))
        assert.equal(await append(client, records, `t${Math.floor(i / 60)}`), 0)
      await sleep(2000)
      return (
        fs
          .readFileSync(`/proc/${child.pid}/status`, 'utf8')
          .match(/(VmHWM|Threads).*/g)
          ?.join('; ') ?? ''
      )
    },
  )
}

const WIDE_FAILURE = aside(
  'the failure of a directory with 10,000 logs',
  async ({ controller, start, pathOf, idOf }) => {
    const { client } = await start(['a', 'b'])
    controller.createTopic('wide', [2], [idOf('b')], 10_000)
    controller.createTopic('t', [2], [idOf('a')])
    await untilLed(client, 't')
    while (!fs.existsSync(pathOf('b/wide-9999'))) await sleep(100)
    fs.renameSync(pathOf('b'), pathOf('gone'))
    let longest = 0
    while (controller.offlineLogDirs.length === 0)
      longest = Math.max(longest, await msOf(() => endOf(client)))
    assert(longest <= 100, `a client waits ${longest} ms`)
    return `a client waits ${longest} ms`
  },
)

const GROWTH = aside(
  'two members through a minute of new topics, commits, elections and deletions',
  async ({ controller, start }) => {
    controller.createTopic('__consumer_offsets', [2])
    const [one, other] = [await start(['a', 'b']), await start(['c', 'd'], { node: 3 })]
    const seen: string[] = []
    for (let round = 0; seen.length < 6;) {
      for (const endMs = Date.now() + 10_000; Date.now() < endMs; round++) {
        const names = range(200).map((i) => `t${round}-${i}`)
        const ids = names.map((name) => controller.createTopic(name, [2, 3]))
        for (const name of names) set(controller, name, 'file.delete.delay.ms', '0')
        for (const name of names.slice(-20)) await untilLed(one.client, name)
        await commit(one.client, `g${round}`, names)
        for (const id of ids) controller.moveLeader(id, 3)
        for (const name of names.slice(-20)) await untilLed(other.client, name)
        for (const topicId of ids)
          controller.write({ type: 'RemoveTopicRecord', value: { topicId } })
      }
      await sleep(1000)
      seen.push(
        `${round * 200}: ${await one.heapMb()} MB, ${fs.readdirSync(`/proc/${one.child.pid}/fd`).length} files`,
      )
    }
    return seen.join('; ')
  },
)

/** The leader looks at all partitions for each fetch of the follower. */
function besideIdle(count: number): Attack {
  return aside(
    `acks=all between two members, beside ${count} idle partitions`,
    async ({ controller, start }) => {
      controller.createTopic('t', [2, 3])
      controller.createTopic('idle', [2, 3], undefined, count)
      const { client } = await start(['a'])
      await start(['b'], { node: 3 })
      const waits: number[] = []
      while (waits.length < 200) waits.push(await msOf(() => untilLed(client, 't')))
      const sorted = waits.slice(100).sort((a, b) => a - b)
      return `median ${sorted[50]} ms, longest ${sorted[99]} ms`
    },
  )
}

/** On the disk. The next change of the metadata waits for this one. */
function massChange(kind: 'an election' | 'the deletion' | 'the creation', count: number): Attack {
  return {
    name: `lagoons: ${kind} of ${count} partitions on a disk, and an election of another`,
    cluster: (controller) => {
      controller.createTopic('light', [2])
      const other = controller.createTopic('t', [2])
      controller.moveLeader(other, -1)
      const create = (): string => controller.createTopic('wide', [2], undefined, count)
      const topicId = kind === 'the creation' ? '' : create()
      onGo(controller, () => {
        if (kind === 'the creation') create()
        else if (kind === 'an election') elect(controller, topicId, count, 2)
        else controller.write({ type: 'RemoveTopicRecord', value: { topicId } })
        setTimeout(() => controller.moveLeader(other, 2), 300)
      })
    },
    run: async (port) => {
      if (kind !== 'the creation') await fill(port, 'wide', count, 10)
      await createTopics(port, ['go'])
      return soon('led', async () => untilLed(await AttackClient.connect(port), 't'))
    },
  }
}

export const ATTACKS_IN_LAGOONS: readonly Attack[] = [
  crowded(3, 4096),
  crowded(30, 4096),
  crowded(30, 16_384),
  UNMOUNTED,
  DESCRIBED,
  FAILURES,
  halfCreated('a start with all'),
  halfCreated('the topic is created again'),
  loaded(1),
  loaded(24),
  WIDE_FAILURE,
  GROWTH,
  besideIdle(1),
  besideIdle(3900),
  massChange('an election', 5000),
  massChange('the deletion', 5000),
  massChange('the creation', 5000),
]
