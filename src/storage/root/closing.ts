import type { DescriptorPool } from '../files/descriptor-pool.ts'
import type { Log } from '../log/log.ts'

/** Closes logs one after the other. One that fails is left as a crash would leave it. */
export class Closing {
  readonly failures: unknown[] = []
  readonly #logs: Iterator<{ readonly log: Log }, undefined>
  readonly #readOnly: boolean
  readonly #files: DescriptorPool

  /** @param files those of the logs */
  constructor(
    logs: ReadonlyMap<string, { readonly log: Log }>,
    readOnly: boolean,
    files: DescriptorPool,
  ) {
    this.#files = files
    this.#logs = logs.values()
    this.#readOnly = readOnly
  }

  /** @returns false if none is left: then all is on the disk that was written */
  next(): boolean {
    const { value } = this.#logs.next()
    if (value === undefined) {
      this.#attempt(() => this.#files.syncDisk())
      return false
    }
    const { log } = value
    const close = (): void => log.close({ flush: !this.#readOnly })
    const isClosed = this.#attempt(() => this.#files.syncLater(close))
    if (!isClosed) this.#attempt(() => log.abandon())
    return true
  }

  #attempt(work: () => void): boolean {
    try {
      work()
      return true
    } catch (error) {
      this.failures.push(error)
      return false
    }
  }
}
