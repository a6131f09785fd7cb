import { CorruptBatchError } from '../../base/errors.ts'
import type { ReadEvent, SelectedBatch, SourcePass } from '../../sources/read/record-pass.ts'
import type { SourceSelection } from '../../sources/read/record-source.ts'
import { stopNote } from '../../sources/read/committed-records.ts'
import { RecordWindow } from '../../sources/read/record-window.ts'
import {
  mayHoldSelected,
  SelectedRecords,
  QuietCounter,
  wholeCountOf,
} from '../../sources/read/selected-records.ts'
import type { Batch } from '../../records/batch.ts'
import { PayloadBuffer } from '../../records/payload-buffer.ts'
import { RecordBatch } from '../../records/record-batch.ts'
import type { Isolation } from '../../client/topic-fetcher.ts'
import type { BatchFetcher, FetchEvent } from '../../client/batch-fetcher.ts'

/** A cluster may still end each open transaction, so by default it is read as a consumer of committed records reads it. */
export function fetchIsolationOf({ isolation = 'read_uncommitted' }: SourceSelection): Isolation {
  return isolation === 'default' ? 'read_committed' : isolation
}

/** Reads a partition of a cluster with the selection, and in the order and form, of a directory that is read. */
export class PartitionReader implements SourcePass {
  readonly #batches: BatchFetcher
  readonly #selection: SourceSelection
  #window: RecordWindow
  readonly #counter: QuietCounter
  #hasShownTransaction = false
  #skipped: ReadEvent | undefined
  #isDone = false
  /** It is told after the last batch that the log had at first. */
  #openAt: bigint | undefined

  /** @param openAt the offset of an open transaction that keeps records of the selection back */
  constructor(batches: BatchFetcher, selection: SourceSelection, openAt?: bigint) {
    this.#openAt = openAt
    this.#batches = batches
    this.#selection = selection
    this.#window = new RecordWindow(
      { ...selection, ...batches.range, onEnd: () => (this.#isDone = true) },
      this.#isCommitted,
    )
    this.#counter = new QuietCounter(this.#window.range)
  }

  /** A broker names aborted transactions only to those who leave them out. */
  get #isCommitted(): (() => boolean) | undefined {
    return fetchIsolationOf(this.#selection) === 'read_committed' ? () => true : undefined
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
    return event ?? this.#stop()
  }

  /** Whoever has asked for `read_committed` knows that it stops there, and needs no note. */
  #stop(): ReadEvent | undefined {
    const [offset, partition] = [this.#openAt, this.#batches.name]
    const { follow, isolation, onStop } = this.#selection
    this.#openAt = undefined
    if (offset === undefined) return undefined
    if (follow !== true) onStop?.({ partition, offset })
    return isolation === 'default' ? stopNote(partition, offset, follow) : undefined
  }

  nextWindow(): RecordWindow | undefined {
    if (this.#isDone || this.#selection.delivers !== undefined) return undefined
    const window = this.#window
    const { startOffset, endOffset } = window.range
    window.clear()
    this.#batches.passFetched((batch, isAborted) => {
      if (!mayHoldSelected(batch, this.#selection)) return true
      if (isAborted) return this.#selection.onLeftOut === undefined
      return (
        batch instanceof RecordBatch &&
        PayloadBuffer.suits(batch) &&
        (this.#hasShownTransaction || !batch.isTransactional) &&
        batch.baseOffset >= startOffset &&
        (endOffset === undefined || batch.lastOffset < endOffset) &&
        batch.isValid() &&
        window.add(batch, false)
      )
    })
    return window.sizeInBytes > 0 ? window : undefined
  }

  /** Undefined for a batch of which nothing is selected. */
  #eventOf(found: FetchEvent): ReadEvent | undefined {
    if (found.kind === 'note') {
      const range = { ...this.#window.range, startOffset: found.offset }
      this.#window = new RecordWindow(range, this.#isCommitted)
      return found
    }
    const { batch, isAborted, error } = found
    if (error !== undefined) return this.#damage(batch, error)
    if (!mayHoldSelected(batch, this.#selection)) return undefined
    const { onLeftOut, delivers = 'given' } = this.#selection
    if (isAborted) this.#counter.leaveOut(batch, onLeftOut)
    if (delivers !== (isAborted ? 'left-out' : 'given')) return undefined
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
