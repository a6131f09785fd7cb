import { ZERO_UUID } from '../../base/bytes/uuid.ts'
import { ERROR_CODES, errorName, type ErrorName } from '../../base/error-codes.ts'
import { BrokerRefusedError, BrokerUnreachableError, KafkatsError } from '../../base/errors.ts'
import { nextTurn, performance } from '../../base/platform/timers.ts'
import type { PartitionProduceResponse } from '../protocol/messages/produce-response.ts'
import { isBatchTooLargeError } from '../../records/input-place.ts'
import { type Cluster, MAX_IN_FLIGHT, reworded } from './cluster.ts'
import { PRODUCE } from './exchanges.ts'
import { RequestBatcher } from './request-batcher.ts'
import type { ClusterPartition } from './cluster-partition.ts'

/**
 * The size limit of a request, which is librdkafka's default for `max.request.size`. Services such
 * as Event Hubs advise it, because they accept no request of 1 MiB.
 */
const MAX_REQUEST_BYTES = 1_000_000
/**
 * The fraction of the request timeout for which a leader waits for its replicas, so that it answers
 * before the client gives up.
 */
const REPLICATION_SHARE = 0.8
const ALL_REPLICAS = -1
const MAX_REASON_LENGTH = 1000
/**
 * The batch size under a quota, which is the default of `batch.size`. A larger batch saves no time
 * then, and a consumer with a quota may never get it.
 */
const THROTTLED_BATCH_BYTES = 16_384
/**
 * The default window over which a broker measures a client's rate. One response without a delay
 * therefore does not show that a quota has gone.
 */
const QUOTA_WINDOW_MS = 11_000

/** The errors after which a batch may nevertheless be in the log. */
const IN_DOUBT: readonly ErrorName[] = [
  'REQUEST_TIMED_OUT',
  'NOT_ENOUGH_REPLICAS_AFTER_APPEND',
  'NETWORK_EXCEPTION',
  'KAFKA_STORAGE_ERROR',
]

export interface OutgoingBatch {
  /**
   * The encoded batch. It is sent without a copy, and must not change before {@link onAppended}.
   */
  readonly bytes: Buffer
  /** Receives the base offset of the batch when all in-sync replicas have it. */
  readonly onAppended: (baseOffset: bigint) => void
  /** Adds the batch's place in the input to the error with which the batch is refused. */
  readonly explain?: ((error: unknown) => unknown) | undefined
  /**
   * Returns the smaller batches that replace this one, or undefined if it must stay whole.
   * @param maxBytes the wanted size; undefined if the leader has refused the batch as too large
   */
  readonly split: (maxBytes?: number) => readonly OutgoingBatch[] | undefined
}

export interface PartitionSendQueue {
  readonly name: string
  /** Queues a batch. */
  readonly send: (batch: OutgoingBatch) => void
}

/**
 * The responses of a Produce request by partition number, or the error with which the request
 * failed.
 */
type Outcome = Map<number, PartitionProduceResponse> | Error

interface QueuedBatch extends OutgoingBatch {
  readonly to: ClusterPartition
  /**
   * The outcome of the request that carries the batch; undefined while the batch is in no request.
   */
  outcome?: Promise<Outcome | undefined> | undefined
  /** Whether an earlier request may have appended the batch, although it was not acknowledged. */
  mayHaveArrived: boolean
}

/**
 * Sends batches to the partitions of one topic. A request has a batch of each partition that the broker leads, and several requests
 * are in flight. The batches of a partition stay in order, and nothing follows one that was refused.
 *
 * Kafka: clients/producer/internals/Sender.java
 */
