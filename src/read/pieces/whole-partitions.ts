/**
 * Lets worker threads process whole partitions ahead of the command, for jobs that cannot be
 * divided, such as the first pass of `--latest-per-key`. Each partition is a single piece, and an
 * order asks a worker to process it. A pass is the command's own ordered walk over a partition, and
 * a cut is the event at which it can skip a piece (read/pieces/pieces.ts).
 */
import { closeAfter } from '../../base/close-after.ts'
import type { ReadEvent, PartitionPass, SourceSelection } from '../partition/listing-pass.ts'
import { partitionDirSource, type PartitionSource } from '../partition-source.ts'
import type { PieceCut } from './piece-cut.ts'
import type { PieceResult } from './job.ts'
import { finishedPieceOf, type PieceOrder, type PiecePool } from './pool.ts'

/**
 * Orders the next partitions from the workers, and hands out their results. A worker reads a
 * partition as it is before its turn, but the answer must describe it as it is at its turn. A
 * result therefore counts only if a pass that is opened then finds no other records. Close it.
 */
export class WholePartitions {
  readonly #sources: readonly PartitionSource[]
  readonly #pool: PiecePool
  readonly #order: (
    source: PartitionSource,
    selection: SourceSelection,
    cut: PieceCut,
  ) => PieceOrder
  /** The open orders, by the index of their source. */
  readonly #orders = new Map<number, PieceOrder>()
  #orderedCount = 0
  #isClosed = false

  constructor(
    sources: readonly PartitionSource[],
    pool: PiecePool,
    order: (source: PartitionSource, selection: SourceSelection, cut: PieceCut) => PieceOrder,
  ) {
    this.#sources = sources
    this.#pool = pool
    this.#order = order
  }

  /**
   * Returns a pass that delivers a worker's result for the source at `index`; undefined if the
   * source has to be opened as usual. All calls must have the same selection.
   */
  async open(index: number, selection: SourceSelection): Promise<PartitionPass | undefined> {
    this.#orderedCount = Math.max(this.#orderedCount, index)
    while (this.#orderedCount < Math.min(index + this.#pool.capacity, this.#sources.length))
      await this.#orderAhead(this.#orderedCount++, selection)
    const [source, order] = [this.#sources[index], this.#orders.get(index)]
    this.#orders.delete(index)
    const result = order && (await this.#pool.resultOf(order, [...this.#orders.values()]))
    if (!source || !order || !result || this.#isClosed) return undefined
    return closeAfter(await source.open({ ...selection, hasCuts: true }), async (pass) => {
      const events = await eventsWith(pass, order, result)
      return events && replayed(events, pass.isDone)
    })
  }

  close(): void {
    this.#isClosed = true
  }

  /**
   * Orders a partition from the workers. It opens a pass briefly, because only a pass knows the
   * offsets at which it begins and ends. That pass gets a source of its own, because the passes of
   * one source all keep its first listing of the directory.
   */
  async #orderAhead(index: number, selection: SourceSelection): Promise<void> {
    const source = this.#sources[index]
    if (source?.partitionDir === undefined || this.#isClosed) return
    let pass: PartitionPass | undefined
    try {
      pass = await partitionDirSource(source.partitionDir).open({ ...selection, hasCuts: true })
      const cut = await nextAfterNotes(pass, [])
      if (cut?.kind === 'cut') this.#orders.set(index, this.#order(source, selection, cut))
    } catch {
      // The error occurs again, and is reported, when the source is opened in its turn.
    } finally {
      pass?.close()
    }
  }
}

/**
 * Returns all events of a pass, with a worker's result in place of its records; undefined if the
 * pass has other records than the worker has read.
 */
async function eventsWith(
  pass: PartitionPass,
  order: PieceOrder,
  result: PieceResult,
): Promise<ReadEvent[] | undefined> {
  const events: ReadEvent[] = []
  const cut = await nextAfterNotes(pass, events)
  const [range] = result.ranges
  if (cut?.kind !== 'cut' || range === undefined || !cut.skip(range)) return undefined
  events.push(finishedPieceOf(order, result))
  return (await nextAfterNotes(pass, events)) === undefined ? events : undefined
}

/**
 * Returns the next event of a pass that brings records, damage or a cut. The events before it are
 * added to `notes`.
 */
async function nextAfterNotes(
  pass: PartitionPass,
  notes: ReadEvent[],
): Promise<ReadEvent | undefined> {
  for (;;) {
    const event = await pass.next()
    if (event === undefined || !['note', 'omission', 'passed'].includes(event.kind)) return event
    notes.push(event)
  }
}

function replayed(events: ReadEvent[], isDone: boolean): PartitionPass {
  const nothing = (): undefined => undefined
  return {
    isDone,
    next: () => events.shift(),
    nextWindow: nothing,
    refresh: nothing,
    close: nothing,
  }
}
