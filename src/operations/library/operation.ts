import { yieldEvery } from '../../concurrency/yield-every.ts'
import { InvalidArgumentError, type KafkatsError } from '../../errors.ts'

/** How far an operation has come, in bytes of logs. */
export interface Progress {
  readonly doneBytes: number
  /** Undefined if it is not known beforehand. */
  readonly totalBytes: number | undefined
}

/** Options of every operation. */
export interface OperationOptions {
  /** Ends the operation at its next step. It then rejects with the reason of the signal. */
  readonly signal?: AbortSignal | undefined
  readonly onProgress?: ((progress: Progress) => void) | undefined
  /** Takes each note that the command prints on stderr, such as which partitions are on another disk. */
  readonly onNote?: ((text: string) => void) | undefined
}

/** Options of an operation that can answer from the part of a log directory that is readable. */
export interface SummaryOptions extends OperationOptions {
  /** Takes each error, and the result leaves out what could not be read. Without it the operation rejects with the first one. */
  readonly onError?: ((error: KafkatsError) => void) | undefined
}

/** Lets the program handle its other events, at most every 50 ms. */
export const yieldToEventLoop = yieldEvery(50)

/** Throws InvalidArgumentError for an empty list, of which `verify` would say that it is sound. */
export function pathsOf(path: string | readonly string[]): readonly string[] {
  const paths = [path].flat()
  if (paths.length > 0 && paths.every((each) => typeof each === 'string' && each !== ''))
    return paths
  throw new InvalidArgumentError('name a path, or a list of paths')
}

/** Throws InvalidArgumentError unless an option is absent or one of its choices. A program without types may pass any text. */
export function checkChoice(name: string, value: unknown, choices: readonly string[]): void {
  if (value === undefined || choices.some((choice) => choice === value)) return
  throw new InvalidArgumentError(`the option ${name} must be one of ${choices.join(', ')}`)
}

/** Passes on the errors of a summary, or throws the first. */
export function passErrors(errors: readonly KafkatsError[], { onError }: SummaryOptions): void {
  for (const error of errors) {
    if (onError === undefined) throw error
    onError(error)
  }
}

/** Runs a walk that yields the bytes it has passed, and returns its result. A walk that is ended early closes its files and threads. */
export async function walkToEnd<T>(
  walk: Generator<number, T, void> | AsyncGenerator<number, T, void>,
  options: OperationOptions & {
    readonly totalBytes?: number | undefined
    /** What the next step waits for. */
    readonly ready?: (() => Promise<void> | undefined) | undefined
  } = {},
): Promise<T> {
  const { signal, onProgress, totalBytes, ready } = options
  try {
    for (;;) {
      signal?.throwIfAborted()
      const step = await walk.next()
      if (step.done === true) return step.value
      onProgress?.({ doneBytes: step.value, totalBytes })
      await ready?.()
      await yieldToEventLoop()
    }
  } finally {
    await walk.return(undefined as T)
  }
}
