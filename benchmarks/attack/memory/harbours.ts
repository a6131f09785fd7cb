// Members with TLS and logins among themselves, and members whose disks fill.
import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { randomBytes, randomInt } from 'node:crypto'
import { once } from 'node:events'
import * as fs from 'node:fs'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { createSecureContext, rootCertificates, TLSSocket } from 'node:tls'
import { readRequestStart } from '../../../src/protocol/frame.ts'
import type { MiniController } from '../../../test/support/kafka/mini-controller.ts'
import { makeCertificate } from '../../../test/support/server/certificate.ts'
import { type Attack, batch, COMPACTED_AT_ONCE, range } from '../attacks.ts'
import { AttackClient } from '../client.ts'
import { API_VERSIONS } from '../exchanges.ts'
import { fillDisk } from '../full-disk.ts'
import { AUTHENTICATE, HANDSHAKE } from '../member/links.ts'
import { type Served, served, servedFetches } from '../member/peer.ts'
import { set } from '../member/replicas.ts'
import { msOf } from '../node/rolls.ts'
import { aside, type Site, untilLed } from './lagoons.ts'
import { append, endOf } from './overflows.ts'
import { batchOf, oneOf } from './tides.ts'

type Answer = (frame: Buffer, socket: Socket, raw: Socket) => Promise<unknown>

const beside = (name: string, work: (site: Site) => Promise<string>): Attack =>
  aside(name, work, 'harbours')
const handshake = (mechanisms: readonly string[] = []): Served =>
  served(HANDSHAKE, () => ({ errorCode: 0, mechanisms }))
const login = (reply: (said: string) => string, sessionLifetimeMs = 0n): Served =>
  served(AUTHENTICATE, ({ authBytes }) => ({
    ...{ errorCode: 0, errorMessage: null, sessionLifetimeMs },
    authBytes: Buffer.from(reply(String(authBytes))),
  }))

function answerOf(apis: readonly Served[], frame: Buffer): Promise<Buffer> {
  const start = readRequestStart(frame.subarray(4))
  const versions = served(API_VERSIONS, () => ({ errorCode: 0, apiKeys: apis }))
  return (apis.find(({ apiKey }) => apiKey === start.api.key) ?? versions).answer(start)
}

const answering =
  (...apis: readonly Served[]): Answer =>
  async (frame, socket) =>
    socket.write(await answerOf(apis, frame))

/** A node with TLS. Requests are short, and come one at a time. @returns its port */
async function listen(work: string, answer: Answer): Promise<number> {
  const [cert, key] = ['cert.pem', 'key.pem'].map((name) => fs.readFileSync(join(work, name)))
  const secureContext = createSecureContext({ cert, key })
  const server = createServer({ noDelay: true }, (raw) => {
    const socket = new TLSSocket(
      raw.on('error', () => undefined),
      { isServer: true, secureContext },
    )
    socket.on('error', () => socket.destroy())
    socket.on(
      'data',
      (frame: Buffer) => void answer(frame, socket, raw).catch(() => socket.destroy()),
    )
  })
  await once(server.unref().listen(0, '127.0.0.1'), 'listening')
  return (server.address() as AddressInfo).port
}

function addLeaders(controller: MiniController, count: number, port: number): void {
  for (const i of range(count)) {
    controller.addBroker(10 + i, port)
    controller.createTopic(`led${i}`, [10 + i, 2])
  }
}

