import { once } from 'node:events'
import { connect } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import type { JoinGroupRequest } from '../../src/protocol/messages/join-group-request.ts'
import { SASL_AUTHENTICATE_REQUEST } from '../../src/protocol/messages/sasl-authenticate-request.ts'
import { SASL_HANDSHAKE_REQUEST } from '../../src/protocol/messages/sasl-handshake-request.ts'
import { ProtocolWriter } from '../../src/protocol/writer.ts'
import { answerOf, holdTls, plainSocket } from '../../test/support/server/hand-made-tls.ts'
import {
  type Attack,
  batch,
  connectAll,
  createTopics,
  createWide,
  produceTo,
  range,
} from './attacks.ts'
import { AttackClient, frameOf } from './client.ts'
import { connectToCoordinators, offsetsOf, OUTSIDER, sendMany } from './coordinators.ts'
import {
  CONSUMER_GROUP_HEARTBEAT,
  FIND_COORDINATOR,
  JOIN_GROUP,
  OFFSET_COMMIT,
  OFFSET_FETCH,
  PRODUCE,
} from './exchanges.ts'

/** Of a new member, who keeps its group waiting for half an hour once it is in. */
const JOIN: JoinGroupRequest = {
  ...{ groupId: 'g', memberId: '', groupInstanceId: null, protocolType: 'p', reason: null },
  ...{ sessionTimeoutMs: 1_800_000, rebalanceTimeoutMs: 1_800_000 },
  protocols: [{ name: 'p', metadata: Buffer.alloc(0) }],
}
const HEARTBEAT = {
  ...{ groupId: 'g', memberId: 'm', memberEpoch: 0, instanceId: null, rackId: null },
  ...{ serverAssignor: null, rebalanceTimeoutMs: 60_000, topicPartitions: [] },
  ...{ subscribedTopicNames: [], subscribedTopicRegex: null },
}

/** Gives the request an unknown tagged field of `bytes`. */
function padded(frame: Buffer, bytes: number): Buffer {
  const tag = new ProtocolWriter()
  for (const value of [1, 99, bytes]) tag.unsignedVarint(value)
  const all = Buffer.concat([frame.subarray(0, -1), tag.view(), Buffer.alloc(bytes)])
  all.writeInt32BE(all.length - 4)
  return all
}

/** @throws if the answer takes longer than a client waits by default */
async function answerTo(what: string, answer: Promise<unknown>): Promise<string> {
  const startedAt = performance.now()
  if ((await Promise.race([answer, sleep(30_000)])) === undefined)
    throw new Error(`${what} is not answered in 30 s`)
  return `${what} is answered after ${(performance.now() - startedAt).toFixed(0)} ms`
}

