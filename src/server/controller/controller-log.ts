import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { randomUuid } from '../../base/bytes/uuid.ts'
import { Condition } from '../../base/concurrency/condition.ts'
import { runToCompletion } from '../../base/concurrency/steps.ts'
import type { MetadataImage } from '../../kafka/internal-topics/metadata/image.ts'
import { leaderChangeBatch } from '../../kafka/internal-topics/metadata/kraft-control.ts'
import { readMetadataLog } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import { partitionChangeText } from '../../kafka/internal-topics/metadata/partition-change-text.ts'
import {
  QUORUM_STATE_NAME,
  writeQuorumState,
} from '../../kafka/internal-topics/metadata/quorum-state.ts'
import { encodeMetadataRecord } from '../../kafka/internal-topics/metadata/record-version.ts'
import { metadataLevel } from '../../kafka/internal-topics/metadata/releases.ts'
import { MetadataState } from '../../kafka/internal-topics/metadata/metadata-state.ts'
import { wallClockMs } from '../../base/platform/timers.ts'
import type { MetadataRecord } from '../../kafka/protocol/messages/metadata-records.ts'
import { batchesIn } from '../../records/batches.ts'
import { OFFSET_POSITION } from '../../records/layout.ts'
import { nextEpoch, openMetadataLog } from '../metadata/open-metadata-log.ts'
import { buildMetadataWrite } from '../metadata/write-batches.ts'
import {
  type FileSystem,
  type Log,
  makeDurableDirectory,
  META_PROPERTIES_NAME,
  readMetaProperties,
  writeMetaProperties,
} from '../../storage/index.ts'

/** The node id of the controller. Brokers count from 1. */
export const CONTROLLER_ID = 100

/** A fetch returns at least one batch, and no further ones beyond this size. */
const FETCH_BYTES = 1024 * 1024

interface StoredBatch {
  readonly baseOffset: bigint
  readonly bytes: Buffer
}

/**
 * The `__cluster_metadata` log of the test controller, in Kafka's format, and the state that
 * results from replaying it. The controller is the only voter, so a record is committed as soon as
 * it is on the disk.
 */
export class ControllerLog {
  readonly clusterId: string
  /** The leader epoch of the log. Each opening begins a new one. */
  readonly epoch: number
  readonly state: MetadataState
  readonly #log: Log
  /** The whole log, from which fetches are served. A cluster for tests has little metadata. */
  readonly #batches: StoredBatch[]
  readonly #written = new Condition()
  readonly #onChange: (text: string) => void
  readonly #images = new Map<number, MetadataImage>()

  /**
   * Opens the log in a directory, which is created if it is missing.
   * @param onChange receives a line for each change of a partition's leader, ISR or replicas
   * @throws PartitionLockedError if another controller has the directory
   */
  constructor(disk: FileSystem, dir: string, onChange: (text: string) => void) {
    makeDurableDirectory(disk, dir)
    const found = readMetadataLog(disk, dir)
    this.#onChange = onChange
    this.state = found?.state ?? new MetadataState()
    this.epoch = nextEpoch(found)
    this.#log = runToCompletion(openMetadataLog(disk, dir, found))
    try {
      this.clusterId = clusterIdIn(disk, dir)
      this.#batches = this.#log.segments.flatMap(({ logPath }) => batchesOf(readFileSync(logPath)))
      writeQuorumState(disk, join(this.#log.dir, QUORUM_STATE_NAME), {
        version: 0,
        leaderId: CONTROLLER_ID,
        leaderEpoch: this.epoch,
        voters: [CONTROLLER_ID],
      })
      const place = { baseOffset: 0n, epoch: this.epoch, timestamp: BigInt(wallClockMs()) }
      this.#append(leaderChangeBatch(place, CONTROLLER_ID))
      if (found?.hasOpenTransaction === true) {
        this.write([{ type: 'AbortTransactionRecord', value: { reason: 'Controller failover' } }])
      }
    } catch (error) {
      this.#log.abandon()
      throw error
    }
  }

