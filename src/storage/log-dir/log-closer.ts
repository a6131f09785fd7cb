import type { DescriptorPool } from '../files/descriptor-pool.ts'
import type { Log } from '../log/log.ts'

/**
 * Closes the logs of a `LogManager` one at a time, so that a broker can do other work in between. A
 * log that fails to close is left as a crash would leave it, and its error is added to `failures`.
 */
export class LogCloser {
  readonly failures: unknown[] = []
  readonly #logs: Iterator<{ readonly log: Log }, undefined>
  readonly #readOnly: boolean
  readonly #files: DescriptorPool

  /**
   * @param files the file system of the logs, which replaces their many syncs by one sync of the
   * disk
   */
  constructor(
    logs: ReadonlyMap<string, { readonly log: Log }>,
    readOnly: boolean,
    files: DescriptorPool,
  ) {
    this.#files = files
    this.#logs = logs.values()
    this.#readOnly = readOnly
  }

  /** Closes the next log. Returns false if none was left, after syncing all that was written. */
  next(): boolean {
    const { value } = this.#logs.next()
    if (value === undefined) {
      this.#attempt(() => this.#files.syncDisk())
      return false
    }
    const { log } = value
    const close = (): void => log.close({ flush: !this.#readOnly })
    const isClosed = this.#attempt(() => this.#files.withDeferredSyncs(close))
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
