/**
 * Keeps long scans of a log from blocking the broker's event loop. A log that is served read-only
 * was not recovered, so it may lack a producer snapshot and indexes, and any log may have a sparse
 * index. A fetch could then have to scan much of the log. The scans are generators (`Steps`), which
 * do a bounded amount of work between two yields.
 */
import { CorruptObjectError, KafkatsError } from '../../base/errors.ts'
import { isAbsenceOrDamage } from '../../base/machine-failure.ts'
import { hasMounts, type Isolation, type Log, withoutBlocking } from '../../storage/index.ts'
import { runToCompletion, type Steps } from '../../base/concurrency/steps.ts'
import { Semaphore } from '../../base/concurrency/semaphore.ts'
import { runInBackground } from '../scheduling/background.ts'

/**
 * The most offsets that are replayed on the event loop to load the producer state. They take about
 * 10 ms.
 */
const OFFSETS_AT_ONCE = 10_000n
/**
 * The most steps that such a replay may take. It takes more if the snapshot that it relies on turns
 * out to be damaged.
 */
const REPLAY_STEPS = 50
/**
 * The number of entries of transaction indexes that one step surveys. Opening an index counts as
 * `ENTRIES_PER_SEGMENT` entries.
 */
const ENTRIES_PER_STEP = 5000
const ENTRIES_PER_SEGMENT = 10

/**
 * Decides whether a read can be served at once. If it needs a long scan, that scan is started in
 * the background, one at a time, and the client gets an error that it retries.
 */
export class BackgroundScans {
  readonly #turn = new Semaphore()
  readonly #waiting = new WeakSet<Log>()
  readonly #surveyed = new WeakSet<Log>()

  /**
   * Whether a log's producer state and last stable offset are available without a long scan. If
   * not, the scan is started.
   */
  hasProducerState(log: Log): boolean {
    const { unreplayedOffsets } = log
    if (unreplayedOffsets === 0n) return true
    // Without a snapshot the replay begins at the log start, which may lie deep in a segment.
    if (!this.#canLocate(log, log.logStartOffset)) return false
    if (
      unreplayedOffsets <= OFFSETS_AT_ONCE &&
      finishesQuickly(log.loadProducerState(), REPLAY_STEPS)
    )
      return true
    this.#begin(log, log.loadProducerState())
    return false
  }

  /**
   * Whether a read from `offset` can find its start and its end without a long scan. If not, the
   * scan is started.
   */
  canRead(log: Log, offset: bigint, isolation: Isolation): boolean {
    if (!this.hasProducerState(log)) return false
    return (
      this.#canLocate(log, offset) &&
      this.#canLocate(log, log.highWatermark) &&
      (isolation !== 'read_committed' ||
        (this.#canLocate(log, log.lastStableOffset) && this.#canListAborts(log)))
    )
  }

  /**
   * Whether aborted transactions can be listed without a long scan. After a long transaction, a
   * search goes through the indexes of all segments that follow.
   */
  #canListAborts(log: Log): boolean {
    if (this.#surveyed.has(log) || log.segments[0]?.isReadOnly !== true) return true
    // A log in a bucket is not surveyed, so that only the indexes that a read needs are fetched.
    if (hasMounts(log.fs)) return true
    if (!finishesQuickly(this.#survey(log))) this.#begin(log, this.#survey(log))
    return this.#surveyed.has(log)
  }

  *#survey(log: Log): Steps<void> {
    let count = 0
    for (const segment of log.segments) {
      try {
        yield* segment.txnIndex.summarizeAll()
        count += segment.txnIndex.entries + ENTRIES_PER_SEGMENT
      } catch (error) {
        // The error is ignored here, because a fetch that needs this index reports the same damage.
        if (!(error instanceof KafkatsError)) throw error
      }
      if (count < ENTRIES_PER_STEP) continue
      count = 0
      yield
    }
    this.#surveyed.add(log)
  }

  /**
   * Whether the batch at an offset can be found without a long scan. If not, the scan is started.
   */
  #canLocate(log: Log, offset: bigint): boolean {
    if (offset >= log.logEndOffset) return true
    const segment = log.segments.findLast(({ baseOffset }) => baseOffset <= offset)
    if (segment === undefined || finishesQuickly(segment.approach(offset))) return true
    this.#begin(
      log,
      withoutBlocking(() => walkPast(segment, offset, log.logEndOffset)),
    )
    return false
  }

  #begin(log: Log, walk: Steps<void>): void {
    if (this.#waiting.has(log)) return
    this.#waiting.add(log)
    void runInBackground(this.#turn.hold(walk))
      // Errors are ignored: a fetch reports the same damage, and the steps of a closed log fail
      // too.
      .catch(() => undefined)
      .finally(() => this.#waiting.delete(log))
  }
}

/**
 * Loads a log's producer state, as {@link BackgroundScans.hasProducerState} does, for a caller that
 * can wait. The batch at the log start is located first, because it is looked up if a transaction
 * is open below it.
 */
export function* loadProducers(log: Log): Steps<void> {
  // There is nothing to replay, but the call reports an earlier failure of the disk.
  if (log.unreplayedOffsets === 0n) return yield* log.loadProducerState()
  const { segments, logStartOffset } = log
  try {
    yield* (
      segments
        .findLast(({ baseOffset }) => baseOffset <= logStartOffset)
        ?.approach(logStartOffset) ?? []
    )
  } catch (error) {
    // The error is ignored here, because a read of that batch reports the same damage.
    if (!(error instanceof KafkatsError)) throw error
  }
  yield* log.loadProducerState()
}

/**
 * Loads the producer state of logs in a bucket or an archive before any client is served. A replay
 * cannot be suspended while a request to the bucket is under way, and a replay that such a request
 * has aborted would leave a wrong last stable offset.
 *
 * @throws StoreError, StorageIoError, CorruptObjectError
 */
export function loadMountedProducers(logs: Iterable<{ readonly log: Log }>): void {
  for (const { log } of logs) {
    try {
      runToCompletion(log.loadProducerState())
    } catch (error) {
      // A damaged batch is ignored here, because a fetch reports it.
      if (error instanceof CorruptObjectError || !isAbsenceOrDamage(error)) throw error
    }
  }
}

/**
 * Scans a segment up to `offset`, and then on to `end`, because a consumer's next fetch lies
 * further on.
 */
function* walkPast(segment: Log['segments'][number], offset: bigint, end: bigint): Steps<void> {
  yield* segment.approach(offset)
  yield* segment.approach(end)
}

/**
 * Runs a scan for at most `steps` steps, and returns whether it has ended or failed by then. A
 * longer scan is abandoned.
 */
function finishesQuickly(walk: Steps<void>, steps = 2): boolean {
  try {
    for (let step = 0; step < steps; step++) if (walk.next().done === true) return true
    return false
  } catch (error) {
    if (error instanceof KafkatsError) return true
    throw error
  } finally {
    walk.return()
  }
}