/** Attacks by clients that keep what others need: after they have left, or by being slow. */
export const ATTACKS_BY_HOLDING: readonly Attack[] = [
  {
    name: 'a client that ends TLS while its join waits, and goes on sending',
    tls: true,
    run: async (port) => {
      const first = await AttackClient.connect(port, true)
      await first.call(FIND_COORDINATOR, 4, { key: '', keyType: 0, coordinatorKeys: ['g'] })
      await first.call(JOIN_GROUP, 3, JOIN)
      const { socket, tls } = await holdTls(port, {})
      socket.allowHalfOpen = true
      await once(tls, 'secureConnect')
      tls.end(frameOf(JOIN_GROUP.request, 3, JOIN))
      await sleep(200)
      const bytes = Buffer.alloc(1_000_000)
      const end = performance.now() + 15_000
      while (!socket.destroyed && performance.now() < end && socket.bytesWritten < 3e9) {
        await Promise.race([new Promise((resolve) => socket.write(bytes, resolve)), sleep(1000)])
      }
      return `${(socket.bytesWritten / 1e6).toFixed(0)} MB sent`
    },
  },
  {
    name: 'three joins of 210 MB together that wait behind heartbeats, and whose clients leave',
    run: async (port) => {
      const client = await connectToCoordinators(port)
      await createTopics(port, ['t'], 1, { 'max.message.bytes': '20000000' })
      for (const memberEpoch of [0, -1])
        await client.call(CONSUMER_GROUP_HEARTBEAT, 1, { ...HEARTBEAT, memberEpoch })
      // The first few end the first join phase, and never join the second.
      const joins = [...range(100).fill(0), 100e6, 75e6, 35e6].map((bytes, i) =>
        padded(frameOf(JOIN_GROUP.request, 9, { ...JOIN, groupInstanceId: `${i}` }), bytes),
      )
      const joiners = await connectAll(port, joins.length)
      for (const [i, { socket }] of joiners.entries())
        await new Promise((resolve) => socket.write(joins[i]?.subarray(0, -1) ?? '', resolve))
      // Their records are too large, so the group stays empty.
      const subscribedTopicNames = range(9000).map((i) => `${i}`.padEnd(130, 't'))
      const beat = frameOf(CONSUMER_GROUP_HEARTBEAT.request, 1, {
        ...HEARTBEAT,
        subscribedTopicNames,
      })
      const beaters = await connectAll(port, 6)
      for (const { socket } of beaters) socket.write(Buffer.concat(range(10).map(() => beat)))
      for (const each of beaters) await each.receive()
      for (const [i, { socket }] of joiners.entries()) socket.write(joins[i]?.subarray(-1) ?? '')
      await sleep(1000)
      for (const { socket } of joiners) socket.resetAndDestroy()
      await sleep(1000)
      return answerTo(
        'a batch of 15 MB',
        client.call(PRODUCE, 9, produceTo([{ name: 't', records: batch(15e6) }])),
      )
    },
  },
  {
    name: 'metrics of 100,000 groups asked for by clients that leave at once, for 20 s',
    metrics: true,
    run: async (port) => {
      await createWide(port, 1)
      const commit = { ...OUTSIDER, retentionTimeMs: -1n, topics: offsetsOf([0]) }
      await sendMany(await connectToCoordinators(port), 100_000, (i) =>
        frameOf(OFFSET_COMMIT.request, 8, { ...commit, groupId: `g${i}` }),
      )
      const scrape = async (): Promise<void> => {
        const socket = connect({ port, host: '127.0.0.2' }).on('error', () => undefined)
        await new Promise((resolve) => socket.write('GET /metrics HTTP/1.0\r\n\r\n', resolve))
        await sleep(2)
        socket.resetAndDestroy()
      }
      let count = 0
      for (const end = performance.now() + 20_000; performance.now() < end; count += 8)
        await Promise.all(range(8).map(scrape))
      const startedAt = performance.now()
      await (await fetch(`http://127.0.0.2:${port}/metrics`)).text()
      return `after ${count} of them a scrape takes ${(performance.now() - startedAt).toFixed(0)} ms`
    },
  },
  {
    name: '37 frames that come at once but for their ends, beside a batch of 1 MB',
    run: async (port) => {
      await createTopics(port, ['t'])
      const sizes = [100e6, 75e6, 40e6, ...range(14).fill(2e6), ...range(20).fill(1e6)]
      for (const size of sizes) {
        const { socket } = await AttackClient.connect(port)
        const start = Buffer.alloc(size - 1000)
        start.writeInt32BE(size)
        const written = new Promise((resolve) => socket.write(start, resolve))
        await Promise.race([written, sleep(size > 2e6 ? 5000 : 50)])
        setInterval(() => socket.write(Buffer.of(0)), 20_000)
      }
      const client = await AttackClient.connect(port)
      return answerTo(
        'the batch',
        client.call(PRODUCE, 9, produceTo([{ name: 't', records: batch(990_000) }])),
      )
    },
  },
  {
    name: '30 clients that read 36 MB of offsets at 2 MB/s, and a new consumer',
    run: async (port) => {
      await createWide(port, 9000)
      const client = await connectToCoordinators(port)
      const committedMetadata = 'x'.repeat(4000)
      for (const part of range(45)) {
        const topics = offsetsOf(range(200).map((i) => 200 * part + i)).map((topic) => ({
          ...topic,
          partitions: topic.partitions.map((each) => ({ ...each, committedMetadata })),
        }))
        const commit = { ...OUTSIDER, retentionTimeMs: -1n, groupId: 'g', topics }
        await client.call(OFFSET_COMMIT, 8, commit)
      }
      const all = { groupId: 'g', topics: null, groups: [], requireStable: false }
      for (const { socket } of await connectAll(port, 30)) {
        socket
          .pause()
          .removeAllListeners('data')
          .write(frameOf(OFFSET_FETCH.request, 7, all))
        setInterval(() => void socket.read(Math.min(socket.readableLength, 65_536) || 1), 30)
      }
      await sleep(1500)
      return answerTo('the consumer', client.call(OFFSET_FETCH, 7, { ...all, groupId: 'other' }))
    },
  },
  {
    name: '9000 logins by SCRAM that stop after a first message of 16 KB',
    sasl: true,
    run: async (port) => {
      const authBytes = Buffer.from(`n,,n=\u4e00,r=${'x'.repeat(16_300)}`)
      const frames = [
        frameOf(SASL_HANDSHAKE_REQUEST, 1, { mechanism: 'SCRAM-SHA-256' }),
        frameOf(SASL_AUTHENTICATE_REQUEST, 2, { authBytes }),
      ]
      let [begun, open] = [0, 0]
      const logIn = async (): Promise<void> => {
        while (begun++ < 9000) {
          const socket = await plainSocket(port)
          for (const frame of frames) await answerOf(socket, frame)
          if (!socket.destroyed) open++
        }
      }
      await Promise.all(range(50).map(logIn))
      return `${open} wait`
    },
  },
]
