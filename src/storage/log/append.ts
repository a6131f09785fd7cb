/**
 * The last step of every append. It takes validated batches with their offsets (an `AppendPlan`,
 * from storage/append/append-plan.ts), stores a new leader epoch, rolls the segment if necessary, checks
 * the producer state, and writes the bytes.
 */
import { KafkatsError, RecordListTooLargeError } from '../../base/errors.ts'
import type { Batch } from '../../records/batch.ts'
import { nothingAppended, type AppendInfo } from '../append/append-info.ts'
import type { AppendPlan } from '../append/append-plan.ts'
import { flush, roll, shouldRoll } from './roll.ts'
import type { LogState } from './log-state.ts'
import { PendingProducers } from '../producers/pending-producers.ts'
import { SyncError } from '../files/io-errors.ts'
import {
  checkProducers,
  type KnownProducers,
  type ProducerCheck,
} from '../producers/producer-check.ts'
import { firstOffsetOf } from '../producers/producer-state-entry.ts'

/** The result or the error of one append of {@link appendAll}. */
export type LogAppendOutcome = { readonly info: AppendInfo } | { readonly error: KafkatsError }

type AcceptedProducers = Exclude<ProducerCheck, { readonly duplicate: unknown }>

interface AcceptedAppend {
  readonly plan: AppendPlan
  readonly checked: AcceptedProducers
}

/**
 * Appends the batches of a plan. An undefined plan means that the input had no complete batch, and
 * nothing happens.
 *
 * Kafka: storage/internals/log/UnifiedLog.java, append
 * @param callerFlushes whether the caller performs the flush that `flush.messages` requires
 */
export function append(
  state: LogState,
  plan: AppendPlan | undefined,
  callerFlushes = false,
): AppendInfo {
  const gathering = new GatheredAppends(state, callerFlushes)
  const info = gathering.add(plan)
  gathering.write()
  return info
}

/**
 * Performs several appends, each with the outcome that it would have alone. Consecutive appends to
 * the same segment are written with one call, and flushed at most once. If a write fails, its
 * appends and all that follow get its error.
 * @param planOf receives the next append and the offset at which it begins
 * @param options.stopAtRefusal whether the first rejected append ends the call
 * @param options.stopBeforeRoll whether the call ends before an append, other than the first, that
 * needs a new segment
 */
export function appendAll<T>(
  state: LogState,
  appends: readonly T[],
  planOf: (append: T, logEndOffset: bigint) => AppendPlan | undefined,
  options: { readonly stopAtRefusal: boolean; readonly stopBeforeRoll?: boolean },
): LogAppendOutcome[] {
  const gathering = new GatheredAppends(state)
  const outcomes: LogAppendOutcome[] = []
  /** The number of outcomes that are final, because their appends have been written. */
  let finalCount = 0
  gathering.onWritten = () => {
    finalCount = outcomes.length
  }
  // After a failed write, the appends that were written earlier keep their outcomes, and the others
  // get the error.
  const outcomesAfterFailure = (error: unknown): LogAppendOutcome[] => {
    if (!(error instanceof KafkatsError)) throw error
    const end = options.stopAtRefusal ? outcomes.length : appends.length
    return [
      ...outcomes.slice(0, finalCount),
      ...Array.from({ length: end - finalCount }, () => ({ error })),
    ]
  }
  for (const next of appends) {
    try {
      state.ensureWritable()
      const plan = planOf(next, gathering.logEndOffset)
      const mayRoll = options.stopBeforeRoll !== true || outcomes.length === 0
      if (!mayRoll && plan !== undefined && gathering.needsRoll(plan)) break
      outcomes.push({ info: gathering.add(plan) })
    } catch (error) {
      if (gathering.hasFailed) return outcomesAfterFailure(error)
      if (!(error instanceof KafkatsError)) throw error
      outcomes.push({ error })
      if (options.stopAtRefusal) break
    }
  }
  try {
    gathering.write()
  } catch (error) {
    return outcomesAfterFailure(error)
  }
  return outcomes
}

