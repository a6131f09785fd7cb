import { strict as assert } from 'node:assert'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { ERROR_CODES } from '../../../src/error-codes.ts'
import { RESOURCE_TYPES } from '../../../src/server/config/resource.ts'
import { type Attack, batch, createTopics, fetchOf, range } from '../attacks.ts'
import { AttackClient, frameOf } from '../client.ts'
import { CREATE_TOPICS, FETCH } from '../exchanges.ts'
import { go, onGo } from '../wide.ts'
import { dated, placed } from './events.ts'
import { addLeader, logOf, ofProducer, otherAfter } from './leaders.ts'
import { soon } from './replicas.ts'

const OUT_OF_RANGE = { errorCode: ERROR_CODES.OFFSET_OUT_OF_RANGE }
const ACCEPTED = 'net.server.socket'

/** Waits until a partition of `wide` has this high watermark. */
async function untilAt(port: number, partition: number, end: bigint): Promise<void> {
  const client = await AttackClient.connect(port)
  for (;;) {
    const answer = await client.call(FETCH, 12, fetchOf('wide', [partition], { fetchOffset: end }))
    if (answer?.responses[0]?.partitions[0]?.highWatermark === end) return
    await sleep(100)
  }
}

/** The first connection to this process that brings 20 KB at once is read no more. */
function freezeOne(): void {
  const watch = (message: unknown): void => {
    const { socket } = message as { readonly socket: Socket }
    socket.on('data', ({ length }) => {
      if (length < 20_000) return
      unsubscribe(ACCEPTED, watch)
      socket.pause()
    })
  }
  subscribe(ACCEPTED, watch)
}

/** Attacks on a member by its connections to other nodes, and by logs that begin later there. */
export const ATTACKS_BY_PEERS: readonly Attack[] = [
  {
    name: 'a leader that answers with a frame of one byte',
    cluster: (controller) => {
      controller.createTopic('wide', [3, 2])
      addLeader(controller, {
        dataFrom: () => ({}),
        frame: Buffer.from('0000000100', 'hex'),
      })
    },
    run: otherAfter(0),
  },
  {
    name: 'a leader with a batch at the largest offset, and a batch of another topic',
    cluster: (controller) => {
      const batches = [placed(batch(10), 2n ** 63n - 1n)]
      controller.createTopic('wide', [3, 2])
      addLeader(controller, {
        dataFrom: (_, isAfterGo) => (isAfterGo ? { records: batches.pop() ?? null } : {}),
      })
    },
    run: otherAfter(0),
  },
  {
    name: 'a follower with 1900 segments below its log start that falls out of range',
    diskMb: 500,
    cluster: (controller) => {
      controller.createTopic('wide', [3, 2])
      addLeader(controller, {
        dataFrom: (offset, isAfterGo) => {
          if (isAfterGo) return offset < 5000n ? OUT_OF_RANGE : {}
          return { ...logOf(1900, dated, offset), logStartOffset: offset < 1900n ? 0n : 1899n }
        },
        listed: { errorCode: 0, offset: 5000n },
      })
    },
    run: async (port) => {
      await untilAt(port, 0, 1900n)
      await sleep(500)
      return go(port)
    },
  },
  {
    name: 'a follower with 3000 partitions out of range, and a batch of another topic',
    diskMb: 500,
    cluster: (controller) => {
      controller.createTopic('wide', [3, 2], undefined, 3000)
      addLeader(controller, {
        dataFrom: (offset, isAfterGo) => (isAfterGo && offset < 50n ? OUT_OF_RANGE : {}),
        listed: { errorCode: 0, offset: 50n },
      })
    },
    run: otherAfter(0),
  },
  {
    name: 'a follower that cuts one batch while it cuts 400,000 of another partition',
    cluster: (controller) => {
      const one = ofProducer(1, 1000)
      let answers = 0
      controller.createTopic('wide', [3, 2], undefined, 2)
      addLeader(controller, {
        dataFrom: (offset, isAfterGo, partition) => {
          if (!isAfterGo) return logOf(partition === 0 ? 400_000 : 2, () => one, offset)
          if (partition === 1 && answers++ < 2) return {}
          return offset > 1n ? { divergingEpoch: { epoch: 0, endOffset: 1n } } : {}
        },
      })
    },
    run: async (port, root) => {
      await otherAfter(400_000)(port, root)
      return soon('cut', () => untilAt(port, 1, 1n))
    },
  },
  {
    name: 'a member whose cluster alters one of 150,000 unknown settings for all brokers',
    cluster: (controller) => {
      const setting = { resourceType: RESOURCE_TYPES.broker, resourceName: '', value: '1' }
      const set = (i: number): bigint =>
        controller.write({ type: 'ConfigRecord', value: { ...setting, name: `x${i}` } })
      for (const i of range(150_000)) set(i)
      onGo(controller, () => set(0))
    },
    run: go,
  },
  ...[8000, 200].map((kb): Attack => ({
    name: `a controller that stops reading a request of ${kb} KB, and a new topic after its time limit`,
    cluster: freezeOne,
    run: async (port) => {
      const request = { topics: [], timeoutMs: 1000, validateOnly: true }
      const frame = Buffer.concat([
        frameOf(CREATE_TOPICS.request, 5, request),
        Buffer.alloc(kb * 1000),
      ])
      frame.writeInt32BE(frame.length - 4)
      const client = await AttackClient.connect(port)
      client.socket.write(frame)
      await sleep(63_000)
      client.close()
      const late = sleep(20_000).then(() => assert.fail('not created after 20 s'))
      return soon('created', () => Promise.race([createTopics(port, ['next']), late]))
    },
  })),
]
