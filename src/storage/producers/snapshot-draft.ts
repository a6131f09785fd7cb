import { NO_SEQUENCE } from '../../records/batch.ts'
import { runToCompletion } from '../../base/concurrency/steps.ts'
import type { JavaLongHashMap } from './java-long-hash-map.ts'
import {
  encodeSnapshotEntries,
  PRODUCERS_PER_STEP,
  type ProducerSnapshotEntry,
} from './snapshot.ts'
import type { ProducerStateEntry } from './producer-state-entry.ts'

/** The number of consecutive buckets of the producer map that form one page. */
const BUCKETS_PER_PAGE = 2048

interface Page {
  /** The page's encoded entries. It is undefined while the page is being encoded. */
  pieces?: readonly Buffer[]
}

/**
 * Encodes the entries of the next producer snapshot in steps, ahead of a roll, so that the roll
 * does not block for long.
 *
 * A coordinator may append meanwhile. The entries are therefore cached in pages, each for a range
 * of buckets of the producer map, and a producer that changes invalidates only its own page.
 */
export class SnapshotDraft {
  /** Whether a roll has prepared this draft, and has yet to write it. */
  isAwaited = false
  readonly #producers: JavaLongHashMap<ProducerStateEntry>
  /**
   * The capacity that the map had when the pages were made. Any other capacity invalidates them
   * all.
   */
  #capacity = 0
  #pages: (Page | undefined)[] = []
  /**
   * Whether the pages hold a producer that has expired, so that they must be dropped after the next
   * snapshot.
   */
  #hasExpired = false

  constructor(producers: JavaLongHashMap<ProducerStateEntry>) {
    this.#producers = producers
  }

  /** Whether {@link encode} has nothing to do. */
  get isComplete(): boolean {
    return this.#currentPages().every((page) => page?.pieces !== undefined)
  }

  /** Invalidates the page of a producer that was added, changed or removed. */
  changed(producerId: bigint): void {
    this.#currentPages()[Math.floor(this.#producers.bucketOf(producerId) / BUCKETS_PER_PAGE)] =
      undefined
  }

  /**
   * Handles the removal of an expired producer. A draft that a roll is waiting for may keep it,
   * because loading the snapshot drops expired producers too.
   */
  expired(producerId: bigint): void {
    if (this.isAwaited) this.#hasExpired = true
    else this.changed(producerId)
  }

  /**
   * Encodes each missing page once, and yields after every {@link PRODUCERS_PER_STEP} producers.
   */
  *encode(): Generator<void, void, void> {
    let count = 0
    for (let i = 0; i < this.#currentPages().length; i++) {
      if (this.#pages[i]?.pieces !== undefined) continue
      const page: Page = (this.#pages[i] = {})
      const pieces: Buffer[] = []
      const entries: ProducerSnapshotEntry[] = []
      for (const entry of this.#producers.values(
        i * BUCKETS_PER_PAGE,
        (i + 1) * BUCKETS_PER_PAGE,
      )) {
        entries.push(snapshotEntryOf(entry))
        if (++count % PRODUCERS_PER_STEP !== 0) continue
        pieces.push(encodeSnapshotEntries(entries.splice(0)))
        yield
        // The page was invalidated during the pause, so nothing will use its entries.
        if (this.#pages[i] !== page) break
      }
      page.pieces = [...pieces, encodeSnapshotEntries(entries)]
    }
  }

  /**
   * Encodes the pages that are still missing, and returns all entries in order, as consecutive
   * buffers.
   */
  pieces(): readonly Buffer[] {
    runToCompletion(this.encode())
    const pieces = this.#pages.flatMap((page) => page?.pieces ?? [])
    if (this.#hasExpired) this.#pages.fill(undefined)
    this.isAwaited = this.#hasExpired = false
    return pieces
  }

  #currentPages(): (Page | undefined)[] {
    const { capacity } = this.#producers
    if (capacity !== this.#capacity) {
      this.#pages = Array.from({ length: Math.ceil(capacity / BUCKETS_PER_PAGE) }, () => undefined)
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
