import { countWhile } from '../../base/collections/count-while.ts'
import { isDamage } from './damage.ts'
import { findLast } from './last-matches.ts'
import type { ReadEvent, SelectedBatch, SourcePass } from './record-pass.ts'
import type { RecordSource, SourceSelection } from './record-source.ts'
import { type NextView, type RecordView, RecordViews, viewsOfRecords } from './record-view.ts'
import { viewsOf } from './selected-records.ts'

/** Each partition keeps its table, so larger batches are decoded record by record. */
const MAX_TABLE_ROWS = 1024
/** The partitions share so many bytes for reading ahead. */
const READ_AHEAD_BYTES = 16 * 1024 * 1024

/** What the records of several partitions are ordered by; equal ones by partition. */
export type MergeOrder = 'time' | 'offset'

/**
 * Several partitions as one source. Records of one partition stay in their order, so that a merge by time is only as ordered as
 * the times of each partition are. Memory: a batch for each partition.
 *
 * @param added returns the partitions that have appeared since it was last called; a pass that follows reads them from their start
 */
export function mergedSource(
  sources: readonly RecordSource[],
  order: MergeOrder,
  added: () => readonly RecordSource[] = () => [],
): RecordSource {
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

/** One partition of a merge, with the next of its records. */
class Stream {
  readonly source: RecordSource
  readonly pass: SourcePass
  /** Its place among the partitions. */
  readonly index: number
  #batch: SelectedBatch | undefined
  #next: NextView | undefined
  head: RecordView | undefined
  /** The log ends inside a batch: reported when all partitions have ended. */
  tail: ReadEvent | undefined

  constructor(source: RecordSource, pass: SourcePass, index: number) {
    this.index = index
    this.source = source
    this.pass = pass
  }

  /** Has the next record in {@link head}, if there is one. Returns what must be reported before. */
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

  /** Returns the event if it has to be reported now. */
  #begin(event: ReadEvent): ReadEvent | undefined {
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
        if (!isDamage(error)) throw error
        // Reported where the records are asked for.
        return event
      }
    }
    return undefined
  }

  advance(): void {
    this.head = this.#next?.()
  }

  /**
   * The records from the head on, as long as they come before another partition's.
   *
   * @param isWanted asked once for each of them
   */
  take(
    isBefore: (record: RecordView) => boolean,
    isWanted: () => boolean,
  ): SelectedBatch | undefined {
    if (this.#batch === undefined) return undefined
    // The head is the one view of its partition, so it moves on only when the caller has finished with it.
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

class MergedPass implements SourcePass {
  readonly #selection: SourceSelection
  readonly #keyOf: (record: RecordView) => number | bigint
  readonly #added: () => readonly RecordSource[]
  readonly #streams: Stream[] = []
  /** Each stream is in one of three lists. These have a head, and the last one comes first. */
  readonly #ordered: Stream[] = []
  /** These have to be asked for their next record. */
  #unfilled: Stream[] = []
  /** These had none. */
  readonly #idle: Stream[] = []
  #unopened: readonly RecordSource[] = []
  readonly #events: ReadEvent[] = []
  /** Records at the beginning that are not among the last ones of all partitions together. */
  #surplus: number

  constructor(selection: SourceSelection, order: MergeOrder, added: () => readonly RecordSource[]) {
    this.#selection = selection
    this.#keyOf = order === 'time' ? (record) => record.timestamp : (record) => record.offset
    this.#added = added
    this.#surplus = -(selection.last ?? 0)
  }

  async open(sources: readonly RecordSource[], selection = this.#selection): Promise<this> {
    try {
      for (const source of sources) {
        let own = selection
        if (selection.last !== undefined) {
          const { count, start } = await findLast(source, selection)
          this.#surplus += count
          own = { ...selection, ...start }
        }
        const stream = new Stream(source, await source.open(own), this.#streams.length)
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
    // Files are read one after the other, so that the order of their notes does not depend on threads.
    const isAtOnce =
      this.#selection.follow === true || this.#unfilled[0]?.source.folder === undefined
    if (this.#unfilled.length > 1 && isAtOnce) {
      const all = Promise.all(this.#unfilled.map(async (stream) => stream.fill()))
      return all.then((events) => this.#afterFill(events))
    }
    const one = this.#unfilled[0]?.fill()
    return one instanceof Promise
      ? one.then((event) => this.#afterFill([event]))
      : this.#afterFill([one])
  }

  async #openAdded(): Promise<ReadEvent | undefined> {
    await this.open(this.#unopened, { ...this.#selection, startAt: 'earliest', last: undefined })
    this.#unopened = []
    return this.next()
  }

  /** @param events what the first unfilled streams have to report */
  #afterFill(events: readonly (ReadEvent | undefined)[]): ReadEvent | undefined {
    this.#unfilled = this.#unfilled.filter((stream, index) => {
      if (index >= events.length) return true
      const event = events[index]
      if (event === undefined) this.#place(stream)
      else this.#events.push(event)
      return event !== undefined
    })
    if (this.#events.length > 0) return this.#events.shift()
    if (this.#unfilled.length > 0) return { kind: 'passed', bytes: 0 }
    const first = this.#ordered.pop()
    if (first === undefined) return this.#streams.find(({ tail }) => tail !== undefined)?.tail
    this.#unfilled.push(first)
    const second = this.#ordered.at(-1)
    return first.take(
      (record) => this.#isBefore(record, first, second),
      () => this.#surplus-- <= 0,
    )
  }

  #place(stream: Stream): void {
    const { head } = stream
    if (head === undefined) this.#idle.push(stream)
    else {
      const later = countWhile(this.#ordered.length, (at) =>
        this.#isBefore(head, stream, this.#ordered[at]),
      )
      this.#ordered.splice(later, 0, stream)
    }
  }

  #isBefore(record: RecordView, own: Stream, other: Stream | undefined): boolean {
    if (other?.head === undefined) return true
    const key = this.#keyOf(record)
    const limit = this.#keyOf(other.head)
    return own.index < other.index ? key <= limit : key < limit
  }

  /** The records of a window would not be in the merged order. */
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
