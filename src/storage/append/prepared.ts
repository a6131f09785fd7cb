import { batchAt } from '../../records/batches.ts'
import { OFFSET_POSITION, PARTITION_LEADER_EPOCH_POSITION } from '../../records/layout.ts'
import { planLeaderAppend, type AppendPlan, type LeaderAppendParams } from './plan.ts'

/** A batch that was checked for a log, before its place there is known: another thread can do it. */
export interface PreparedAppend {
  /** One v2 batch that begins at offset 0. */
  readonly bytes: Buffer
  readonly lastOffset: bigint
  readonly maxTimestamp: bigint
  readonly logAppendTime: bigint
  readonly validBytes: number
}

/** What {@link planLeaderAppend} needs apart from the place in the log. */
export type PreparationParams = Omit<LeaderAppendParams, 'logEndOffset' | 'leaderEpoch'>

/**
 * Does everything for an append that takes long: decompresses the batch, checks its records, and rebuilds it if it must change.
 * Throws what the log would refuse it with.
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

/** The plan for a prepared batch at the end of the log. Its checksum covers neither offset nor leader epoch. */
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

/** The plan of a client's v2 batch that has waited, for where the log ends now. */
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
