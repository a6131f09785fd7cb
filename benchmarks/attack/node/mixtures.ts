// Requests that are harmless alone, in mixtures that the budgets and the lanes misjudge.
import assert from 'node:assert/strict'
import { randomBytes, randomInt } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { crc32c } from '../../../src/bytes/checksum.ts'
import { HEARTBEAT_REQUEST } from '../../../src/protocol/messages/heartbeat-request.ts'
import { ATTRIBUTES_POSITION, CRC_POSITION } from '../../../src/records/layout.ts'
import { type Attack, batch, createTopics, fetchOf, fill, produceTo, range } from '../attacks.ts'
import { AttackClient, frameOf } from '../client.ts'
import { connectToCoordinators } from '../coordinators.ts'
import { begin } from '../endings.ts'
import { ADD_PARTITIONS_TO_TXN, FETCH, FIND_COORDINATOR, PRODUCE } from '../exchanges.ts'
import { repeat } from './extremes.ts'
import { longestWait } from './hostages.ts'
import { recordOf } from './rolls.ts'
import { connectAll, requestOf } from './waiting.ts'

/** Each client sends its frames in turns, again and again. */
async function beginCrowd(
  port: number,
  count: number,
  framesOf: (i: number) => readonly Buffer[],
): Promise<void> {
  const send = async (client: AttackClient, frames: readonly Buffer[]): Promise<void> => {
    while (!client.isClosed) {
      for (const frame of frames) {
        client.socket.write(frame)
        await client.receive()
      }
    }
  }
  for (const [i, client] of (await connectAll(port, count)).entries())
    void send(client, framesOf(i))
}

/** The bytes of answers that the system holds, by the client's port. */
function queuedBytes(port: number): Map<number, number> {
  const queued = new Map<number, number>()
  const rows = readFileSync('/proc/net/tcp', 'latin1').matchAll(
    /:(\w{4}) \w{8}:(\w{4}) 01 (\w{8}):(\w{8})/g,
  )
  for (const row of rows) {
    const [local = 0, remote = 0, unsent = 0, unread = 0] = row
      .slice(1)
      .map((hex) => parseInt(hex, 16))
    if (local === port) queued.set(remote, (queued.get(remote) ?? 0) + unsent)
    if (remote === port) queued.set(local, (queued.get(local) ?? 0) + unread)
  }
  return queued
}

/** Clients that do not read, and have just filled the buffers of the system with answers. */
async function brimful(port: number, count: number): Promise<readonly AttackClient[]> {
  const ask = frameOf(FIND_COORDINATOR.request, 4, {
    key: '',
    keyType: 0,
    coordinatorKeys: ['k'.repeat(5000)],
  })
  const first = await connectToCoordinators(port)
  first.socket.write(ask)
  const answerBytes = 4 + ((await first.receive())?.length ?? assert.fail())
  const clients = await connectAll(port, count)
  const states = clients.map(({ socket }) => ({ socket: socket.pause(), askedBytes: 0 }))
  for (let last = Date.now(); Date.now() - last < 1000; await sleep(1)) {
    const queued = queuedBytes(port)
    for (const state of states) {
      const { socket, askedBytes } = state
      if (socket.bytesRead + (queued.get(socket.localPort ?? 0) ?? 0) < askedBytes) continue
      // Linux takes more than 2.4 MB by default.
      const asks = askedBytes < 2.4e6 ? 10 : 1
      socket.write(Buffer.concat(range(asks).map(() => ask)))
      state.askedBytes += asks * answerBytes
      last = Date.now()
    }
  }
  return clients
}

function heartbeatOf(bytes: number): Buffer {
  return frameOf(HEARTBEAT_REQUEST, 0, {
    groupId: 'g',
    generationId: 1,
    memberId: 'm'.repeat(bytes),
    groupInstanceId: null,
  })
}

function unread(count: number, reads: boolean): Attack {
  return {
    name: `mixtures: ${count} clients with long heartbeats whose short answers are ${reads ? 'read' : 'not read'}`,
    run: async (port) => {
      const clients = await brimful(port, count)
      if (reads) for (const { socket } of clients) socket.removeAllListeners('data').resume()
      // Among so many the broker reads short chunks, which come from Node's pool of buffers as its answers do.
      await connectAll(port, 1100)
      const frame = heartbeatOf(7000)
      const all = Buffer.concat(range(1600).map(() => frame))
      for (const { socket } of clients) socket.write(all)
      await sleep(20_000)
      return `${clients.filter(({ isClosed }) => isClosed).length} closed`
    },
  }
}

