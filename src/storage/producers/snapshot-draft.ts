import { NO_SEQUENCE } from '../../records/batch.ts'
import { runToCompletion } from '../../base/concurrency/steps.ts'
import type { JavaLongHashMap } from './java-long-hash-map.ts'
import {
  encodeSnapshotEntries,
  PRODUCERS_PER_STEP,
  type ProducerSnapshotEntry,
} from './snapshot.ts'
import type { ProducerStateEntry } from './state-entry.ts'

const BUCKETS_A_PAGE = 2048

interface Page {
  /** Undefined while they are encoded. */
  pieces?: readonly Buffer[]
}

/**
 * The entries of the next snapshot, encoded ahead of a roll. A coordinator appends meanwhile, so a producer that changes costs only its
 * page: those in the same buckets of the map.
 */
export class SnapshotDraft {
  /** A roll has prepared it, and has not written it yet. */
  isAwaited = false
  readonly #producers: JavaLongHashMap<ProducerStateEntry>
  /** Of the map when the pages were made. */
  #capacity = 0
  #pages: (Page | undefined)[] = []
  #hasExpired = false

  constructor(producers: JavaLongHashMap<ProducerStateEntry>) {
    this.#producers = producers
  }

  /** Whether {@link encode} has nothing to do. */
  get isComplete(): boolean {
    return this.#current().every((page) => page?.pieces !== undefined)
  }

  /** The producer was added, changed or removed. */
  changed(producerId: bigint): void {
    this.#current()[Math.floor(this.#producers.bucketOf(producerId) / BUCKETS_A_PAGE)] = undefined
  }

  /** The producer was removed for its age. A snapshot that is awaited may still have it: its reader drops it, too. */
  expired(producerId: bigint): void {
    if (this.isAwaited) this.#hasExpired = true
    else this.changed(producerId)
  }

  /** Encodes each missing page once, with a pause after each {@link PRODUCERS_PER_STEP}. */
  *encode(): Generator<void, void, void> {
    let count = 0
    for (let i = 0; i < this.#current().length; i++) {
      if (this.#pages[i]?.pieces !== undefined) continue
      const page: Page = (this.#pages[i] = {})
      const pieces: Buffer[] = []
      const entries: ProducerSnapshotEntry[] = []
      for (const entry of this.#producers.values(i * BUCKETS_A_PAGE, (i + 1) * BUCKETS_A_PAGE)) {
        entries.push(snapshotEntryOf(entry))
        if (++count % PRODUCERS_PER_STEP !== 0) continue
        pieces.push(encodeSnapshotEntries(entries.splice(0)))
        yield
        if (this.#pages[i] !== page) break
      }
      page.pieces = [...pieces, encodeSnapshotEntries(entries)]
    }
  }

  /** All entries, in order. */
  pieces(): readonly Buffer[] {
    runToCompletion(this.encode())
    const pieces = this.#pages.flatMap((page) => page?.pieces ?? [])
    if (this.#hasExpired) this.#pages.fill(undefined)
    this.isAwaited = this.#hasExpired = false
    return pieces
  }

  #current(): (Page | undefined)[] {
    const { capacity } = this.#producers
    if (capacity !== this.#capacity) {
      this.#pages = Array.from({ length: Math.ceil(capacity / BUCKETS_A_PAGE) }, () => undefined)
      this.#capacity = capacity
    }
    return this.#pages
  }
}

function snapshotEntryOf(entry: ProducerStateEntry): ProducerSnapshotEntry {
  const last = entry.batches.at(-1)
  return {
    producerId: entry.producerId,
    producerEpoch: entry.producerEpoch,
    lastSequence: last?.lastSequence ?? NO_SEQUENCE,
    lastOffset: last?.lastOffset ?? -1n,
    offsetDelta: last?.offsetDelta ?? 0,
    timestamp: entry.lastTimestamp,
    coordinatorEpoch: entry.coordinatorEpoch,
    currentTxnFirstOffset: entry.currentTxnStartOffset,
  }
}
