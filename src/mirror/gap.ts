import { zeroedBuffer } from '../base/platform/allocation.ts'
import { NO_TIMESTAMP } from '../records/batch.ts'
import { buildEndTransactionMarker, writeRecordBatchHeader } from '../records/batch-builder.ts'
import { RECORD_BATCH_OVERHEAD } from '../records/layout.ts'
import type { Log } from '../storage/index.ts'

/**
 * The most offsets that one empty batch spans. A batch stores its last offset delta in an int32.
 */
const MAX_BATCH_OFFSETS = 1n << 30n

/**
 * Advances the log end offset of a mirror's copy to `endOffset`, over offsets that were never
 * copied. They become empty batches, as compaction leaves them, because a gap between segments
 * would look like a lost file.
 *
 * The markers of open transactions may be among those offsets, so the transactions are aborted, as
 * far as there are offsets for their markers. Otherwise they would hide all later records from
 * `read_committed` readers, or take the outcome of their producer's next transaction. None of these
 * batches has a timestamp, which is how `isPlaceholder` tells them from the cluster's.
 * @returns the first offsets of the aborted transactions
 */
export function fillGap(log: Log, endOffset: bigint): readonly bigint[] {
  const partitionLeaderEpoch = log.leaderEpochs.latestEpoch ?? 0
  const { producerState } = log
  const aborted: bigint[] = []
  for (const { producerId, firstOffset } of producerState.ongoingTransactions()) {
    const producer = producerState.producer(producerId)
    if (producer === undefined || log.logEndOffset === endOffset) continue
    const { producerEpoch, coordinatorEpoch } = producer
    const baseOffset = log.logEndOffset
    log.appendAsFollower(
      buildEndTransactionMarker(
        { type: 'ABORT', coordinatorEpoch: Math.max(0, coordinatorEpoch) },
        { producerId, producerEpoch, timestamp: NO_TIMESTAMP, baseOffset, partitionLeaderEpoch },
      ),
    )
    aborted.push(firstOffset)
  }
  while (log.logEndOffset < endOffset) {
    const left = endOffset - log.logEndOffset
    const header = zeroedBuffer(RECORD_BATCH_OVERHEAD)
    writeRecordBatchHeader(header, {
      baseOffset: log.logEndOffset,
      lastOffsetDelta: Number(left < MAX_BATCH_OFFSETS ? left : MAX_BATCH_OFFSETS) - 1,
      partitionLeaderEpoch,
      attributes: 0,
      baseTimestamp: NO_TIMESTAMP,
      maxTimestamp: NO_TIMESTAMP,
      producerId: -1n,
      producerEpoch: -1,
      baseSequence: -1,
      recordsCount: 0,
    })
    log.appendAsFollower(header)
  }
  return aborted
}
