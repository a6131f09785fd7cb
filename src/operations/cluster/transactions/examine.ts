import { KafkatsError } from '../../../base/errors.ts'
import type { Cluster } from '../../../kafka/client/cluster.ts'
import type { TransactionState } from '../../../kafka/protocol/messages/describe-transactions-response.ts'
import { askCoordinators, type CoordinatorAnswer } from './coordinators.ts'
import { describeAgain, producerKeyOf, type PartitionProducer } from './producers.ts'

/**
 * The status of a transaction that a partition has open.
 *
 *    live      its coordinator has it open for this partition, and is going to end it
 *    hanging   no coordinator has it open for this partition
 *    unknown   a broker has not answered, or the user may not ask
 *    aborted   it hung, and this command has written its marker
 */
export type TransactionStatus = 'live' | 'hanging' | 'unknown' | 'aborted'

/** The result of examining a transaction that a partition had open. */
export interface ExaminedTransaction {
  readonly transaction: PartitionProducer
  /**
   * The state of the producer's transactional id at its coordinator; undefined if no coordinator
   * describes it.
   */
  readonly described: TransactionState | undefined
  /** The transaction's status, or `ended` if it got a marker while it was examined. */
  readonly status: TransactionStatus | 'ended'
  /** The reason why the status is `unknown`, or the error of the abort. */
  readonly error?: KafkatsError
}

/**
 * Finds out which open transactions of a running cluster hang. A coordinator learns of a partition
 * before the first record, and forgets it after the marker. A transaction therefore hangs if no
 * coordinator has the partition, and the partition has the transaction open both before and after
 * the coordinators are asked.
 */
export function examine(
  cluster: Cluster,
  open: readonly PartitionProducer[],
): Promise<readonly ExaminedTransaction[]> {
  return untilSettled(cluster, open, async (pending) => {
    const answerOf = await askCoordinators(cluster, pending)
    const answered = pending.map((transaction) => examinedBy(answerOf(transaction), transaction))
    const [live, others] = [answered.filter(isLive), answered.filter((each) => !isLive(each))]
    return [...live, ...(await recheckAtLeaders(cluster, others))]
  })
}

const isLive = ({ status }: ExaminedTransaction): boolean => status === 'live'

/**
 * Returns the status according to the coordinators alone. A `hanging` transaction may still turn
 * out to have ended.
 */
export function examinedBy(
  answer: CoordinatorAnswer,
  transaction: PartitionProducer,
): ExaminedTransaction {
  const { described } = answer
  if (answer.kind === 'unknown')
    return { transaction, described, status: 'unknown', error: answer.error }
  return { transaction, described, status: answer.kind === 'has-partition' ? 'live' : 'hanging' }
}

/**
 * Asks the leaders again, and marks as `ended` each transaction that is not still open at the same
 * offset.
 */
export async function recheckAtLeaders(
  cluster: Cluster,
  all: readonly ExaminedTransaction[],
): Promise<ExaminedTransaction[]> {
  const currentOf = await describeAgain(
    cluster,
    all.map(({ transaction }) => transaction),
  )
  return all.map((each) => {
    const { transaction, described } = each
    const current = currentOf(transaction)
    if (current instanceof KafkatsError) return { ...each, status: 'unknown', error: current }
    return current?.firstOffset === transaction.firstOffset
      ? { ...each, transaction: current }
      : { transaction, described, status: 'ended' }
  })
}

/**
 * Runs `attempt`, and repeats it for the transactions that have an error, while one of those errors
 * is retriable. The results keep the order of `open`.
 */
export async function untilSettled(
  cluster: Cluster,
  open: readonly PartitionProducer[],
  attempt: (pending: readonly PartitionProducer[]) => Promise<readonly ExaminedTransaction[]>,
  mayRepeat?: () => boolean,
): Promise<readonly ExaminedTransaction[]> {
  const results = new Map<string, ExaminedTransaction>()
  let pending = open
  const once = async (): Promise<readonly ExaminedTransaction[]> => {
    const found = await attempt(pending)
    for (const each of found) results.set(producerKeyOf(each.transaction), each)
    const failed = found.filter(({ error }) => error !== undefined)
    pending = failed.map(({ transaction }) => transaction)
    return failed
  }
  if (open.length > 0) {
    await cluster.retryingParts(
      once,
      (failed) => failed.flatMap(({ error }) => error ?? []),
      mayRepeat,
    )
  }
  return open.flatMap((each) => results.get(producerKeyOf(each)) ?? [])
}
