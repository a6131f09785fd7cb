/**
 * The results of deciding a transaction whose commit or abort marker is missing from the log, and
 * the marker that replaces the missing one. sources/outcomes/transaction-outcomes.ts explains how
 * they are found.
 */
import { NO_TIMESTAMP } from '../../records/batch.ts'
import { buildEndTransactionMarker } from '../../records/batch-builder.ts'
import type { Log } from '../../storage/index.ts'
import { offsetsAre } from '../finding.ts'
import type { CompletedTransaction } from './open-transactions.ts'
import { InvalidArgumentError } from '../../base/errors.ts'

/**
 * The end of a transaction whose marker is lost. `lastOffset` is an offset that no intact batch
 * has. Two lost markers share one only in a gap between files that the user has picked.
 */
export interface LostMarker extends CompletedTransaction {
  readonly producerEpoch: number
  /** Whether the outcome is a guess that nothing proves. */
  readonly isInDoubt: boolean
}

/** Intact records of one producer whose outcome is unknown. */
export interface TransactionInDoubt {
  readonly producerId: bigint
  readonly firstOffset: bigint
  /** The offset of the last of these records. */
  readonly lastOffset: bigint
  /**
   * How the records are treated. A transaction that ended among the missing offsets counts as
   * aborted if a transaction index seems to be lost there, and otherwise as committed. A
   * transaction that may continue after the missing offsets takes the outcome of its producer's
   * next marker, or stays open if there is none.
   */
  readonly countsAs: 'committed' | 'aborted' | 'open'
}

/**
 * Returns the message for the user about a transaction in doubt.
 * @param partition the partition's name, unless the message is printed under that name anyway
 */
export function doubtText(doubt: TransactionInDoubt, partition?: string): string {
  const { producerId, firstOffset, lastOffset, countsAs } = doubt
  const where = partition === undefined ? '' : ` in ${partition}`
  return `${offsetsAre(firstOffset, lastOffset, 'in doubt')}${where}: the transaction of producer ${producerId} may have lost its marker, and no file tells its outcome; it counts as ${countsAs}`
}

/**
 * Builds the batch that replaces a lost marker. It has no timestamp, by which `isPlaceholder`
 * distinguishes it from a marker that a coordinator wrote.
 * @param epochs the latest leader and coordinator epochs before the marker, because neither may
 * decrease in a log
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

/**
 * Appends the replacement of a lost marker to a log that is being rebuilt. Throws
 * InvalidArgumentError if another marker has already taken its offset.
 */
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
