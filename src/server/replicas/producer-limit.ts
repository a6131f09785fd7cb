import { basename } from 'node:path'
import { getHeapStatistics } from 'node:v8'
import type { ErrorName } from '../../base/error-codes.ts'
import { performance } from '../../base/platform/timers.ts'
import { type BrokerLogs, type Log, parsePartitionDir } from '../../storage/index.ts'
import { isInternalTopic } from './partition.ts'
import type { ProducedBatch } from './produce-records.ts'

/**
 * The heap budget for the state of one producer in one partition. That state uses about a quarter
 * of it.
 */
const HEAP_BYTES_PER_PRODUCER = 2000
/**
 * The most producers in one partition. Its table of producers grows in one step, and its snapshot
 * is one write.
 */
const MAX_PER_PARTITION = 350_000
/**
 * The most producers in a partition of a coordinator. Coordinators append synchronously, so a roll
 * of their partitions also encodes the snapshot in one step.
 */
const MAX_PER_COORDINATOR = 50_000
/**
 * The most open transactions in one partition. A read_committed fetch lists, in one step, every
 * aborted transaction that was open at its offset.
 */
const MAX_OPEN_TRANSACTIONS = 10_000
/** The producers of all logs are counted at most this often, because that visits every log. */
const COUNT_MS = 1000
/**
 * How long a rejection is remembered: the default `request.timeout.ms`. Batches that were in flight
 * behind a rejected one have arrived by then.
 */
const IN_FLIGHT_MS = 30_000
const REFUSED_KEPT = 16

/** The recently rejected batches of producers that a log does not know yet. */
interface Refusals {
  readonly lastAt: number
  /**
   * The lowest rejected sequence of each producer, or undefined if there were more than {@link
   * REFUSED_KEPT}.
   */
  readonly sequences: ReadonlyMap<bigint, number> | undefined
}

/**
 * Limits the state of idempotent producers. A partition remembers each producer id for a day, and a
 * client that creates a producer for each record soon has millions. Kafka runs out of memory then
 * (KIP-936).
 */
export class ProducerLimit {
  readonly #logs: Pick<BrokerLogs, 'opened'>
  readonly #most: number
  #count = 0
  #countedAt = -Infinity
  readonly #refusals = new WeakMap<Log, Refusals>()

  /** @param most the limit for all partitions together. The producers of one second may exceed it. */
  constructor(
    logs: Pick<BrokerLogs, 'opened'>,
    most = getHeapStatistics().heap_size_limit / HEAP_BYTES_PER_PRODUCER,
  ) {
    this.#logs = logs
    this.#most = most
  }

  /** Returns the retriable error for a client's batch, or undefined if the log may take it. */
  refusalOf(log: Log, batch: ProducedBatch): ErrorName | undefined {
    const { producerId, isTransactional, baseSequence } = batch
    if (!this.admits(log, producerId, isTransactional)) {
      this.refused(log, batch)
      return 'THROTTLING_QUOTA_EXCEEDED'
    }
    const recent = this.#recentRefusals(log)
    if (recent === undefined || !isNew(log, producerId)) return undefined
    // A new producer may not begin beyond its rejected batch, which it will send again. If the
    // rejections were too many to track, it must begin at sequence 0.
    const highestAllowedSequence =
      recent.sequences === undefined ? 0 : (recent.sequences.get(producerId) ?? Infinity)
    // Every client retries this error.
    return baseSequence > highestAllowedSequence ? 'NOT_ENOUGH_REPLICAS' : undefined
  }

  /**
   * Notes that a limit has rejected a batch, which its producer will send again. A log accepts any
   * first sequence from an unknown producer, so the producer's next batch could overtake it. Its
   * later batches are therefore rejected for a while. If there are too many such producers to
   * track, every unknown producer must start at sequence 0.
   */
  refused(log: Log, { producerId, baseSequence }: ProducedBatch): void {
    if (!isNew(log, producerId)) return
    const { sequences: before } = this.#recentRefusals(log) ?? {
      sequences: new Map<bigint, number>(),
    }
    const all =
      before &&
      new Map(before).set(producerId, Math.min(before.get(producerId) ?? Infinity, baseSequence))
    const sequences = all !== undefined && all.size <= REFUSED_KEPT ? all : undefined
    this.#refusals.set(log, { lastAt: performance.now(), sequences })
  }

  #recentRefusals(log: Log): Refusals | undefined {
    const found = this.#refusals.get(log)
    return found !== undefined && performance.now() - found.lastAt <= IN_FLIGHT_MS
      ? found
      : undefined
  }

  /**
   * Whether the log knows the producer already or has room for it.
   * @param producerId −1 for a producer that is not idempotent
   * @param isTransactional whether there must also be room for its transaction
   */
  admits(log: Log, producerId: bigint, isTransactional = false): boolean {
    if (producerId < 0n) return true
    const producerState = log.producerState
    const isFull = isTransactional && producerState.ongoingCount >= MAX_OPEN_TRANSACTIONS
    // At the limit of open transactions, only a producer that has one open may continue.
    if (isFull) return producerState.producer(producerId)?.currentTxnFirstOffset !== undefined
    if (
      (producerState.producer(producerId) ?? producerState.verification(producerId)) !== undefined
    )
      return true
    const count = producerState.size + producerState.verificationCount
    if (count >= MAX_PER_PARTITION) return false
    if (count >= MAX_PER_COORDINATOR && isOfCoordinator(log)) return false
    const now = performance.now()
    if (now - this.#countedAt >= COUNT_MS) {
      this.#countedAt = now
      this.#count = 0
      for (const { log: each, writeFailure } of this.#logs.opened.values()) {
        // Counting the producers of a read-only log would have to replay it.
        if (writeFailure !== undefined) continue
        this.#count += each.producerState.size + each.producerState.verificationCount
      }
    }
    return this.#count < this.#most
  }
}

function isOfCoordinator({ dir }: Log): boolean {
  return isInternalTopic(parsePartitionDir(basename(dir))?.topic ?? '')
}

function isNew(log: Log, producerId: bigint): boolean {
  return producerId >= 0n && log.producerState.producer(producerId) === undefined
}