function sessions(count: number, batches: number, interval: number): Attack {
  return {
    name: `mixtures: ${count} short fetches of sessions with 100 partitions, with index.interval.bytes=${interval}`,
    run: async (port) => {
      await createTopics(port, ['t'], 100, { 'index.interval.bytes': String(interval) })
      await repeat(await AttackClient.connect(port), 100, batches)
      const fetchOffset = BigInt(batches - 1)
      const full = { ...fetchOf('t', range(100), { sessionEpoch: 0, fetchOffset }), maxBytes: 1 }
      const end = Date.now() + 10_000
      let answers = 0
      const poll = async (client: AttackClient): Promise<void> => {
        const { sessionId = 0 } = (await client.call(FETCH, 12, full)) ?? {}
        for (let sessionEpoch = 1; Date.now() < end; sessionEpoch++, answers++) {
          const answer = await client.call(FETCH, 12, {
            ...full,
            topics: [],
            sessionId,
            sessionEpoch,
          })
          assert.equal(answer?.errorCode, 0)
        }
      }
      await Promise.all((await connectAll(port, count)).map(poll))
      return `${answers} answered`
    },
  }
}

const produceFrame = (name: string, records: Buffer): Buffer =>
  frameOf(PRODUCE.request, 9, requestOf(name, [0], records))

/** A producer of the topic `other` that is at work. */
async function otherProducer(port: number, records: Buffer): Promise<() => Promise<void>> {
  await createTopics(port, ['other'])
  const client = await AttackClient.connect(port)
  const send = async (): Promise<void> => {
    const answer = await client.call(PRODUCE, 9, requestOf('other', [0], records))
    assert.equal(answer?.responses[0]?.partitionResponses[0]?.errorCode, 0)
  }
  await send()
  return send
}

/** The topic, the offset and the checksum of a batch. */
type Acknowledged = readonly [string, number, number]

