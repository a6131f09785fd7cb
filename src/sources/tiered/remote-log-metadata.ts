/**
 * Reads the metadata of remote segments from the `__remote_log_metadata` topic in a log directory.
 * In a larger cluster, a broker usually lacks the partition that is needed. Everything therefore
 * works without this metadata too, only with more requests.
 *
 * Kafka: RemoteLogMetadataCache, RemoteLogSegmentState, RemoteLogMetadataTopicPartitioner
 */
import { join } from 'node:path'
import { parseUuid } from '../../base/bytes/uuid.ts'
import { isAbsenceOrDamage } from '../../base/machine-failure.ts'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import type { RemoteLogRecord } from '../../kafka/protocol/messages/remote-log-records.ts'
import { readFramedRecord, REMOTE_LOG_CODECS } from '../../kafka/protocol/metadata-record.ts'
import { partitionForKey } from '../../records/murmur2.ts'
import { type FileSystem, Log, parsePartitionDir, partitionDirName } from '../../storage/index.ts'
import type { SegmentFacts } from './remote-segment.ts'

const TOPIC = '__remote_log_metadata'
const DEFAULT_PARTITION_COUNT = 50

const STATES = [
  'COPY_SEGMENT_STARTED',
  'COPY_SEGMENT_FINISHED',
  'DELETE_SEGMENT_STARTED',
  'DELETE_SEGMENT_FINISHED',
] as const

export type SegmentState = (typeof STATES)[number]

/** For each state, the states from which a segment may change to it. */
const MAY_FOLLOW: Readonly<Record<SegmentState, readonly SegmentState[]>> = {
  COPY_SEGMENT_STARTED: [],
  COPY_SEGMENT_FINISHED: ['COPY_SEGMENT_STARTED'],
  DELETE_SEGMENT_STARTED: ['COPY_SEGMENT_STARTED', 'COPY_SEGMENT_FINISHED'],
  DELETE_SEGMENT_FINISHED: ['DELETE_SEGMENT_STARTED'],
}

export interface SegmentMetadata extends SegmentFacts {
  readonly baseOffset: bigint
  state: SegmentState
}

/** The remote segments of one partition, keyed by segment id. */
export type RemotePartitionMetadata = ReadonlyMap<string, SegmentMetadata>

type Segments = Map<string, Map<string, SegmentMetadata>>

export class RemoteLogMetadata {
  readonly #fs: FileSystem
  readonly #logDir: string
  /** The numbers of the `__remote_log_metadata` partitions that the log directory has. */
  readonly #present: readonly number[]
  /**
   * The segments that were read, keyed by the number of the `__remote_log_metadata` partition, and
   * then by topic id and partition.
   */
  readonly #loaded = new Map<number, Segments>()

  constructor(fs: FileSystem, logDir: string) {
    this.#fs = fs
    this.#logDir = logDir
    this.#present = fs.list(logDir).flatMap((name) => {
      const parsedName = parsePartitionDir(name)
      return parsedName?.topic === TOPIC && parsedName.suffix === undefined
        ? [parsedName.partition]
        : []
    })
  }

  /**
   * Returns the remote segments of a partition, or undefined if the log directory has no record of
   * it.
   */
  of(topicId: string, partition: number): RemotePartitionMetadata | undefined {
    // The partition count of `__remote_log_metadata` is not known. Two guesses are tried: that all
    // its partitions are here, and the default. A wrong guess merely finds nothing.
    for (const count of [Math.max(0, ...this.#present) + 1, DEFAULT_PARTITION_COUNT]) {
      const number = partitionForKey(keyOf(topicId, partition), count)
      const found = this.#present.includes(number)
        ? this.#load(number).get(`${topicId}:${partition}`)
        : undefined
      if (found !== undefined) return found
    }
    return undefined
  }

  #load(number: number): Segments {
    let segments = this.#loaded.get(number)
    if (segments === undefined) this.#loaded.set(number, (segments = this.#read(number)))
    return segments
  }

  #read(number: number): Segments {
    const segments: Segments = new Map()
    let log: Log | undefined
    try {
      log = Log.load(join(this.#logDir, partitionDirName(TOPIC, number)), {
        fs: this.#fs,
        readOnly: true,
      })
      for (const batch of log.uncheckedBatches()) {
        if (batch.computeCrc() !== batch.crc) return new Map()
        for (const { value } of batch.isControl ? [] : batch.records()) {
          const record = value === null ? undefined : readFramedRecord(REMOTE_LOG_CODECS, value)
          if (record !== undefined)
            apply(segments, { type: record.message.name, value: record.value } as RemoteLogRecord)
        }
      }
      return segments
    } catch (error) {
      if (!isAbsenceOrDamage(error)) throw error
      // The log is absent or damaged, so the manifests alone decide which segments exist.
      return new Map()
    } finally {
      log?.close()
    }
  }
}

function apply(segments: Segments, { type, value }: RemoteLogRecord): void {
  if (type !== 'RemoteLogSegmentMetadataRecord' && type !== 'RemoteLogSegmentMetadataUpdateRecord')
    return
  const { id, topicIdPartition } = value.remoteLogSegmentId
  const key = `${topicIdPartition.id}:${topicIdPartition.partition}`
  const ofPartition = segments.get(key) ?? new Map<string, SegmentMetadata>()
  segments.set(key, ofPartition)
  const known = ofPartition.get(id)
  const state = STATES[value.remoteLogSegmentState]
  if (state === undefined) return
  if (known !== undefined) {
    if (MAY_FOLLOW[state].includes(known.state)) known.state = state
  } else if (type === 'RemoteLogSegmentMetadataRecord') {
    ofPartition.set(id, {
      state,
      baseOffset: value.startOffset,
      lastOffset: value.endOffset,
      maxTimestamp: value.maxTimestampMs,
      epochs: value.segmentLeaderEpochs
        .map(({ leaderEpoch, offset }) => ({ epoch: leaderEpoch, startOffset: offset }))
        .sort((a, b) => a.epoch - b.epoch),
      sizeInBytes: value.segmentSizeInBytes,
      hasTxnIndex: !value.txnIndexEmpty,
    })
  }
}

/**
 * Returns the key by which Kafka assigns a partition's metadata to a partition of the topic: the
 * four bytes of Java's `Objects.hash(leastSignificantBits, mostSignificantBits, partition)`.
 */
function keyOf(topicId: string, partition: number): Buffer {
  const id = parseUuid(topicId) ?? zeroedBuffer(16)
  const hashOfLong = (at: number): number => id.readInt32BE(at) ^ id.readInt32BE(at + 4)
  const key = zeroedBuffer(4)
  key.writeInt32BE(
    [hashOfLong(8), hashOfLong(0), partition].reduce(
      (hash, each) => (Math.imul(hash, 31) + each) | 0,
      1,
    ),
  )
  return key
}
