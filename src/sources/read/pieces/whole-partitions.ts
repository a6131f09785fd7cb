import { closeAfter } from '../../../base/close-after.ts'
import type { ReadEvent, SourcePass, SourceSelection } from '../record-pass.ts'
import { folderSource, type RecordSource } from '../record-source.ts'
import type { Cut } from './cut.ts'
import type { PieceResult } from './job.ts'
import { madePiece, type Order, type PiecePool } from './pool.ts'

/**
 * Makes each partition one piece. A worker reads it as it is ahead of its turn, but the answer has
 * to be that of its turn. So the result counts only if a pass that is opened then has no other
 * records. Close it.
 */
export class WholePartitions {
  readonly #sources: readonly RecordSource[]
  readonly #pool: PiecePool
  readonly #order: (source: RecordSource, selection: SourceSelection, cut: Cut) => Order
  /** By the index of the source. */
  readonly #orders = new Map<number, Order>()
  #orderedCount = 0
  #isClosed = false

  constructor(
    sources: readonly RecordSource[],
    pool: PiecePool,
    order: (source: RecordSource, selection: SourceSelection, cut: Cut) => Order,
  ) {
    this.#sources = sources
    this.#pool = pool
    this.#order = order
  }

  /** Undefined if the source has to be opened as usual. All calls must have the same selection. */
  async open(index: number, selection: SourceSelection): Promise<SourcePass | undefined> {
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
   * Only a pass knows the offsets at which it begins and ends. This one has a source of its own,
   * because the passes of a source keep its first listing.
   */
  async #orderAhead(index: number, selection: SourceSelection): Promise<void> {
    const source = this.#sources[index]
    if (source?.folder === undefined || this.#isClosed) return
    let pass: SourcePass | undefined
    try {
      pass = await folderSource(source.folder).open({ ...selection, hasCuts: true })
      const cut = await nextAfterNotes(pass, [])
      if (cut?.kind === 'cut') this.#orders.set(index, this.#order(source, selection, cut))
    } catch {
      // The error comes again when the source is opened in its turn.
    } finally {
      pass?.close()
    }
  }
}

/** All events of a pass, with a worker's result in place of its records; undefined if they differ. */
async function eventsWith(
  pass: SourcePass,
  order: Order,
  result: PieceResult,
): Promise<ReadEvent[] | undefined> {
  const events: ReadEvent[] = []
  const cut = await nextAfterNotes(pass, events)
  const [range] = result.ranges
  if (cut?.kind !== 'cut' || range === undefined || !cut.skip(range)) return undefined
  events.push(madePiece(order, result))
  return (await nextAfterNotes(pass, events)) === undefined ? events : undefined
}

/** Adds the events that bring neither records nor damage to a list, and returns the next one. */
async function nextAfterNotes(
  pass: SourcePass,
  notes: ReadEvent[],
): Promise<ReadEvent | undefined> {
  for (;;) {
    const event = await pass.next()
    if (event === undefined || !['note', 'omission', 'passed'].includes(event.kind)) return event
    notes.push(event)
  }
}

function replayed(events: ReadEvent[], isDone: boolean): SourcePass {
  const nothing = (): undefined => undefined
  return {
    isDone,
    next: () => events.shift(),
    nextWindow: nothing,
    refresh: nothing,
    close: nothing,
  }
}