  /** The offset that the next record gets. */
  get endOffset(): bigint {
    return this.#log.logEndOffset
  }

  /** The metadata as a node sees it: images differ in the dynamic configs of their own node. */
  image(nodeId = CONTROLLER_ID): MetadataImage {
    const image = this.#images.get(nodeId) ?? this.state.image(this.clusterId, nodeId)
    this.#images.set(nodeId, image)
    return image
  }

  /** Commits records, all or none, and applies them to the state. */
  write(records: readonly MetadataRecord[]): void {
    if (records.length === 0) return
    const level = metadataLevel(this.state.features)
    const values = records.map((record) => encodeMetadataRecord(record, level))
    const place = { epoch: this.epoch, timestamp: BigInt(wallClockMs()) }
    const { batches } = runToCompletion(
      buildMetadataWrite(values, { transaction: 'kafkats', level, ...place }),
    )
    for (const batch of batches) this.#append(batch)
    this.#images.clear()
    const changes = records.flatMap((record) => this.#replay(record) ?? [])
    this.#written.notifyAll()
    for (const text of changes) this.#onChange(text)
  }

  #append(bytes: Buffer): void {
    const baseOffset = this.endOffset
    // The batch is complete but for its offset, which no checksum covers. Appending as a follower
    // then keeps its bytes as they are.
    bytes.writeBigInt64BE(baseOffset, OFFSET_POSITION)
    this.#log.appendAsFollower(bytes)
    this.#log.flush()
    this.#batches.push({ baseOffset, bytes })
  }

  /**
   * Applies a record to the state. Returns a line for `onChange` if it has changed a partition's
   * leader, ISR or replicas.
   */
  #replay(record: MetadataRecord): string | undefined {
    if (record.type !== 'PartitionRecord' && record.type !== 'PartitionChangeRecord') {
      this.state.replay(record)
      return undefined
    }
    const { topicId, partitionId } = record.value
    const topic = this.state.topics.get(topicId)
    const before = topic?.partitions.get(partitionId)
    this.state.replay(record)
    const after = topic?.partitions.get(partitionId)
    return topic && after && partitionChangeText(`${topic.name}-${partitionId}`, before, after)
  }

  /** Returns whole batches, beginning with the one that holds the offset. */
  read(offset: bigint): Buffer {
    const found: Buffer[] = []
    let size = 0
    const first = this.#batches.findLastIndex(({ baseOffset }) => baseOffset <= offset)
    for (const { bytes } of offset < this.endOffset ? this.#batches.slice(first) : []) {
      found.push(bytes)
      if ((size += bytes.length) > FETCH_BYTES) break
    }
    return Buffer.concat(found)
  }

  /** Resolves at the next write, when the log is closed, or when the time is over. */
  nextWrite(timeoutMs: number): Promise<void> {
    return this.#written.wait(timeoutMs)
  }

  close(): void {
    this.#written.notifyAll()
    this.#log.close()
  }
}

function batchesOf(segment: Buffer): StoredBatch[] {
  let end = 0
  return Array.from(batchesIn(segment), ({ baseOffset, sizeInBytes }) => {
    return { baseOffset, bytes: segment.subarray(end, (end += sizeInBytes)) }
  })
}

/** Reads `meta.properties`, or writes one for a new cluster. */
function clusterIdIn(disk: FileSystem, dir: string): string {
  const path = join(dir, META_PROPERTIES_NAME)
  const storedId = disk.exists(path) ? readMetaProperties(disk, path).clusterId : undefined
  if (storedId !== undefined) return storedId
  const identity = { clusterId: randomUuid(), nodeId: CONTROLLER_ID, directoryId: randomUuid() }
  writeMetaProperties(disk, path, identity, wallClockMs())
  return identity.clusterId
}
