/**
 * Reads one partition of a running cluster for `read`, `export` and `copy`, as a pass: one ordered
 * walk that yields the same events as a read of a partition directory.
 *
 * A "table" below is a read of only the latest record of each key. Its first pass finds the offsets
 * of those records, and a later pass fetches them. Compaction can remove records meanwhile, which
 * `TableGaps` detects (operations/cluster/table-gaps.ts).
 */
import { CorruptBatchError } from '../../base/errors.ts'
import type { ReadEvent, SelectedBatch, PartitionPass } from '../../read/partition/listing-pass.ts'
import type { SourceSelection } from '../../read/partition-source.ts'
import { stopNote } from '../../read/transactions/committed-records.ts'
import { RecordWindow } from '../../read/selection/record-window.ts'
import {
  mayHoldSelected,
  SelectedRecords,
  QuietCounter,
  wholeCountOf,
} from '../../read/selection/selected-records.ts'
import type { Batch } from '../../records/batch.ts'
import { PayloadBuffer } from '../../records/payload-buffer.ts'
import { RecordBatch } from '../../records/record-batch.ts'
import type { FetchIsolation } from '../../kafka/client/topic-fetcher.ts'
import type { BatchFetcher, FetchEvent } from '../../kafka/client/batch-fetcher.ts'
import { TableGaps } from './table-gaps.ts'

/**
 * Returns the isolation level for the Fetch requests of a selection. The level `default` becomes
 * `read_committed`, because a running cluster may still abort any open transaction.
 */
export function fetchIsolationOf({
  isolation = 'read_uncommitted',
}: SourceSelection): FetchIsolation {
  return isolation === 'default' ? 'read_committed' : isolation
}

/**
 * The most ranges that the first pass of a table reads. It gives up if each of them has gaps, which
 * compaction may have made.
 */
const MAX_RANGES = 20

/** The fetcher for one offset range of a partition. */
export interface FetchedPart {
  readonly batches: BatchFetcher
  /**
   * The first offset of an open transaction that ends the range early, and so hides selected
   * records; undefined if there is none.
   */
  readonly openAt?: bigint | undefined
}

/**
 * Turns the fetched batches of a partition into the events of a read, and applies the selection as
 * a read of a partition directory does.
 */
export class PartitionReader implements PartitionPass {
  #batches: BatchFetcher
  readonly #selection: SourceSelection
  #window: RecordWindow
  /** Counts the records of aborted batches in the range, for the selection's `onLeftOut`. */
  #counter: QuietCounter
  /**
   * Whether {@link next} has returned a transactional batch. The first one never takes the fast
   * path.
   */
  #hasShownTransaction = false
  /** The queued events, which are returned before any more are fetched. */
  readonly #queuedEvents: ReadEvent[] = []
  #isDone = false
  /**
   * The offset of an open transaction that ends the read early. It is reported after the last batch
   * that the log had at first.
   */
  #openAt: bigint | undefined
  /**
   * The detector of records that compaction has removed. It exists only in the passes of a table.
   */
  #gaps: TableGaps | undefined
  /** The number of offset ranges that the pass has opened, which {@link #extendRange} raises. */
  #rangeCount = 1
  readonly #partFrom: ((offset: bigint) => Promise<FetchedPart>) | undefined

  /** @param partFrom opens the range from an offset up to the end that the log has by then */
  constructor(
    { batches, openAt }: FetchedPart,
    selection: SourceSelection,
    partFrom?: (offset: bigint) => Promise<FetchedPart>,
  ) {
    this.#openAt = openAt
    this.#batches = batches
    this.#selection = selection
    this.#partFrom = partFrom
    this.#window = this.#newWindow()
    this.#counter = new QuietCounter(this.#window.range)
    // `findsLatest` marks the first pass of a table, and `chosen` holds the offsets that a later
    // pass fetches.
    if (selection.findsLatest === true || selection.chosen !== undefined)
      this.#gaps = new TableGaps(selection, batches.range)
  }

