import type { ReadEvent, SourcePass, SourceSelection } from '../record-pass.ts'
import type { RecordSource } from '../record-source.ts'
import type { Cut } from './cut.ts'
import { NOTHING_PASSED } from './pieced-pass.ts'
import { madePiece, type Order, type PiecePool } from './pool.ts'

/** A pass that has come to its first cut. */
interface Begun {
  readonly pass: SourcePass
  /** Its events so far, which wait for its turn. */
  readonly events: (ReadEvent | undefined)[]
  readonly order: Order | undefined
}

/**
 * Makes each partition one piece. The passes are opened ahead of their turn, because only a pass knows the offsets at which it begins
 * and ends. Close it.
 */
export class WholePartitions {
  readonly #sources: readonly RecordSource[]
  readonly #pool: PiecePool
  readonly #order: (source: RecordSource, selection: SourceSelection, cut: Cut) => Order
  /** By the index of the source. */
  readonly #begun = new Map<number, Begun>()
  #begunCount = 0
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
    this.#begunCount = Math.max(this.#begunCount, index)
    while (this.#begunCount < Math.min(index + this.#pool.capacity, this.#sources.length))
      await this.#begin(this.#begunCount++, selection)
    const begun = this.#begun.get(index)
    this.#begun.delete(index)
    if (begun === undefined) return undefined
    const { pass, events, order } = begun
    return {
      get isDone() {
        return pass.isDone
      },
      next: () => {
        if (events.length === 0) return pass.next()
        const event = events.shift()
        return event?.kind === 'cut' && order ? this.#take(event, order) : event
      },
      nextWindow: () => pass.nextWindow(),
      refresh: () => pass.refresh(),
      close: () => pass.close(),
    }
  }

  close(): void {
    this.#isClosed = true
  }

  async #begin(index: number, selection: SourceSelection): Promise<void> {
    const source = this.#sources[index]
    if (source === undefined || this.#isClosed) return
    let pass: SourcePass | undefined
    try {
      pass = await source.open({ ...selection, hasCuts: true })
      const events = [await pass.next()]
      while (['note', 'lost'].includes(events.at(-1)?.kind ?? '')) events.push(await pass.next())
      const cut = events.at(-1)
      const order = cut?.kind === 'cut' ? this.#order(source, selection, cut) : undefined
      this.#begun.set(index, { pass, events, order })
    } catch {
      // The error comes again when the source is opened in its turn.
    } finally {
      // A pass opens its files again when it continues.
      pass?.close()
    }
  }

  async #take(cut: Cut, order: Order): Promise<ReadEvent> {
    const later = [...this.#begun.values()].flatMap((it) => it.order ?? [])
    const result = await this.#pool.resultOf(order, later)
    if (this.#isClosed) return NOTHING_PASSED
    return result?.ranges[0] && cut.pass(result.ranges[0])
      ? madePiece(order, result)
      : NOTHING_PASSED
  }
}