/** The member follows them when the attack begins, and a producer fills segments of `t` meanwhile. @param answer none if they are down */
function following(
  name: string,
  count: number,
  answer?: Answer,
  { isScram = false, authorities = 0 } = {},
): Attack {
  return {
    ...{ name: `harbours: ${name}`, tls: true, sasl: true },
    ...(isScram && { mechanism: 'SCRAM-SHA-512' }),
    cluster: (controller, work) => {
      fs.appendFileSync(join(work, 'ca.pem'), rootCertificates.slice(0, authorities).join('\n'))
      controller.createTopic('t', [2])
      set(controller, 't', 'segment.bytes', '1048576')
      const begin = async (): Promise<void> => {
        while (!fs.existsSync(join(work, 'go'))) await sleep(100)
        addLeaders(controller, count, answer === undefined ? 1 : await listen(work, answer))
      }
      void begin()
    },
    run: async (port, root) => {
      const client = await AttackClient.connect(port, true)
      await client.login('secret')
      fs.writeFileSync(join(root, '../go'), '')
      let longest = 0
      for (const end = Date.now() + 15_000; Date.now() < end; await sleep(100)) {
        const produce = (): Promise<unknown> =>
          Promise.race([append(client, batch(300_000)), sleep(15_000)])
        longest = Math.max(longest, await msOf(produce))
      }
      assert(longest < 1000, `a producer waits ${longest} ms`)
      return `a producer waits ${longest} ms`
    },
  }
}

/** The connection ends, and the member's thread keeps on hashing. */
function hangingUp(iterations: number): Answer {
  const apis = [
    handshake(),
    login((said) => `r=${said.split(',r=')[1]}x,s=c2FsdA==,i=${iterations}`),
  ]
  return async (frame, socket) => {
    socket.write(await answerOf(apis, frame))
    if (frame.readInt16BE(4) === AUTHENTICATE.request.apiKey) socket.end()
  }
}

const byteByByte: Answer = async (frame, socket) => {
  const apis = [handshake(), login(() => ''), servedFetches(0, () => ({ records: batch(300_000) }))]
  for (const byte of await answerOf(apis, frame)) {
    if (socket.destroyed) return
    await new Promise((written) => socket.write(Buffer.of(byte), written))
  }
}

/** Logins last 100 ms, and one answer in `odds` goes wrong. @param other answers all but logins */
function unreliable(
  odds: () => number,
  other: (frame: Buffer, socket: Socket) => Promise<Buffer>,
): Answer {
  const apis = [handshake(), login(() => '', 100n)]
  return async (frame, socket, raw) => {
    const isLogin = apis.some(({ apiKey }) => apiKey === frame.readInt16BE(4))
    const bytes = await (isLogin ? answerOf(apis, frame) : other(frame, socket))
    if (Math.random() * odds() >= 1) return socket.write(bytes)
    return oneOf<() => unknown>([
      () => socket.end(bytes),
      () => socket.end(bytes.subarray(0, randomInt(bytes.length))),
      () => socket.write(Buffer.concat([bytes, bytes])),
      () => raw.end(randomBytes(100)),
      () => socket.destroy(),
    ])()
  }
}

/** Puts SASL_SSL before the controller. @returns the flags of a member */
async function protect(
  { controller, pathOf }: Site,
  odds: () => number,
): Promise<(node: number) => string[]> {
  const { certFile, keyFile } = makeCertificate(pathOf(''))
  fs.writeFileSync(pathOf('password'), 'secret', { mode: 0o600 })
  const int32 = (value: number): Buffer => Buffer.from(value.toString(16).padStart(8, '0'), 'hex')
  const links = new WeakMap<Socket, AttackClient>()
  const relay = async (frame: Buffer, socket: Socket): Promise<Buffer> => {
    const link = links.get(socket) ?? (await AttackClient.connect(controller.address.port))
    if (!links.has(socket))
      links.set(
        socket.on('close', () => link.close()),
        link,
      )
    link.socket.write(await sleep(10, frame))
    const body = (await link.receive()) ?? assert.fail()
    // The controller names its own address.
    const at = body.indexOf(Buffer.concat([Buffer.from('.1'), int32(controller.address.port)]))
    if (at >= 0) body.writeInt32BE(port, at + 2)
    return Buffer.concat([int32(body.length), body])
  }
  const port = await listen(pathOf(''), unreliable(odds, relay))
  return (node) => [
    ...[pathOf(`node${node}`), '--node-id', `${node}`, '--listen', '127.0.0.1:0'],
    ...['--bootstrap-controller', `127.0.0.1:${port}`, '--listener-name', 'PLAINTEXT'],
    ...['--tls-cert', certFile, '--tls-key', keyFile, '--tls-ca', certFile],
    ...[
      '--sasl-user',
      'alice',
      '--sasl-password-file',
      pathOf('password'),
      '--sasl-mechanism',
      'PLAIN',
    ],
  ]
}

