import { LogClosedError } from '../../base/errors.ts'
import { isTransientFailure } from '../../base/machine-failure.ts'
import { isOutOfSpace } from '../files/io-errors.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import type { BatchCodecs } from '../segments/stepwise-decompression.ts'
import type { CleanResult } from '../cleaner/cleaner.ts'
import { cleanableRange, isWorthCleaning, prepareCleanableRange } from '../log/cleanable.ts'
import type { Log } from '../log/log.ts'
import { applyRetention } from './log-maintenance.ts'
import { tryToMarkPass } from './pass-mark.ts'

/** The number of logs that need no compaction and are skipped in one step. */
const SKIPPED_AT_ONCE = 500
/**
 * The lines of the cleaner's checkpoint that may be written for each compacted log. With many
 * partitions the file is therefore written only after several logs. Progress that a crash loses is
 * compacted again.
 */
const CHECKPOINT_LINES_PER_LOG = 100
/** The longest pause before a log is tried again whose compaction found no disk space. */
const LONGEST_PAUSE_MS = 3_600_000n

interface CompactedLog {
  readonly log: Log
  /** Set if the log can only be read, so that it is skipped. */
  readonly writeFailure?: unknown
}

/** A log that is dirty enough to be compacted. */
interface DirtyLog {
  readonly name: string
  readonly log: Log
  readonly dirtyRatio: number
  /**
   * This offset and the log start are the values from before the checkpoints were written, which
   * are therefore durable.
   */
  readonly firstUncleanableOffset: bigint
  readonly logStartOffset: bigint
}

/**
 * Writes the recovery points and log starts, or the cleaner's checkpoint. With `canWait`, the write
 * may run in the background.
 */
type WriteCheckpoints = (kind: 'recovery' | 'cleaner', canWait: boolean) => Steps<void>

/**
 * Chooses which logs of a log directory are compacted next, runs the cleaner on them, and tracks
 * how far each is compacted. A pass is one run of the cleaner over one log.
 *
 * Kafka: storage/internals/log/LogCleanerManager.java
 */
export class LogCleanerManager {
  readonly #logs: ReadonlyMap<string, CompactedLog>
  readonly #dedupeBufferBytes: number | undefined
  readonly #offsets: Map<string, bigint>
  readonly #uncleanable = new Set<string>()
  /**
   * The errors of uncleanable logs that were not thrown yet. A call of {@link cleanDirty} throws
   * only one, so the others wait for later calls.
   */
  readonly #unreported: unknown[] = []
  /**
   * The logs whose compaction found no space for its output. Each attempt fills the disk for a
   * moment, so the pauses between attempts double.
   */
  readonly #pausedForSpace = new WeakMap<Log, { readonly since: bigint; readonly nextAt: bigint }>()
  readonly #keepsTopic: (topic: string) => boolean
  readonly #write: WriteCheckpoints
  /**
   * The functions that remove the pass marks (storage/log-dir/pass-mark.ts) of the logs that were
   * compacted since the cleaner's checkpoint was written.
   */
  readonly #pendingUnmarks: (() => void)[] = []
  #pass: { readonly log: Log; hasPostponedRetention: boolean } | undefined

  constructor(
    /** The offsets in the cleaner's checkpoint, by `topic-partition`. */
    offsets: Map<string, bigint>,
    /** The open logs, by `topic-partition`. */
    logs: ReadonlyMap<string, CompactedLog>,
    /** The `log.cleaner.dedupe.buffer.size` of one pass. */
    dedupeBufferBytes: number | undefined,
    write: WriteCheckpoints,
    /** Returns true for a topic that must never be cleaned. */
    keepsTopic: (topic: string) => boolean = () => false,
  ) {
    this.#keepsTopic = keepsTopic
    this.#write = write
    this.#logs = logs
    this.#dedupeBufferBytes = dedupeBufferBytes
    this.#offsets = offsets
  }

  /** The first dirty offset of each log, by `topic-partition`. */
  get offsets(): ReadonlyMap<string, bigint> {
    return this.#offsets
  }

  /** Forgets a log that was deleted. */
  forget(name: string): void {
    this.#offsets.delete(name)
    this.#uncleanable.delete(name)
  }

