import { CorruptBatchError } from '../../errors.ts'
import type { ReadEvent, SelectedBatch, SourcePass } from '../read/record-pass.ts'
import type { SourceSelection } from '../read/record-source.ts'
import {
  mayHoldSelected,
  payloadOf,
  type RecordRange,
  selectedRecords,
  wholeCountOf,
} from '../read/selected-records.ts'
import type { Batch } from '../../records/batch.ts'
import type { BatchFetcher, FetchEvent } from '../../client/batch-fetcher.ts'

/** Reads a partition of a cluster with the selection, and in the order and form, of a directory that is read. */
export class PartitionReader implements SourcePass {
  readonly #batches: BatchFetcher
  readonly #selection: SourceSelection
  #range: RecordRange
  #skipped: ReadEvent | undefined
  #isDone = false

  constructor(batches: BatchFetcher, selection: SourceSelection) {
    this.#batches = batches
    this.#selection = selection
    this.#range = { ...selection, ...batches.range, onEnd: () => (this.#isDone = true) }
  }

  get isDone(): boolean {
    return this.#isDone
  }

  next(): ReadEvent | undefined | Promise<ReadEvent | undefined> {
    let event = this.#skipped
    this.#skipped = undefined
    while (event === undefined && !this.#isDone) {
      const found = this.#batches.next()
      if (found instanceof Promise) {
        return found.then((late) => (late && this.#eventOf(late)) ?? this.next())
      }
      if (found === undefined) {
        this.#isDone = this.#batches.isAtEnd
        break
      }
      event = this.#eventOf(found)
    }
    return event
  }

  /** Undefined for a batch of which nothing is selected. */
  #eventOf(found: FetchEvent): ReadEvent | undefined {
    if (found.kind === 'note') {
      this.#range = { ...this.#range, startOffset: found.offset }
      return found
    }
    const { batch, isAborted, error } = found
    if (error !== undefined) return this.#damage(batch, error)
    if (isAborted || !mayHoldSelected(batch, this.#selection)) return undefined
    try {
      batch.ensureValid()
    } catch (error) {
      if (!(error instanceof CorruptBatchError)) throw error
      return this.#damage(batch, error)
    }
    return this.#selected(batch)
  }

  #damage(batch: Batch, error: CorruptBatchError): ReadEvent {
    const { name } = this.#batches
    this.#skipped = { kind: 'skipped', file: name, position: 0, bytes: batch.sizeInBytes }
    return { kind: 'damage', error }
  }

  #selected(batch: Batch): SelectedBatch {
    const range = this.#range
    return {
      kind: 'batch',
      batch,
      segment: this.#batches.name,
      position: 0,
      // A broker names aborted transactions only to those who leave them out.
      isCommitted: this.#selection.isolation === 'read_committed' ? () => true : undefined,
      count: wholeCountOf(batch, range),
      payload: payloadOf(batch, range),
      records: () => selectedRecords(batch, range),
    }
  }

  refresh(): void {
    if (!this.#isDone) this.#batches.refresh()
  }

  close(): void {
    this.#isDone = true
    this.#batches.close()
  }
}