const GROWTH = beside(
  'two members with SASL_SSL through elections, whose controller and 100 leaders break off at random',
  async (site) => {
    const { controller, start, pathOf } = site
    let odds = Infinity
    const flagsOf = await protect(site, () => odds)
    const one = await start([], { flags: flagsOf(2) })
    const other = await start([], { flags: flagsOf(3) })
    const clients = await Promise.all(
      [one, other].map(({ port }) => AttackClient.connect(port, true)),
    )
    for (const client of clients) await client.login('secret')
    odds = 10
    const fetches = [servedFetches(30, () => ({}))]
    addLeaders(
      controller,
      100,
      await listen(
        pathOf(''),
        unreliable(
          () => odds,
          (frame) => answerOf(fetches, frame),
        ),
      ),
    )
    const topicId = controller.createTopic('t', [2, 3])
    const seen: string[] = []
    let acked = 0n
    while (seen.length < 5) {
      for (const end = Date.now() + 9000; Date.now() < end;) {
        for (const [i, client] of clients.entries()) {
          controller.moveLeader(topicId, 2 + i)
          await untilLed(client, 't')
          for (const member of [one, other]) member.ensureAlive()
          assert(((await endOf(client)) ?? 0n) >= ++acked, 't lacks records')
        }
      }
      const resident = /VmRSS:\s*(\d+)\d{3}/.exec(
        fs.readFileSync(`/proc/${one.child.pid}/status`, 'utf8'),
      )?.[1]
      seen.push(
        `${await one.heapMb()} of ${resident} MB, ${fs.readdirSync(`/proc/${one.child.pid}/fd`).length} files`,
      )
    }
    return `${acked} elections: ${seen.join('; ')}`
  },
)

interface Disks {
  readonly within: readonly string[]
  readonly mount: (name: string, options: string) => void
  readonly fill: (name: string) => () => void
}

/** Disks in memory that outlast a member. They end with this process. */
async function disksOf({ pathOf }: Site): Promise<Disks> {
  const holder = spawn('unshare', ['-rm', 'sh', '-c', 'echo; exec cat'])
  await once(holder.stdout, 'data')
  const entering = ['-t', `${holder.pid}`, '-U', '-m', '--preserve-credentials']
  return {
    within: ['nsenter', ...entering],
    mount: (name, options) => {
      fs.mkdirSync(pathOf(name), { recursive: true })
      execFileSync('nsenter', [
        ...entering,
        'mount',
        '-t',
        'tmpfs',
        '-o',
        options,
        'disk',
        pathOf(name),
      ])
    },
    fill: (name) => fillDisk(`/proc/${holder.pid}/root${pathOf(name)}/logs`),
  }
}

function filling(role: 'leader' | 'follower', lack: 'bytes' | 'inodes'): Attack {
  return beside(
    `16 of 17 disks of a ${role} run out of ${lack}, and a start with larger ones`,
    async (site) => {
      const { controller, start, idOf } = site
      const { within, mount } = await disksOf(site)
      const disks = range(16).map((i) => `d${i}`)
      for (const [i, disk] of disks.entries())
        mount(disk, lack === 'bytes' ? `size=${randomInt(100, 4000)}k` : `nr_inodes=${20 + i}`)
      const dirs = ['good', ...disks.map((disk) => `${disk}/logs`)]
      const member = await start(dirs, { within })
      const leader = role === 'leader' ? member : await start(['other'], { node: 3 })
      const write = async (disk: string, i: number): Promise<{ id: string; count: bigint }> => {
        const own = idOf(`../../../proc/${member.child.pid}/root${site.pathOf(disk)}/logs`)
        const id =
          role === 'leader'
            ? controller.createTopic(disk, [2], [own])
            : controller.createTopic(disk, [3, 2], [idOf('other'), own])
        const settings = i % 2 === 0 ? COMPACTED_AT_ONCE : { 'segment.bytes': '1048576' }
        for (const entry of Object.entries(settings)) set(controller, disk, ...entry)
        const client = await AttackClient.connect(leader.port)
        await untilLed(client, disk)
        for (let count = 1n; ; count++) {
          const records = await sleep(
            50,
            batchOf({ [`${count}`]: 'x'.repeat(oneOf([1, 200_000])) }),
          )
          if ((await Promise.race([append(client, records, disk), sleep(2000)])) !== 0)
            return { id, count }
        }
      }
      const acked = await Promise.all(disks.map(write))
      // The controller keeps only the last heartbeat.
      if (leader !== member) await leader.stop()
      await sleep(2000)
      member.ensureAlive()
      assert.equal(controller.offlineLogDirs.length, disks.length)
      await member.stop()
      for (const disk of disks) mount(disk, 'remount,size=50m,nr_inodes=10000')
      for (const { id } of acked) controller.moveLeader(id, 2)
      const { client } = await start(dirs, { within })
      for (const [i, { count }] of acked.entries()) {
        await untilLed(client, `d${i}`)
        assert(((await endOf(client, `d${i}`)) ?? 0n) > count, `d${i} lacks records`)
      }
      return `${acked.reduce((sum, { count }) => sum + count, 0n)} offsets are kept`
    },
  )
}

