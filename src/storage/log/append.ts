import { KafkatsError, RecordListTooLargeError } from '../../errors.ts'
import type { Batch } from '../../records/batch.ts'
import { nothingAppended, type AppendInfo } from '../append/info.ts'
import type { AppendPlan } from '../append/plan.ts'
import { movePlan } from '../append/prepared.ts'
import type { LogFlusher } from '../flush/log-flusher.ts'
import { ownTurn } from '../../concurrency/serial-queue.ts'
import { flush, roll, shouldRoll } from './roll.ts'
import type { LogState } from './state.ts'
import { PendingProducers } from '../producers/pending-producers.ts'
import { checkProducers, type KnownProducers, type ProducerCheck } from '../producers/check.ts'
import { firstOffsetOf } from '../producers/state-entry.ts'

/** What became of one of several appends. */
export type AppendOutcome = { readonly info: AppendInfo } | { readonly error: KafkatsError }

type AcceptedProducers = Exclude<ProducerCheck, { readonly duplicate: unknown }>

interface AcceptedAppend {
  readonly plan: AppendPlan
  readonly checked: AcceptedProducers
}

/**
 * Carries out an append that was planned; without a plan there was no complete batch, and nothing happens.
 *
 * Kafka: storage/internals/log/UnifiedLog.java, append
 * @param leavesFlush the caller sees to the flush that `flush.messages` asks for
 */
export function append(
  state: LogState,
  plan: AppendPlan | undefined,
  leavesFlush = false,
): AppendInfo {
  const gathering = new GatheredAppends(state, leavesFlush)
  const info = gathering.add(plan)
  gathering.write()
  return info
}

/** Whether {@link append} would wait for the disk before it writes, or pass an append that does. */
function hasToWait(state: LogState, plan: AppendPlan): boolean {
  return (
    state.waitingAppends.drained !== undefined ||
    changesEpochs(state, plan.batches) ||
    rolls(state, plan)
  )
}

function rolls({ local }: LogState, { bytes, maxTimestamp, lastOffset }: AppendPlan): boolean {
  return shouldRoll(local, { appendBytes: bytes.length, maxTimestamp, lastOffset })
}

/** {@link append}, with a promise if a flush is due. A duplicate waits, too: its original may not be durable yet. */
function appendAndFlush(
  state: LogState,
  flusher: LogFlusher,
  plan: AppendPlan | undefined,
): AppendInfo | Promise<AppendInfo> {
  const info = append(state, plan, true)
  return state.isFlushDue ? afterFlush(flusher, info) : info
}

async function afterFlush(flusher: LogFlusher, info: AppendInfo): Promise<AppendInfo> {
  // Thousands may share it.
  await flusher.flush().finally(ownTurn)
  return info
}

/** What a client's append needs if it has to wait. */
export interface AsyncAppend {
  readonly leaderEpoch: number
  /** Plans it again at the log's end. Set if the plan is too large to be kept while the disk is waited for. */
  readonly planAgain: (() => AppendPlan | undefined) | undefined
  /** Called after each wait; what it throws is thrown, and nothing is appended. */
  readonly beforeAppend: (() => void) | undefined
}

/** {@link append} of a client's v2 batch, with a promise if other threads wait for the disk. Such appends keep their order. */
export function appendAsLeaderAsync(
  state: LogState,
  plan: AppendPlan | undefined,
  how: AsyncAppend,
): AppendInfo | Promise<AppendInfo> {
  const { flusher, local } = state
  if (flusher === undefined || plan === undefined) return append(state, plan)
  const writesAhead =
    how.planAgain === undefined &&
    local.activeSegment.file.writer?.takes(plan.bytes.length) === true
  if (!writesAhead && !hasToWait(state, plan)) return appendAndFlush(state, flusher, plan)
  return appendInLine(state, flusher, how.planAgain ?? mover(state, plan), writesAhead, how)
}

/** A function of its own, so that no other closure keeps the plan. */
function mover(state: LogState, plan: AppendPlan): () => AppendPlan {
  return () =>
    plan.firstOffset === state.logEndOffset ? plan : (plan = movePlan(plan, state.logEndOffset))
}

