import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import * as fs from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { AttackClient } from '../overload/client.ts'
import { FETCH, INIT_PRODUCER_ID } from '../overload/exchanges.ts'
import type { Scenario } from '../overload/scenario.ts'
import { NEW_PRODUCER } from '../overload/support/coordinators.ts'
import { append, COMPACTED_AT_ONCE, fetchOf, range } from '../overload/support/requests.ts'
import { MiniController } from '../../support/kafka/mini-controller.ts'
import { batchOf, endOf, oneOf, processOf, read, set } from './support.ts'

const FIRST_LOG = `${'0'.repeat(20)}.log`

const KEY_COUNT = 300
/** A few turns of retention and compaction. */
const UPKEEP_MS = 2500

/** A single node. */
function serve(
  { start, pathOf }: Site,
  dir: string,
  ...more: readonly string[]
): ReturnType<Site['start']> {
  const settings = ['log.cleaner.backoff.ms=500', 'log.retention.check.interval.ms=500']
  const flags = settings.flatMap((each) => ['--broker-config', each])
  return start([], {
    flags: [pathOf(dir), '--listen', '127.0.0.1:0', ...flags, ...more],
  })
}

/** 3 MB, a batch for each key. */
async function writeKeys(client: AttackClient): Promise<void> {
  for (const i of range(KEY_COUNT))
    assert.equal(await append(client, batchOf({ [`k${i}`]: 'x'.repeat(10_000) })), 0)
}

async function ensureKeys(client: AttackClient): Promise<string> {
  const fetchOffset = await endOf(client)
  const answer = await client.call(FETCH, 12, fetchOf('t', [0], { fetchOffset: fetchOffset ?? 0n }))
  const start = answer?.responses[0]?.partitions[0]?.logStartOffset
  assert(start === 0n, `the log begins at ${start} and ends at ${fetchOffset}`)
  const { length } = Object.keys((await read(client)).table)
  assert(length === KEY_COUNT, `${length} of ${KEY_COUNT} keys are read`)
  return 'all keys are read'
}

function copy({ pathOf }: Site, name = ''): void {
  const filter = (path: string): boolean => !path.endsWith('.lock')
  fs.cpSync(pathOf(`a/${name}`), pathOf(`backup/${name}`), { recursive: true, filter })
}

/** As `rsync` without `--delete`, which leaves the marker of the clean stop. */
async function copyTwice(
  site: Site,
  write: (client: AttackClient) => Promise<void>,
): Promise<void> {
  await (await serve(site, 'a', '--topic', 't:1')).stop()
  copy(site)
  await write((await serve(site, 'a')).client)
  copy(site)
}

const UNTRIMMED = withOwnBrokers(
  'a copy of a running broker over one of the stopped broker, and retention',
  async (site) => {
    await copyTwice(site, async (client) => {
      for (let i = 0; i < 10; i++) await writeKeys(client)
    })
    const { client } = await serve(site, 'backup')
    await sleep(UPKEEP_MS)
    return ensureKeys(client)
  },
)

const TORN = withOwnBrokers(
  'a copy with a torn batch over one of the stopped broker, new records, and a kill',
  async (site) => {
    await copyTwice(site, async (client) => {
      for (const size of [10, 10_000]) await append(client, batchOf({ k0: 'x'.repeat(size) }))
    })
    fs.truncateSync(site.pathOf(`backup/t-0/${FIRST_LOG}`), 4096)
    const { client, child } = await serve(site, 'backup')
    await writeKeys(client)
    child.kill('SIGKILL')
    await once(child, 'exit')
    return ensureKeys((await serve(site, 'backup')).client)
  },
)

const OLDER_METADATA = withOwnBrokers(
  'a start from a copy that took the metadata first, and 20 new producers',
  async (site) => {
    const produce = async (client: AttackClient): Promise<void> => {
      for (const i of range(20)) {
        const request = { ...NEW_PRODUCER, transactionalId: null }
        const producer = await client.call(INIT_PRODUCER_ID, 4, request)
        const records = batchOf({ [i]: 'v' }, { ...producer, baseSequence: 0 })
        assert.equal(await append(client, records), 0)
      }
    }
    const first = await serve(site, 'a', '--topic', 't:1')
    copy(site)
    await produce(first.client)
    copy(site, 't-0')
    const { client } = await serve(site, 'backup')
    await produce(client)
    const lost = 40 - Number(await endOf(client))
    assert(lost === 0, `${lost} of 20 acknowledged records are not in the log`)
    return 'all are stored'
  },
)

interface Member {
  readonly child: ChildProcess
  readonly port: number
  readonly client: AttackClient
  readonly ensureAlive: () => void
  readonly stop: () => Promise<unknown>
}

interface Site {
  readonly controller: MiniController
  readonly pathOf: (name: string) => string
  readonly idOf: (dir: string) => string
  readonly start: (
    dirs: readonly string[],
    options?: {
      /** In place of a file with settings. */
      readonly flags?: readonly string[]
    },
  ) => Promise<Member>
}

/** A scenario that starts its own brokers, of the same build as the one that the runner has started. */
function withOwnBrokers(name: string, work: (site: Site) => Promise<string>): Scenario {
  const run: Scenario['run'] = async (_, logDir) => {
    const controller = await MiniController.start(() => undefined)
    const dir = fs.mkdtempSync('/dev/shm/kafkats-attack-')
    const pathOf = (each: string): string => join(dir, each)
    const words = fs.readFileSync(join(processOf(logDir), 'cmdline'), 'utf8').split('\0')
    const children: ChildProcess[] = []
    const start: Site['start'] = async (dirs, { flags } = {}) => {
      const settings = [
        ...['process.roles=broker', 'node.id=2', `log.dirs=${dirs.map(pathOf).join()}`],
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
      const argv = flags ?? ['--config-file', pathOf('settings')]
      const child = spawn(process.execPath, [
        words[words.indexOf('serve') - 1] ?? '',
        'serve',
        ...argv,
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
      const stuck = sleep(80_000).then(() => assert.fail(`it neither serves nor ends: ${said}`))
      const port = await Promise.race([nextNumber(), stuck])
      return {
        ...{ child, port, ensureAlive, client: await AttackClient.connect(port) },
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
      fs.rmSync(dir, { recursive: true })
    }
  }
  return { name, run }
}

/** A creation just after the move makes the directory again. */
function bringBack(path: string): void {
  fs.rmSync(path, { recursive: true, force: true })
  fs.renameSync(`${path}-gone`, path)
}

const FAILURES = withOwnBrokers(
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

export const LOG_DIRECTORIES: readonly Scenario[] = [UNTRIMMED, TORN, OLDER_METADATA, FAILURES]
