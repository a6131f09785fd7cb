/**
 * Opens the partitions of a running cluster as record sources, the interface through which `read`,
 * `export` and `copy` also read partition directories.
 */
import { BatchFetcher, type FetchRange } from '../../kafka/client/batch-fetcher.ts'
import { Cluster, type ClusterClientOptions } from '../../kafka/client/cluster.ts'
import { type FetchIsolation, TopicFetcher } from '../../kafka/client/topic-fetcher.ts'
import { partitionsOfTopic, type ClusterPartition } from '../../kafka/client/cluster-partition.ts'
import { Condition } from '../../base/concurrency/condition.ts'
import { performance } from '../../base/platform/timers.ts'
import type { PartitionPass } from '../../read/partition/listing-pass.ts'
import type { TopicChoice } from '../../sources/locate/source.ts'
import type {
  PartitionSource,
  SourceSelection,
  FollowedTopicChanges,
  OpenedRecords,
} from '../../read/partition-source.ts'
import { ChosenPartitions, type TopicsChoice } from './chosen-partitions.ts'
import { FollowedClusterTopics } from './followed-topics.ts'
import { startOfLast } from './last-records.ts'
import { type FetchedPart, fetchIsolationOf, PartitionReader } from './partition-reader.ts'
import { type OffsetListing, TopicOffsets } from './topic-offsets.ts'

/**
 * The number of partitions whose first records are fetched together when partitions are read in
 * turn, so that small ones do not cost a request each.
 */
const READ_AHEAD_PARTITIONS = 64

/**
 * Connects to a cluster to read the partitions of some topics.
 *
 * Throws BrokerUnreachableError, and as {@link ChosenPartitions.findInitial}.
 * @param follow whether the reader will follow the topics, so that one of several may be deleted
 * meanwhile
 */
export async function openTopics(
  target: ClusterClientOptions & TopicsChoice,
  follow = false,
): Promise<OpenedRecords> {
  const outlivesTopics = follow && target.topics.isSeveral
  const cluster = await Cluster.connect({ ...target, outlivesTopics })
  try {
    const chosen = new ChosenPartitions(cluster, target)
    const topics = new TopicSources(cluster, () => chosen.findAgain())
    const sources = topics.sourcesOf(await chosen.findInitial())
    return { sources, changes: topics, close: () => cluster.close() }
  } catch (error) {
    await cluster.close()
    throw error
  }
}

/**
 * Returns the record sources of one topic, for a caller that is connected already and does not
 * follow the topic.
 */
export async function sourcesOfTopic(
  cluster: Cluster,
  choice: TopicChoice & { readonly topic: string },
): Promise<readonly PartitionSource[]> {
  const partitions = await partitionsOfTopic(cluster, choice.topic, choice)
  return new TopicSources(cluster, () => Promise.resolve([])).sourcesOf(partitions)
}

type FetchedSelection = SourceSelection & { readonly isolation: FetchIsolation }

/**
 * Returns the last stable offset if it ends a read of committed records early, and otherwise
 * undefined. The listing has both offsets already.
 */
async function openOffsetOf(
  from: ClusterPartition,
  { isolation, endOffset }: SourceSelection,
  listing: OffsetListing,
): Promise<bigint | undefined> {
  if (fetchIsolationOf({ isolation }) !== 'read_committed') return undefined
  const stable = await listing.rangeOf(from, { endOffset, isolation: 'read_committed' })
  const all = await listing.rangeOf(from, { endOffset })
  return (stable.endOffset ?? 0n) < (all.endOffset ?? 0n) ? stable.endOffset : undefined
}

/**
 * Creates the record sources of partitions, which share their requests. For a reader that follows,
 * it also discovers new partitions.
 */
class TopicSources implements FollowedTopicChanges {
  readonly #cluster: Cluster
  readonly #findChosen: () => Promise<readonly ClusterPartition[]>
  readonly #followed = new FollowedClusterTopics()
  readonly #fetchers: Partial<Record<FetchIsolation, TopicFetcher>> = {}
  /** The partitions that have not been fetched from yet, in reading order. */
  readonly #unread = new Set<ClusterPartition>()
  readonly #readAhead = new Map<ClusterPartition, BatchFetcher>()
  readonly #arrival = new Condition()
  #hasArrived = true
  /** The index of each partition in the reading order. */
  readonly #readOrder = new Map<ClusterPartition, number>()
  readonly #added: PartitionSource[] = []
  #lookedUpAtMs = performance.now()
  #failure: { readonly error: unknown } | undefined

  constructor(cluster: Cluster, findChosen: () => Promise<readonly ClusterPartition[]>) {
    this.#cluster = cluster
    this.#findChosen = findChosen
  }

