/**
 * Fetches all replicas of some partitions as a consumer, which may ask any replica for the batches
 * below its high watermark (KIP-392). The responses go to each partition's comparison, in the
 * rounds that replica-comparison.ts describes.
 */
import { ZERO_UUID } from '../../../base/bytes/uuid.ts'
import { highest } from '../../../base/collections/highest.ts'
import { RetryBackoff } from '../../../base/concurrency/retry-backoff.ts'
import { ERROR_CODES, errorName } from '../../../base/error-codes.ts'
import { BrokerUnreachableError, KafkatsError } from '../../../base/errors.ts'
import { freeBuffer } from '../../../base/platform/free-buffer.ts'
import { byPartitionName } from '../../../kafka/client/by-partition-name.ts'
import { type Cluster, isRetriable, metadataRequest } from '../../../kafka/client/cluster.ts'
import { METADATA } from '../../../kafka/client/exchanges.ts'
import { listAt, LOCAL_LOG_START, LOG_END, LOG_START } from '../../../kafka/client/list-offsets.ts'
import { clusterError, refusal } from '../../../kafka/client/refusal.ts'
import { fetchCopies } from '../../../kafka/client/replica-fetcher/replica-fetch.ts'
import type { PartitionData } from '../../../kafka/protocol/messages/fetch-response.ts'
import { smallestOf } from '../../diff/replica-diff.ts'
import type { ComparedReplica, ReplicaComparison, ReplicaResponse } from './replica-comparison.ts'
import { checkServedBatches } from './served-batches.ts'

/** The size limit of one response. */
const FETCH_BYTES = 2 * 1024 * 1024
/** The size limit inside a fault, where a round may advance by only one batch. */
const FAULT_FETCH_BYTES = 64 * 1024
/** How long a follower may take to learn the high watermark, which its next fetch brings. */
const CATCH_UP_MS = 1000

// A follower answers ListOffsets only for Kafka's debugging consumer.
const START = { ...LOG_START, isUnreplicated: true }
const LOCAL_START = { ...LOCAL_LOG_START, isUnreplicated: true }

export interface FetchedReplica extends ComparedReplica {
  /** The first offset on the broker's own disk. Undefined while it has to be asked for. */
  startOffset?: bigint | undefined
  /** The offset from which the replica was not read, and the error, unless the replica only lags. */
  stopped?: { readonly offset: bigint; readonly error: KafkatsError | undefined }
  retries?: RetryBackoff | undefined
}

export interface FetchedPartition {
  readonly name: string
  readonly topic: string
  readonly topicId: string
  readonly partition: number
  /** The high watermark when the command began. */
  readonly endOffset: bigint
  /** The number of offsets on the leader's disk, for the progress. */
  readonly offsetCount: number
  readonly comparison: ReplicaComparison
  /** The replicas, which change with a reassignment. A deleted partition has none. */
  replicas: FetchedReplica[]
  isr: readonly number[]
  /** Whether the partition has older records in tiered storage, which are not read. */
  isTiered?: boolean
}

/** A replica that could not be read in this round. It has no error if it only lags. */
interface Setback {
  readonly partition: FetchedPartition
  readonly replica: FetchedReplica
  readonly error?: KafkatsError
}

export function newReplica(broker: number): FetchedReplica {
  return { broker, faults: [], moreFaults: 0 }
}

export class ReplicaReader {
  readonly #cluster: Cluster
  /** The brokers that have stopped answering. They are not waited for a second time. */
  readonly #lostBrokers = new Map<number, KafkatsError>()

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /**
   * Reads partitions to their ends. They should have the same brokers, which then fill their
   * responses with the same batches.
   * @param onRound is called after each round, with the offsets and bytes that it has compared
   */
  async read(
    all: readonly FetchedPartition[],
    onRound: (offsets: number, bytes: number) => void,
  ): Promise<void> {
    let width = all.length
    for (let open = all.filter(isOpen); open.length > 0; open = open.filter(isOpen)) {
      let setbacks = await this.#listStarts(open)
      if (setbacks.length === 0) {
        const asked = open.filter(isOpen).slice(0, width)
        const bytesBefore = bytesOf(asked)
        const before = asked.map(({ comparison }) => comparison.offset)
        setbacks = await this.#round(asked)
        const steps = asked.map(({ comparison }, at) => comparison.offset - (before[at] ?? 0n))
        // A broker looks up every partition of a request, so few more are asked than had room.
        width = 2 * steps.filter((step) => step > 0n).length + setbacks.length + 1
        onRound(Number(steps.reduce((sum, step) => sum + step, 0n)), bytesOf(asked) - bytesBefore)
      }
      if (setbacks.length > 0) await this.#recover(setbacks)
    }
  }

