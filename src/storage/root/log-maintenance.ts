import { LogClosedError } from '../../base/errors.ts'
import { forAllInSteps, type Steps } from '../../base/concurrency/steps.ts'
import type { Log } from '../log/log.ts'
import type { ManagedLog } from './managed-log.ts'

/** Segments that retention deletes in a step: a busy disk takes some milliseconds for each. */
const DELETED_AT_ONCE = 5

/** True if somebody else applies retention to the log later. */
type Postpone = (log: Log) => boolean

/**
 * {@link Log.deleteOldSegments} in steps. A producer of expired records cannot keep it going.
 * @returns how many segments went
 */
export function* applyRetention(log: Log, postpone?: Postpone): Steps<number> {
  const most = log.segments.length
  let deleted = 0
  while (deleted < most && postpone?.(log) !== true) {
    const some = yield* log.deleteOldSegmentsInSteps(DELETED_AT_ONCE)
    if (some === 0) break
    deleted += some
    yield
  }
  return deleted
}

/**
 * What is done for all logs of a log directory from time to time, in short steps. One log that fails does not stop the others: the first
 * failure is thrown when all had their turn.
 */
export class LogMaintenance {
  readonly #logs: ReadonlyMap<string, ManagedLog>
  /** When each log had nothing to flush for the last time. */
  readonly #flushedMs = new WeakMap<Log, bigint>()

  constructor(logs: ReadonlyMap<string, ManagedLog>) {
    this.#logs = logs
  }

  /** Flushes logs whose `flush.ms` is over. */
  flushDirty(now: bigint): Steps<void> {
    const flushedMs = this.#flushedMs
    return this.#forEach(function* (log) {
      const last = flushedMs.get(log) ?? now
      flushedMs.set(log, last)
      if (log.recoveryPoint < log.logEndOffset) {
        if (now - last < log.config.flushMs) return
        yield* log.flushInSteps()
      }
      flushedMs.set(log, now)
    })
  }

  /**
   * {@link applyRetention} to each.
   * @returns how many segments went
   */
  *deleteOldSegments(postpone: Postpone): Steps<number> {
    let deleted = 0
    yield* this.#forEach(function* (log) {
      deleted += yield* applyRetention(log, postpone)
    })
    return deleted
  }

  removeExpiredProducers(): Steps<void> {
    return this.#forEach((log) => log.producerState.removeExpiredProducers())
  }

  /** A log that failed before was reported then. */
  #forEach(work: (log: Log) => Steps<void> | undefined): Steps<void> {
    return forAllInSteps(this.#logs.values(), function* ({ log, writeFailure }) {
      if (writeFailure !== undefined) return
      try {
        yield* work(log) ?? []
      } catch (error) {
        if (!(error instanceof LogClosedError)) throw error
      }
      yield
    })
  }
}
