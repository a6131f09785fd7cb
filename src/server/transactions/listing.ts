import type { ErrorName } from '../../base/error-codes.ts'
import { performance } from '../../base/platform/timers.ts'
import { GroupRefusal } from '../groups/consumer/refusal.ts'
import type { TopicPatterns } from '../groups/consumer/topic-patterns.ts'
import { awaitInSteps, eachInSteps, type Steps } from '../../base/concurrency/steps.ts'
import type { Transaction } from './transaction.ts'
import { int64Key } from '../../base/collections/safe-key.ts'

/**
 * The number of ids in one request to the thread that matches the pattern. They are copied to it,
 * and the matches back.
 */
const IDS_AT_ONCE = 2000
/**
 * The time limit for matching all ids against the pattern. After it, the request fails with
 * INVALID_REGULAR_EXPRESSION.
 */
const LIMIT_MS = 10_000

/** The filters of a ListTransactions request. */
export interface TransactionFilter {
  /**
   * The exact names of the states to list, or an empty list for all. An unknown name matches
   * nothing.
   */
  readonly states: readonly string[]
  /** The producer ids to list, or an empty list for all. */
  readonly producerIds: readonly bigint[]
  /**
   * The time for which a transaction must have been open, or a negative number for no filter. An id
   * without a start time always passes.
   */
  readonly durationMs: bigint
  /**
   * A regular expression that the whole transactional id must match. Null and the empty string
   * match all.
   */
  readonly idPattern: string | null
}

/**
 * Returns the transactions that pass every filter, or the error for the client.
 *
 * Kafka: coordinator/transaction/TransactionStateManager.scala, listTransactionStates
 * @param transactions a lazy iterable, because each waiting request would keep an array in memory
 * @param patterns the matcher of consumers' topic patterns, which is used here for transactional
 * ids
 */
export function* listTransactions(
  transactions: Iterable<readonly [partition: number, Transaction]>,
  filter: TransactionFilter,
  now: bigint,
  patterns: Pick<TopicPatterns, 'match'>,
): Steps<readonly Transaction[] | ErrorName> {
  const { durationMs, idPattern } = filter
  const [states, producerIds] = [new Set(filter.states), new Set(filter.producerIds.map(int64Key))]
  const passes = ({ state, producerId, startMs }: Transaction): boolean =>
    (states.size === 0 || states.has(state)) &&
    (producerIds.size === 0 || producerIds.has(int64Key(producerId))) &&
    (durationMs < 0n || now - startMs > durationMs)
  const listed: Transaction[] = []
  yield* eachInSteps(transactions, ([, transaction]) => {
    if (passes(transaction)) listed.push(transaction)
  })
  if (idPattern === null || idPattern === '') return listed
  const matching: Transaction[] = []
  const endMs = performance.now() + LIMIT_MS
  try {
    // The expression is checked even if there is no id.
    for (let from = 0; from === 0 || from < listed.length; from += IDS_AT_ONCE) {
      if (performance.now() > endMs) return 'INVALID_REGULAR_EXPRESSION'
      const transactionChunk = listed.slice(from, from + IDS_AT_ONCE)
      const ids = transactionChunk.map(({ transactionalId }) => transactionalId)
      const [answer] = yield* awaitInSteps(patterns.match([idPattern], ids))
      if (answer === undefined || 'fault' in answer) return 'INVALID_REGULAR_EXPRESSION'
      const matched = new Set(answer.topics)
      matching.push(
        ...transactionChunk.filter(({ transactionalId }) => matched.has(transactionalId)),
      )
    }
    return matching
  } catch (error) {
    if (error instanceof GroupRefusal) return error.code
    throw error
  }
}
