/** Waiting that somebody else can end. */
export class Bell {
  readonly #waiting = new Set<() => void>()

  /** Ends every {@link wait}. */
  ring(): void {
    for (const end of [...this.#waiting]) end()
  }

  /** Resolves after some time, or when the bell rings. */
  wait(ms: number): Promise<void> {
    return new Promise((done) => {
      const end = (): void => {
        clearTimeout(timer)
        this.#waiting.delete(end)
        done()
      }
      const timer = setTimeout(end, ms)
      this.#waiting.add(end)
    })
  }
}
