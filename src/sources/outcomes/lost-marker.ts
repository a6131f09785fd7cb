import { NO_TIMESTAMP } from '../../records/batch.ts'
import { buildEndTransactionMarker } from '../../records/batch-builder.ts'
import type { Log } from '../../storage/index.ts'
import { offsetsAre } from '../finding.ts'
import type { CompletedTransaction } from './open-transactions.ts'
import { InvalidArgumentError } from '../../base/errors.ts'

/** The end of a transaction whose marker is lost. No intact batch has its `lastOffset`, and another lost marker only in a gap between collected files. */
export interface LostMarker extends CompletedTransaction {
  readonly producerEpoch: number
  /** Nothing proves the outcome. */
  readonly isInDoubt: boolean
}

/** Intact records of one producer whose outcome is unknown. */
export interface TransactionInDoubt {
  readonly producerId: bigint
  readonly firstOffset: bigint
  /** Included. */
  readonly lastOffset: bigint
  /**
   * A transaction that has ended among the missing offsets counts as aborted if an index seems to be lost there, and otherwise as
   * committed. One that may reach across them follows its producer's next marker, or stays open if there is none.
   */
  readonly countsAs: 'committed' | 'aborted' | 'open'
}

/** @param partition its name, unless the text stands under it */
export function doubtText(doubt: TransactionInDoubt, partition?: string): string {
  const { producerId, firstOffset, lastOffset, countsAs } = doubt
  const where = partition === undefined ? '' : ` in ${partition}`
  return `${offsetsAre(firstOffset, lastOffset, 'in doubt')}${where}: the transaction of producer ${producerId} may have lost its marker, and no file tells its outcome; it counts as ${countsAs}`
}

/**
 * The batch that replaces a lost marker. It has no timestamp, by which `isPlaceholder` tells it from one that a coordinator wrote.
 * @param epochs the newest ones before it, because neither may fall in a log
 */
export function markerBytes(
  { outcome, producerId, producerEpoch, lastOffset: baseOffset }: LostMarker,
  epochs: { readonly leader?: number | undefined; readonly coordinator?: number | undefined } = {},
): Buffer {
  const coordinatorEpoch = Math.max(0, epochs.coordinator ?? 0)
  const partitionLeaderEpoch = epochs.leader ?? 0
  return buildEndTransactionMarker(
    { type: outcome === 'commit' ? 'COMMIT' : 'ABORT', coordinatorEpoch },
    { producerId, producerEpoch, timestamp: NO_TIMESTAMP, baseOffset, partitionLeaderEpoch },
  )
}

/** Throws InvalidArgumentError if another marker has taken its offset. */
export function appendMarker(log: Log, marker: LostMarker): void {
  if (marker.lastOffset < log.logEndOffset) {
    throw new InvalidArgumentError(
      `the gap at offset ${marker.lastOffset} has no room to end all transactions that are open there`,
      { hint: 'add the segment that has this offset, or copy the files before and after it apart' },
    )
  }
  const coordinator = log.producerState.producer(marker.producerId)?.coordinatorEpoch
  log.appendAsFollower(markerBytes(marker, { leader: log.leaderEpochs.latestEpoch, coordinator }))
}
