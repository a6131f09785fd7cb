import { LogClosedError } from '../../base/errors.ts'
import { isTransientFailure } from '../../base/machine-failure.ts'
import { isOutOfSpace } from '../files/io-errors.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import type { BatchCodecs } from '../segments/unpacking.ts'
import type { CleanResult } from '../cleaner/cleaner.ts'
import { cleanableRange, isWorthCleaning, prepareCleanableRange } from '../log/cleanable.ts'
import type { Log } from '../log/log.ts'
import { applyRetention } from './log-maintenance.ts'
import { tryToMarkPass } from './pass-mark.ts'

/** Of the logs that are not compacted. */
const SKIPPED_AT_ONCE = 500
/** Each compacted log pays for so many lines of the cleaner's checkpoint. What a crash takes of it is compacted again. */
const LINES_A_LOG = 100
const LONGEST_PAUSE_MS = 3_600_000n

interface CompactedLog {
  readonly log: Log
  /** It can only be read. */
  readonly writeFailure?: unknown
}

/** A log that is dirty enough. */
interface Candidate {
  readonly name: string
  readonly log: Log
  readonly dirtyRatio: number
  /** As they were before the checkpoints were written. */
  readonly firstUncleanableOffset: bigint
  readonly logStartOffset: bigint
}

/** Writes the recovery points and log starts, or how far the logs are compacted. */
type WriteCheckpoints = (kind: 'recovery' | 'cleaner', canWait: boolean) => Steps<void>

/**
 * Which logs of a log directory are compacted next, and how far each is.
 *
 * Kafka: storage/internals/log/LogCleanerManager.java
 */
export class LogCleanerManager {
  readonly #logs: ReadonlyMap<string, CompactedLog>
  readonly #dedupeBufferBytes: number | undefined
  readonly #offsets: Map<string, bigint>
  readonly #uncleanable = new Set<string>()
  /** A round throws one error, so those of further uncleanable logs wait for the next rounds. */
  readonly #unreported: unknown[] = []
  /** Logs whose copies found no space. Each attempt fills the disk for a moment, so the pauses double. */
  readonly #unfitting = new WeakMap<Log, { readonly since: bigint; readonly nextAt: bigint }>()
  readonly #keepsTopic: (topic: string) => boolean
  readonly #write: WriteCheckpoints
  /** For each log that was compacted since the cleaner's checkpoint was written: what removes the mark of its pass. */
  readonly #unwritten: (() => void)[] = []
  #pass: { readonly log: Log; owesRetention: boolean } | undefined

  constructor(
    /** As the checkpoint has them. */
    offsets: Map<string, bigint>,
    /** By `topic-partition`. */
    logs: ReadonlyMap<string, CompactedLog>,
    /** `log.cleaner.dedupe.buffer.size` of one pass. */
    dedupeBufferBytes: number | undefined,
    write: WriteCheckpoints,
    /** Tells the topics that are never cleaned. */
    keepsTopic: (topic: string) => boolean = () => false,
  ) {
    this.#keepsTopic = keepsTopic
    this.#write = write
    this.#logs = logs
    this.#dedupeBufferBytes = dedupeBufferBytes
    this.#offsets = offsets
  }

  /** Where the dirty part of each log begins, by `topic-partition`. */
  get offsets(): ReadonlyMap<string, bigint> {
    return this.#offsets
  }

  /** The log was deleted. */
  forget(name: string): void {
    this.#offsets.delete(name)
    this.#uncleanable.delete(name)
  }