/** {@link appendAndFlush} after those that wait already, and after other threads have done what waits for the disk. */
async function appendInLine(
  state: LogState,
  flusher: LogFlusher,
  planAtEnd: () => AppendPlan | undefined,
  writesAhead: boolean,
  { leaderEpoch, beforeAppend }: AsyncAppend,
): Promise<AppendInfo> {
  const planNow = (): AppendPlan | undefined => {
    state.ensureWritable()
    beforeAppend?.()
    return planAtEnd()
  }
  // In an object, so that the line does not wait for the flush: those behind share it.
  const carryOut = (plan: AppendPlan | undefined): Appended => ({
    info: appendAndFlush(state, flusher, plan),
  })
  const attempt = (mayRoll: boolean): Appended | Promise<Appended> | undefined => {
    const plan = planNow()
    // One that no segment can hold is refused without a roll.
    if (plan === undefined || plan.bytes.length > state.config.segmentBytes) return carryOut(plan)
    if (rolls(state, plan)) return mayRoll ? carryOut(plan) : undefined
    const ahead = writesAhead ? writeAhead(state, plan) : undefined
    if (ahead === undefined) return carryOut(plan)
    return ahead.then(() => {
      try {
        return carryOut(planNow())
      } finally {
        takeBack(state)
      }
    })
  }
  const { info } = await state.waitingAppends.enqueue(async () => {
    beforeAppend?.()
    if (leaderEpoch > (state.leaderEpochs.latestEpoch ?? -1)) await flusher.beginEpoch(leaderEpoch)
    for (let isPrepared = false; ; isPrepared = true) {
      const appended = attempt(isPrepared)
      if (appended !== undefined) return appended
      await prepareRoll(state, flusher)
    }
  })
  return info
}

interface Appended {
  readonly info: AppendInfo | Promise<AppendInfo>
}

/**
 * Lets another thread write what {@link append} would write now: a crash may leave it in the log. Whoever changes the log meanwhile
 * takes it back.
 * @returns undefined if the append writes nothing, or something else first
 * @throws what the producer's state refuses it with
 */
function writeAhead(state: LogState, plan: AppendPlan): Promise<void> | undefined {
  if (changesEpochs(state, plan.batches)) return undefined
  if ('duplicate' in checkProducers(state.producerState, plan.batches, plan)) return undefined
  state.flusher?.settleTopicId()
  const { file, size } = state.local.activeSegment
  return file.writeAhead?.(plan.bytes, size)
}

/**
 * Cuts off a batch that was written ahead and does not count. That comes before another leader epoch begins, which would hold it after a
 * crash. The log is unusable if it fails.
 */
export function takeBack(state: LogState): void {
  try {
    state.local.activeSegment.file.takeBack?.()
  } catch (error) {
    state.fail()
    throw error
  }
}

/** An append that will follow. */
export interface ExpectedAppend {
  /** At most. */
  readonly bytes: number
  /** Undefined if its batches have their own. */
  readonly leaderEpoch?: number
  /** Of its last record; now by default. */
  readonly timestamp?: bigint
  /** Asked when earlier appends have had their turn. */
  readonly isWanted: () => boolean
}

/** See `Log.prepareAppend`. */
export function prepareAppend(
  state: LogState,
  { bytes, leaderEpoch = -1, timestamp, isWanted }: ExpectedAppend,
): Promise<void> | undefined {
  const { flusher, local, leaderEpochs } = state
  if (flusher === undefined || !state.isOpen) return undefined
  const isNewEpoch = (): boolean => leaderEpoch > (leaderEpochs.latestEpoch ?? -1)
  // A flushed segment that is made ready for a roll takes no more records, and this append may fit.
  const isFlushed = (): boolean => local.recoveryPoint >= state.logEndOffset
  const mayRoll = (): boolean =>
    (!isFlushed() ||
      state.producerState.needsPreparation ||
      flusher.checkpoint?.isTooHigh() === true) &&
    shouldRoll(local, {
      appendBytes: bytes,
      maxTimestamp: timestamp ?? state.context.now(),
      lastOffset: state.logEndOffset,
    })
  if (state.waitingAppends.drained === undefined && !isNewEpoch() && !mayRoll()) return undefined
  const prepare = async (): Promise<void> => {
    if (!isWanted()) return
    state.ensureWritable()
    if (isNewEpoch()) await flusher.beginEpoch(leaderEpoch)
    if (mayRoll()) await (isFlushed() ? prepareFlushedRoll(state) : prepareRoll(state, flusher))
  }
  // The append meets the same failure, and reports it.
  return state.waitingAppends.enqueue(prepare).catch(() => undefined)
}

/** Does what takes long of a roll. For who has its turn in `waitingAppends`. */
export async function prepareRoll(state: LogState, flusher: LogFlusher): Promise<void> {
  await prepareFlushedRoll(state)
  await flusher.prepareRoll()
}

async function prepareFlushedRoll({ producerState, flusher }: LogState): Promise<void> {
  if (flusher?.checkpoint?.isTooHigh() === true) await flusher.checkpoint.lowerAside()
  if (producerState.needsPreparation) await ownTurn()
  const steps = producerState.prepareSnapshot()
  while (steps.next().done !== true) await ownTurn()
}

/**
 * Carries out several appends, each as if it came alone, but writes neighbours in a segment with one call and flushes at
 * most once for them. If a write fails, those that it held and all that follow have its error.
 * @param planOf receives the next append and the offset where it begins
 * @param options.stopBeforeRoll only the first may begin a segment
 */
