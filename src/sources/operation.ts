/**
 * The options that all long-running operations share, and the helpers that run them. An operation's
 * work is written as a walk: a synchronous generator that yields the number of log bytes that it
 * has processed so far, and returns the result. Between two steps of a walk, its caller can report
 * progress, abort, or let the event loop run.
 */
import { yieldEvery } from '../base/concurrency/yield-every.ts'
import type { KafkatsError } from '../base/errors.ts'
import type { TaskList } from '../base/platform/work-ahead.ts'

/** The progress of an operation, in bytes of logs. */
export interface Progress {
  readonly doneBytes: number
  /** The number of bytes to process. Undefined if it is not known in advance. */
  readonly totalBytes: number | undefined
}

/** Options of every operation. */
export interface OperationOptions {
  /** Aborts the operation at its next step. The operation then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined
  readonly onProgress?: ((progress: Progress) => void) | undefined
  /**
   * Receives each note that the command would print on stderr, such as which partitions are on
   * another disk.
   */
  readonly onNote?: ((text: string) => void) | undefined
}

/** Options of an operation that can answer from the part of a log directory that is readable. */
export interface SummaryOptions extends OperationOptions {
  /**
   * Receives each error, and the result leaves out the parts that could not be read. Without this
   * callback, the operation rejects with the first error.
   */
  readonly onError?: ((error: KafkatsError) => void) | undefined
}

/** Lets the program handle its other events, at most every 50 ms. */
export const yieldToEventLoop = yieldEvery(50)

/** Passes each error to `onError`, or throws the first one if there is no such callback. */
export function passErrors(errors: readonly KafkatsError[], { onError }: SummaryOptions): void {
  for (const error of errors) {
    if (onError === undefined) throw error
    onError(error)
  }
}

export interface WalkOptions extends OperationOptions {
  readonly totalBytes?: number | undefined
  /** Is called after each step. If it returns a promise, the next step waits for it. */
  readonly ready?: (() => Promise<void> | undefined) | undefined
}

/**
 * Runs a walk to its end, with progress reports and pauses for the event loop, and returns its
 * result. If the walk is aborted, its generator is closed, so that it closes its files.
 */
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
      // `onProgress` may have aborted the walk, and the workers may have no more news to end the wait.
      signal?.throwIfAborted()
      await ready?.()
      await yieldToEventLoop()
    }
  } finally {
    walk.return(undefined as T)
  }
}

/**
 * Returns the options for a walk whose tasks worker threads perform in advance. The walk waits for
 * the workers before each step, and the bytes that they have done ahead of it count as progress.
 */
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

/** Runs a walk to its end synchronously, and returns its result. */
export function walkToEndSync<T>(
  walk: Generator<number, T, void>,
  onProgress?: (doneBytes: number) => void,
): T {
  for (let step = walk.next(); ; step = walk.next()) {
    if (step.done === true) return step.value
    onProgress?.(step.value)
  }
}

/**
 * Wraps a walk so that its byte counts start at `before`, the number of bytes that earlier walks
 * have processed.
 */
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
