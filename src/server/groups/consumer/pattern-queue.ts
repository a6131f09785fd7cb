import { GroupRefusal } from './refusal.ts'

interface Waiting {
  readonly chars: number
  readonly needsPlace: boolean
  readonly run: () => Promise<void>
  readonly refuse: (refusal: GroupRefusal) => void
}

/**
 * Work on regular expressions, one after the other. Long expressions cost most, and people write short ones: so the shortest and the
 * oldest take turns, and the longest loses its place if there are too many.
 */
export class PatternQueue {
  readonly #places: number
  /** In the order of arrival. */
  readonly #waiting = new Set<Waiting>()
  /** Those that have a place, the running one among them. */
  readonly #placed = new Set<Waiting>()
  #isRunning = false

  constructor(places: number) {
    this.#places = places
  }

  /**
   * @param size.chars of the expressions
   * @throws GroupRefusal if it gets no place, or loses it
   */
  run<Result>(
    size: Pick<Waiting, 'chars' | 'needsPlace'>,
    work: () => Promise<Result>,
  ): Promise<Result> {
    return new Promise((resolve, refuse) => {
      const run = (): Promise<void> => Promise.resolve().then(work).then(resolve, refuse)
      const own = { ...size, run, refuse }
      this.#waiting.add(own)
      if (own.needsPlace && this.#placed.add(own).size > this.#places) this.#refuseLongest(own)
      if (!this.#isRunning) void this.#runAll()
    })
  }

  #refuseLongest(newest: Waiting): void {
    let longest = newest
    for (const each of this.#placed) {
      if (each.chars > longest.chars && this.#waiting.has(each)) longest = each
    }
    this.#waiting.delete(longest)
    this.#placed.delete(longest)
    const reason = 'Too many regular expressions are being checked.'
    longest.refuse(new GroupRefusal('COORDINATOR_LOAD_IN_PROGRESS', reason))
  }

  async #runAll(): Promise<void> {
    this.#isRunning = true
    for (let isByAge = true; ; isByAge = !isByAge) {
      let [next] = this.#waiting
      if (next === undefined) break
      for (const each of isByAge ? [] : this.#waiting) if (each.chars < next.chars) next = each
      this.#waiting.delete(next)
      await next.run()
      this.#placed.delete(next)
    }
    this.#isRunning = false
  }
}