export function appendAll<T>(
  state: LogState,
  appends: readonly T[],
  planOf: (append: T, logEndOffset: bigint) => AppendPlan | undefined,
  options: { readonly stopAtRefusal: boolean; readonly stopBeforeRoll?: boolean },
): AppendOutcome[] {
  const gathering = new GatheredAppends(state)
  const outcomes: AppendOutcome[] = []
  /** Outcomes below it are final. */
  let settled = 0
  gathering.onWritten = () => {
    settled = outcomes.length
  }
  const failed = (error: unknown): AppendOutcome[] => {
    if (!(error instanceof KafkatsError)) throw error
    const end = options.stopAtRefusal ? outcomes.length : appends.length
    return [
      ...outcomes.slice(0, settled),
      ...Array.from({ length: end - settled }, () => ({ error })),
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
      if (gathering.hasFailed) return failed(error)
      if (!(error instanceof KafkatsError)) throw error
      outcomes.push({ error })
      if (options.stopAtRefusal) break
    }
  }
  try {
    gathering.write()
  } catch (error) {
    return failed(error)
  }
  return outcomes
}

/**
 * Appends that were checked and accepted and wait to be written together. Until {@link write} returns, the log, its
 * producers and its end are as if they had not come; only {@link add} counts with them. All waiting appends belong into
 * the active segment, which holds something already, and change no leader epoch.
 */
class GatheredAppends {
  readonly #state: LogState
  readonly #leavesFlush: boolean
  #waiting: AcceptedAppend[] = []
  #bytes = 0
  #batchCount = 0
  #producers: PendingProducers | undefined
  #hasFailed = false
  /** Called when all that waited are in the log. */
  onWritten: (() => void) | undefined

  constructor(state: LogState, leavesFlush = false) {
    this.#leavesFlush = leavesFlush
    this.#state = state
  }

  /** A write failed: what waited for it is not in the log. */
  get hasFailed(): boolean {
    return this.#hasFailed
  }

  /** The log's end with what waits. */
  get logEndOffset(): bigint {
    const last = this.#waiting.at(-1)
    return last === undefined ? this.#state.logEndOffset : last.plan.lastOffset + 1n
  }

  /** Accepts an append or throws its refusal. Waiting appends are written first if this one cannot join them. */
  add(plan: AppendPlan | undefined): AppendInfo {
    const state = this.#state
    if (plan === undefined) return nothingAppended(state.logStartOffset)
    const { bytes, batches, lastOffset } = plan
    const { segmentBytes } = state.config
    if (changesEpochs(state, batches)) {
      this.write()
      takeBack(state)
    }
    state.flusher?.settleTopicId()
    assignEpochs(state, batches)
    if (bytes.length > segmentBytes) {
      throw new RecordListTooLargeError(
        `an append has ${bytes.length} bytes, but segment.bytes allows ${segmentBytes}`,
        { hint: 'make batches smaller, or raise segment.bytes (--config segment.bytes=…)' },
      )
    }
    const rolled = this.#maybeRoll(plan)
    const known: KnownProducers = this.#producers ?? state.producerState
    const checked = checkProducers(known, batches, plan)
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
    this.#waiting.push({ plan, checked })
    this.#bytes += bytes.length
    this.#batchCount += batches.length
    if (checked.producers.length > 0) {
      this.#producers ??= new PendingProducers(state.producerState)
      this.#producers.add(checked.producers)
    }
    return info
  }

  /** It may have to {@link write} first. */
  needsRoll(plan: AppendPlan): boolean {
    const segment = this.#state.local.activeSegment
    if (this.#waiting.length > 0) {
      // How old the first batch of an empty segment is, and how many index entries come, is known after writing.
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

  /** Writes what waits, all or nothing, and makes its effects true. */
  write(): void {
    const waiting = this.#waiting
    const last = waiting.at(-1)
    if (last === undefined) return
    this.#waiting = []
    this.#bytes = 0
    this.#batchCount = 0
    this.#producers = undefined
    const state = this.#state
    const { local } = state
    const segment = local.activeSegment
    const sizeBefore = segment.size
    this.#hasFailed = true // until everything below has been done
    try {
      if (waiting.length === 1)
        segment.append(last.plan.lastOffset, last.plan.bytes, last.plan.batches)
      else segment.appendAll(waiting.map(({ plan }) => plan))
    } catch (error) {
      if (segment.size !== sizeBefore || segment.file.size() < sizeBefore) state.fail()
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
      const isFlushDue = end - local.recoveryPoint >= state.config.flushMessages
      if (isFlushDue && this.#leavesFlush) state.flushDueAt = end
      state.advanceHighWatermark()
      if (isFlushDue && !this.#leavesFlush) flush(state)
    } catch (error) {
      state.fail()
      throw error
    }
    this.#hasFailed = false
    this.onWritten?.()
  }
}

function changesEpochs({ leaderEpochs }: LogState, batches: readonly Batch[]): boolean {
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
