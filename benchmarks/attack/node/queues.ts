// Crowds that wait for a thread or a search, beside a client of another topic that needs the same queue.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ProduceRequest } from '../../../src/protocol/messages/produce-request.ts'
import { type Attack, batch, createTopics, fill, range } from '../attacks.ts'
import { AttackClient, frameOf } from '../client.ts'
import { LIST_OFFSETS, PRODUCE } from '../exchanges.ts'
import { repeat, searchOf } from './extremes.ts'
import { longestWait } from './hostages.ts'
import { connectAll, requestOf } from './waiting.ts'

/** Each client sends the frame again and again. */
async function beginCrowd(port: number, count: number, frame: Buffer): Promise<void> {
  const send = async (client: AttackClient): Promise<void> => {
    do client.socket.write(frame)
    while (await client.receive())
  }
  for (const client of await connectAll(port, count)) void send(client)
  await sleep(4000)
}

/** `records` go to partition 0, and 1100 more partitions do not exist. */
function wide(name: string, records: Buffer, count = 1): ProduceRequest {
  const first = requestOf(name, range(count).fill(0), records)
  const rest = requestOf('none', range(1100), batch(0))
  return { ...first, topicData: [...first.topicData, ...rest.topicData] }
}

function producers(
  count: number,
  what: string,
  ofCrowd: () => ProduceRequest,
  ofOther: () => ProduceRequest,
  laterMs = 0,
): Attack {
  return {
    name: `queues: ${count} producers of ${what}`,
    run: async (port) => {
      await createTopics(port, ['t', 'other'])
      await fill(port, 'other', 1, 1)
      const [client, request] = [await AttackClient.connect(port), ofOther()]
      const send = async (): Promise<void> => {
        const answer = await client.call(PRODUCE, 9, request)
        assert.equal(answer?.responses[0]?.partitionResponses[0]?.errorCode, 0)
      }
      await send()
      await beginCrowd(port, count, frameOf(PRODUCE.request, 9, ofCrowd()))
      await sleep(laterMs)
      return longestWait(send)
    },
  }
}

export const ATTACKS_ON_QUEUES: readonly Attack[] = [
  producers(
    100,
    'batches that unpack to 100 MB, and one of 100 KB of zeros',
    () => requestOf('t', [0], batch(100e6, 'zstd')),
    () => requestOf('other', [0], batch(100_000, 'zstd')),
  ),
  producers(
    8,
    'wide requests that wait to be unpacked, and one of a wide request',
    () => wide('t', batch(100e6, 'zstd'), 50),
    () => wide('other', batch(0)),
  ),
  producers(
    400,
    'gzip that unpacks to 7 MB, and one of ordinary gzip',
    () => requestOf('t', [0], batch(7e6, 'gzip', randomBytes(80_000))),
    () => requestOf('other', [0], batch(0, 'gzip', randomBytes(80_000))),
  ),
  ...[0, 30].map((seconds) =>
    producers(
      300,
      `1 MB that unpacks to 30 MB, and one of 1 MB after ${4 + seconds} s`,
      () => requestOf('t', [0], batch(30e6, 'zstd', randomBytes(1e6))),
      () => requestOf('other', [0], batch(1e6)),
      seconds * 1000,
    ),
  ),
  {
    name: 'queues: 100 wide searches by time, and a new consumer of 1100 partitions',
    run: async (port) => {
      await createTopics(port, ['t', 'other'])
      const client = await AttackClient.connect(port)
      await repeat(client, 1, 300_000)
      const search = searchOf('t', BigInt(Date.now()), 1100)
      await fill(port, 't', 1, 1)
      await beginCrowd(port, 100, frameOf(LIST_OFFSETS.request, 7, search))
      return longestWait(() => client.call(LIST_OFFSETS, 7, searchOf('other', -1n, 1100)))
    },
  },
]
