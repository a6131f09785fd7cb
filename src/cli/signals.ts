/** `timeout` sends its signal twice: to the process and, at once, to its group. */
const SAME_SIGNAL_MS = 5

export const STOP_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const

/** Resolves at the first of {@link STOP_SIGNALS}. The next one is not caught and ends the process. */
export function stopSignal(): Promise<void> {
  return new Promise((done) => {
    let isCaught = false
    const onSignal = (): void => {
      if (isCaught) return
      isCaught = true
      setTimeout(() => {
        for (const signal of STOP_SIGNALS) process.off(signal, onSignal)
        done()
      }, SAME_SIGNAL_MS)
    }
    for (const signal of STOP_SIGNALS) process.on(signal, onSignal)
  })
}

/** Tools that rotate logs send SIGUSR1, at which Node would open its debugger to all users of the machine. */
export function keepDebuggerClosed(): void {
  if (process.listenerCount('SIGUSR1') === 0) process.on('SIGUSR1', () => undefined)
}
