import { GroupRefusal } from './refusal.ts'

/** A task in the queue. */
interface Task {
  /** The total length of the task's regular expressions. */
  readonly chars: number
  /** Whether the task counts against the queue's capacity, and so may be refused. */
  readonly isCounted: boolean
  readonly run: () => Promise<void>
  readonly refuse: (refusal: GroupRefusal) => void
}

/**
 * A queue that runs tasks on consumers' regular expressions one at a time. Long expressions cost
 * the most, while real ones are short. The queue therefore alternates between the oldest and the
 * shortest task, and refuses the longest if it is over its capacity.
 */
export class PatternQueue {
  readonly #capacity: number
  /** The tasks that have not started, in the order of arrival. */
  readonly #waiting = new Set<Task>()
  /** The tasks that count against the capacity, including the running one. */
  readonly #counted = new Set<Task>()
  #isRunning = false

  constructor(capacity: number) {
    this.#capacity = capacity
  }

  /**
   * Queues `work`, and resolves with its result.
   * @throws GroupRefusal if the queue is over its capacity and this is its longest waiting task,
   * whether on arrival or later
   */
  run<Result>(
    size: Pick<Task, 'chars' | 'isCounted'>,
    work: () => Promise<Result>,
  ): Promise<Result> {
    return new Promise((resolve, refuse) => {
      const run = (): Promise<void> => Promise.resolve().then(work).then(resolve, refuse)
      const own = { ...size, run, refuse }
      this.#waiting.add(own)
      if (own.isCounted && this.#counted.add(own).size > this.#capacity) this.#refuseLongest(own)
      if (!this.#isRunning) void this.#runAll()
    })
  }

  #refuseLongest(newest: Task): void {
    let longest = newest
    for (const each of this.#counted) {
      if (each.chars > longest.chars && this.#waiting.has(each)) longest = each
    }
    this.#waiting.delete(longest)
    this.#counted.delete(longest)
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
      this.#counted.delete(next)
    }
    this.#isRunning = false
  }
}
