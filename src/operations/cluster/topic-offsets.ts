import type { FetchRange } from '../../kafka/client/batch-fetcher.ts'
import type { Cluster } from '../../kafka/client/cluster.ts'
import {
  HIGH_WATERMARK,
  LAST_STABLE,
  type ListedOffset,
  listOffsets,
  LOG_START,
  NEWEST,
  type OffsetTarget,
} from '../../kafka/client/list-offsets.ts'
import { TopicGoneError } from '../../kafka/client/refusal.ts'
import type { ClusterPartition } from '../../kafka/client/cluster-partition.ts'
import { OffsetOutOfRangeError } from '../../base/errors.ts'
import { performance } from '../../base/platform/timers.ts'
import type { SourceSelection } from '../../read/partition-source.ts'

/**
 * Provides the offsets with which the partitions of a running cluster are opened for a read.
 * Partitions that are opened at about the same time share a listing, the result of their
 * ListOffsets requests. A partition that is opened later gets a new listing, because compaction may
 * have replaced its records by ones beyond the old end. A partition that is opened again keeps its
 * offsets.
 */
export class TopicOffsets {
  readonly #cluster: Cluster
  readonly #partitions: readonly ClusterPartition[]
  readonly #opened = new Map<ClusterPartition, OffsetListing>()
  #latest: OffsetListing | undefined

  constructor(cluster: Cluster, partitions: readonly ClusterPartition[]) {
    this.#cluster = cluster
    this.#partitions = partitions
  }

  listingFor(from: ClusterPartition): OffsetListing {
    let listing = this.#opened.get(from)
    if (listing === undefined) {
      if (this.#latest === undefined || this.#latest.isOld) {
        const unopened = this.#partitions.filter((each) => !this.#opened.has(each))
        this.#latest = new OffsetListing(this.#cluster, unopened)
      }
      this.#opened.set(from, (listing = this.#latest))
    }
    return listing
  }

  /** Replaces a partition's listing by a new one, for the current read and all later ones. */
  renew(from: ClusterPartition): OffsetListing {
    const listing = new OffsetListing(this.#cluster, [from])
    this.#opened.set(from, listing)
    return listing
  }
}

/** The offsets of partitions at one time. Each kind of offset is listed once for all of them, when it is first needed. */
export class OffsetListing {
  #listedAtMs = performance.now()
  readonly #cluster: Cluster
  readonly #partitions: readonly ClusterPartition[]
  readonly #listings = new Map<OffsetTarget, ReturnType<typeof listOffsets>>()
  readonly #times = new Map<bigint, OffsetTarget>()

  constructor(cluster: Cluster, partitions: readonly ClusterPartition[]) {
    this.#cluster = cluster
    this.#partitions = partitions
  }

  get isOld(): boolean {
    return performance.now() >= this.#listedAtMs + this.#cluster.settings.metadataMaxAgeMs
  }

  /**
   * Returns the offset range that a selection covers, without regard to its `last` and `follow`.
   * Throws OffsetOutOfRangeError for a start below the log start offset or above the high
   * watermark.
   */
  async rangeOf(from: ClusterPartition, selection: SourceSelection): Promise<FetchRange> {
    const { startAt, startTimestamp, endOffset, isolation } = selection
    const logStartOffset = (await this.#offsetFor(from, LOG_START)) ?? 0n
    const highWatermark = (await this.#offsetFor(from, HIGH_WATERMARK)) ?? logStartOffset
    const end =
      isolation === 'read_committed'
        ? ((await this.#offsetFor(from, LAST_STABLE)) ?? logStartOffset)
        : highWatermark
    let startOffset = logStartOffset
    if (typeof startAt === 'bigint') {
      if (startAt < logStartOffset || startAt > highWatermark) {
        throw new OffsetOutOfRangeError(
          `offset ${startAt} is outside ${from.name}, which begins at ${logStartOffset} and ends at ${highWatermark}`,
          { offset: startAt, hint: '--offset earliest and --offset latest are always valid' },
        ).withNearest(startAt < logStartOffset ? logStartOffset : highWatermark)
      }
      startOffset = startAt
    } else if (startAt === 'latest') startOffset = end
    // A negative timestamp is not looked up, because ListOffsets uses such values for the start and
    // the end of a log.
    else if (startAt === undefined && startTimestamp !== undefined && startTimestamp >= 0n) {
      startOffset = await this.#startOfTime(from, startTimestamp, { logStartOffset, highWatermark })
    }
    return {
      startOffset,
      endOffset: endOffset === undefined || endOffset > end ? end : endOffset,
      mayStartLater: typeof startAt !== 'bigint',
    }
  }

  /**
   * Returns an offset before which all records are older than `timestamp`. A broker searches only
   * the first segment that reaches the time, where the matching record may lie below the log start
   * offset. If it finds none, the read therefore starts at the log start, unless the whole log is
   * older.
   */
  async #startOfTime(
    from: ClusterPartition,
    timestamp: bigint,
    log: { readonly logStartOffset: bigint; readonly highWatermark: bigint },
  ): Promise<bigint> {
    const target = this.#times.get(timestamp) ?? { timestamp }
    this.#times.set(timestamp, target)
    const found = await this.#offsetFor(from, target)
    if (found !== undefined) return found
    const largest = (await this.#listed(from, NEWEST)).timestamp
    return largest >= 0n && largest < timestamp ? log.highWatermark : log.logStartOffset
  }

  async #offsetFor(from: ClusterPartition, target: OffsetTarget): Promise<bigint | undefined> {
    const { offset } = await this.#listed(from, target)
    return offset < 0n ? undefined : offset
  }

  async #list(
    partitions: readonly ClusterPartition[],
    target: OffsetTarget,
  ): ReturnType<typeof listOffsets> {
    const cluster = this.#cluster
    const listed = new Map(await listOffsets(cluster, partitions, [target]))
    // ListOffsets knows no topic ids. The lookup fails if these are the offsets of a topic that has replaced ours.
    const confirm = (each: ClusterPartition): Promise<unknown> =>
      each.currentLeader().catch((error: unknown) => {
        if (!(error instanceof TopicGoneError)) throw error
        listed.set(each.name, error)
      })
    await cluster.retrying(() => Promise.all(partitions.map(confirm)))
    this.#listedAtMs = performance.now()
    return listed
  }

  #listed(from: ClusterPartition, target: OffsetTarget): Promise<ListedOffset> {
    const cluster = this.#cluster
    const shared = this.#listings.get(target) ?? this.#list(this.#partitions, target)
    this.#listings.set(target, shared)
    let attempts = 0
    const attempt = async (): Promise<ListedOffset> => {
      const listing = ++attempts > 1 ? this.#list([from], target) : shared
      let found = (await listing).get(from.name)
      // The topic may be back since the shared listing was made.
      if (found instanceof TopicGoneError) found = (await this.#list([from], target)).get(from.name)
      // A partition's result is a function that returns its offsets, or an error.
      if (typeof found === 'function') return found(target)
      throw found ?? from.refused(undefined, 'returns no offset of')
    }
    // Only a missing leader is retried here, because the listing has retried all other failures
    // itself.
    return cluster.retrying(attempt, (error) => error.kafkaError === 'LEADER_NOT_AVAILABLE')
  }
}
