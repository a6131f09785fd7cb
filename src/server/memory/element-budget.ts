import type { Lane } from '../../concurrency/scheduler.ts'

const MAX_ELEMENTS = 200_000

/** The decoded elements of an api's wide requests that are not answered yet. */
export class ElementBudget {
  /** Each lets a lane begin requests again. */
  readonly #stops = new Set<() => void>()
  #elements = 0

  get isExceeded(): boolean {
    return this.#elements > MAX_ELEMENTS
  }

  /** Counts a request until its reply is there. One that passes the limit stops its lane until then, or until there is room. */
  hold<Reply>(reply: Promise<Reply>, elements: number, lane: Lane): Promise<Reply> {
    this.#elements += elements
    const own = this.isExceeded ? lane.pause() : undefined
    if (own !== undefined) this.#stops.add(own)
    return reply.finally(() => {
      this.#elements -= elements
      for (const goOn of this.#stops) {
        if (this.isExceeded && goOn !== own) continue
        this.#stops.delete(goOn)
        goOn()
      }
    })
  }
}
