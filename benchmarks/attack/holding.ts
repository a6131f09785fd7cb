import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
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

/** Sends requests with ever less padding, until they have all memory for frames. */
async function fillBudget(port: number, frame: Buffer, first?: Buffer): Promise<Socket[]> {
  const sockets = []
  for (const bytes of [100e6, 75e6, 40e6, ...range(14).fill(2e6), ...range(20).fill(9e5)]) {
    const { socket } = await AttackClient.connect(port)
    if (first !== undefined) await answerOf(socket, first)
    const written = new Promise((resolve) => socket.write(padded(frame, bytes), resolve))
    await Promise.race([written, sleep(bytes > 2e6 ? 5000 : 50)])
    sockets.push(socket)
  }
  await sleep(1000)
  return sockets
}

async function answerToBatch(client: AttackClient, name: string): Promise<string> {
  const request = produceTo([{ name, records: batch(990_000) }])
  return answerTo('the batch', client.call(PRODUCE, 9, request))
}

/** A join that is decoded in steps, because each of its 50 protocols has 100 tagged fields. */
function taggedJoin(groupInstanceId: string): Buffer {
  const others = range(49).map((i) => ({ name: `p${i}`, metadata: Buffer.from('END') }))
  const protocols = [...JOIN.protocols, ...others]
  const plain = frameOf(JOIN_GROUP.request, 9, { ...JOIN, groupInstanceId, protocols })
  const tags = String.fromCharCode(100, ...range(100).flatMap((tag) => [tag, 0]))
  const frame = Buffer.from(
    plain.toString('latin1').replaceAll('END\0', () => `END${tags}`),
    'latin1',
  )
  frame.writeInt32BE(frame.length - 4)
  return frame
}

/** Eight such joins wait for a member that never joins again. @returns a client without a request */
async function withTaggedJoins(port: number): Promise<AttackClient> {
  const client = await connectToCoordinators(port)
  await client.call(JOIN_GROUP, 3, JOIN)
  const joiners = await connectAll(port, 8)
  for (const [i, { socket }] of joiners.entries()) socket.write(taggedJoin(`${i}`))
  await sleep(500)
  for (const { socket } of joiners) socket.resetAndDestroy()
  return client
}

function longOffsetsOf(partitions: readonly number[]): ReturnType<typeof offsetsOf> {
  const committedMetadata = 'x'.repeat(4000)
  return offsetsOf(partitions).map((topic) => ({
    ...topic,
    partitions: topic.partitions.map((each) => ({ ...each, committedMetadata })),
  }))
}

