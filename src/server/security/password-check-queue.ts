import { LANES } from '../scheduling/lanes.ts'

/** Runs checks of passwords one at a time. Addresses take turns, so a crowd delays another address by one check. */
export class PasswordCheckQueue {
  /** Without empty lists. The first check of the first address is running. */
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
      starts.shift()
      this.#byAddress.delete(address)
      if (starts.length > 0) this.#byAddress.set(address, starts)
      const [[next] = []] = this.#byAddress.values()
      if (next !== undefined) LANES.logins.run(next)
    }
  }
}
