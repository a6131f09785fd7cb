/**
 * Handles SIGINT, SIGTERM and SIGHUP for commands. A command that writes defers them with an
 * `Interruption`, so that it can stop at a point where its files are consistent.
 */
import { once } from 'node:events'
import { constants } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { pendingSignals } from '../base/concurrency/yield-every.ts'
import { KafkatsError } from '../base/errors.ts'

/**
 * Signals within this time of the first count as the same one. `timeout` sends its signal twice, to
 * the process and at once to its process group.
 */
const SAME_SIGNAL_MS = 5
/** The time that `abandonedSoonAfter` gives work to end after a signal. */
const LAST_OUTPUT_MS = 2000

export const STOP_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const

type StopSignal = (typeof STOP_SIGNALS)[number]

/** The abort reason of a command's work that a signal has interrupted. */
export class InterruptedError extends KafkatsError {
  /** The status that a shell reports for the signal: 128 plus its number. */
  readonly exitStatus: number

  constructor(signal: StopSignal) {
    super('KAFKATS_INTERRUPTED', `the command was interrupted by ${signal}`)
    this.exitStatus = statusOf(signal)
  }
}

function statusOf(signal: StopSignal): number {
  return 128 + constants.signals[signal]
}

function signalOf(status: unknown): StopSignal | undefined {
  return STOP_SIGNALS.find((name) => statusOf(name) === status)
}

/**
 * Defers stop signals while ending the process would leave files half written. Between
 * {@link deferSignals} and {@link release}, the first signal only aborts {@link signal}, and a
 * second one ends the process. Signal handlers run in the event loop, so synchronous work notices
 * neither until it has returned.
 */
export class Interruption {
  readonly #stop = new AbortController()
  readonly #names: readonly StopSignal[]
  #isDeferring = false

  constructor(names: readonly StopSignal[] = STOP_SIGNALS) {
    this.#names = names
  }

  /** Is aborted by the first deferred signal, with an {@link InterruptedError} as its reason. */
  get signal(): AbortSignal {
    return this.#stop.signal
  }

  /** Starts to defer signals, unless it already does, and returns {@link signal}. */
  deferSignals(): AbortSignal {
    if (!this.#isDeferring) for (const name of this.#names) process.on(name, this.#onSignal)
    this.#isDeferring = true
    return this.signal
  }

  /**
   * Lets signals end the process again. A signal that arrived during synchronous work is handled
   * first, and so still aborts {@link signal}.
   */
  async release(): Promise<void> {
    if (!this.#isDeferring) return
    await pendingSignals()
    this.#stopListening()
  }

  readonly #onSignal = (name: StopSignal = 'SIGINT'): void => {
    this.#stop.abort(new InterruptedError(name))
    // Once the listeners are gone, a second signal ends the process in the default way.
    setTimeout(() => this.#stopListening(), SAME_SIGNAL_MS)
  }

  #stopListening(): void {
    for (const name of this.#names) process.off(name, this.#onSignal)
    this.#isDeferring = false
  }
}

/**
 * Runs `work` with an AbortSignal that SIGINT or SIGTERM aborts. It is for a command that chooses
 * its own exit status after those signals.
 */
export async function withSignal<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const interruption = new Interruption(['SIGINT', 'SIGTERM'])
  try {
    return await work(interruption.deferSignals())
  } finally {
    await interruption.release()
  }
}

/**
 * Like {@link withSignal}, for work that only prints. If the work does not end soon after the
 * signal, because the reader of its output is stalled, the signal ends the process after all.
 */
export function withFinalSignal<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> {
  return withSignal((signal) =>
    abandonedSoonAfter(signal, work(signal), () =>
      process.kill(process.pid, signalOf((signal.reason as InterruptedError).exitStatus)),
    ),
  )
}

/**
 * Waits for `work`, but only for {@link LAST_OUTPUT_MS} after the signal of an {@link Interruption}
 * has been aborted. If the work has not ended by then, this calls `onAbandoned` and rejects with
 * the signal's reason.
 */
export function abandonedSoonAfter<T>(
  signal: AbortSignal,
  work: Promise<T>,
  onAbandoned: () => void,
): Promise<T> {
  let timer: NodeJS.Timeout | undefined
  let onAbort = (): void => undefined
  const abandoned = new Promise<never>((_, reject) => {
    onAbort = () => {
      timer = setTimeout(() => {
        onAbandoned()
        reject(signal.reason as InterruptedError)
      }, LAST_OUTPUT_MS)
    }
  })
  signal.addEventListener('abort', onAbort)
  return Promise.race([work, abandoned]).finally(() => {
    signal.removeEventListener('abort', onAbort)
    clearTimeout(timer)
  })
}

/**
 * Resolves after the first of {@link STOP_SIGNALS}, as soon as a second signal would end the
 * process.
 */
export async function stopSignal(): Promise<void> {
  await once(new Interruption().deferSignals(), 'abort')
  await sleep(SAME_SIGNAL_MS)
}

/**
 * If the exit status is that of a stop signal, makes the process die of that signal when it exits.
 * A shell leaves a loop only if its command died of the signal, and not if it merely exited with
 * the same status.
 */
export function endBySignal(): void {
  const signal = signalOf(process.exitCode)
  if (signal !== undefined)
    process.once('exit', () => process.removeAllListeners(signal).kill(process.pid, signal))
}

/**
 * Makes the process ignore SIGUSR1. Tools that rotate logs send that signal, at which Node would
 * open its debugger to all users of the machine.
 */
export function keepDebuggerClosed(): void {
  if (process.listenerCount('SIGUSR1') === 0) process.on('SIGUSR1', () => undefined)
}