  /**
   * Lowers a log's cleaner offset before the log is truncated at `offset`. The records that will be
   * appended there must count as dirty, or their tombstones would expire before the values that
   * they delete.
   *
   * Kafka: LogCleanerManager.maybeTruncateCheckpoint
   *
   * @returns whether the checkpoint has to be written
   */
  lowerTo(name: string, offset: bigint): boolean {
    if ((this.#offsets.get(name) ?? 0n) <= offset) return false
    this.#offsets.set(name, offset)
    return true
  }

  /**
   * Postpones a log's retention to the end of its running pass, because deleting segments would
   * abort the pass each time.
   *
   * Kafka: LogCleanerManager.deletableLogs
   *
   * @returns false if the log is not being compacted
   */
  postponeRetention(log: Log): boolean {
    if (this.#pass?.log !== log) return false
    this.#pass.hasPostponedRetention = true
    return true
  }

  /**
   * Compacts, in short steps, the logs that are dirty enough or overdue, the dirtiest first. A log
   * that fails does not stop the others, and the failure is thrown in the end. A log whose records
   * are damaged or cannot be read is skipped from then on.
   * @param codecs compress and decompress large batches in another thread
   * @returns the `topic-partition` of each compacted log
   */
  *cleanDirty(now: bigint, codecs?: BatchCodecs): Steps<readonly string[]> {
    const candidates: DirtyLog[] = []
    const failures: unknown[] = []
    const failed = (name: string, error: unknown): void => {
      // A closed log was deleted, or has failed for a reason that is reported elsewhere.
      if (error instanceof LogClosedError) return
      if (isTransientFailure(error)) failures.push(error)
      else {
        this.#uncleanable.add(name)
        this.#unreported.push(error)
      }
    }
    let skipped = 0
    for (const [name, { log, writeFailure }] of this.#logs) {
      const isPaused = now < (this.#pausedForSpace.get(log)?.nextAt ?? now)
      if (
        !log.config.compact ||
        this.#keepsTopic(log.topic) ||
        isPaused ||
        this.#uncleanable.has(name) ||
        writeFailure !== undefined
      ) {
        if (++skipped % SKIPPED_AT_ONCE === 0) yield
        continue
      }
      try {
        yield* prepareCleanableRange(log, { checkpoint: this.#offsets.get(name), now })
        if (!log.isOpen) continue
        const from = { checkpoint: this.#offsets.get(name), now }
        const range = cleanableRange(log, from)
        const { dirtyRatio, firstUncleanableOffset } = range
        if (yield* isWorthCleaning(log, range, from)) {
          if (log.recoveryPoint < firstUncleanableOffset) {
            if (codecs === undefined) log.flush()
            else yield* log.flushInSteps()
          }
          const { logStartOffset } = log
          candidates.push({ name, log, dirtyRatio, firstUncleanableOffset, logStartOffset })
        }
      } catch (error) {
        failed(name, error)
      }
      yield
    }
    candidates.sort((a, b) => b.dirtyRatio - a.dirtyRatio)
    const cleaned: string[] = []
    // The recovery points and log starts must be durable before any log is compacted. A recovery of
    // compacted segments would miss the transaction markers that have expired, and an earlier log
    // start would expose aborted records.
    try {
      if (candidates.length > 0) yield* this.#write('recovery', codecs !== undefined)
    } catch (error) {
      throw this.#unreported.shift() ?? failures[0] ?? error
    }
    for (const candidate of candidates) {
      const { name, log } = candidate
      const pass = { log, hasPostponedRetention: false }
      this.#pass = pass
      try {
        if (yield* this.#clean(candidate, now, codecs)) cleaned.push(name)
        this.#pausedForSpace.delete(log)
      } catch (error) {
        if (isOutOfSpace(error)) this.#pause(log, now)
        failed(name, error)
      } finally {
        this.#pass = undefined
      }
      try {
        if (pass.hasPostponedRetention) yield* applyRetention(log)
      } catch (error) {
        failed(name, error)
      }
    }
    try {
      if (this.#pendingUnmarks.length > 0) yield* this.#writeOffsets(codecs)
    } catch (error) {
      failures.push(error)
    }
    if (this.#unreported.length > 0) throw this.#unreported.shift()
    if (failures.length > 0) throw failures[0]
    return cleaned
  }

  #pause(log: Log, now: bigint): void {
    const since = this.#pausedForSpace.get(log)?.since ?? now
    const pauseMs = now - since < LONGEST_PAUSE_MS ? now - since : LONGEST_PAUSE_MS
    this.#pausedForSpace.set(log, { since, nextAt: now + pauseMs })
  }

  /**
   * Runs one pass. Returns false if it was skipped or aborted because the log has changed, or
   * something else needed it.
   */
  *#clean(candidate: DirtyLog, now: bigint, codecs: BatchCodecs | undefined): Steps<boolean> {
    const { name, log, firstUncleanableOffset, logStartOffset } = candidate
    // The log may have got another cleanup policy, or been truncated, while other logs were
    // compacted.
    if (!log.config.compact) return false
    const checkpoint = this.#offsets.get(name)
    const { firstDirtyOffset, firstUncleanableOffset: limit } = cleanableRange(log, {
      checkpoint,
      now,
    })
    if (firstUncleanableOffset > limit || firstUncleanableOffset < firstDirtyOffset) return false
    // The range that was chosen earlier must still end at the base offset of a segment.
    if (!log.segments.some(({ baseOffset }) => baseOffset === firstUncleanableOffset)) return false
    const dedupeBufferBytes = this.#dedupeBufferBytes
    const unmark = tryToMarkPass(log, firstUncleanableOffset)
    let result: CleanResult | undefined
    try {
      result = yield* log.cleanInSteps({
        firstDirtyOffset,
        firstUncleanableOffset,
        durableStartOffset: logStartOffset,
        refusesLoss: true,
        codecs,
        ...(dedupeBufferBytes !== undefined && { dedupeBufferBytes }),
      })
    } finally {
      if (result === undefined) unmark()
    }
    if (result === undefined) return false
    this.#offsets.set(name, result.endOffset)
    this.#pendingUnmarks.push(unmark)
    yield
    if (this.#pendingUnmarks.length * CHECKPOINT_LINES_PER_LOG >= this.#offsets.size)
      yield* this.#writeOffsets(codecs)
    return true
  }

  *#writeOffsets(codecs: BatchCodecs | undefined): Steps<void> {
    const unmarks = this.#pendingUnmarks.splice(0)
    try {
      yield* this.#write('cleaner', codecs !== undefined)
    } finally {
      for (const unmark of unmarks) unmark()
    }
  }
}
