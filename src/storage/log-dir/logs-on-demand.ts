import type { IdentifiedPartition, ManagedLog } from './managed-log.ts'

/**
 * The map behind `LogManager.logs`, by `topic-partition`. It has the open logs, and those that wait
 * for their first use (storage/log-dir/waiting-logs.ts). Getting a waiting log opens it, and iterating
 * over the values opens all. `has`, `size` and `keys` open none.
 */
export class LogsOnDemand implements ReadonlyMap<string, ManagedLog> {
  readonly #opened: ReadonlyMap<string, ManagedLog>
  readonly #waiting: ReadonlyMap<string, IdentifiedPartition>
  readonly #open: (name: string) => void

  /** @param open moves a log from `waiting` to `opened`, or to neither if it cannot be opened */
  constructor(
    opened: ReadonlyMap<string, ManagedLog>,
    waiting: ReadonlyMap<string, IdentifiedPartition>,
    open: (name: string) => void,
  ) {
    this.#opened = opened
    this.#waiting = waiting
    this.#open = open
  }

  get(name: string): ManagedLog | undefined {
    if (this.#waiting.has(name)) this.#open(name)
    return this.#opened.get(name)
  }

  has(name: string): boolean {
    return this.#opened.has(name) || this.#waiting.has(name)
  }

  get size(): number {
    return this.#opened.size + this.#waiting.size
  }

  *keys(): Generator<string, undefined, unknown> {
    yield* this.#opened.keys()
    yield* this.#waiting.keys()
    return undefined
  }

  #all(): ReadonlyMap<string, ManagedLog> {
    for (const name of [...this.#waiting.keys()]) this.#open(name)
    return this.#opened
  }

  entries(): MapIterator<[string, ManagedLog]> {
    return this.#all().entries()
  }

  values(): MapIterator<ManagedLog> {
    return this.#all().values()
  }

  [Symbol.iterator](): MapIterator<[string, ManagedLog]> {
    return this.entries()
  }

  forEach(
    work: (value: ManagedLog, name: string, map: ReadonlyMap<string, ManagedLog>) => void,
  ): void {
    this.#all().forEach(work)
  }
}
