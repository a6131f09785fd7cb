import { once } from 'node:events'
import { constants } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { pendingSignals } from '../base/concurrency/yield-every.ts'
import { KafkatsError } from '../base/errors.ts'

/** `timeout` sends its signal twice: to the process and, at once, to its group. */
const SAME_SIGNAL_MS = 5
const LAST_OUTPUT_MS = 2000

export const STOP_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const

type StopSignal = (typeof STOP_SIGNALS)[number]

/** The reason with which a signal aborts a command's work. */
export class InterruptedError extends KafkatsError {
  /** As a shell shows it. */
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
 * Keeps a signal from ending the process while that would leave files half written. Between {@link hold} and {@link release} the
 * first one only aborts {@link signal}, and the next one ends the process. Synchronous work notices neither before it has ended.
 */
export class Interruption {
  readonly #stop = new AbortController()
  readonly #names: readonly StopSignal[]
  #isHeld = false

  constructor(names: readonly StopSignal[] = STOP_SIGNALS) {
    this.#names = names
  }

  /** Its reason is an {@link InterruptedError}. */
  get signal(): AbortSignal {
    return this.#stop.signal
  }

  hold(): AbortSignal {
    if (!this.#isHeld) for (const name of this.#names) process.on(name, this.#onSignal)
    this.#isHeld = true
    return this.signal
  }

  /** A signal that came during synchronous work is taken first. */
  async release(): Promise<void> {
    if (!this.#isHeld) return
    await pendingSignals()
    this.#stopListening()
  }

  readonly #onSignal = (name: StopSignal = 'SIGINT'): void => {
    this.#stop.abort(new InterruptedError(name))
    setTimeout(() => this.#stopListening(), SAME_SIGNAL_MS)
  }

  #stopListening(): void {
    for (const name of this.#names) process.off(name, this.#onSignal)
    this.#isHeld = false
  }
}

/** For a command that has its own exit status after SIGINT and SIGTERM. */
export async function withSignal<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const interruption = new Interruption(['SIGINT', 'SIGTERM'])
  try {
    return await work(interruption.hold())
  } finally {
    await interruption.release()
  }
}

/** {@link withSignal} for work that only prints. If the reader of the output keeps it from ending, the signal ends the process after all. */
export function withFinalSignal<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> {
  return withSignal((signal) =>
    abandonedSoonAfter(signal, work(signal), () =>
      process.kill(process.pid, signalOf((signal.reason as InterruptedError).exitStatus)),
    ),
  )
}

/**
 * Gives work a short time to end after the signal of an {@link Interruption}. Then it calls
 * `onAbandoned`, and rejects with the signal's reason.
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

/** Resolves at the first of {@link STOP_SIGNALS}, once the next one would end the process. */
export async function stopSignal(): Promise<void> {
  await once(new Interruption().hold(), 'abort')
  await sleep(SAME_SIGNAL_MS)
}

/** Lets an interrupted command end by its signal after all. A shell leaves a loop only then, and not for the same exit status. */
export function endBySignal(): void {
  const signal = signalOf(process.exitCode)
  if (signal !== undefined)
    process.once('exit', () => process.removeAllListeners(signal).kill(process.pid, signal))
}

/** Tools that rotate logs send SIGUSR1, at which Node would open its debugger to all users of the machine. */
export function keepDebuggerClosed(): void {
  if (process.listenerCount('SIGUSR1') === 0) process.on('SIGUSR1', () => undefined)
}
