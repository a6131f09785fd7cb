import { once } from 'node:events'
import { connect } from 'node:net'
import { MAX_INT64 } from '../../src/base/bytes/limits.ts'
import { FRAME_SIZE_BYTES, readResponse, writeRequest } from '../../src/kafka/protocol/frame.ts'
import {
  FETCH_REQUEST,
  type FetchRequest,
} from '../../src/kafka/protocol/messages/fetch-request.ts'
import { FETCH_RESPONSE } from '../../src/kafka/protocol/messages/fetch-response.ts'
import { ZERO_UUID } from '../../src/kafka/protocol/reader.ts'
import {
  LAST_OFFSET_DELTA_POSITION,
  LOG_OVERHEAD_BYTES,
  SIZE_POSITION,
} from '../../src/records/layout.ts'
import type { Sample } from '../peers/results.ts'
import type { LoadedBroker } from './load.ts'

const VERSION = 12
const CONSUMERS = 4
/** The defaults of Kafka's consumer: `max.partition.fetch.bytes` and `fetch.max.bytes`. */
const PARTITION_BYTES = 2 ** 20
const FETCH_BYTES = 50 * 2 ** 20

/** The memory for each consumer's response, which all runs share. */
const rooms: Buffer[] = []

/**
 * Reads a topic from its start to its end, as up to four consumers that divide its partitions. They look only at the
 * headers of batches.
 * @throws if a fetch is refused
 */
export async function readTopic(
  broker: LoadedBroker,
  topic: string,
  partitions: number,
): Promise<Sample> {
  const [cpuBefore, from] = [broker.cpuSeconds, performance.now()]
  const all = Array.from({ length: partitions }, (_, partition) => partition)
  const counts = await Promise.all(
    all.slice(0, CONSUMERS).map((i) => {
      const room = (rooms[i] ??= Buffer.alloc(FETCH_BYTES + 2 * PARTITION_BYTES))
      const own = all.filter((partition) => partition % CONSUMERS === i)
      return consume(broker, { topic, partitions: own, room })
    }),
  )
  return {
    seconds: (performance.now() - from) / 1000,
    cpuSeconds: broker.cpuSeconds - cpuBefore,
    bytes: counts.reduce((sum, count) => sum + count),
    maxRssBytes: 0,
  }
}

/** @returns the bytes of all batches */
async function consume(
  { port }: LoadedBroker,
  assignment: {
    readonly topic: string
    readonly partitions: readonly number[]
    readonly room: Buffer
  },
): Promise<number> {
  const { topic, partitions, room } = assignment
  let filled = 0
  const callback = (count: number): boolean => {
    filled += count
    if (filled < FRAME_SIZE_BYTES || filled < FRAME_SIZE_BYTES + room.readInt32BE(0)) return true
    socket.emit('response', room.subarray(FRAME_SIZE_BYTES, filled))
    filled = 0
    return true
  }
  const onread = { buffer: () => room.subarray(filled), callback }
  const socket = connect({ port, host: '127.0.0.1', noDelay: true, onread })
  socket.on('end', () => socket.destroy(new Error('the broker has ended a connection')))
  const offsets = new Map(partitions.map((partition) => [partition, 0n]))
  let bytes = 0
  try {
    while (offsets.size > 0) {
      const header = { apiVersion: VERSION, correlationId: 1, clientId: 'bench' }
      socket.write(writeRequest(FETCH_REQUEST, header, fetchRequest(topic, offsets)))
      const [frame] = (await once(socket, 'response')) as [Buffer]
      const { responses } = readResponse(FETCH_RESPONSE, frame, VERSION).value
      for (const data of responses.flatMap((each) => each.partitions)) {
        const { partitionIndex, errorCode, highWatermark, records } = data
        if (errorCode !== 0) throw new Error(`a fetch was refused: error ${errorCode}`)
        const whole = Buffer.isBuffer(records) ? wholeBatches(records) : undefined
        bytes += whole?.bytes ?? 0
        const next = whole?.nextOffset ?? offsets.get(partitionIndex) ?? 0n
        if (next < highWatermark) offsets.set(partitionIndex, next)
        else offsets.delete(partitionIndex)
      }
    }
    return bytes
  } finally {
    socket.destroy()
  }
}

/** A response may end inside a batch. Undefined if it has no whole one. */
function wholeBatches(records: Buffer): { bytes: number; nextOffset: bigint } | undefined {
  let last: number | undefined
  let at = 0
  while (at + LOG_OVERHEAD_BYTES <= records.length) {
    const end = at + LOG_OVERHEAD_BYTES + records.readInt32BE(at + SIZE_POSITION)
    if (end > records.length) break
    last = at
    at = end
  }
  if (last === undefined) return undefined
  const count = records.readInt32BE(last + LAST_OFFSET_DELTA_POSITION) + 1
  return { bytes: at, nextOffset: records.readBigInt64BE(last) + BigInt(count) }
}

function fetchRequest(topic: string, offsets: ReadonlyMap<number, bigint>): FetchRequest {
  const partitions = Array.from(offsets, ([partition, fetchOffset]) => ({
    partition,
    currentLeaderEpoch: -1,
    fetchOffset,
    lastFetchedEpoch: -1,
    logStartOffset: -1n,
    partitionMaxBytes: PARTITION_BYTES,
    replicaDirectoryId: ZERO_UUID,
    highWatermark: MAX_INT64,
  }))
  return {
    ...{ clusterId: null, replicaId: -1, replicaState: { replicaId: -1, replicaEpoch: -1n } },
    ...{ maxWaitMs: 500, minBytes: 1, maxBytes: FETCH_BYTES, isolationLevel: 0 },
    ...{ sessionId: 0, sessionEpoch: -1, forgottenTopicsData: [], rackId: '' },
    topics: [{ topic, topicId: ZERO_UUID, partitions }],
  }
}
