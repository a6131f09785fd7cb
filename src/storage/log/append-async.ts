import { SerialQueue } from '../../base/concurrency/serial-queue.ts'
import type { AppendInfo } from '../append/append-info.ts'
import type { AppendPlan } from '../append/append-plan.ts'
import { movePlan } from '../append/prepared-append.ts'
import type { LogFlusher } from '../flush/log-flusher.ts'
import { checkProducers } from '../producers/producer-check.ts'
import { append, changesEpochs, rollBackWriteAhead } from './append.ts'
import { roll, shouldRoll } from './roll.ts'
import type { LogState } from './log-state.ts'

/** Returns an append's plan for the current log end offset. */
type Planner = () => AppendPlan | undefined

/** The options that a client's append needs if it has to wait. */
interface AsyncAppendOptions {
  readonly leaderEpoch: number
  /**
   * Plans the append anew after a wait. It is set if the plan is too large to keep in memory while
   * the append waits.
   */
  readonly planAgain: Planner | undefined
  /**
   * A check that is called after each wait. If it throws, the append fails with that error and
   * appends nothing.
   */
  readonly beforeAppend: (() => void) | undefined
}

/** Describes an upcoming synchronous append, so that its slow parts can be done in advance. */
export interface ExpectedAppend {
  /** The largest size that the append can have. */
  readonly bytes: number
  /** The append's leader epoch, or undefined if its batches carry their own epochs. */
  readonly leaderEpoch?: number
  /** The timestamp of the append's last record. The default is the current time. */
  readonly timestamp?: bigint
  /**
   * Whether the append is still going to happen. This is asked once the earlier appends have ended.
   */
  readonly isWanted: () => boolean
}

/**
 * The result of a queued append. The promise is wrapped so that the queue does not wait for the
 * flush, which later appends can then share.
 */
interface Appended {
  readonly info: AppendInfo | Promise<AppendInfo>
}

/**
 * Runs a broker's appends to one log without blocking the event loop. Other threads do whatever
 * waits for the disk, and then the synchronous {@link append} changes the log.
 *
 * - Appends enter the log in the order of their calls. While one is queued, every later one queues
 *   behind it.
 * - A writer thread (storage/files/background-writer.ts) may write a batch to the end of the segment in
 *   advance. Those bytes count only once {@link append} accepts them, and otherwise
 *   {@link rollBackWriteAhead} truncates them. A crash can leave them in the log, so they must pass
 *   the producer checks first.
 * - The old segment's `.log` is durable before a roll, and a leader epoch is durable before its
 *   first record.
 * - If `flush.messages` requires a flush, the append's result waits for it, but the next append
 *   does not.
 */
export class AsyncAppends {
  readonly #state: LogState
  readonly #flusher: LogFlusher
  readonly #nextTurn: () => Promise<void>
  readonly #waitingAppends = new SerialQueue()

  /** @param nextTurn yields to the other work of the event loop */
  constructor(state: LogState, flusher: LogFlusher, nextTurn: () => Promise<void>) {
    this.#state = state
    this.#flusher = flusher
    this.#nextTurn = nextTurn
  }

  /** Resolves when everything that is queued now has ended. It is undefined if the queue is empty. */
  get drained(): Promise<void> | undefined {
    return this.#waitingAppends.drained
  }

  /** Appends a client's v2 batch, and returns a promise only if it has to wait. */
  append(plan: AppendPlan, options: AsyncAppendOptions): AppendInfo | Promise<AppendInfo> {
    const state = this.#state
    // The writer thread decides whether it writes these bytes in advance. It gets none that will be
    // planned again.
    const writesAhead =
      options.planAgain === undefined &&
      state.local.activeSegment.file.writer?.shouldTake(plan.bytes.length) === true
    const hasToWait =
      writesAhead ||
      this.drained !== undefined ||
      changesEpochs(state, plan.batches) ||
      needsRoll(state, plan)
    if (!hasToWait) return this.#appendAndFlush(plan)
    return this.#enqueue(options.planAgain ?? plannerOf(state, plan), writesAhead, options)
  }

