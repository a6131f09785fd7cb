/**
 * Reads the partitions of a ShareFetch request and acquires their records, at once or when some
 * become available. As for a Fetch request, the result refers to ranges of segment files.
 *
 * Kafka: server/share/DelayedShareFetch.java, ShareFetchUtils.java
 */
import { ERROR_CODES } from '../../base/error-codes.ts'
import { lengthOf } from '../../kafka/internal-topics/groups/offset-ranges.ts'
import type { AcquiredRecords } from '../../kafka/protocol/messages/share-fetch-response.ts'
import type { Isolation, LogSlice } from '../../storage/index.ts'
import { recordsBytes } from '../replicas/fetch-reader.ts'
import type { Partition } from '../replicas/partition.ts'
import type { DelayedOperation } from '../replicas/purgatory.ts'
import type { ReplicaManager } from '../replicas/replica-manager.ts'
import { failedRead, type ReadResult } from '../replicas/replica-reader.ts'
import { type AcquisitionLimits, MAX_ACQUIRED_OFFSETS } from './acquisition.ts'
import { FetchedBatches } from './fetched-batches.ts'
import type { SessionPartition, ShareSession } from './sessions.ts'
import type { ShareGroups } from './share-groups.ts'
import type { SharePartition } from './share-partition.ts'

/** One partition that a share fetch may read. */
export interface ShareFetchPart {
  readonly key: SessionPartition
  readonly partition: Partition
  readonly shared: SharePartition
}

export interface ShareFetch extends AcquisitionLimits {
  readonly session: ShareSession
  /** The session's epoch after this request. If it has another, a later request has overtaken this one. */
  readonly epoch: number
  readonly parts: readonly ShareFetchPart[]
  readonly minBytes: number
  readonly maxBytes: number
  readonly isolation: Isolation
}

/** The error of a partition, or the records that were acquired from it and the batches that hold them. */
export interface ShareRead {
  readonly errorCode: number
  readonly acquired?: readonly AcquiredRecords[]
  readonly slice?: LogSlice | undefined
}

/** The partitions that have records or an error. */
export type ShareReads = Map<ShareFetchPart, ShareRead>

/** A share fetch that ends when it has acquired records, or when its time has passed. */
export class DelayedShareFetch implements DelayedOperation {
  readonly keys: readonly string[]
  readonly fail: (error: unknown) => void
  readonly #replicas: ReplicaManager
  readonly #shares: ShareGroups
  readonly #fetch: ShareFetch
  readonly #complete: (reads: ShareReads) => void
  /** Each part under two keys: that of appends to its log, and that of its share partition's releases. */
  readonly #partsByKey = new Map<string, ShareFetchPart>()

  constructor(options: {
    readonly replicas: ReplicaManager
    readonly shares: ShareGroups
    readonly fetch: ShareFetch
    readonly complete: (reads: ShareReads) => void
    readonly fail: (error: unknown) => void
  }) {
    this.#replicas = options.replicas
    this.#shares = options.shares
    this.#fetch = options.fetch
    this.#complete = options.complete
    this.fail = options.fail
    for (const part of options.fetch.parts)
      this.#partsByKey.set(part.partition.key, part).set(part.key.name, part)
    this.keys = [...this.#partsByKey.keys()]
  }

  /** Reads only the partition that has changed, unless the fetch counts the bytes of all. */
  tryComplete(key?: string): boolean {
    const { parts, minBytes } = this.#fetch
    if (minBytes > 1 && !this.#hasMinBytes()) return false
    const changed = key === undefined || minBytes > 1 ? undefined : this.#partsByKey.get(key)
    const reads = this.#acquire(changed === undefined ? parts : [changed])
    if (reads.size === 0 && minBytes > 0) return false
    this.#complete(reads)
    return true
  }

  expire(): void {
    this.#complete(this.#acquire(this.#fetch.parts))
  }

  #hasMinBytes(): boolean {
    const { parts, minBytes, maxBytes } = this.#fetch
    let bytes = 0
    return parts.some((part) => {
      const result = this.#read(part, maxBytes, true)?.result
      return (
        result !== undefined &&
        (result.errorCode !== 0 || (bytes += recordsBytes(result)) >= minBytes)
      )
    })
  }

  #acquire(parts: readonly ShareFetchPart[]): ShareReads {
    const { session, epoch } = this.#fetch
    const reads: ShareReads = new Map()
    // Nobody would release the records of a closed session, or read an overtaken response.
    if (session.isClosed || session.epoch !== epoch) return reads
    let { maxBytes } = this.#fetch
    let maxRecords = Math.min(this.#fetch.maxRecords, MAX_ACQUIRED_OFFSETS)
    for (const part of parts) {
      if (maxRecords <= 0) break
      const read = this.#acquirePart(part, maxRecords, maxBytes)
      if (read === undefined) continue
      reads.set(part, read)
      for (const range of read.acquired ?? []) maxRecords -= lengthOf(range)
      maxBytes -= read.slice?.length ?? 0
    }
    return reads
  }

  /** Returns undefined if the partition has no records for the member. */
  #acquirePart(part: ShareFetchPart, maxRecords: number, maxBytes: number): ShareRead | undefined {
    const { session, isRecordLimit, batchSize } = this.#fetch
    const read = this.#read(part, maxBytes, maxBytes === this.#fetch.maxBytes)
    if (read === undefined) return undefined
    const { errorCode, data } = read.result
    if (errorCode !== ERROR_CODES.NONE) return { errorCode }
    if (data?.slice === undefined || recordsBytes(read.result) === 0) return undefined
    try {
      using batches = new FetchedBatches(data.slice, data.abortedTransactions, read.fetchOffset)
      const limits = { maxRecords, isRecordLimit, batchSize }
      const acquired = part.shared.acquire(session.memberId, batches, limits)
      if (typeof acquired === 'string') return failedRead('KAFKA_STORAGE_ERROR')
      const [first, last] = [acquired[0], acquired.at(-1)]
      // A response without records makes the client fetch again, behind those that were skipped.
      const slice = first && last && batches.sliceBetween(first.firstOffset, last.lastOffset)
      return { errorCode, acquired, slice }
    } catch (error) {
      return this.#replicas.failedToRead(part.partition, error)
    }
  }

  /**
   * Reads a partition's log at the first offset that may be acquired. Returns undefined if there is
   * none.
   */
  #read(
    { key, partition, shared }: ShareFetchPart,
    maxBytes: number,
    minOneMessage: boolean,
  ): { readonly result: ReadResult; readonly fetchOffset: bigint } | undefined {
    // During the wait, the topic may have been deleted, its log reopened or the group's start moved.
    const current = this.#replicas.partition(partition.topic, partition.partition)
    if (current !== partition || this.#shares.find(key) !== shared) {
      const error = typeof current === 'string' ? current : 'NOT_LEADER_OR_FOLLOWER'
      return { result: failedRead(error), fetchOffset: -1n }
    }
    const { log } = partition
    const fetchOffset = shared.fetchOffset(log.logStartOffset)
    if (fetchOffset === undefined || fetchOffset >= log.highWatermark) return undefined
    const result = this.#replicas.read({
      partition,
      fetchOffset,
      maxBytes: Math.max(0, maxBytes),
      minOneMessage,
      isolation: this.#fetch.isolation,
      currentLeaderEpoch: -1,
      lastFetchedEpoch: -1,
    })
    return { result, fetchOffset }
  }
}
