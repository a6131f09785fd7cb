import { randomBytes } from 'node:crypto'
import { mkdirSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { randomUuid } from '../../../src/base/bytes/uuid.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { compress } from '../../../src/records/compression.ts'
import { encodeCheckpoint, logFileName } from '../../../src/storage/index.ts'
import { encodeProducerSnapshot } from '../one-record.ts'

export const RECORDS_PER_BATCH = 10
const TIMESTAMP = 1_767_225_600_000n
const CHUNK_BYTES = 4 * 1024 * 1024

export interface MadeSegment {
  readonly baseOffset: number
  readonly batchCount: number
  /** Leader epochs with their first offsets, from the log start on. */
  readonly history?: readonly (readonly [epoch: number, startOffset: number])[]
  /** Its `.log` object is a hole of the right size, for a test that must not read it. */
  readonly isHollow?: boolean
}

/** Writes segments of `events-0` as Aiven's plug-in does, for sizes that no fixture has. Each key is the leader epoch of its record. */
export class MadeBucket {
  readonly #dir: string
  readonly #topicId = randomUuid()
  readonly #valueBytes: number
  readonly #isCompressed: boolean
  readonly #uploadedMs: number
  readonly #batches = new Map<number, Buffer>()

  constructor(
    bucket: string,
    options: {
      readonly valueBytes: number
      readonly isCompressed?: boolean
      readonly uploadedMs?: number
    },
  ) {
    this.#dir = join(bucket, `events-${this.#topicId}`, '0')
    this.#valueBytes = options.valueBytes
    this.#isCompressed = options.isCompressed === true
    this.#uploadedMs = options.uploadedMs ?? 0
    mkdirSync(this.#dir, { recursive: true })
  }

  upload({ baseOffset, batchCount, history = [[0, 0]], isHollow = false }: MadeSegment): void {
    const epochAt = (offset: number): number =>
      history.findLast(([, start]) => start <= offset)?.[0] ?? 0
    const batchBytes = this.#batch(0).length
    const size = batchCount * batchBytes
    const endOffset = baseOffset + batchCount * RECORDS_PER_BATCH - 1
    const log = Buffer.alloc(isHollow ? 0 : size)
    const offsetIndex = Buffer.alloc(8 * (batchCount - 1))
    for (let i = 0; i < batchCount && !isHollow; i++) {
      const [offset, position] = [baseOffset + i * RECORDS_PER_BATCH, i * batchBytes]
      this.#batch(epochAt(offset)).copy(log, position)
      log.writeBigInt64BE(BigInt(offset), position)
      if (i > 0)
        offsetIndex.writeInt32BE(
          position,
          offsetIndex.writeInt32BE((i + 1) * RECORDS_PER_BATCH - 1, 8 * (i - 1)),
        )
    }
    const timeIndex = Buffer.alloc(12)
    timeIndex.writeInt32BE(RECORDS_PER_BATCH - 1, timeIndex.writeBigInt64BE(TIMESTAMP))
    const indexes = {
      offset: offsetIndex,
      timestamp: timeIndex,
      producerSnapshot: encodeProducerSnapshot([]),
      leaderEpoch: encodeCheckpoint(history),
    }
    const chunks = Array.from({ length: Math.ceil(size / CHUNK_BYTES) }, (_, i) => {
      const chunk = log.subarray(i * CHUNK_BYTES, (i + 1) * CHUNK_BYTES)
      return this.#isCompressed && !isHollow ? compress('zstd', chunk) : chunk
    })
    const sizes = chunks.map(({ length }, i) =>
      isHollow ? Math.min(CHUNK_BYTES, size - i * CHUNK_BYTES) : length,
    )
    const id = randomUuid()
    const stem = join(this.#dir, logFileName(BigInt(baseOffset)).replace('.log', `-${id}`))
    writeFileSync(`${stem}.log`, this.#isCompressed ? Buffer.concat(chunks) : log)
    if (isHollow) truncateSync(`${stem}.log`, size)
    writeFileSync(`${stem}.indexes`, Buffer.concat(Object.values(indexes)))
    let position = 0
    const epochs = [
      [epochAt(baseOffset), baseOffset],
      ...history.filter(([, start]) => start > baseOffset),
    ]
    const manifest = {
      version: '1',
      chunkIndex: {
        type: 'variable',
        originalChunkSize: CHUNK_BYTES,
        originalFileSize: size,
        transformedChunks: encodeSizes(sizes),
      },
      segmentIndexes: Object.fromEntries(
        Object.entries(indexes).map(([kind, { length }]) => [
          kind,
          { position: (position += length) - length, size: length },
        ]),
      ),
      compression: this.#isCompressed,
      remoteLogSegmentMetadata: {
        remoteLogSegmentId: {
          topicIdPartition: {
            topicId: this.#topicId,
            topicPartition: { topic: 'events', partition: 0 },
          },
          id,
        },
        ...{
          startOffset: baseOffset,
          endOffset,
          maxTimestampMs: Number(TIMESTAMP),
          eventTimestampMs: this.#uploadedMs,
        },
        segmentLeaderEpochs: Object.fromEntries(epochs) as Record<string, number>,
      },
    }
    writeFileSync(`${stem}.rsm-manifest`, JSON.stringify(manifest))
  }

  #batch(epoch: number): Buffer {
    let batch = this.#batches.get(epoch)
    // A batch that repeats would compress to nothing.
    if (batch === undefined || this.#isCompressed) {
      const builder = new BatchBuilder({ partitionLeaderEpoch: epoch })
      for (let i = 0; i < RECORDS_PER_BATCH; i++) {
        builder.append(TIMESTAMP, {
          key: Buffer.from(String(epoch)),
          value: randomBytes(this.#valueBytes),
        })
      }
      this.#batches.set(epoch, (batch = builder.build() ?? Buffer.alloc(0)))
    }
    return batch
  }
}

function encodeSizes(sizes: readonly number[]): string {
  const int32 = (value: number): Buffer => Buffer.from(Uint32Array.of(value).buffer).swap32()
  const baseAndWidth = sizes.length > 1 ? [int32(0), Buffer.of(4)] : []
  return compress(
    'zstd',
    Buffer.concat([int32(sizes.length), ...baseAndWidth, ...sizes.map(int32)]),
  ).toString('base64')
}
