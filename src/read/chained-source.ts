/**
 * A source opens passes, and a pass is one ordered walk that delivers batches and reports as events
 * (read/partition/listing-pass.ts).
 */
import type { ReadEvent, PartitionPass } from './partition/listing-pass.ts'
import { derivedSource, type PartitionSource, type SourceSelection } from './partition-source.ts'
import { lostRecordsEvent } from '../sources/omission.ts'

/**
 * Combines the sources of several files of one log into one source, whose pass reads them one after
 * the other. `--latest-per-key` needs that for segment files that the user has named one by one.
 * The result cannot be followed.
 */
export function chainedSource(
  parts: readonly [PartitionSource, ...PartitionSource[]],
): PartitionSource {
  return derivedSource(parts[0], {
    open: async (selection) => new ChainedPass(await parts[0].open(selection), parts, selection),
  })
}

class ChainedPass implements PartitionPass {
  readonly #parts: readonly PartitionSource[]
  readonly #selection: SourceSelection
  #pass: PartitionPass
  #index = 0

  constructor(first: PartitionPass, parts: readonly PartitionSource[], selection: SourceSelection) {
    this.#pass = first
    this.#parts = parts
    this.#selection = selection
  }

  get isDone(): boolean {
    return this.#index === this.#parts.length - 1 && this.#pass.isDone
  }

  next(): ReturnType<PartitionPass['next']> {
    const event = this.#pass.next()
    return event instanceof Promise ? event.then((it) => this.#orNext(it)) : this.#orNext(event)
  }

  nextWindow(): ReturnType<PartitionPass['nextWindow']> {
    return this.#pass.nextWindow()
  }

  refresh(): void {
    // A chained source is never followed, so there is nothing to refresh.
  }

  close(): void {
    this.#pass.close()
  }

  /**
   * Returns an event of the current file, or moves on to the next file if the event ends the
   * current one.
   */
  #orNext(event: ReadEvent | undefined): ReturnType<PartitionPass['next']> {
    const next = this.#parts[this.#index + 1]
    if (next === undefined || (event !== undefined && event.kind !== 'tail')) return event
    // A `tail` event, for a file that ends inside a batch, would end the whole pass. Before another
    // file it is damage instead, which is an error unless the reader skips damage (`corrects`).
    if (event !== undefined && this.#selection.corrects !== true)
      return { kind: 'damage', error: event.error }
    // A `passed` event of no bytes only makes the consumer ask again. A skipped torn tail is
    // reported as lost records.
    return this.#enter(next).then((): ReadEvent =>
      event === undefined ? { kind: 'passed', bytes: 0 } : lostRecordsEvent(event.error),
    )
  }

  async #enter(part: PartitionSource): Promise<void> {
    this.#pass.close()
    this.#index++
    this.#pass = await part.open(this.#selection)
  }
}
