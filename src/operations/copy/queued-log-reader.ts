import assert from 'node:assert/strict'
import { DecodedRecord } from '../../formats/decode/decoded-record.ts'
import type { Batch } from '../../records/batch.ts'
import type { LogRecord } from '../../records/record.ts'
import { consume, type ConsumeOptions } from '../../read/consume.ts'
import { openSelected } from '../../read/last/last-matches.ts'
import type { PartitionPass } from '../../read/partition/listing-pass.ts'
import type { PartitionSource, SourceSelection } from '../../read/partition-source.ts'
import type { RecordWindow } from '../../read/selection/record-window.ts'
import { windowOf } from '../../read/selection/selected-records.ts'
import { RecordQueue } from './record-queue.ts'

export interface QueuedLogReaderOptions extends Omit<
  ConsumeOptions,
  'take' | 'takeWindow' | 'follow'
> {
  readonly selection: SourceSelection
  readonly maxRecords: number
  /** The queue size at which reading pauses, after the batch that reaches it. */
  readonly queueBytes: number
  /**
   * Whether the reader decodes many batches at once, as a window of records, and keeps the buffers
   * for that while reading pauses.
   */
  readonly usesWindows: boolean
  /**
   * Whether the log's files are closed while reading pauses. Only a read of nothing but files can
   * open them again and continue.
   */
  readonly closesFiles: boolean
  /** Called with the size of the batches that were read. */
  readonly onRead: (bytes: number) => void
}

/**
 * Reads the selected records of one log into a queue, a part at a time, for the merge of a `copy`.
 * The records keep their stored bytes, even if a filter has decoded them. The caller must close the
 * reader.
 */
export class QueuedLogReader {
  readonly queue: RecordQueue
  /** The partition, or the file of it, that the records in the queue come from. */
  source: PartitionSource
  readonly #parts: readonly PartitionSource[]
  readonly #options: QueuedLogReaderOptions
  readonly #consuming: ConsumeOptions
  #index = 0
  #pass: PartitionPass | undefined

  /** @param parts a partition, or the named files of one, which are read in turn */
  constructor(parts: readonly PartitionSource[], options: QueuedLogReaderOptions) {
    const { queueBytes, usesWindows, onRead, maxRecords, selection } = options
    const queue = (this.queue = new RecordQueue(maxRecords))
    const hasRoomAfter = (bytes: number): boolean => {
      onRead(bytes)
      return queue.room > 0 && queue.sizeInBytes < queueBytes
    }
    const takeWindow = (window: RecordWindow): boolean => {
      queue.addWindow(window)
      return hasRoomAfter(window.sizeInBytes)
    }
    this.#parts = parts
    this.source = parts[0] ?? assert.fail('a log has no part')
    this.#options = options
    this.#consuming = {
      ...options,
      take: ({ batch, records }) => {
        const selected = records()
        const window = windowOf(selected)
        if (window !== undefined) queue.addWindow(window)
        else for (const record of asStored([...selected], batch, selection)) queue.add(record)
        return hasRoomAfter(batch.sizeInBytes)
      },
      takeWindow: usesWindows ? takeWindow : undefined,
    }
  }

  /** Whether all selected records have been read into the queue. */
  get isAtEnd(): boolean {
    return this.#index === this.#parts.length || this.queue.room === 0
  }

  /**
   * Replaces the contents of the queue with the next records. The queue stays empty at the end of
   * the log.
   */
  async refill(): Promise<void> {
    const { selection, queueBytes, usesWindows, closesFiles, signal } = this.#options
    this.queue.clear()
    while (this.queue.isEmpty && !this.isAtEnd) {
      const source = (this.source = this.#parts[this.#index] ?? this.source)
      this.#pass ??= await openSelected(source, {
        ...selection,
        readAheadBytes: usesWindows ? undefined : queueBytes,
      })
      const isAtEnd = (await consume(this.#pass, source, this.#consuming)) !== 'stopped'
      signal?.throwIfAborted()
      if (isAtEnd || closesFiles) this.close()
      if (!isAtEnd) continue
      this.#pass = undefined
      this.#index++
    }
  }

  close(): void {
    this.#pass?.close()
  }
}

/**
 * Returns the selected records with their stored bytes. If a decoder has replaced their bytes, they
 * are read from the batch again.
 */
function asStored(
  selected: readonly LogRecord[],
  batch: Batch,
  { maxDecompressedBytes }: SourceSelection,
): readonly LogRecord[] {
  if (!(selected[0] instanceof DecodedRecord)) return selected
  const offsets = new Set(selected.map(({ offset }) => offset))
  return [...batch.records({ maxDecompressedBytes })].filter(({ offset }) => offsets.has(offset))
}
