import { LANES } from '../scheduling/lanes.ts'

/**
 * Runs password checks one at a time. Client addresses take turns, so many logins from one address
 * delay another address by only one check.
 */
export class PasswordCheckQueue {
  /**
   * The functions that start each address's queued checks. No list is empty, and the first check of
   * the first address is the running one.
   */
  readonly #byAddress = new Map<string, (() => void)[]>()

  async run<T>(address: string, check: () => Promise<T>): Promise<T> {
    const isIdle = this.#byAddress.size === 0
    const starts = this.#byAddress.get(address) ?? []
    this.#byAddress.set(address, starts)
    await new Promise<void>((start) => {
      starts.push(start)
      if (isIdle) start()
    })
    try {
      return await check()
    } finally {
      // Remove the finished check, move its address to the end of the map, and start the first
      // check of the address that is now first.
      starts.shift()
      this.#byAddress.delete(address)
      if (starts.length > 0) this.#byAddress.set(address, starts)
      const [[next] = []] = this.#byAddress.values()
      if (next !== undefined) LANES.logins.run(next)
    }
  }
}
