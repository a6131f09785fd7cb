// What operators do: backups that are restored, containers and machines that are replaced, files that are moved, disks that rot.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import * as fs from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Attack, batch, COMPACTED_AT_ONCE, createTopics, fetchOf, range } from '../attacks.ts'
import type { AttackClient } from '../client.ts'
import { connectToCoordinators, NEW_PRODUCER } from '../coordinators.ts'
import { commit } from '../deletions.ts'
import { FETCH, INIT_PRODUCER_ID, OFFSET_FETCH } from '../exchanges.ts'
import { heartbeat } from '../groups.ts'
import { alterEach } from '../settings.ts'
import { stableOffsetOf } from './drifts.ts'
import { aside, type Site, untilLed } from './lagoons.ts'
import { append, endOf } from './overflows.ts'
import { batchOf, read } from './tides.ts'

const FIRST_LOG = `${'0'.repeat(20)}.log`
const SMALL_SEGMENTS = { 'segment.bytes': '1048576' }
const KEY_COUNT = 300
/** A few turns of retention and compaction. */
const UPKEEP_MS = 2500

const attack = (name: string, work: (site: Site) => Promise<string>): Attack =>
  aside(name, work, 'estuaries')

/** A single node. @param before a line of the shell that starts it */
function serve(
  { start, pathOf }: Site,
  dir: string,
  before = ':',
  ...more: readonly string[]
): ReturnType<Site['start']> {
  const settings = ['log.cleaner.backoff.ms=500', 'log.retention.check.interval.ms=500']
  const flags = settings.flatMap((each) => ['--broker-config', each])
  return start([], {
    within: ['unshare', '-ru', 'sh', '-ec', `${before}; exec "$@"`, 'sh'],
    flags: [pathOf(dir), '--listen', '127.0.0.1:0', ...flags, ...more],
  })
}

/** 3 MB, a batch for each key. */
async function writeKeys(client: AttackClient): Promise<void> {
  for (const i of range(KEY_COUNT))
    assert.equal(await append(client, batchOf({ [`k${i}`]: 'x'.repeat(10_000) })), 0)
}