  /**
   * Does in the background what the expected append would otherwise block on: storing a new leader
   * epoch, and preparing a roll. Returns undefined if nothing has to be waited for. See
   * `Log.prepareAppend`.
   */
  prepare(expected: ExpectedAppend): Promise<void> | undefined {
    const { bytes, leaderEpoch = -1, timestamp, isWanted } = expected
    const state = this.#state
    if (!state.isOpen) return undefined
    // The roll of a flushed segment is prepared without the flusher, which would close the segment
    // to further records although this append may still fit.
    const isFlushed = (): boolean => state.local.recoveryPoint >= state.logEndOffset
    const mayRoll = (): boolean =>
      (!isFlushed() ||
        state.producerState.needsPreparation ||
        this.#flusher.checkpoint?.isTooHigh() === true) &&
      shouldRoll(state.local, {
        appendBytes: bytes,
        maxTimestamp: timestamp ?? state.context.now(),
        lastOffset: state.logEndOffset,
      })
    if (this.drained === undefined && !this.#isNewEpoch(leaderEpoch) && !mayRoll()) return undefined
    const prepared = this.#waitingAppends.enqueue(async () => {
      if (!isWanted()) return
      state.ensureWritable()
      if (this.#isNewEpoch(leaderEpoch)) await this.#flusher.beginEpoch(leaderEpoch)
      if (mayRoll()) await (isFlushed() ? this.#prepareFlushedRoll() : this.#prepareRoll())
    })
    // The append itself will run into the same failure, and report it.
    return prepared.catch(() => undefined)
  }

  /** Prepares a roll, and rolls if that is still wanted. Appends wait meanwhile, because each would outdate the prepared snapshot. */
  rollIf(isWanted: () => boolean): Promise<void> {
    return this.#waitingAppends.enqueue(async () => {
      await this.#prepareRoll()
      if (isWanted()) roll(this.#state, 0n)
    })
  }

  async #enqueue(
    planner: Planner,
    writesAhead: boolean,
    { leaderEpoch, beforeAppend }: AsyncAppendOptions,
  ): Promise<AppendInfo> {
    const checkAndPlan: Planner = () => {
      this.#state.ensureWritable()
      beforeAppend?.()
      return planner()
    }
    const { info } = await this.#waitingAppends.enqueue(async () => {
      beforeAppend?.()
      if (this.#isNewEpoch(leaderEpoch)) await this.#flusher.beginEpoch(leaderEpoch)
      // The loop runs at most twice: the second attempt follows the preparation of a roll, and may
      // roll.
      for (let mayRoll = false; ; mayRoll = true) {
        const appended = this.#tryAppend(checkAndPlan, { writesAhead, mayRoll })
        if (appended !== undefined) return appended
        await this.#prepareRoll()
      }
    })
    return info
  }

  /**
   * Plans and performs the append. Returns undefined if a roll must be prepared first. The plan is
   * local to this call, so that it is freed during that wait.
   */
  #tryAppend(
    planner: Planner,
    { writesAhead, mayRoll }: { readonly writesAhead: boolean; readonly mayRoll: boolean },
  ): Appended | Promise<Appended> | undefined {
    const state = this.#state
    const plan = planner()
    // An append that no segment can hold is rejected without a roll.
    if (plan === undefined || plan.bytes.length > state.config.segmentBytes) {
      return { info: this.#appendAndFlush(plan) }
    }
    if (needsRoll(state, plan)) return mayRoll ? { info: this.#appendAndFlush(plan) } : undefined
    const written = writesAhead ? this.#writeAhead(plan) : undefined
    if (written === undefined) return { info: this.#appendAndFlush(plan) }
    // The log may have changed during the write, so the append is planned again. Bytes that it does
    // not accept are truncated.
    return written.then(() => {
      try {
        return { info: this.#appendAndFlush(planner()) }
      } finally {
        rollBackWriteAhead(state)
      }
    })
  }

  /**
   * Lets the writer thread write the bytes that {@link append} would write now. Throws if the
   * producer state rejects them.
   * @returns undefined if nothing is written in advance: for a duplicate, or if a leader epoch must
   * be stored first
   */
  #writeAhead(plan: AppendPlan): Promise<void> | undefined {
    const state = this.#state
    if (changesEpochs(state, plan.batches)) return undefined
    const checked = checkProducers(state.producerState, plan.batches, plan, state.context.rules)
    if ('duplicate' in checked) return undefined
    this.#flusher.settleTopicId()
    state.local.activeSegment.unshareForAppends()
    const { file, size } = state.local.activeSegment
    return file.writeAhead?.(plan.bytes, size)
  }

  /**
   * Appends, and waits for a flush if one is due. A duplicate waits too, because its original may
   * not be durable yet.
   */
  #appendAndFlush(plan: AppendPlan | undefined): AppendInfo | Promise<AppendInfo> {
    const info = append(this.#state, plan, true)
    return this.#state.isFlushDue ? this.#afterFlush(info) : info
  }

  async #afterFlush(info: AppendInfo): Promise<AppendInfo> {
    // Thousands of appends can share one flush, and must not all continue in the same turn.
    await this.#flusher.flush().finally(this.#nextTurn)
    return info
  }

  #isNewEpoch(leaderEpoch: number): boolean {
    return leaderEpoch > (this.#state.leaderEpochs.latestEpoch ?? -1)
  }

  /** Does the slow parts of a roll in advance. Only the work at the head of the queue may call it. */
  async #prepareRoll(): Promise<void> {
    await this.#prepareFlushedRoll()
    await this.#flusher.prepareRoll()
  }

  /** Prepares the checkpoint and the producer snapshot, which even the roll of a flushed segment needs. */
  async #prepareFlushedRoll(): Promise<void> {
    const { producerState } = this.#state
    const { checkpoint } = this.#flusher
    if (checkpoint?.isTooHigh() === true) await checkpoint.lowerInBackground()
    if (producerState.needsPreparation) await this.#nextTurn()
    const steps = producerState.prepareSnapshot()
    while (steps.next().done !== true) await this.#nextTurn()
  }
}

function needsRoll({ local }: LogState, { bytes, maxTimestamp, lastOffset }: AppendPlan): boolean {
  return shouldRoll(local, { appendBytes: bytes.length, maxTimestamp, lastOffset })
}

/**
 * Returns a planner that moves `plan` to the current log end offset. It is a separate function so
 * that no other closure retains the plan.
 */
function plannerOf(state: LogState, plan: AppendPlan): Planner {
  return () =>
    plan.firstOffset === state.logEndOffset ? plan : (plan = movePlan(plan, state.logEndOffset))
}
