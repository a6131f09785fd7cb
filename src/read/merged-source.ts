/**
 * Merges the records of several partitions by time or by offset, for commands that read a topic as
 * one sequence. Each partition has its own pass, which is one ordered walk that delivers batches
 * and other events (read/partition/listing-pass.ts). The merged pass delivers the runs of records that
 * come next in the order, as parts of batches.
 */
import { countWhile } from '../base/collections/binary-search.ts'
import { isBatchDamage } from './damage.ts'
import { findLast } from './last/last-matches.ts'
import type { ReadEvent, SelectedBatch, PartitionPass } from './partition/listing-pass.ts'
import type { PartitionSource, SourceSelection } from './partition-source.ts'
import {
  type NextView,
  type RecordView,
  RecordViews,
  viewsOfRecords,
} from './selection/record-view.ts'
import { viewsOf } from './selection/selected-records.ts'

/**
 * The largest batch, in records, that is read through a `RecordTable`. Every partition of a merge
 * keeps its table in memory, so larger batches are decoded record by record.
 */
const MAX_TABLE_ROWS = 1024
/** The total size of the read-ahead buffers, which the partitions share equally. */
const READ_AHEAD_BYTES = 16 * 1024 * 1024

/**
 * The key by which the records of several partitions are ordered. Records with equal keys come in
 * the order of their partitions.
 */
export type MergeOrder = 'time' | 'offset'

/**
 * Combines several partitions into one source. The records of one partition stay in their order, so
 * a merge by time is only as ordered as the timestamps of each partition are. It keeps one batch of
 * each partition in memory.
 *
 * @param added returns the partitions that have appeared since it was last called. A pass that
 * follows reads them from their start.
 */
export function mergedSource(
  sources: readonly PartitionSource[],
  order: MergeOrder,
  added: () => readonly PartitionSource[] = () => [],
): PartitionSource {
  const [first] = sources
  const readAheadBytes = Math.floor(READ_AHEAD_BYTES / sources.length)
  return {
    name: first?.topic ?? '',
    topic: first?.topic ?? '',
    partition: -1,
    open: (selection) =>
      new MergedPass({ ...selection, output: undefined, readAheadBytes }, order, added).open(
        sources,
      ),
    isBeingWritten: () => sources.every((source) => source.isBeingWritten()),
    sizeInBytes: undefined,
    selectsLast: true,
  }
}

/** One partition of a merge, with its next record. */
class PartitionStream {
  readonly source: PartitionSource
  readonly pass: PartitionPass
  /** The partition's position among the sources, which breaks ties. */
  readonly index: number
  #batch: SelectedBatch | undefined
  #next: NextView | undefined
  /** The partition's next record; undefined if the stream has to be filled. */
  head: RecordView | undefined
  /**
   * The `tail` event, if the log ends inside a batch. It is reported when all partitions have
   * ended.
   */
  tail: ReadEvent | undefined

  constructor(source: PartitionSource, pass: PartitionPass, index: number) {
    this.index = index
    this.source = source
    this.pass = pass
  }