export class TopicProducer {
  readonly #cluster: Cluster
  readonly #isIdempotent: boolean
  readonly #requests = new RequestBatcher<QueuedBatch, Outcome>({
    send: (leader, batches) =>
      this.#send(leader, batches).catch((error: unknown) => error as Error),
    keyOf: ({ to }) => to.name,
    sizeOf: ({ bytes }) => bytes.length,
    maxSize: MAX_REQUEST_BYTES,
    maxInFlight: MAX_IN_FLIGHT,
    gather: nextTurn,
  })
  #queuedBytes = 0
  #throttledUntilMs = 0
  #failure: { readonly error: unknown; isReported: boolean } | undefined
  /** The partition name of each batch that was given up but may have been appended. */
  readonly #inDoubt: string[] = []
  #onProgress: (() => void) | undefined

  /**
   * @param isIdempotent whether the batches have a producer id. A batch without one is not sent
   * again if it may have been appended.
   */
  constructor(cluster: Cluster, isIdempotent: boolean) {
    this.#cluster = cluster
    this.#isIdempotent = isIdempotent
  }

  /** Whether {@link drain} has batches to wait for, or a failure to report. */
  get hasPending(): boolean {
    return this.#queuedBytes > 0 || this.#failure?.isReported === false
  }

  /** Creates the send queue of a partition. Call it once for each partition. */
  to(to: ClusterPartition): PartitionSendQueue {
    const queue: QueuedBatch[] = []
    return {
      name: to.name,
      send: (batch) => {
        if (this.#failure !== undefined) return
        if (queue.push(this.#queued(batch, to, false)) === 1) void this.#sendAll(to, queue)
      },
    }
  }

  #queued(batch: OutgoingBatch, to: ClusterPartition, mayHaveArrived: boolean): QueuedBatch {
    const { bytes, onAppended, explain, split } = batch
    this.#queuedBytes += bytes.length
    return { to, bytes, onAppended, explain, split, mayHaveArrived }
  }

  /**
   * Waits until at most `bytes` bytes are unacknowledged. After a refusal it waits for the queued
   * batches of all other partitions, so that they are counted, and then throws.
   */
  async drain(bytes: number): Promise<void> {
    // An input that never waits would otherwise keep requests and responses from moving.
    await nextTurn()
    while (this.#queuedBytes > (this.#failure === undefined ? bytes : 0)) {
      await new Promise<void>((resolve) => (this.#onProgress = resolve))
    }
    if (this.#failure === undefined) return
    this.#failure.isReported = true
    throw withDoubt(this.#failure.error, this.#inDoubt)
  }

  async #sendAll(to: ClusterPartition, queue: QueuedBatch[]): Promise<void> {
    // The window is the number of batches in flight. A leader refuses a gap in the sequence only if
    // it knows the producer, so batches are pipelined only after one has just been acknowledged.
    let window = 1
    const attempt = async (leader: number, first: QueuedBatch): Promise<bigint> => {
      const sent = queue.slice(0, window)
      for (const batch of sent) batch.outcome ??= this.#requests.send(leader, batch)
      const outcome = await first.outcome
      const response = outcome instanceof Map ? outcome.get(to.partition) : undefined
      if (response?.errorCode === ERROR_CODES.NONE) return response.baseOffset
      window = 1
      // The first batch has failed. The requests of those behind it are awaited and forgotten, so
      // that the batches are sent again in order.
      for (const batch of sent) {
        await batch.outcome
        batch.outcome = undefined
      }
      if (outcome instanceof Error) throw outcome
      throw refusalOf(to, response)
    }
    try {
      while (queue[0] !== undefined) {
        if (performance.now() < this.#throttledUntilMs) this.#splitUnsent(queue, window)
        const first = queue[0]
        const mayRepeat = (): boolean => this.#isIdempotent || !first.mayHaveArrived
        try {
          first.onAppended(await to.atLeader(({ leader }) => attempt(leader, first), mayRepeat))
          this.#release(queue.splice(0, 1))
          if (this.#isIdempotent) window = MAX_IN_FLIGHT
        } catch (error) {
          if (!isBatchTooLargeError(error) || !this.#split(queue, first)) throw error
        }
      }
    } catch (error) {
      this.#inDoubt.push(...queue.filter((batch) => batch.mayHaveArrived).map(() => to.name))
      this.#failure ??= { error: queue[0]?.explain?.(error) ?? error, isReported: false }
      this.#release(queue.splice(0))
    }
  }

  /**
   * Splits the unsent batches among the first `count` to the size for a quota. A batch that may
   * have been appended stays whole, because a leader recognizes a duplicate by its first and last
   * sequence.
   */
  #splitUnsent(queue: QueuedBatch[], count: number): void {
    for (let index = 0; index < count; index++) {
      const batch = queue[index]
      if (batch === undefined || batch.outcome !== undefined || batch.mayHaveArrived) continue
      if (batch.bytes.length > THROTTLED_BATCH_BYTES)
        this.#split(queue, batch, THROTTLED_BATCH_BYTES)
    }
  }

  /**
   * Replaces a batch in the queue by its parts.
   * @returns false if the batch stays whole
   */
  #split(queue: QueuedBatch[], batch: QueuedBatch, maxBytes?: number): boolean {
    const parts = batch.split(maxBytes)
    if (parts === undefined) return false
    const queued = parts.map((part) => this.#queued(part, batch.to, batch.mayHaveArrived))
    this.#release(queue.splice(queue.indexOf(batch), 1, ...queued))
    return true
  }

  #release(batches: readonly QueuedBatch[]): void {
    for (const { bytes } of batches) this.#queuedBytes -= bytes.length
    this.#onProgress?.()
  }

  async #send(leader: number, batches: readonly QueuedBatch[]): Promise<Outcome> {
    const cluster = this.#cluster
    const partitionData = batches.map(({ to, bytes }) => ({ index: to.partition, records: bytes }))
    const request = {
      transactionalId: null,
      acks: ALL_REPLICAS,
      timeoutMs: Math.floor(REPLICATION_SHARE * cluster.settings.requestTimeoutMs),
      topicData: [{ name: batches[0]?.to.topic ?? '', topicId: ZERO_UUID, partitionData }],
    }
    // The connection is opened first, because a failure to connect does not mean that a batch may
    // have arrived.
    await cluster.reach(leader, PRODUCE)
    const { responses, throttleTimeMs = 0 } = await cluster
      .send(leader, PRODUCE, request)
      .catch((error: unknown) => {
        for (const batch of batches)
          batch.mayHaveArrived ||= error instanceof BrokerUnreachableError
        throw error
      })
    if (throttleTimeMs > 0)
      this.#throttledUntilMs = performance.now() + throttleTimeMs + QUOTA_WINDOW_MS
    const outcome = new Map(responses[0]?.partitionResponses.map((each) => [each.index, each]))
    for (const batch of batches) {
      const code = outcome.get(batch.to.partition)?.errorCode
      if (code === undefined) continue
      batch.mayHaveArrived ||= code === ERROR_CODES.NONE || IN_DOUBT.includes(errorName(code))
    }
    return outcome
  }
}

function withDoubt(error: unknown, inDoubt: readonly string[]): unknown {
  if (!(error instanceof KafkatsError) || inDoubt.length === 0) return error
  const names = [...new Set(inDoubt)].join(', ')
  const doubt =
    inDoubt.length === 1
      ? `the last batch may be in ${names} although it is not counted`
      : `the last ${inDoubt.length} batches may be in ${names} although they are not counted`
  return reworded(error, error.message, [doubt, error.hint ?? []].flat().join('; '))
}

/**
 * Returns the error for a refused batch, with the broker's message. Since Kafka 2.4 the response
 * names the records that it refuses (KIP-467).
 */
function refusalOf(to: ClusterPartition, response: PartitionProduceResponse | undefined): Error {
  const {
    message: fact,
    kafkaError,
    hint,
  } = to.refused(response?.errorCode, 'refuses an append to')
  const withReason = (reason: string | null | undefined): string =>
    reason ? `${fact}: ${reason.slice(0, MAX_REASON_LENGTH)}` : fact
  const records = (response?.recordErrors ?? []).map(({ batchIndex, batchIndexErrorMessage }) => ({
    batchIndex,
    message: withReason(batchIndexErrorMessage ?? response?.errorMessage),
  }))
  const message = records[0]?.message ?? withReason(response?.errorMessage)
  const rejection = records.length === 0 ? undefined : { message, records }
  return new BrokerRefusedError(message, { kafkaError, hint, rejection })
}