async function withKeys(site: Site): ReturnType<Site['start']> {
  const node = await serve(site, 'a')
  await createTopics(node.port, ['t'], 1, SMALL_SEGMENTS)
  await writeKeys(node.client)
  return node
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

function edit(file: string, change: (bytes: Buffer) => unknown): void {
  const bytes = fs.readFileSync(file)
  change(bytes)
  fs.writeFileSync(file, bytes)
}

/** As `rsync` without `--delete`, which leaves the marker of the clean stop. */
async function copyTwice(
  site: Site,
  write: (client: AttackClient) => Promise<void>,
): Promise<void> {
  await (await serve(site, 'a', ':', '--topic', 't:1')).stop()
  copy(site)
  await write((await serve(site, 'a')).client)
  copy(site)
}

const UNTRIMMED = attack(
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

const TORN = attack(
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

const OLDER_METADATA = attack(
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
    const first = await serve(site, 'a', ':', '--topic', 't:1')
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

const NEW_CONTAINER = attack('a kill, and a start in a container of another name', async (site) => {
  const { child } = await serve(site, 'a', 'hostname first')
  await sleep(UPKEEP_MS)
  await assert.rejects(serve(site, 'a', 'hostname second'), /a broker is running/)
  child.kill('SIGKILL')
  await once(child, 'exit')
  return serve(site, 'a', 'hostname second').then(() => 'it starts')
})

const SECOND_START = attack('a second start with the same ready file', async (site) => {
  const start = (): Promise<unknown> => serve(site, 'a', ':', '--ready-file', site.pathOf('ready'))
  await start()
  await assert.rejects(start())
  assert(fs.existsSync(site.pathOf('ready')), 'the running broker has lost its ready file')
  return 'the file stays'
})

const NO_WORKING_DIRECTORY = attack(
  'a working directory that is removed, a full stderr, and work for all threads',
  async (site) => {
    const dir = site.pathOf('release')
    fs.mkdirSync(dir)
    const node = await serve(site, 'a', `cd ${dir}; exec 2>/dev/full`, '--topic', 't:1')
    fs.rmdirSync(dir)
    const client = await connectToCoordinators(node.port)
    node.client.socket.write('GET / HTTP/1.1\r\n\r\n')
    const codes: (number | undefined)[] = []
    for (const compressionType of ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const) {
      const table = { k: randomBytes(400_000).toString('hex') }
      codes.push(await append(client, batchOf(table, { compressionType })))
    }
    codes.push((await heartbeat(client, { subscribedTopicRegex: 't{1}.*' }))?.errorCode)
    node.ensureAlive()
    assert(
      codes.every((code) => code === 0),
      `error codes ${codes.join()}`,
    )
    return `${Object.keys((await read(client)).table).length} key is read`
  },
)

const LINKED = attack('an old segment that is moved to another disk and linked', async (site) => {
  await (await withKeys(site)).stop()
  const file = site.pathOf(`a/t-0/${FIRST_LOG}`)
  fs.renameSync(file, site.pathOf('moved'))
  fs.symlinkSync(site.pathOf('moved'), file)
  const { client } = await serve(site, 'a')
  return (await endOf(client)) === -1n ? 'it is offline' : ensureKeys(client)
})

const ROT = attack('one wrong bit in each field of an old batch, and compaction', async (site) => {
  await (await withKeys(site)).stop()
  const fields = { offset: 6, 'high offset': 3, size: 9, magic: 16, count: 60, value: 500 }
  const seen: string[] = []
  for (const [field, at] of Object.entries(fields)) {
    fs.rmSync(site.pathOf('backup'), { recursive: true, force: true })
    copy(site)
    const dir = site.pathOf('backup/t-0')
    edit(join(dir, FIRST_LOG), (bytes) => {
      const position = 12 + bytes.readInt32BE(8) + at
      bytes.writeUInt8(bytes.readUInt8(position) ^ 16, position)
    })
    const { client, stop, ensureAlive } = await serve(site, 'backup')
    await alterEach(client, 2, ['t'], COMPACTED_AT_ONCE)
    await sleep(UPKEEP_MS)
    ensureAlive()
    await stop()
    const logs = fs.readdirSync(dir).filter((name) => name.endsWith('.log'))
    const bytes = logs.reduce((sum, name) => sum + fs.statSync(join(dir, name)).size, 0)
    const lost = KEY_COUNT - Math.round(bytes / 10_076)
    if (lost > 1) seen.push(`${field}: ${lost} of ${KEY_COUNT} keys are removed`)
  }
  assert(seen.length === 0, seen.join('; '))
  return 'the other batches stay'
})

const ROTTEN_OFFSETS = attack('one wrong bit in the size of an old commit', async (site) => {
  const flags = ['--topic', 'wide:1', '--broker-config', 'offsets.topic.num.partitions=1']
  const first = await serve(site, 'a', ':', ...flags)
  await connectToCoordinators(first.port)
  for (const i of range(200)) assert.equal(await commit(first.client, `g${i}`, ['wide']), 0)
  await first.stop()
  edit(site.pathOf(`a/__consumer_offsets-0/${FIRST_LOG}`), (bytes) =>
    bytes.writeUInt8(16, 12 + bytes.readInt32BE(8) + 9),
  )
  const { client } = await serve(site, 'a')
  await sleep(500)
  let lost = 0
  for (const i of range(200)) {
    const answer = await client.call(OFFSET_FETCH, 7, stableOffsetOf(`g${i}`))
    if (answer?.errorCode !== 0) return `error code ${answer?.errorCode}`
    if (answer.topics?.[0]?.partitions[0]?.committedOffset === -1n) lost++
  }
  assert(lost <= 1, `${lost} of 200 groups have no offset, and no error`)
  return 'the other offsets stay'
})

const REPLACED = attack('a frozen member that wakes up after its replacement', async (site) => {
  const topicId = site.controller.createTopic('t', [2])
  const old = await site.start(['a'])
  old.child.kill('SIGSTOP')
  site.controller.moveLeader(topicId, -1)
  const { client } = await site.start(['b'])
  site.controller.moveLeader(topicId, 2)
  old.child.kill('SIGCONT')
  await sleep(3000)
  let acked = 0n
  for (let i = 0; i < 100; i++) if ((await append(old.client, batch(1))) === 0) acked++
  const end = await endOf(client)
  assert(end === acked, `it acknowledges ${acked} records, and the leader has ${end}`)
  return 'it takes no records'
})

/** The controllers let a broker that stopped cleanly lead again. A move between Kafka's directories ends with two renames. */
function withoutFolder(how: 'is gone' | 'is still named -future'): Attack {
  return attack(`a member whose folder ${how} after a clean stop`, async (site) => {
    const { controller, start, pathOf } = site
    const topicId = controller.createTopic('t', [2, 3])
    const [leader] = [await start(['a']), await start(['b'], { node: 3 })]
    await untilLed(leader.client, 't')
    await writeKeys(leader.client)
    controller.moveLeader(topicId, -1)
    await leader.stop()
    const name = how === 'is gone' ? 'gone' : `a/t-0.${'1'.repeat(32)}-future`
    fs.renameSync(pathOf('a/t-0'), pathOf(name))
    if ((await start(['a']).catch(() => undefined)) === undefined) return 'it is refused'
    if (controller.registrations.at(-1)?.previousBrokerEpoch === -1n) return 'it counts as unclean'
    controller.moveLeader(topicId, 2)
    await sleep(3000)
    const { size } = fs.statSync(pathOf(`b/t-0/${FIRST_LOG}`))
    assert(size > 3e6, `it registers as clean, and its follower keeps ${size} bytes of 3 MB`)
    return 'the records stay'
  })
}

export const ATTACKS_IN_ESTUARIES: readonly Attack[] = [
  UNTRIMMED,
  TORN,
  OLDER_METADATA,
  NEW_CONTAINER,
  SECOND_START,
  NO_WORKING_DIRECTORY,
  LINKED,
  ROT,
  ROTTEN_OFFSETS,
  REPLACED,
  withoutFolder('is gone'),
  withoutFolder('is still named -future'),
]
