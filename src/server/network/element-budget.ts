import { Lane, TURNS } from './turns.ts'

const MOST_ELEMENTS = 200_000

/**
 * The decoded elements of an api's wide requests that are not answered yet. One that passes the limit closes a gate beside the lane
 * that it came by. Wide requests of that lane wait there undecoded, and the others are not concerned.
 */
export class ElementBudget {
  readonly #gates = new Map<Lane, Lane>()
  /** Each opens a gate again. */
  readonly #stops = new Set<() => void>()
  #elements = 0

  get isExceeded(): boolean {
    return this.#elements > MOST_ELEMENTS
  }

  /** Resolves when a wide request may be decoded; undefined if it may now. */
  admit(lane: Lane): Promise<void> | undefined {
    const gate = this.#gates.get(lane)
    if (gate?.isHeld !== true) return undefined
    return new Promise((pass) => {
      // One at a time returns to the lane, which other budgets may have stopped by then.
      gate.enter(() => {
        const goOn = gate.stop()
        lane.enter(() => {
          goOn()
          pass()
        })
      })
    })
  }

  /** Counts a request until its reply is there. */
  hold<Reply>(reply: Promise<Reply>, elements: number, lane: Lane): Promise<Reply> {
    this.#elements += elements
    const own = this.isExceeded ? [this.#stop(lane)] : []
    return reply.finally(() => {
      this.#elements -= elements
      for (const goOn of this.isExceeded ? own : this.#stops) if (this.#stops.delete(goOn)) goOn()
    })
  }

  #stop(lane: Lane): () => void {
    const gate = this.#gates.get(lane) ?? new Lane(TURNS)
    this.#gates.set(lane, gate)
    const goOn = gate.stop()
    this.#stops.add(goOn)
    return goOn
  }
}