  /** Asks the replicas whose first offset is unknown for it, and skips what none of them has. */
  async #listStarts(partitions: readonly FetchedPartition[]): Promise<Setback[]> {
    const setbacks: Setback[] = []
    await eachBroker(
      partitions,
      ({ startOffset }) => startOffset === undefined,
      async (broker, own) => {
        const places = own.map(({ partition }) => partition)
        // The local start is asked for first, so that retention between the two requests cannot put
        // it above the log start, which would mean a tiered log.
        const listed = await this.#ask(broker, () =>
          listAt(this.#cluster, broker, places, [LOCAL_START, START, LOG_END]),
        )
        for (const { partition, replica } of own) {
          const offsets = listed instanceof KafkatsError ? listed : listed(partition)
          if (offsets instanceof KafkatsError) setbacks.push({ partition, replica, error: offsets })
          else {
            const start = highest(offsets(START).offset, offsets(LOCAL_START).offset)
            partition.isTiered ||=
              start > highest(offsets(START).offset, partition.comparison.offset)
            if (offsets(LOG_END).offset < partition.comparison.offset)
              setbacks.push({ partition, replica })
            else replica.startOffset = start
          }
        }
      },
    )
    for (const partition of partitions) {
      const { comparison, endOffset } = partition
      const starts = activeOf(partition).map(({ startOffset = 0n }) => startOffset)
      comparison.offset = highest(comparison.offset, smallestOf([...starts, endOffset]) ?? 0n)
    }
    return setbacks
  }

  async #round(partitions: readonly FetchedPartition[]): Promise<Setback[]> {
    const [first] = partitions
    const maxBytes = first?.comparison.isInFault === true ? FAULT_FETCH_BYTES : FETCH_BYTES
    const answers = new Map<FetchedReplica, PartitionData | KafkatsError>()
    await eachBroker(
      partitions,
      ({ startOffset = 0n }, { comparison }) => startOffset <= comparison.offset,
      async (broker, own) => {
        const places = own.map(({ partition }) => partition)
        const found = await this.#ask(broker, () => this.#fetch(broker, places, maxBytes))
        for (const [at, { replica }] of own.entries()) {
          const data = found instanceof KafkatsError ? found : found[at]
          answers.set(replica, data ?? refusal('OFFSET_NOT_AVAILABLE', 'a fetch gets no answer'))
        }
      },
    )
    const setbacks = partitions.flatMap((each) => this.#compare(each, answers, each === first))
    for (const data of answers.values()) if (!(data instanceof KafkatsError)) freeResponse(data)
    return setbacks
  }

  async #fetch(
    broker: number,
    partitions: readonly FetchedPartition[],
    maxBytes: number,
    isLeaderOnly = false,
  ): Promise<(PartitionData | undefined)[]> {
    const isByName = isLeaderOnly || partitions[0]?.topicId === ZERO_UUID
    const positions = partitions.map(({ topic, topicId, partition, comparison }) => ({
      topicId,
      topicName: isByName ? topic : undefined,
      partition,
      fetchOffset: comparison.offset,
      leaderEpoch: -1,
      lastFetchedEpoch: -1,
      logStartOffset: -1n,
    }))
    const limits = { maxWaitMs: 0, maxBytes, partitionMaxBytes: maxBytes, isLeaderOnly }
    const found = await fetchCopies(this.#cluster, broker, positions, limits)
    // A leader that prefers another replica returns no records, but it is its own that are wanted.
    const redirected = partitions.filter((_, at) => (found[at]?.preferredReadReplica ?? -1) >= 0)
    if (redirected.length === 0) return [...found]
    const own = await this.#fetch(broker, redirected, maxBytes, true)
    return partitions.map((each, at) =>
      redirected.includes(each) ? own[redirected.indexOf(each)] : found[at],
    )
  }

  /**
   * Checks and compares one partition's responses.
   * @param isFirst whether the partition led its requests, and so gets a whole batch at any size
   */
  #compare(
    partition: FetchedPartition,
    answers: ReadonlyMap<FetchedReplica, PartitionData | KafkatsError>,
    isFirst: boolean,
  ): Setback[] {
    const { comparison, endOffset } = partition
    const { offset } = comparison
    const setbacks: Setback[] = []
    const responses: ReplicaResponse[] = []
    const limits = [endOffset]
    let previous: { records: Buffer; response: ReplicaResponse } | undefined
    for (const replica of activeOf(partition)) {
      const data = answers.get(replica)
      if (data === undefined) limits.push(replica.startOffset ?? offset)
      else if (data instanceof KafkatsError) setbacks.push({ partition, replica, error: data })
      else if (data.errorCode !== ERROR_CODES.NONE) {
        const name = errorName(data.errorCode)
        const text = `a fetch of ${partition.name} at offset ${offset} fails with ${name}`
        if (isDamage(name, replica)) responses.push({ replica, batches: [], damage: text })
        else setbacks.push({ partition, replica, error: refusal(name, text) })
      } else if (data.highWatermark <= offset) setbacks.push({ partition, replica })
      else {
        const { highWatermark } = data
        const records = Buffer.isBuffer(data.records) ? data.records : Buffer.alloc(0)
        replica.retries = undefined
        // Replicas mostly return the same bytes, and comparing them costs less than checking them.
        const served =
          previous?.response.damage === undefined && previous?.records.equals(records) === true
            ? previous.response
            : checkServedBatches(records, { offset, endOffset, highWatermark })
        const response = { ...served, replica }
        previous = { records, response }
        if (!isFirst || served.batches.length > 0 || served.damage !== undefined)
          responses.push(response)
        else if (records.length === 0 && (comparison.isCompacted || comparison.wasCompacted)) {
          responses.push({ ...response, isExhausted: true })
          limits.push(highWatermark)
        } else responses.push({ ...response, damage: 'the broker returns no whole batch' })
      }
    }
    if (setbacks.length === 0) comparison.compare(responses, smallestOf(limits) ?? endOffset)
    return setbacks
  }

  /** Waits before the next attempt at the replicas, and gives up on those that have had their time. */
  async #recover(setbacks: readonly Setback[]): Promise<void> {
    await this.#followReassignments(new Set(setbacks.map(({ partition }) => partition)))
    await Promise.all(
      setbacks.map(async ({ partition, replica, error }) => {
        if (!partition.replicas.includes(replica)) return
        // Retention or a truncation may have moved the replica's offsets.
        replica.startOffset = undefined
        const isOutOfRange = error?.kafkaError === 'OFFSET_OUT_OF_RANGE'
        const mayPass =
          error === undefined
            ? partition.isr.includes(replica.broker)
            : (isOutOfRange || isRetriable(error)) && !this.#lostBrokers.has(replica.broker)
        replica.retries ??= new RetryBackoff(this.#cluster.settings.retryTimeoutMs)
        const hasWaited = error === undefined && replica.retries.elapsedMs > CATCH_UP_MS
        if (mayPass && !hasWaited && (await replica.retries.pause())) return
        replica.stopped = { offset: partition.comparison.offset, error }
        if (error instanceof BrokerUnreachableError) this.#lostBrokers.set(replica.broker, error)
      }),
    )
  }

  /** Drops the replicas that have been moved away or deleted, and adds those that have come. */
  async #followReassignments(partitions: ReadonlySet<FetchedPartition>): Promise<void> {
    const request = metadataRequest([...new Set(Array.from(partitions, ({ topic }) => topic))])
    const metadata = await this.#cluster.sendToAny(METADATA, request).catch(clusterError)
    if (metadata instanceof KafkatsError) return
    const topics = new Map(metadata.topics.map((topic) => [topic.name, topic]))
    const placements = byPartitionName(metadata.topics)
    for (const partition of partitions) {
      const { errorCode, topicId = ZERO_UUID } = topics.get(partition.topic) ?? {}
      const placement = placements.get(partition.name)
      if (errorCode === ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION) partition.replicas = []
      else if (placement === undefined) continue
      else if (topicId !== partition.topicId) partition.replicas = []
      else {
        const known = new Map(partition.replicas.map((replica) => [replica.broker, replica]))
        partition.replicas = placement.replicaNodes.map((id) => known.get(id) ?? newReplica(id))
        partition.isr = placement.isrNodes
      }
    }
  }

  /** Runs a request to one broker, and returns the error of the broker or its connection. */
  async #ask<T>(broker: number, request: () => Promise<T>): Promise<T | KafkatsError> {
    return this.#lostBrokers.get(broker) ?? request().catch(clusterError)
  }
}

