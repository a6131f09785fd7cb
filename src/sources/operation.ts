import { yieldEvery } from '../base/concurrency/yield-every.ts'
import type { KafkatsError } from '../base/errors.ts'
import type { TaskList } from '../base/platform/work-ahead.ts'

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

/** Passes on the errors of a summary, or throws the first. */
export function passErrors(errors: readonly KafkatsError[], { onError }: SummaryOptions): void {
  for (const error of errors) {
    if (onError === undefined) throw error
    onError(error)
  }
}

export interface WalkOptions extends OperationOptions {
  readonly totalBytes?: number | undefined
  /** What the next step waits for. */
  readonly ready?: (() => Promise<void> | undefined) | undefined
}

/** Runs a walk that yields the bytes it has passed, and returns its result. A walk that is ended early closes its files. */
export async function walkToEnd<T>(
  walk: Generator<number, T, void>,
  options: WalkOptions = {},
): Promise<T> {
  const { signal, onProgress, totalBytes, ready } = options
  try {
    for (;;) {
      signal?.throwIfAborted()
      const step = walk.next()
      if (step.done === true) return step.value
      onProgress?.({ doneBytes: step.value, totalBytes })
      await ready?.()
      await yieldToEventLoop()
    }
  } finally {
    walk.return(undefined as T)
  }
}

/** Lets a walk wait for its workers, and adds what they have done ahead of it to its progress. */
export function besideWorkers(options: WalkOptions, ahead: TaskList<unknown>): WalkOptions {
  let doneBytes = 0
  return {
    ...options,
    onProgress: (walked) => {
      // The progress must not shrink when the walk repeats the work of a worker.
      doneBytes = Math.max(doneBytes, walked.doneBytes + ahead.doneBytes)
      options.onProgress?.({ ...walked, doneBytes })
    },
    ready: () => options.ready?.()?.then(() => ahead.ready()) ?? ahead.ready(),
  }
}

/** Runs a walk without a pause. */
export function resultOf<T>(
  walk: Generator<number, T, void>,
  onProgress?: (doneBytes: number) => void,
): T {
  for (let step = walk.next(); ; step = walk.next()) {
    if (step.done === true) return step.value
    onProgress?.(step.value)
  }
}

/** A walk whose bytes count after those of earlier walks. */
export function* countedAfter<T>(
  before: number,
  walk: Generator<number, T, void>,
): Generator<number, T, void> {
  try {
    for (let step = walk.next(); ; step = walk.next()) {
      if (step.done === true) return step.value
      yield before + step.value
    }
  } finally {
    walk.return(undefined as T)
  }
}
