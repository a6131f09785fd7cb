/**
 * Splits a leader's append into two steps, so that the broker can run the slow one in a worker
 * thread. `prepareAppend` validates a batch without knowing its offsets, and `planPrepared` then
 * places it at the end of the log.
 */
import { batchAt } from '../../records/batches.ts'
import { OFFSET_POSITION, PARTITION_LEADER_EPOCH_POSITION } from '../../records/layout.ts'
import { planLeaderAppend, type AppendPlan, type LeaderAppendParams } from './append-plan.ts'

/** A batch that has been validated for a log, but has no offsets in it yet. */
export interface PreparedAppend {
  /** One v2 batch that begins at offset 0. */
  readonly bytes: Buffer
  readonly lastOffset: bigint
  readonly maxTimestamp: bigint
  readonly logAppendTime: bigint
  readonly validBytes: number
}

/**
 * The parameters of {@link planLeaderAppend}, without those that depend on the current end of the
 * log.
 */
export type PreparationParams = Omit<LeaderAppendParams, 'logEndOffset' | 'leaderEpoch'>

/**
 * Does all the slow work of an append: decompresses the batch, validates its records, and rebuilds
 * it if it must change. Throws the error with which the log would reject the batch.
 *
 * @returns undefined if `bytes` hold no complete batch
 */
export function prepareAppend(
  bytes: Buffer,
  params: PreparationParams,
): PreparedAppend | undefined {
  const plan = planLeaderAppend(bytes, { ...params, logEndOffset: 0n, leaderEpoch: 0 })
  if (plan === undefined) return undefined
  const { lastOffset, maxTimestamp, logAppendTime, validBytes } = plan
  return { bytes: plan.bytes, lastOffset, maxTimestamp, logAppendTime, validBytes }
}

/**
 * Writes the base offset and the leader epoch into a prepared batch, and returns the plan to append
 * it at the log end. The checksum stays valid, because it covers neither field.
 */
export function planPrepared(
  { bytes, ...prepared }: PreparedAppend,
  params: Pick<LeaderAppendParams, 'logEndOffset' | 'leaderEpoch' | 'origin' | 'requireVerified'>,
): AppendPlan {
  const { logEndOffset, leaderEpoch, origin, requireVerified } = params
  bytes.writeBigInt64BE(bytes.readBigInt64BE(OFFSET_POSITION) + logEndOffset, OFFSET_POSITION)
  bytes.writeInt32BE(leaderEpoch, PARTITION_LEADER_EPOCH_POSITION)
  return {
    ...prepared,
    bytes,
    batches: [batchAt(bytes)],
    firstOffset: logEndOffset,
    lastOffset: logEndOffset + prepared.lastOffset,
    rollOffset: logEndOffset,
    origin,
    requireVerified,
  }
}

/**
 * Moves the plan of a client's v2 batch to the current log end offset, which may have changed while
 * the append was waiting. It overwrites the base offset in the plan's bytes.
 */
export function movePlan(plan: AppendPlan, logEndOffset: bigint): AppendPlan {
  const { bytes, firstOffset, lastOffset } = plan
  const distance = logEndOffset - firstOffset
  bytes.writeBigInt64BE(logEndOffset, OFFSET_POSITION)
  return {
    ...plan,
    batches: [batchAt(bytes)],
    firstOffset: logEndOffset,
    lastOffset: lastOffset + distance,
    rollOffset: logEndOffset,
  }
}
