import { LogClosedError } from '../../base/errors.ts'
import { forAllInSteps, type Steps } from '../../base/concurrency/steps.ts'
import type { Log } from '../log/log.ts'
import type { ManagedLog } from './managed-log.ts'

/**
 * The most segments that retention deletes in one step. A busy disk takes some milliseconds for
 * each.
 */
const DELETED_AT_ONCE = 5

/** Returns true if retention must leave a log alone for now, as while the cleaner works on it. */
type Postpone = (log: Log) => boolean

/**
 * Works as {@link Log.deleteOldSegments} in steps. It deletes at most as many segments as the log
 * had at first, so a producer of expired records cannot keep it running.
 * @returns the number of deleted segments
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
 * The periodic jobs on all logs of a log directory: flushing, retention and the expiry of
 * producers. Each runs in short steps. A log that fails does not stop the others, and the first
 * failure is thrown after all were tried.
 */
export class LogMaintenance {
  readonly #logs: ReadonlyMap<string, ManagedLog>
  /** The time at which each log last had nothing to flush. */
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
   * Runs {@link applyRetention} on each log.
   * @returns the number of deleted segments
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

  /**
   * Runs `work` for each log that can be written. A log that is closed or has failed before is
   * skipped, because its failure was reported then.
   */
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