  /**
   * The log is cut at an offset. What follows there is dirty, or its tombstones would expire before the values that they delete.
   * @returns whether the checkpoint has to be written
   *
   * Kafka: LogCleanerManager.maybeTruncateCheckpoint
   */
  lowerTo(name: string, offset: bigint): boolean {
    if ((this.#offsets.get(name) ?? 0n) <= offset) return false
    this.#offsets.set(name, offset)
    return true
  }

  /**
   * Leaves retention to the end of the log's pass, which it would end each time.
   * @returns false if the log is not being compacted
   *
   * Kafka: LogCleanerManager.deletableLogs
   */
  postponeRetention(log: Log): boolean {
    if (this.#pass?.log !== log) return false
    this.#pass.owesRetention = true
    return true
  }

  /**
   * Compacts, in short steps, the logs that are dirty enough or overdue, the dirtiest first. One that fails does not stop the others, and the
   * failure is thrown in the end; a log whose records are damaged or cannot be read is left alone from then on.
   * @param codecs for large batches
   * @returns their `topic-partition`
   */
  *cleanDirty(now: bigint, codecs?: BatchCodecs): Steps<readonly string[]> {
    const candidates: Candidate[] = []
    const failures: unknown[] = []
    const failed = (name: string, error: unknown): void => {
      // It was deleted, or failed for other reasons.
      if (error instanceof LogClosedError) return
      if (isTransientFailure(error)) failures.push(error)
      else {
        this.#uncleanable.add(name)
        this.#unreported.push(error)
      }
    }
    let skipped = 0
    for (const [name, { log, writeFailure }] of this.#logs) {
      const isPaused = now < (this.#unfitting.get(log)?.nextAt ?? now)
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
    // A recovery of compacted segments would miss the markers that have expired. An earlier start would show aborted records.
    try {
      if (candidates.length > 0) yield* this.#write('recovery', codecs !== undefined)
    } catch (error) {
      throw this.#unreported.shift() ?? failures[0] ?? error
    }
    for (const candidate of candidates) {
      const { name, log } = candidate
      const pass = { log, owesRetention: false }
      this.#pass = pass
      try {
        if (yield* this.#clean(candidate, now, codecs)) cleaned.push(name)
        this.#unfitting.delete(log)
      } catch (error) {
        if (isOutOfSpace(error)) this.#pause(log, now)
        failed(name, error)
      } finally {
        this.#pass = undefined
      }
      try {
        if (pass.owesRetention) yield* applyRetention(log)
      } catch (error) {
        failed(name, error)
      }
    }
    try {
      if (this.#unwritten.length > 0) yield* this.#writeOffsets(codecs)
    } catch (error) {
      failures.push(error)
    }
    if (this.#unreported.length > 0) throw this.#unreported.shift()
    if (failures.length > 0) throw failures[0]
    return cleaned
  }

  #pause(log: Log, now: bigint): void {
    const since = this.#unfitting.get(log)?.since ?? now
    const pauseMs = now - since < LONGEST_PAUSE_MS ? now - since : LONGEST_PAUSE_MS
    this.#unfitting.set(log, { since, nextAt: now + pauseMs })
  }

  /** @returns false if something else needed the log */
  *#clean(candidate: Candidate, now: bigint, codecs: BatchCodecs | undefined): Steps<boolean> {
    const { name, log, firstUncleanableOffset, logStartOffset } = candidate
    // It may have got another policy, or been truncated, while others were compacted.
    if (!log.config.compact) return false
    const checkpoint = this.#offsets.get(name)
    const { firstDirtyOffset, firstUncleanableOffset: limit } = cleanableRange(log, {
      checkpoint,
      now,
    })
    if (firstUncleanableOffset > limit || firstUncleanableOffset < firstDirtyOffset) return false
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
    this.#unwritten.push(unmark)
    yield
    if (this.#unwritten.length * LINES_A_LOG >= this.#offsets.size)
      yield* this.#writeOffsets(codecs)
    return true
  }

  *#writeOffsets(codecs: BatchCodecs | undefined): Steps<void> {
    const unmarks = this.#unwritten.splice(0)
    try {
      yield* this.#write('cleaner', codecs !== undefined)
    } finally {
      for (const unmark of unmarks) unmark()
    }
  }
}