/**
 * Gathers accepted appends, to write them with one call. Until {@link write} returns, they affect neither the log nor its
 * producer state, and only {@link add} takes them into account. They all belong in the active segment. An append joins
 * others only if that segment is not empty and the leader epoch stays the same.
 */
class GatheredAppends {
  readonly #state: LogState
  readonly #callerFlushes: boolean
  #waitingAppends: AcceptedAppend[] = []
  #bytes = 0
  #batchCount = 0
  #producers: PendingProducers | undefined
  /** The number of waiting appends whose producer updates have been added to `#producers`. */
  #copiedCount = 0
  #hasFailed = false
  /** A callback that runs each time that gathered appends have been written to the log. */
  onWritten: (() => void) | undefined

  constructor(state: LogState, callerFlushes = false) {
    this.#callerFlushes = callerFlushes
    this.#state = state
  }

  /** Whether a write failed, so that its appends are not in the log. */
  get hasFailed(): boolean {
    return this.#hasFailed
  }

  /** The log end offset once the gathered appends are written. */
  get logEndOffset(): bigint {
    const last = this.#waitingAppends.at(-1)
    return last === undefined ? this.#state.logEndOffset : last.plan.lastOffset + 1n
  }

  /**
   * Accepts an append, or throws the error that rejects it. Waiting appends are written first if
   * this one cannot join them.
   */
  add(plan: AppendPlan | undefined): AppendInfo {
    const state = this.#state
    if (plan === undefined) return nothingAppended(state.logStartOffset)
    const { bytes, batches, lastOffset } = plan
    // Everything of the old leader epoch is written, or truncated if it was only written ahead,
    // before the new epoch is stored.
    if (changesEpochs(state, batches)) {
      this.write()
      rollBackWriteAhead(state)
    }
    state.flusher?.settleTopicId()
    assignEpochs(state, batches)
    if (plan.ignoresSegmentBytes !== true) ensureFitsSegment(state, plan)
    const rolled = this.#maybeRoll(plan)
    const checked = checkProducers(this.#knownProducers(), batches, plan, state.context.rules)
    const info = {
      firstOffset: plan.firstOffset,
      lastOffset,
      maxTimestamp: plan.maxTimestamp,
      logAppendTime: plan.logAppendTime,
      logStartOffset: state.logStartOffset,
      validBytes: plan.validBytes,
      batchCount: batches.length,
      isDuplicate: false,
      rolled,
    }
    if ('duplicate' in checked) {
      const { duplicate } = checked
      return {
        ...info,
        firstOffset: firstOffsetOf(duplicate),
        lastOffset: duplicate.lastOffset,
        logAppendTime: duplicate.timestamp,
        isDuplicate: true,
      }
    }
    state.producerState.acceptVerified(batches)
    this.#waitingAppends.push({ plan, checked })
    this.#bytes += bytes.length
    this.#batchCount += batches.length
    return info
  }

  /**
   * Returns the producer state as it will be after the waiting appends. Their updates are copied
   * only when a further append needs them, so a single append pays nothing.
   */
  #knownProducers(): KnownProducers {
    const { producerState } = this.#state
    for (; this.#copiedCount < this.#waitingAppends.length; this.#copiedCount++) {
      const producers = this.#waitingAppends[this.#copiedCount]?.checked.producers ?? []
      if (producers.length > 0)
        (this.#producers ??= new PendingProducers(producerState)).add(producers)
    }
    return this.#producers ?? producerState
  }

  /** Whether the append needs a new segment. Finding that out may {@link write} the gathered appends. */
  needsRoll(plan: AppendPlan): boolean {
    const segment = this.#state.local.activeSegment
    if (this.#waitingAppends.length > 0) {
      // The age of an empty segment's first batch, and the number of new index entries, are known
      // only after writing.
      if (segment.size === 0 || !segment.hasIndexRoomFor(this.#batchCount)) this.write()
    }
    const { maxTimestamp, lastOffset } = plan
    const appendBytes = this.#bytes + plan.bytes.length
    return shouldRoll(this.#state.local, { appendBytes, maxTimestamp, lastOffset })
  }

  #maybeRoll(plan: AppendPlan): boolean {
    if (!this.needsRoll(plan)) return false
    this.write()
    roll(this.#state, plan.rollOffset)
    return true
  }

  /** Writes all gathered appends or none, and then updates the log end offset, the producers and the high watermark. */
  write(): void {
    const waiting = this.#waitingAppends
    const last = waiting.at(-1)
    if (last === undefined) return
    this.#waitingAppends = []
    this.#bytes = 0
    this.#batchCount = 0
    this.#producers = undefined
    this.#copiedCount = 0
    const state = this.#state
    const { local } = state
    const segment = local.activeSegment
    const sizeBefore = segment.size
    // The flag stays set if anything below throws.
    this.#hasFailed = true
    try {
      if (waiting.length === 1)
        segment.append(last.plan.lastOffset, last.plan.bytes, last.plan.batches)
      else segment.appendAll(waiting.map(({ plan }) => plan))
    } catch (error) {
      // A failed write keeps the log usable only if the segment is as it was, and no sync has
      // failed.
      const hasChanged = segment.size !== sizeBefore || segment.file.size() < sizeBefore
      if (hasChanged || error instanceof SyncError) state.fail()
      throw error
    }
    try {
      const end = last.plan.lastOffset + 1n
      local.updateLogEndOffset(end)
      state.keepHighWatermarkAtEnd()
      const { producerState } = state
      for (const { checked } of waiting) {
        for (const producer of checked.producers) producerState.update(producer)
        for (const completed of checked.completed) {
          segment.updateTxnIndex(completed, producerState.lastStableOffset(completed))
          producerState.completeTxn(completed)
        }
      }
      producerState.updateMapEndOffset(end)
      // A failed flush truncates the appends that wait for it, so an append that returns at once
      // must not be left unflushed behind them.
      const isFlushDue =
        end - local.recoveryPoint >= state.config.flushMessages ||
        (state.isFlushDue && !this.#callerFlushes)
      if (isFlushDue) state.flushDueAt = end
      state.advanceHighWatermark()
      if (isFlushDue && !this.#callerFlushes) flush(state)
    } catch (error) {
      state.fail()
      throw error
    }
    this.#hasFailed = false
    this.onWritten?.()
  }
}

/** Throws RecordListTooLargeError for an append that no segment can hold. */
export function ensureFitsSegment(state: Pick<LogState, 'config'>, { bytes }: AppendPlan): void {
  const { segmentBytes } = state.config
  if (bytes.length > segmentBytes) {
    throw new RecordListTooLargeError(
      `an append has ${bytes.length} bytes, but segment.bytes allows ${segmentBytes}`,
      { hint: 'make batches smaller, or raise segment.bytes (--config segment.bytes=…)' },
    )
  }
}

/** Whether appending these batches may change the leader epoch checkpoint. */
export function changesEpochs({ leaderEpochs }: LogState, batches: readonly Batch[]): boolean {
  const { latestEpoch } = leaderEpochs
  return batches.some((batch) =>
    batch.magic >= 2 ? batch.partitionLeaderEpoch !== latestEpoch : latestEpoch !== undefined,
  )
}

function assignEpochs({ leaderEpochs }: LogState, batches: readonly Batch[]): void {
  for (const batch of batches) {
    if (batch.magic >= 2) leaderEpochs.assign(batch.partitionLeaderEpoch, batch.baseOffset)
    else if (!leaderEpochs.isEmpty) leaderEpochs.clear()
  }
}

/**
 * Truncates a batch that the writer thread (storage/files/background-writer.ts) wrote in advance but that was
 * not appended. This must precede a new leader epoch, or the batch would belong to that epoch after
 * a crash. A failure leaves the log unusable.
 */
export function rollBackWriteAhead(state: LogState): void {
  try {
    state.local.activeSegment.file.discardWriteAhead?.()
  } catch (error) {
    state.fail()
    throw error
  }
}