  /**
   * Reads on until {@link head} is the next record, or the partition has ended. Returns early with
   * any event that has to be reported first.
   */
  fill(): ReadEvent | undefined | Promise<ReadEvent | undefined> {
    while (this.head === undefined && this.tail === undefined) {
      const found = this.pass.next()
      if (found instanceof Promise)
        return found.then((late) => late && (this.#begin(late) ?? this.fill()))
      if (found === undefined) break
      const event = this.#begin(found)
      if (event !== undefined) return event
    }
    return undefined
  }

  /** Takes in an event of the partition's pass, and returns it if it has to be reported now. */
  #begin(event: ReadEvent): ReadEvent | undefined {
    // A torn tail would end the whole merge, so it is held back until the other partitions have
    // ended.
    if (event.kind === 'tail') this.tail = event
    else if (event.kind !== 'batch') return event
    else {
      this.#batch = event
      try {
        const { batch, records } = event
        this.#next =
          (batch.count ?? 0) > MAX_TABLE_ROWS ? viewsOfRecords(batch, records()) : viewsOf(event)
        this.advance()
      } catch (error) {
        if (!isBatchDamage(error)) throw error
        // The damaged batch is passed on as it is, and throws when the consumer asks for its
        // records.
        return event
      }
    }
    return undefined
  }

  advance(): void {
    this.head = this.#next?.()
  }

  /**
   * Returns the records of the current batch from the head on, for as long as `isBefore` says that
   * they come before the other partitions' records.
   *
   * @param isWanted called once for each of them; a record for which it returns false is skipped
   */
  take(
    isBefore: (record: RecordView) => boolean,
    isWanted: () => boolean,
  ): SelectedBatch | undefined {
    if (this.#batch === undefined) return undefined
    // The head is a view that is reused for each record of its partition, so it advances only when
    // the caller asks for the next record.
    let isTaken = false
    const next: NextView = () => {
      do {
        if (isTaken) this.advance()
        isTaken = this.head !== undefined && isBefore(this.head)
      } while (isTaken && !isWanted())
      return isTaken ? this.head : undefined
    }
    const { batch, segment, position, isCommitted } = this.#batch
    const records = (): RecordViews => new RecordViews(next)
    return { kind: 'batch', batch, segment, position, isCommitted, source: this.source, records }
  }
}

class MergedPass implements PartitionPass {
  readonly #selection: SourceSelection
  readonly #keyOf: (record: RecordView) => number | bigint
  readonly #added: () => readonly PartitionSource[]
  readonly #streams: PartitionStream[] = []
  /**
   * The streams that have a head, sorted so that the last one is next in the merge. Each stream is
   * in exactly one of `#ordered`, `#unfilled` and `#idle`.
   */
  readonly #ordered: PartitionStream[] = []
  /** The streams that have to be asked for their next record. */
  #unfilled: PartitionStream[] = []
  /** The streams that had no further record when they were last asked. */
  readonly #idle: PartitionStream[] = []
  /** The partitions that have appeared during a followed read, and are not open yet. */
  #unopened: readonly PartitionSource[] = []
  /**
   * The events that filling has found, such as notes and damage, which are delivered before the
   * next records.
   */
  readonly #events: ReadEvent[] = []
  /**
   * With `last`, the number of records to skip at the beginning. Each partition delivers its own
   * last records, which together are more than were asked for.
   */
  #surplus: number

  constructor(
    selection: SourceSelection,
    order: MergeOrder,
    added: () => readonly PartitionSource[],
  ) {
    this.#selection = selection
    this.#keyOf = order === 'time' ? (record) => record.timestamp : (record) => record.offset
    this.#added = added
    this.#surplus = -(selection.last ?? 0)
  }

  async open(sources: readonly PartitionSource[], selection = this.#selection): Promise<this> {
    try {
      for (const source of sources) {
        let own = selection
        if (selection.last !== undefined) {
          const { count, start } = await findLast(source, selection)
          this.#surplus += count
          own = { ...selection, ...start }
        }
        const stream = new PartitionStream(source, await source.open(own), this.#streams.length)
        this.#streams.push(stream)
        this.#unfilled.push(stream)
      }
    } catch (error) {
      this.close()
      throw error
    }
    return this
  }

  get isDone(): boolean {
    return this.#streams.every(({ pass, head }) => pass.isDone && head === undefined)
  }

  next(): ReadEvent | undefined | Promise<ReadEvent | undefined> {
    if (this.#events.length > 0) return this.#events.shift()
    if (this.#unopened.length > 0) return this.#openAdded()
    // Idle partitions are asked again after each batch, because a busy one may never reach its end.
    if (this.#selection.follow === true && this.#unfilled[0]?.head === undefined) {
      this.#unfilled.push(...this.#idle.splice(0))
    }
    // Partitions in files are filled one after the other, so that the order of their notes does not
    // depend on threads. Those of a cluster are filled concurrently.
    const isAtOnce =
      this.#selection.follow === true || this.#unfilled[0]?.source.partitionDir === undefined
    if (this.#unfilled.length > 1 && isAtOnce) {
      const all = Promise.all(this.#unfilled.map(async (stream) => stream.fill()))
      return all.then((events) => this.#afterFill(events))
    }
    const one = this.#unfilled[0]?.fill()
    return one instanceof Promise
      ? one.then((event) => this.#afterFill([event]))
      : this.#afterFill([one])
  }

  /** Opens the partitions that have appeared, from their start, and returns the next event. */
  async #openAdded(): Promise<ReadEvent | undefined> {
    await this.open(this.#unopened, { ...this.#selection, startAt: 'earliest', last: undefined })
    this.#unopened = []
    return this.next()
  }

  /**
   * Sorts the streams that were just filled, and returns the next event.
   * @param events the results of `fill` for the first streams of `#unfilled`
   */
  #afterFill(events: readonly (ReadEvent | undefined)[]): ReadEvent | undefined {
    this.#unfilled = this.#unfilled.filter((stream, index) => {
      if (index >= events.length) return true
      const event = events[index]
      if (event === undefined) this.#place(stream)
      else this.#events.push(event)
      return event !== undefined
    })
    if (this.#events.length > 0) return this.#events.shift()
    // No record can be chosen until every stream is filled. An empty `passed` event makes the
    // consumer ask again.
    if (this.#unfilled.length > 0) return { kind: 'passed', bytes: 0 }
    const first = this.#ordered.pop()
    if (first === undefined) return this.#streams.find(({ tail }) => tail !== undefined)?.tail
    // Taking records moves the stream's head, so the next call has to fill and sort it again.
    this.#unfilled.push(first)
    const second = this.#ordered.at(-1)
    return first.take(
      (record) => this.#isBefore(record, first, second),
      () => this.#surplus-- <= 0,
    )
  }

  /** Puts a filled stream into `#ordered`, or into `#idle` if it has no record. */
  #place(stream: PartitionStream): void {
    const { head } = stream
    if (head === undefined) this.#idle.push(stream)
    else {
      const later = countWhile(this.#ordered.length, (at) =>
        this.#isBefore(head, stream, this.#ordered[at]),
      )
      this.#ordered.splice(later, 0, stream)
    }
  }

  /**
   * Whether a record of the stream `own` precedes the head of `other`. On a tie the earlier
   * partition wins.
   */
  #isBefore(record: RecordView, own: PartitionStream, other: PartitionStream | undefined): boolean {
    if (other?.head === undefined) return true
    const key = this.#keyOf(record)
    const limit = this.#keyOf(other.head)
    return own.index < other.index ? key <= limit : key < limit
  }

  /**
   * A merge has no windows (many batches at once), because their records would not be in the merged
   * order.
   */
  nextWindow(): undefined {
    return undefined
  }

  refresh(): void {
    this.#unopened = [...this.#unopened, ...this.#added()]
    for (const stream of this.#streams) {
      stream.tail = undefined
      stream.pass.refresh()
    }
  }

  close(): void {
    for (const { pass } of this.#streams) pass.close()
  }
}
