import { once } from 'node:events'
import { connect } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import type { JoinGroupRequest } from '../../src/protocol/messages/join-group-request.ts'
import { ProtocolWriter } from '../../src/protocol/writer.ts'
import { holdTls } from '../../test/support/server/hand-made-tls.ts'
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

/** Attacks by what a client leaves behind when it has ended. */
export const ATTACKS_BY_LEFTOVERS: readonly Attack[] = [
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
      const startedAt = performance.now()
      const produced = client.call(PRODUCE, 9, produceTo([{ name: 't', records: batch(15e6) }]))
      const answer = await Promise.race([produced, sleep(30_000)])
      if (answer === undefined) throw new Error('a batch of 15 MB is not answered in 30 s')
      return `a batch of 15 MB is answered after ${(performance.now() - startedAt).toFixed(0)} ms`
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
]