export const ATTACKS_BY_MIXTURES: readonly Attack[] = [
  unread(200, false),
  unread(200, true),
  {
    name: 'mixtures: 9000 waiting consumers that send 15 single bytes, between requests of 4 KB',
    run: async (port) => {
      await createTopics(port, ['t'])
      await connectToCoordinators(port)
      const fetch = frameOf(FETCH.request, 12, fetchOf('t', [0], { maxWaitMs: 300_000 }))
      const [other, frame] = [await AttackClient.connect(port), heartbeatOf(3900)]
      const consumers: AttackClient[] = []
      while (consumers.length < 9000) {
        const consumer = await AttackClient.connect(port)
        consumer.socket.setNoDelay().write(fetch)
        consumers.push(consumer)
      }
      for (const at of range(15)) {
        for (const { socket } of consumers) {
          socket.write(fetch.subarray(at, at + 1))
          other.socket.write(frame)
          await other.receive()
        }
      }
      return `${consumers.filter(({ isClosed }) => isClosed).length} closed`
    },
  },
  sessions(30, 500, 1_048_576),
  sessions(300, 55, 4096),
  {
    name: 'mixtures: 100 short batches that each add a partition to a transaction of 3000 topics',
    run: async (port) => {
      const names = range(3000).map((i) => String(i).padEnd(240, 'x'))
      await createTopics(port, names)
      await createTopics(port, ['t'], 1000)
      const first = await connectToCoordinators(port)
      let producer = await begin(first, 600_000)
      while (producer.errorCode !== 0) producer = await begin(first, 600_000)
      const { transactionalId, producerId, producerEpoch } = producer
      await first.call(ADD_PARTITIONS_TO_TXN, 3, {
        transactions: [],
        v3AndBelowTransactionalId: transactionalId,
        v3AndBelowProducerId: producerId,
        v3AndBelowProducerEpoch: producerEpoch,
        v3AndBelowTopics: names.map((name) => ({ name, partitions: [0] })),
      })
      const records = recordOf(0, {
        producerId,
        producerEpoch,
        baseSequence: 0,
        isTransactional: true,
      })
      let next = 0
      const add = async (client: AttackClient): Promise<void> => {
        while (next < 1000) {
          const answer = await client.call(PRODUCE, 12, {
            ...requestOf('t', [next++], records),
            transactionalId,
          })
          assert.equal(answer?.responses[0]?.partitionResponses[0]?.errorCode, 0)
        }
      }
      const start = Date.now()
      await Promise.all((await connectAll(port, 100)).map(add))
      return `1000 added in ${Date.now() - start} ms`
    },
  },
  ...[
    [9000, 20, 1],
    [9000, 1, 300],
  ].map(([consumers = 0, partitions = 0, producers = 0]): Attack => ({
    name: `mixtures: ${consumers} consumers that wait for 50 MB of ${partitions} partitions, and ${producers} producers of tiny batches`,
    run: async (port) => {
      await createTopics(port, ['t'], partitions)
      await fill(port, 't', partitions, 0)
      const fetch = frameOf(FETCH.request, 12, {
        ...fetchOf('t', range(partitions), { maxWaitMs: 300_000, fetchOffset: 1n }),
        minBytes: 50e6,
      })
      for (let i = 0; i < consumers; i++) (await AttackClient.connect(port)).socket.write(fetch)
      await sleep(2000)
      const frame = frameOf(PRODUCE.request, 9, requestOf('t', range(partitions), batch(0)))
      await beginCrowd(port, producers, () => [frame])
      await sleep(8000)
      return 'they wait'
    },
  })),
  {
    name: 'mixtures: 400 producers of gzip that unpacks to 7 MB with a topic each, and one of ordinary gzip',
    run: async (port) => {
      await createTopics(port, range(400).map(String))
      const send = await otherProducer(port, batch(0, 'gzip', randomBytes(80_000)))
      const records = batch(7e6, 'gzip', randomBytes(80_000))
      await beginCrowd(port, 400, (i) => [produceFrame(String(i), records)])
      await sleep(4000)
      return longestWait(send)
    },
  },
  {
    name: 'mixtures: 300 producers of a tiny batch and a slow one in turns, and one of 1 MB',
    run: async (port) => {
      await createTopics(port, ['t'])
      const send = await otherProducer(port, batch(1e6))
      const frames = [batch(0), batch(30e6, 'zstd', randomBytes(1e6))].map((records) =>
        produceFrame('t', records),
      )
      await beginCrowd(port, 300, () => frames)
      await sleep(4000)
      return longestWait(send)
    },
  },
  {
    name: 'mixtures: batches of all paths in the same logs, with rolls, flushes and resets, and a kill',
    beforeKill: async (port, root) => {
      await createTopics(port, ['0'], 1, { 'segment.bytes': '1048576' })
      await createTopics(port, ['1'], 1, { 'flush.messages': '3' })
      await createTopics(port, ['2'], 1, { 'segment.ms': '20' })
      const acknowledged: Acknowledged[] = []
      let isOver = false
      const part = (): { name: string; records: Buffer } => ({
        name: String(randomInt(3)),
        records: batch(
          [0, 5000, 70_000, 300_000][randomInt(4)] ?? 0,
          (['none', 'gzip', 'zstd'] as const)[randomInt(3)],
          randomBytes(8),
        ),
      })
      const produce = async (): Promise<void> => {
        while (!isOver) {
          const client = await AttackClient.connect(port)
          setTimeout(() => client.socket.resetAndDestroy(), randomInt(500))
          while (!client.isClosed) {
            const parts = range(randomInt(1, 6)).map(part)
            const answer = await client.call(PRODUCE, 9, produceTo(parts))
            for (const [i, { name, records }] of parts.entries()) {
              const result = answer?.responses[i]?.partitionResponses[0]
              if (result?.errorCode === 0)
                acknowledged.push([
                  name,
                  Number(result.baseOffset),
                  records.readUInt32BE(CRC_POSITION),
                ])
            }
          }
        }
      }
      for (let i = 0; i < 30; i++) produce().catch(() => undefined)
      await sleep(8000)
      isOver = true
      writeFileSync(`${root}.json`, JSON.stringify(acknowledged))
    },
    run: async (port, root) => {
      const acknowledged = JSON.parse(readFileSync(`${root}.json`, 'utf8')) as Acknowledged[]
      const client = await AttackClient.connect(port)
      for (const [name, offset, crc] of acknowledged) {
        const answer = await client.call(FETCH, 12, {
          ...fetchOf(name, [0], { fetchOffset: BigInt(offset) }),
          maxBytes: 1,
        })
        const records = answer?.responses[0]?.partitions[0]?.records
        assert(Buffer.isBuffer(records) && records.length > 0, `${name} has lost ${offset}`)
        assert.equal(crc32c(records.subarray(ATTRIBUTES_POSITION)), crc)
      }
      return `all ${acknowledged.length} are there`
    },
  },
]
