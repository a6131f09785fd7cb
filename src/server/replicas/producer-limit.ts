import { basename } from 'node:path'
import { getHeapStatistics } from 'node:v8'
import type { ErrorName } from '../../error-codes.ts'
import { type BrokerLogs, type Log, parsePartitionFolder } from '../../storage/index.ts'
import { isInternalTopic } from './partition.ts'
import type { ProducedBatch } from './produce-records.ts'

/** A producer takes a quarter of it in each of its partitions. */
const HEAP_BYTES_A_PRODUCER = 2000
/** Their table grows in one step, and their snapshot is one write. */
const MAX_PER_PARTITION = 350_000
/** A coordinator cannot wait for a new segment, so the snapshot of its partition is also encoded in one step. */
const MAX_PER_COORDINATOR = 50_000
/** A fetch of committed records lists in one step all that were open at its offset and aborted. */
const MAX_OPEN_TRANSACTIONS = 10_000
/** To count them takes a look at every log. */
const COUNT_MS = 1000
/** Clients wait so long for an answer, so batches that they sent before they knew of a refusal have come by then. */
const IN_FLIGHT_MS = 30_000
const REFUSED_KEPT = 16

/** Of producers that a log does not know. */
interface Refusals {
  readonly lastAt: number
  /** The lowest of each; undefined if there were more than {@link REFUSED_KEPT}. */
  readonly sequences: ReadonlyMap<bigint, number> | undefined
}

/** A partition keeps each producer id for a day, and clients may make up any number. Kafka runs out of memory then (KIP-936). */
export class ProducerLimit {
  readonly #logs: Pick<BrokerLogs, 'opened'>
  readonly #most: number
  #count = 0
  #countedAt = -Infinity
  readonly #refusals = new WeakMap<Log, Refusals>()

  /** @param most of all partitions together; those that come within a second may exceed it */
  constructor(
    logs: Pick<BrokerLogs, 'opened'>,
    most = getHeapStatistics().heap_size_limit / HEAP_BYTES_A_PRODUCER,
  ) {
    this.#logs = logs
    this.#most = most
  }

  /** Why a client's batch has to be sent again; undefined if the log may take it. */
  refusalOf(log: Log, batch: ProducedBatch): ErrorName | undefined {
    const { producerId, isTransactional, baseSequence } = batch
    if (!this.admits(log, producerId, isTransactional)) {
      this.refused(log, batch)
      return 'THROTTLING_QUOTA_EXCEEDED'
    }
    const recent = this.#recentRefusals(log)
    if (recent === undefined || !isNew(log, producerId)) return undefined
    const highest =
      recent.sequences === undefined ? 0 : (recent.sequences.get(producerId) ?? Infinity)
    // Every client retries it.
    return baseSequence > highest ? 'NOT_ENOUGH_REPLICAS' : undefined
  }

  /**
   * A batch was refused for a limit, and will be sent again. A log takes any sequence from a producer that it does not know, so its
   * later batches are refused for a while. If such producers are many, all of them must begin with 0.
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
   * Whether the log knows the producer, or there is room for it.
   * @param producerId −1 for none
   * @param isTransactional the same for its transaction
   */
  admits(log: Log, producerId: bigint, isTransactional = false): boolean {
    if (producerId < 0n) return true
    const known = log.producerState
    const isFull = isTransactional && known.ongoingCount >= MAX_OPEN_TRANSACTIONS
    if (isFull) return known.producer(producerId)?.currentTxnFirstOffset !== undefined
    if ((known.producer(producerId) ?? known.verification(producerId)) !== undefined) return true
    const count = known.size + known.verificationCount
    if (count >= MAX_PER_PARTITION) return false
    if (count >= MAX_PER_COORDINATOR && isOfCoordinator(log)) return false
    const now = performance.now()
    if (now - this.#countedAt >= COUNT_MS) {
      this.#countedAt = now
      this.#count = 0
      for (const { log: each, writeFailure } of this.#logs.opened.values()) {
        // One that is only read would be replayed for it.
        if (writeFailure !== undefined) continue
        this.#count += each.producerState.size + each.producerState.verificationCount
      }
    }
    return this.#count < this.#most
  }
}

function isOfCoordinator({ dir }: Log): boolean {
  return isInternalTopic(parsePartitionFolder(basename(dir))?.topic ?? '')
}

function isNew(log: Log, producerId: bigint): boolean {
  return producerId >= 0n && log.producerState.producer(producerId) === undefined
}