/** Deleting a topic is what an operator tries first. */
function stillFull(others: readonly string[]): Attack {
  return beside(
    `a start with a full disk and ${others.length} others, whose largest topic was deleted`,
    async (site) => {
      const { controller, start } = site
      const { within, mount, fill } = await disksOf(site)
      mount('small', 'size=20m')
      const dirs = ['small/logs', ...others]
      const topicId = controller.createTopic('t', [2])
      const first = await start(dirs, { within })
      for (let i = 0; i < 20; i++) assert.equal(await append(first.client, batch(900_000)), 0)
      fill('small')
      assert.notEqual(await append(first.client, batch(900_000)), 0)
      await sleep(1000)
      await first.stop()
      fill('small')
      controller.write({ type: 'RemoveTopicRecord', value: { topicId } })
      const starting = start(dirs, { within, startMs: 10_000 })
      if (others.length === 0) {
        await assert.rejects(starting, /ended with status 1/)
        return 'it ends with status 1, as documented'
      }
      const second = await starting
      await sleep(6000)
      second.ensureAlive()
      return `it serves; ${controller.offlineLogDirs.length} directories are offline`
    },
  )
}

const NO_ROOM_TO_COMPACT = beside('a compaction on a disk that is 60% full', async (site) => {
  const { controller, start } = site
  const { within, mount } = await disksOf(site)
  mount('small', 'size=50m')
  controller.createTopic('t', [2])
  const { client, ensureAlive } = await start(['small/logs'], { within })
  for (const i of range(60))
    assert.equal(await append(client, batchOf({ [i % 59]: 'x'.repeat(500_000) })), 0)
  for (const entry of Object.entries(COMPACTED_AT_ONCE)) set(controller, 't', ...entry)
  await sleep(500)
  await untilLed(client, 't')
  await sleep(4000)
  ensureAlive()
  return 'it serves'
})

export const ATTACKS_IN_HARBOURS: readonly Attack[] = [
  following('30 leaders that are down, with one authority', 30),
  following('30 leaders that are down, with 140 authorities', 30, undefined, { authorities: 139 }),
  following(
    'a leader whose challenge of SCRAM is a word of 50 KB',
    1,
    answering(
      handshake(),
      login(() => 'x'.repeat(50_000)),
    ),
    { isScram: true },
  ),
  following('a leader that names a million mechanisms', 1, (...all) =>
    answering(handshake(Array<string>(1e6).fill('')))(...all),
  ),
  ...[16_384, 1_000_000].map((count) =>
    following(`10 leaders that ask for ${count} iterations and hang up`, 10, hangingUp(count), {
      isScram: true,
    }),
  ),
  following('a leader that sends 300 KB in records of TLS with one byte', 1, byteByByte),
  GROWTH,
  filling('leader', 'bytes'),
  filling('leader', 'inodes'),
  filling('follower', 'bytes'),
  stillFull([]),
  stillFull(['good']),
  NO_ROOM_TO_COMPACT,
]
