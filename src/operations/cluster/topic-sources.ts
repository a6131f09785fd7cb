import { BatchFetcher, type OffsetRange } from '../../client/batch-fetcher.ts'
import { Cluster, type ClusterOptions, isRetriable } from '../../client/cluster.ts'
import { isOfCluster } from '../../client/refusal.ts'
import { type Isolation, TopicFetcher } from '../../client/topic-fetcher.ts'
import { partitionsOfTopic, TopicPartition } from '../../client/topic-partition.ts'
import { Condition } from '../../base/concurrency/condition.ts'
import { performance } from '../../base/platform/timers.ts'
import type { TopicChoice } from '../../sources/locate/source.ts'
import type {
  RecordSource,
  SourceSelection,
  TopicChanges,
  OpenedRecords,
} from '../../sources/read/record-source.ts'
import { startOfLast } from './last-records.ts'
import { PartitionReader } from './partition-reader.ts'
import { type OffsetListing, TopicOffsets } from './topic-offsets.ts'

/** Partitions that are read in turn get their first records in groups of this size, so that small ones cost no request each. */
const READ_AHEAD_PARTITIONS = 64

/**
 * Connects to a cluster to read the partitions of a topic.
 *
 * Throws BrokerUnreachableError, and BrokerRefusedError for a topic or partition that does not exist.
 */
export async function openTopic(
  target: ClusterOptions & TopicChoice & { readonly topic: string },
): Promise<OpenedRecords> {
  const cluster = await Cluster.connect(target)
  try {
    const topic = new TopicSources(cluster, target.topic)
    const sources = topic.sourcesOf(await partitionsOfTopic(cluster, target.topic, target))
    return { sources, changes: topic, close: () => cluster.close() }
  } catch (error) {
    await cluster.close()
    throw error
  }
}

/** The same sources for a caller that is connected already, and does not follow the topic. */
export async function sourcesOfTopic(
  cluster: Cluster,
  choice: TopicChoice & { readonly topic: string },
): Promise<readonly RecordSource[]> {
  const partitions = await partitionsOfTopic(cluster, choice.topic, choice)
  return new TopicSources(cluster, choice.topic).sourcesOf(partitions)
}

/** The partitions of a topic as sources of records that share their requests. */
class TopicSources implements TopicChanges {
  readonly #cluster: Cluster
  readonly #topic: string
  readonly #fetchers: Partial<Record<Isolation, TopicFetcher>> = {}
  /** The partitions that nothing has been fetched of, in order. */
  readonly #unread = new Set<TopicPartition>()
  readonly #readAhead = new Map<TopicPartition, BatchFetcher>()
  readonly #arrival = new Condition()
  #hasArrived = true
  #partitionCount = 0
  readonly #added: RecordSource[] = []
  #lookedUpAtMs = performance.now()
  #failure: { readonly error: unknown } | undefined

  constructor(cluster: Cluster, topic: string) {
    this.#cluster = cluster
    this.#topic = topic
  }

  sourcesOf(partitions: readonly TopicPartition[]): RecordSource[] {
    const offsets = new TopicOffsets(this.#cluster, partitions)
    this.#partitionCount += partitions.length
    for (const each of partitions) this.#unread.add(each)
    return partitions.map((each) => ({
      name: each.name,
      topic: each.topic,
      partition: each.partition,
      open: async (selection) =>
        new PartitionReader(
          await this.#batchesOf(each, selection, offsets.listingFor(each)),
          selection,
        ),
      isBeingWritten: () => false,
      sizeInBytes: undefined,
    }))
  }

  added(): readonly RecordSource[] {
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
    const topic = this.#topic
    this.#lookedUpAtMs = Infinity
    try {
      const leaders = await this.#cluster.currentLeadersOf(topic)
      const added = [...leaders.partitions.keys()]
        .slice(this.#partitionCount)
        .map((each) => new TopicPartition(this.#cluster, topic, each, leaders))
      this.#added.push(...this.sourcesOf(added))
    } catch (error) {
      // The fetches report a cluster that stays away.
      if (!isOfCluster(error) || !isRetriable(error)) this.#failure = { error }
    }
    this.#lookedUpAtMs = performance.now()
  }

  async #batchesOf(
    from: TopicPartition,
    selection: SourceSelection,
    offsets: OffsetListing,
  ): Promise<BatchFetcher> {
    const { last, follow, startAt, isolation, control, maxDecompressedBytes } = selection
    const fetcher = this.#fetcherFor(isolation)
    const fetch = (range: OffsetRange): BatchFetcher => new BatchFetcher(fetcher, from, range)
    let range = await offsets.rangeOf(from, selection)
    const isUnread = this.#unread.delete(from)
    if (last !== undefined) {
      const all = { isolation, control, maxDecompressedBytes }
      const read = (piece: OffsetRange): PartitionReader => new PartitionReader(fetch(piece), all)
      range = { ...range, startOffset: await startOfLast(range, last, read) }
    }
    if (follow === true) {
      return fetch({ ...range, endOffset: selection.endOffset, followsFrom: range.endOffset })
    }
    const ahead = this.#readAhead.get(from)
    this.#readAhead.delete(from)
    const batches = ahead?.isFor(fetcher, range) === true ? ahead : fetch(range)
    // An offset, or a number of last records, says nothing about where the next partitions will begin.
    if (isUnread && last === undefined && typeof startAt !== 'bigint') {
      batches.fetchAhead()
      this.#readAheadOf(from, selection, offsets)
    }
    return batches
  }

  #readAheadOf(from: TopicPartition, selection: SourceSelection, offsets: OffsetListing): void {
    const later = [...this.#unread].filter(({ partition }) => partition > from.partition)
    for (const next of later.slice(0, READ_AHEAD_PARTITIONS - 1)) {
      const begin = (range: OffsetRange): void => {
        if (!this.#unread.delete(next)) return
        const batches = new BatchFetcher(this.#fetcherFor(selection.isolation), next, range)
        this.#readAhead.set(next, batches)
        batches.fetchEarly()
      }
      // A failure is met again when the partition is opened.
      offsets.rangeOf(next, selection).then(begin, () => undefined)
    }
  }

  #fetcherFor(isolation: Isolation = 'read_uncommitted'): TopicFetcher {
    return (this.#fetchers[isolation] ??= new TopicFetcher(this.#cluster, isolation, () => {
      this.#hasArrived = true
      this.#arrival.notifyAll()
    }))
  }
}