/**
 * Whether an error of a Fetch shows damage. A broker reads batch headers to find an offset, and
 * garbage there can raise any exception, which is taken for damage only next to proven damage.
 */
function isDamage(error: string, { openFault }: FetchedReplica): boolean {
  if (error === 'UNKNOWN_SERVER_ERROR') return openFault?.kind === 'damaged'
  return error === 'CORRUPT_MESSAGE' || error === 'INVALID_RECORD'
}

/** Frees the whole response of which the records are a view, unless it may be in Node's pool. */
function freeResponse({ records }: PartitionData): void {
  if (Buffer.isBuffer(records) && records.length >= Buffer.poolSize)
    freeBuffer(new Uint8Array(records.buffer))
}

function activeOf({ replicas }: FetchedPartition): FetchedReplica[] {
  return replicas.filter(({ stopped }) => stopped === undefined)
}

function bytesOf(partitions: readonly FetchedPartition[]): number {
  return partitions.reduce((sum, { comparison }) => sum + comparison.bytes, 0)
}

function isOpen(partition: FetchedPartition): boolean {
  return partition.comparison.offset < partition.endOffset && activeOf(partition).length > 0
}

/** Runs `work` for all brokers at once, each with its chosen replicas in the partitions' order. */
async function eachBroker(
  partitions: readonly FetchedPartition[],
  isChosen: (replica: FetchedReplica, partition: FetchedPartition) => boolean,
  work: (broker: number, own: readonly Omit<Setback, 'error'>[]) => Promise<void>,
): Promise<void> {
  const chosen = partitions.flatMap((partition) =>
    activeOf(partition)
      .filter((replica) => isChosen(replica, partition))
      .map((replica) => ({ partition, replica })),
  )
  const byBroker = Map.groupBy(chosen, ({ replica }) => replica.broker)
  await Promise.all(Array.from(byBroker, ([broker, own]) => work(broker, own)))
}
