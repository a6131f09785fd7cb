import { NO_TIMESTAMP } from '../../records/batch.ts'
import { InputTable } from '../../records/input-table.ts'
import type { RecordSink } from '../append/sink.ts'
import type { QueuedLogReader } from './queued-log-reader.ts'
import type { RecordChanges, RecordQueue } from './record-queue.ts'

/**
 * Merges the records of several partitions by timestamp, for the `copy` command. It repeatedly
 * takes the earliest of the first records of the readers' queues. It is a tournament tree of
 * losers, in which each record costs one comparison for each level.
 */
export class TimeMerge {
  readonly #readers: readonly QueuedLogReader[]
  readonly #table = new InputTable()
  /** The time of the first record of each reader; Infinity if it has none. */
  readonly #times: Float64Array
  /** The reader that has lost at each node. Reader i is the leaf `#readers.length + i`. */
  readonly #losers: Int32Array
  readonly #onTake: ((reader: number, queue: RecordQueue) => void) | undefined
  readonly #changes: RecordChanges
  #winner: number
  #remainingRecords: number

  /**
   * @param readers the readers, whose queues must already be filled
   * @param onTake called before each record is taken from a reader's queue
   */
  constructor(
    readers: readonly QueuedLogReader[],
    maxRecords: number,
    changes: RecordChanges,
    onTake?: (reader: number, queue: RecordQueue) => void,
  ) {
    const { length } = readers
    this.#remainingRecords = maxRecords
    this.#changes = changes
    this.#onTake = onTake
    this.#readers = readers
    this.#times = Float64Array.from(readers, timeOf)
    this.#losers = new Int32Array(length)
    const winnerAt = (node: number): number => {
      if (node >= length) return node - length
      const [a, b] = [winnerAt(2 * node), winnerAt(2 * node + 1)]
      this.#losers[node] = this.#isBefore(a, b) ? b : a
      return this.#isBefore(a, b) ? a : b
    }
    this.#winner = winnerAt(1)
  }

  /**
   * Adds records to the sink until a queue is empty, and returns its reader. The caller refills
   * that reader, and calls {@link reorder}.
   * @returns undefined after the last record
   */
  addTo(sink: RecordSink): QueuedLogReader | undefined {
    const table = this.#table
    while (this.#remainingRecords > 0) {
      const reader = this.#readers[this.#winner]
      if (reader === undefined || reader.queue.isEmpty) return undefined
      const { queue } = reader
      this.#onTake?.(this.#winner, queue)
      queue.moveTo(table, reader.source.name, this.#changes)
      if (--this.#remainingRecords === 0 || queue.isEmpty || table.isFull) {
        table.defaultTimestamp = this.#changes.newTime?.() ?? NO_TIMESTAMP
        sink.add({ table, start: 0, end: table.count })
        table.clear()
      }
      if (queue.isEmpty && this.#remainingRecords > 0) return reader
      this.reorder()
    }
    return undefined
  }

  /** Finds the next winner, after the first record of the last winner's queue has changed. */
  reorder(): void {
    const losers = this.#losers
    let winner = this.#winner
    const time = timeOf(this.#readers[winner])
    if (time === this.#times[winner]) return
    this.#times[winner] = time
    for (let node = (losers.length + winner) >> 1; node > 0; node >>= 1) {
      const other = losers[node] ?? 0
      if (!this.#isBefore(other, winner)) continue
      losers[node] = winner
      winner = other
    }
    this.#winner = winner
  }

  #isBefore(a: number, b: number): boolean {
    const difference = (this.#times[a] ?? 0) - (this.#times[b] ?? 0)
    return difference < 0 || (difference === 0 && a < b)
  }
}

function timeOf(reader: QueuedLogReader | undefined): number {
  return reader === undefined || reader.queue.isEmpty ? Infinity : reader.queue.time
}
