import { strict as assert } from 'node:assert'
import { type AddressInfo, createServer } from 'node:net'
import { Readable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { crc32c } from '../../../src/bytes/checksum.ts'
import { ATTRIBUTES_POSITION, CRC_POSITION } from '../../../src/records/layout.ts'
import { type Attack, batch, createTopics, range } from '../attacks.ts'
import { AttackClient } from '../client.ts'
import { FETCH } from '../exchanges.ts'
import { go, onGo } from '../wide.ts'
import { untilCopied } from './events.ts'
import { addLeader, logOf } from './leaders.ts'
import { addPeer, type Served, served, servedFetches } from './peer.ts'

const MB = Buffer.alloc(1e6)

/** From `go` on the broker follows a leader that answers its first request with a start and so many MB. */
function flooding(startOf: (request: Buffer) => Buffer, count: number): Omit<Attack, 'name'> {
  return {
    cluster: (controller) => {
      const server = createServer((socket) => {
        server.close()
        socket.on('error', () => undefined)
        socket.once('data', (request: Buffer) => {
          const pieces = [startOf(request), ...range(count).map(() => MB)]
          Readable.from(pieces).pipe(socket, { end: false })
        })
      })
      server.unref().listen(0, '127.0.0.1', () => {
        controller.addBroker(3, (server.address() as AddressInfo).port)
      })
      onGo(controller, () => controller.createTopic('wide', [3, 2]))
    },
    run: go,
  }
}

/** A commit of producer 0, packed with zstd. */
function hugeMarker(): Buffer {
  const bytes = batch(1e8, 'zstd', Buffer.of(0, 0, 0, 1))
  bytes.writeInt16BE(0x34, ATTRIBUTES_POSITION)
  // The producer's id and epoch.
  bytes.fill(0, 43, 53)
  bytes.writeUInt32BE(crc32c(bytes.subarray(ATTRIBUTES_POSITION)), CRC_POSITION)
  return bytes
}

/** Attacks on a member by answers that no Kafka gives. */
export const ATTACKS_BY_ANSWERS: readonly Attack[] = [
  {
    name: 'answers: a leader that sends 1000 MB of a frame that does not end',
    ...flooding(() => Buffer.from('HTTP/1.1'), 1000),
  },
  {
    name: 'answers: a leader that answers ApiVersions with 400 MB',
    ...flooding((request) => {
      const start = Buffer.from(request.subarray(4, 12))
      start.writeInt32BE(4 + 400 * MB.length)
      return start
    }, 400),
  },
  {
    name: 'answers: a leader that names a partition 220,000 times in 8 MB',
    cluster: (controller) => {
      const topicId = controller.createTopic('wide', [3, 2])
      const data = { partitionIndex: 0, errorCode: 0, highWatermark: 0n, records: null }
      let partitions = [data]
      onGo(controller, () => (partitions = range(220_000).map(() => data)))
      addPeer(controller, [
        served(FETCH, () => sleep(500, { responses: [{ topicId, partitions }] })),
      ])
    },
    run: go,
  },
  {
    name: 'answers: a leader with 20 markers of 3 KB that unpack to 100 MB each',
    cluster: (controller) => {
      const marker = hugeMarker()
      controller.createTopic('wide', [3, 2])
      addLeader(controller, {
        dataFrom: (offset, isAfterGo) => (isAfterGo ? logOf(20, () => marker, offset) : {}),
      })
    },
    run: go,
  },
  {
    name: 'answers: a leader with one answer that lacks its last byte, and a batch after it',
    cluster: (controller) => {
      controller.createTopic('wide', [3, 2])
      let [isDue, count] = [false, 0]
      onGo(controller, () => (isDue = true))
      const fetches = servedFetches(20, (offset) => ({
        ...logOf(count, () => batch(10), offset),
        highWatermark: offset,
      }))
      const answer: Served['answer'] = async (start) => {
        const bytes = await fetches.answer(start)
        if (!isDue || count > 0) return bytes
        count = 1
        bytes.writeInt32BE(bytes.length - 5)
        return bytes.subarray(0, -1)
      }
      addPeer(controller, [{ ...fetches, answer }])
    },
    run: async (port) => {
      await createTopics(port, ['go'])
      const startedAt = Date.now()
      const late = sleep(35_000).then(() => assert.fail('not copied after 35 s'))
      await Promise.race([untilCopied(await AttackClient.connect(port), 'wide', 1n), late])
      return `copied after ${Date.now() - startedAt} ms`
    },
  },
]
