import { CorruptObjectError, KafkatsError } from '../../base/errors.ts'
import { isAbsenceOrDamage } from '../../base/machine-failure.ts'
import { hasMounts, type Isolation, type Log, withoutBlocking } from '../../storage/index.ts'
import { runToCompletion, type Steps } from '../../base/concurrency/steps.ts'
import { Semaphore } from '../../base/concurrency/semaphore.ts'
import { runInBackground } from '../scheduling/background.ts'

/** So many take about 10 ms. */
const OFFSETS_AT_ONCE = 10_000n
/** Of a replay of so many. It takes more if the snapshot that it counts on turns out to be damaged. */
const REPLAY_STEPS = 50
/** Of transaction indexes; to open one counts like ten. */
const ENTRIES_PER_STEP = 5000
const ENTRIES_PER_SEGMENT = 10

/**
 * A log that is only read was not recovered: its producers may have no snapshot, and its segments no index. Other logs may have a
 * sparse one. What it takes long to find then is looked for in the background, one walk at a time, and the client asks again.
 */
export class BackgroundScans {
  readonly #turn = new Semaphore()
  readonly #waiting = new WeakSet<Log>()
  readonly #surveyed = new WeakSet<Log>()

  /** Whether its producers and its last stable offset can be had at once. */
  hasProducers(log: Log): boolean {
    const { unreplayedOffsets } = log
    if (unreplayedOffsets === 0n) return true
    // Without a snapshot the replay begins at the log start, which may lie deep in a segment.
    if (!this.#reaches(log, log.logStartOffset)) return false
    if (unreplayedOffsets <= OFFSETS_AT_ONCE && isShort(log.loadProducerState(), REPLAY_STEPS))
      return true
    this.#begin(log, log.loadProducerState())
    return false
  }

  /** Whether a read from `offset` can begin at once. It also looks up where it has to end. */
  canRead(log: Log, offset: bigint, isolation: Isolation): boolean {
    if (!this.hasProducers(log)) return false
    return (
      this.#reaches(log, offset) &&
      this.#reaches(log, log.highWatermark) &&
      (isolation !== 'read_committed' ||
        (this.#reaches(log, log.lastStableOffset) && this.#hasAborts(log)))
    )
  }

  /** Whether aborted transactions can be listed at once. Behind a long transaction a search goes through all that follow. */
  #hasAborts(log: Log): boolean {
    if (this.#surveyed.has(log) || log.segments[0]?.isReadOnly !== true) return true
    // Of a bucket only the indexes are fetched that a read needs.
    if (hasMounts(log.fs)) return true
    if (!isShort(this.#survey(log))) this.#begin(log, this.#survey(log))
    return this.#surveyed.has(log)
  }

  *#survey(log: Log): Steps<void> {
    let count = 0
    for (const segment of log.segments) {
      try {
        yield* segment.txnIndex.survey()
        count += segment.txnIndex.entries + ENTRIES_PER_SEGMENT
      } catch (error) {
        // A fetch that needs this index meets the same damage.
        if (!(error instanceof KafkatsError)) throw error
      }
      if (count < ENTRIES_PER_STEP) continue
      count = 0
      yield
    }
    this.#surveyed.add(log)
  }

  #reaches(log: Log, offset: bigint): boolean {
    if (offset >= log.logEndOffset) return true
    const segment = log.segments.findLast(({ baseOffset }) => baseOffset <= offset)
    if (segment === undefined || isShort(segment.approach(offset))) return true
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
      // A fetch meets the same damage. The steps of a log that is closed fail, too.
      .catch(() => undefined)
      .finally(() => this.#waiting.delete(log))
  }
}

/** {@link BackgroundScans.hasProducers} for who can wait. The batch at the log start is looked up if a transaction is open below it. */
export function* loadProducers(log: Log): Steps<void> {
  // It reports an earlier failure of the disk.
  if (log.unreplayedOffsets === 0n) return yield* log.loadProducerState()
  const { segments, logStartOffset } = log
  try {
    yield* (
      segments
        .findLast(({ baseOffset }) => baseOffset <= logStartOffset)
        ?.approach(logStartOffset) ?? []
    )
  } catch (error) {
    // Who needs that batch meets the same damage.
    if (!(error instanceof KafkatsError)) throw error
  }
  yield* log.loadProducerState()
}

/**
 * Loads the producers of logs in a bucket or an archive before any client is served. A replay cannot be broken off to wait for a
 * request, and one that a request has ended would leave a wrong last stable offset.
 *
 * @throws StoreError, StorageIoError, CorruptObjectError
 */
export function loadMountedProducers(logs: Iterable<{ readonly log: Log }>): void {
  for (const { log } of logs) {
    try {
      runToCompletion(log.loadProducerState())
    } catch (error) {
      // A fetch meets the damage of a batch itself.
      if (error instanceof CorruptObjectError || !isAbsenceOrDamage(error)) throw error
    }
  }
}

/** Goes on to the end, because a consumer's next fetch lies further. */
function* walkPast(segment: Log['segments'][number], offset: bigint, end: bigint): Steps<void> {
  yield* segment.approach(offset)
  yield* segment.approach(end)
}

/** Whether a walk ends, or fails, within so many steps. Otherwise it is given up. */
function isShort(walk: Steps<void>, steps = 2): boolean {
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