  #newWindow(): RecordWindow {
    // The pass of a table is not done at the end offset, because it still has to check the end of
    // its range for gaps.
    const onEnd = (): boolean => (this.#isDone ||= this.#gaps === undefined)
    const range = { ...this.#selection, ...this.#batches.range, onEnd }
    return new RecordWindow(range, this.#isCommitted)
  }

  /**
   * The function that says whether a record is committed. It is undefined for `read_uncommitted`,
   * because a broker then does not name the aborted transactions.
   */
  get #isCommitted(): (() => boolean) | undefined {
    return fetchIsolationOf(this.#selection) === 'read_committed' ? () => true : undefined
  }

  get isDone(): boolean {
    return this.#isDone
  }

  next(): ReadEvent | undefined | Promise<ReadEvent | undefined> {
    let event = this.#queuedEvents.shift()
    while (event === undefined && !this.#isDone) {
      const found = this.#batches.next()
      if (found instanceof Promise) {
        return found.then((late) => (late && this.#eventOf(late)) ?? this.next())
      }
      if (found === undefined) {
        // Nothing is available now, but the range is not finished, so the pass stays open.
        if (!this.#batches.isAtEnd) break
        this.#gaps?.end()
        const later = this.#extendRange()
        if (later !== undefined) return later
        this.#isDone = true
        break
      }
      event = this.#eventOf(found)
    }
    return event ?? this.#missedRecordEvent() ?? this.#reportOpenTransaction()
  }

  /**
   * Extends the first pass of a table to the records that were appended meanwhile, if its range had
   * a gap. Compaction removes a record only in favour of a later one of its key, so the table has
   * all keys once the pass has read a range without a gap, or the log has stopped growing.
   */
  #extendRange(): Promise<ReadEvent | undefined> | undefined {
    const { findsLatest, endOffset } = this.#selection
    const end = this.#batches.range.endOffset
    if (findsLatest !== true || this.#gaps?.hasGap !== true) return undefined
    // A range that has no end, or that ends where the selection does, cannot be extended.
    if (end === undefined || end === endOffset) return undefined
    if (this.#rangeCount++ < MAX_RANGES) {
      return this.#partFrom?.(end).then(({ batches, openAt }) => {
        if (this.#isDone) return void batches.close()
        this.#batches = batches
        this.#openAt = openAt
        this.#window = this.#newWindow()
        this.#counter = new QuietCounter(this.#window.range)
        this.#gaps = new TableGaps(this.#selection, batches.range)
        return this.next()
      })
    }
    // Every range has had a gap, so the pass gives up and reports that the table may lack keys.
    this.#gaps.missed = end
    return undefined
  }

  /**
   * Returns an omission, the event that marks an answer as incomplete (sources/omission.ts), if a
   * table lacks a record. Only the first such record is reported.
   */
  #missedRecordEvent(): ReadEvent | undefined {
    const offset = this.#gaps?.missed
    if (offset === undefined) return undefined
    this.#gaps = undefined
    const text = `${this.#batches.name} was compacted or deleted near offset ${offset} while it was read, so the table may lack keys`
    return { kind: 'omission', cause: 'overtaken', text }
  }

  /**
   * Reports, once, that the read has stopped at an open transaction. A user who has asked for
   * `read_committed` expects that, and gets no note.
   */
  #reportOpenTransaction(): ReadEvent | undefined {
    const [offset, partition] = [this.#openAt, this.#batches.name]
    const { follow, isolation, onStop } = this.#selection
    this.#openAt = undefined
    if (offset === undefined) return undefined
    if (follow !== true) onStop?.({ partition, offset })
    return isolation === 'default' ? stopNote(partition, offset, follow) : undefined
  }

  /**
   * The fast path: returns the next fetched batches together as one window of records. It stops at
   * a batch that needs more care, which {@link next} then handles.
   */
  nextWindow(): RecordWindow | undefined {
    if (this.#isDone || this.#queuedEvents.length > 0 || this.#selection.delivers !== undefined)
      return undefined
    const window = this.#window
    const { startOffset, endOffset } = window.range
    window.clear()
    // The callback returns true for a batch that it has skipped or added to the window, and false
    // for one that it leaves to `next`.
    this.#batches.passFetched((batch, isAborted) => {
      this.#gaps?.see(batch)
      if (this.#gaps?.missed !== undefined) return false
      if (!mayHoldSelected(batch, this.#selection)) return true
      if (isAborted) return this.#selection.onLeftOut === undefined
      return (
        batch instanceof RecordBatch &&
        PayloadBuffer.accepts(batch) &&
        (this.#hasShownTransaction || !batch.isTransactional) &&
        batch.baseOffset >= startOffset &&
        (endOffset === undefined || batch.lastOffset < endOffset) &&
        batch.isValid() &&
        window.add(batch, true)
      )
    })
    return window.sizeInBytes > 0 ? window : undefined
  }

  /**
   * Converts a fetched batch or note to the event of a read. Returns undefined for a batch of which
   * nothing is selected.
   */
  #eventOf(found: FetchEvent): ReadEvent | undefined {
    if (found.kind === 'note') {
      // The fetcher continues at the note's offset, so the range of selected records starts there.
      const range = { ...this.#window.range, startOffset: found.offset }
      this.#window = new RecordWindow(range, this.#isCommitted)
      return found
    }
    const { batch, isAborted, error } = found
    if (error !== undefined) return this.#damageEvent(batch, error)
    this.#gaps?.see(batch)
    const [missed, event] = [this.#missedRecordEvent(), this.#eventOfBatch(batch, isAborted)]
    if (missed !== undefined && event !== undefined) this.#queuedEvents.unshift(event)
    return missed ?? event
  }

  #eventOfBatch(batch: Batch, isAborted: boolean): ReadEvent | undefined {
    if (!mayHoldSelected(batch, this.#selection)) return undefined
    const { onLeftOut, delivers = 'given' } = this.#selection
    if (isAborted) this.#counter.leaveOut(batch, onLeftOut)
    // A pass delivers either the records that a consumer gets (`given`), or only the aborted ones
    // (`left-out`).
    if (delivers !== (isAborted ? 'left-out' : 'given')) return undefined
    try {
      batch.ensureValid()
      // The flag saves `PartitionSender` from verifying the checksum again when the batch is
      // copied.
      if (batch instanceof RecordBatch) batch.isCrcVerified = true
    } catch (error) {
      if (!(error instanceof CorruptBatchError)) throw error
      return this.#damageEvent(batch, error)
    }
    return this.#toSelectedBatch(batch)
  }

  /**
   * Returns the event for a corrupt batch, and queues a second one that counts its bytes as
   * skipped.
   */
  #damageEvent(batch: Batch, error: CorruptBatchError): ReadEvent {
    const { name } = this.#batches
    this.#queuedEvents.push({ kind: 'skipped', file: name, position: 0, bytes: batch.sizeInBytes })
    return { kind: 'damage', error }
  }

  #toSelectedBatch(batch: Batch): SelectedBatch {
    const window = this.#window
    this.#hasShownTransaction ||= batch.isTransactional
    return {
      kind: 'batch',
      batch,
      segment: this.#batches.name,
      position: 0,
      isCommitted: this.#isCommitted,
      count: wholeCountOf(batch, window.range),
      records: () => new SelectedRecords(batch, window),
    }
  }

  refresh(): void {
    if (!this.#isDone) this.#batches.refresh()
  }

  close(): void {
    this.#isDone = true
    this.#openAt = undefined
    this.#batches.close()
  }
}