  /** Returns the sources of those partitions that no earlier call was given. */
  sourcesOf(found: readonly ClusterPartition[]): PartitionSource[] {
    const partitions = this.#followed.newPartitionsOf(found)
    const offsets = new TopicOffsets(this.#cluster, partitions)
    for (const each of partitions) {
      this.#readOrder.set(each, this.#readOrder.size)
      this.#unread.add(each)
    }
    const open = async (
      from: ClusterPartition,
      selection: SourceSelection,
    ): Promise<PartitionPass> => {
      const fetched = { ...selection, isolation: fetchIsolationOf(selection) }
      const partOf = async (
        listing: OffsetListing,
        own: FetchedSelection,
      ): Promise<FetchedPart> => ({
        batches: await this.#batchesOf(from, own, listing),
        openAt: await openOffsetOf(from, selection, listing),
      })
      const first = await partOf(offsets.listingFor(from), fetched)
      // The reader can ask for a further part of the partition from an offset, which gets a new
      // listing.
      return new PartitionReader(first, selection, (startAt) =>
        partOf(offsets.renew(from), { ...fetched, startAt }),
      )
    }
    return partitions.map((each) => ({
      name: each.name,
      topic: each.topic,
      partition: each.partition,
      open: (selection) =>
        this.#cluster.outlivesTopics
          ? this.#followed.open(each, selection.follow === true, () => open(each, selection))
          : open(each, selection),
      isBeingWritten: () => false,
      sizeInBytes: undefined,
    }))
  }

  added(): readonly PartitionSource[] {
    if (this.#failure !== undefined) throw this.#failure.error
    if (performance.now() >= this.#lookedUpAtMs + this.#cluster.settings.metadataMaxAgeMs) {
      void this.#lookUp()
    }
    return this.#added.splice(0)
  }

  async wait(ms: number): Promise<void> {
    if (!this.#hasArrived) await this.#arrival.wait(ms)
    this.#hasArrived = false
  }

  async #lookUp(): Promise<void> {
    // No other lookup begins while this one runs.
    this.#lookedUpAtMs = Infinity
    try {
      this.#added.push(...this.sourcesOf(await this.#findChosen()))
    } catch (error) {
      this.#failure = { error }
    }
    this.#lookedUpAtMs = performance.now()
  }

  async #batchesOf(
    from: ClusterPartition,
    selection: FetchedSelection,
    offsets: OffsetListing,
  ): Promise<BatchFetcher> {
    const { last, follow, startAt, isolation, control, maxDecompressedBytes } = selection
    const fetcher = this.#fetcherFor(isolation)
    const fetch = (range: FetchRange): BatchFetcher => new BatchFetcher(fetcher, from, range)
    let range = await offsets.rangeOf(from, selection)
    const isUnread = this.#unread.delete(from)
    if (last !== undefined) {
      const all = { isolation, control, maxDecompressedBytes }
      const read = (piece: FetchRange): PartitionReader =>
        new PartitionReader({ batches: fetch(piece) }, all)
      range = { ...range, startOffset: await startOfLast(range, last, read) }
    }
    if (follow === true) {
      return fetch({ ...range, endOffset: selection.endOffset, followsFrom: range.endOffset })
    }
    const ahead = this.#readAhead.get(from)
    this.#readAhead.delete(from)
    const batches = ahead?.isFor(fetcher, range) === true ? ahead : fetch(range)
    // Later partitions are not prefetched if the read starts at an offset or has a number of last
    // records, which says nothing about where they will begin.
    if (isUnread && last === undefined && typeof startAt !== 'bigint') {
      batches.fetchAhead()
      this.#readAheadOf(from, selection, offsets)
    }
    return batches
  }

  #readAheadOf(from: ClusterPartition, selection: FetchedSelection, offsets: OffsetListing): void {
    const orderOf = (each: ClusterPartition): number => this.#readOrder.get(each) ?? 0
    const later = [...this.#unread].filter((each) => orderOf(each) > orderOf(from))
    for (const next of later.slice(0, READ_AHEAD_PARTITIONS - 1)) {
      const begin = (range: FetchRange): void => {
        if (!this.#unread.delete(next)) return
        const batches = new BatchFetcher(this.#fetcherFor(selection.isolation), next, range)
        this.#readAhead.set(next, batches)
        batches.fetchEarly()
      }
      // A failure is ignored, because it occurs again when the partition is opened.
      offsets.rangeOf(next, selection).then(begin, () => undefined)
    }
  }

  #fetcherFor(isolation: FetchIsolation): TopicFetcher {
    return (this.#fetchers[isolation] ??= new TopicFetcher(this.#cluster, isolation, () => {
      this.#hasArrived = true
      this.#arrival.notifyAll()
    }))
  }
}