/** The group `g` has 36 MB of offsets. */
async function withLongOffsets(port: number): Promise<AttackClient> {
  await createWide(port, 9000)
  const client = await connectToCoordinators(port)
  for (const part of range(45)) {
    const topics = longOffsetsOf(range(200).map((i) => 200 * part + i))
    const commit = { ...OUTSIDER, retentionTimeMs: -1n, groupId: 'g', topics }
    await client.call(OFFSET_COMMIT, 8, commit)
  }
  return client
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
      const client = await withLongOffsets(port)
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
  {
    name: 'eight tagged joins that wait, large ones whose clients leave, and a batch of 1 MB',
    run: async (port) => {
      await createTopics(port, ['t'])
      const client = await withTaggedJoins(port)
      for (const socket of await fillBudget(port, taggedJoin('large'))) socket.resetAndDestroy()
      return answerToBatch(client, 't')
    },
  },
  {
    name: 'eight tagged joins that wait, 11,000 whose clients leave, and a new client',
    run: async (port) => {
      await withTaggedJoins(port)
      const frame = taggedJoin('small')
      for (let count = 0; count < 11_000; count += 250) {
        const some = await connectAll(port, 250)
        for (const { socket } of some) socket.write(frame)
        await sleep(300)
        for (const { socket } of some) if (!socket.destroyed) socket.resetAndDestroy()
      }
      await sleep(15_000)
      const client = await AttackClient.connect(port)
      const query = { key: '', keyType: 0, coordinatorKeys: ['g'] }
      if ((await client.call(FIND_COORDINATOR, 4, query)) === undefined)
        throw new Error('it is closed, 15 s after the others have left')
      return 'it is answered'
    },
  },
  {
    name: 'large frames in a lane that slow readers have stopped, and a batch of 1 MB',
    run: async (port) => {
      const client = await withLongOffsets(port)
      const all = { groupId: 'g', topics: null, groups: [], requireStable: false }
      const frame = frameOf(OFFSET_FETCH.request, 7, all)
      for (const { socket } of await connectAll(port, 30)) {
        socket.pause().removeAllListeners('data').write(frame)
        setInterval(() => void socket.read(Math.min(socket.readableLength, 65_536) || 1), 30)
      }
      await sleep(1500)
      // The first request of a connection has another lane.
      const short = frameOf(OFFSET_FETCH.request, 7, { ...all, groupId: 'other' })
      await fillBudget(port, short, short)
      return answerToBatch(client, 'wide')
    },
  },
  {
    name: '60 clients that repeat a plain expression which is not valid, and a consumer with a valid one',
    run: async (port) => {
      await createTopics(port, ['orders'])
      const client = await connectToCoordinators(port)
      const assigned = async (groupId: string): Promise<true> => {
        for (let memberEpoch = 0; ; await sleep(500)) {
          const beat = { ...HEARTBEAT, groupId, memberEpoch, subscribedTopicRegex: 'ord.*' }
          const answer = await client.call(CONSUMER_GROUP_HEARTBEAT, 1, beat)
          if (answer?.assignment?.topicPartitions.length === 1) return true
          memberEpoch = answer?.memberEpoch ?? 0
        }
      }
      const before = await answerTo('alone it', assigned('before'))
      const subscribedTopicRegex = `(?i)${'[^\\W]*'.repeat(40)}(`
      const frame = frameOf(CONSUMER_GROUP_HEARTBEAT.request, 1, {
        ...HEARTBEAT,
        subscribedTopicRegex,
      })
      const frames = Buffer.concat(range(10_000).map(() => frame))
      for (const { socket } of await connectAll(port, 60))
        socket.removeAllListeners('data').resume().write(frames)
      await sleep(1000)
      return answerTo(`${before}; the wish for a partition`, assigned('beside'))
    },
  },
  ...[false, true].map((isAtWork): Attack => ({
    name: `1000 clients that send six bytes of a frame of 1 MB, and a ${isAtWork ? 'second' : 'first'} batch of 1 MB`,
    run: async (port) => {
      await createTopics(port, ['t'])
      const client = await AttackClient.connect(port)
      if (isAtWork) await answerToBatch(client, 't')
      const start = Buffer.alloc(6)
      start.writeInt32BE(990_000)
      for (const { socket } of await connectAll(port, 1000)) socket.write(start)
      await sleep(1000)
      return answerToBatch(client, 't')
    },
  })),
  ...[100, 101].map((count): Attack => ({
    name: `30 slow readers of 36 MB of offsets of ${count} groups, and a new consumer of 80 partitions`,
    run: async (port) => {
      await createWide(port, 90)
      const client = await connectToCoordinators(port)
      const groups = range(count).map((i) => ({
        groupId: `${i}`,
        memberId: null,
        memberEpoch: -1,
        topics: null,
      }))
      const offsets = longOffsetsOf(range(90))
      for (const { groupId } of groups)
        await client.call(OFFSET_COMMIT, 8, {
          ...OUTSIDER,
          retentionTimeMs: -1n,
          groupId,
          topics: offsets,
        })
      const all = { groupId: '', topics: [], groups, requireStable: false }
      for (const { socket } of await connectAll(port, 30)) {
        socket
          .pause()
          .removeAllListeners('data')
          .write(frameOf(OFFSET_FETCH.request, 8, all))
        setInterval(() => void socket.read(Math.min(socket.readableLength, 65_536) || 1), 30)
      }
      await sleep(1500)
      const topics = [{ name: 'wide', partitionIndexes: range(80) }]
      return answerTo(
        'the consumer',
        client.call(OFFSET_FETCH, 7, { ...all, groupId: 'other', groups: [], topics }),
      )
    },
  })),
]
