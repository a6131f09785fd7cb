import type { ErrorName } from '../../base/error-codes.ts'
import { performance } from '../../base/platform/timers.ts'
import { GroupRefusal } from '../groups/consumer/refusal.ts'
import type { TopicPatterns } from '../groups/consumer/topic-patterns.ts'
import { awaitInSteps, eachInSteps, type Steps } from '../../base/concurrency/steps.ts'
import type { Transaction } from './transaction.ts'
import { int64Key } from '../../base/collections/safe-key.ts'

/** They are copied to another thread and back. */
const IDS_AT_ONCE = 2000
/** After this time no more ids are matched. */
const LIMIT_MS = 10_000

export interface TransactionFilter {
  /** By exact name; none given: any. Names that no state has match nothing. */
  readonly states: readonly string[]
  /** None given: any. */
  readonly producerIds: readonly bigint[]
  /** Only transactions that have been open longer, in milliseconds; negative: any. An id without one always is. */
  readonly durationMs: bigint
  /** A regular expression for the whole id; null and '' are any. */
  readonly idPattern: string | null
}

/**
 * The transactions that pass every filter.
 * @param transactions not an array, which each waiting request would keep
 * @param patterns matches ids as it does the topics of groups
 *
 * Kafka: coordinator/transaction/TransactionStateManager.scala, listTransactionStates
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
      const some = listed.slice(from, from + IDS_AT_ONCE)
      const ids = some.map(({ transactionalId }) => transactionalId)
      const [answer] = yield* awaitInSteps(patterns.match([idPattern], ids))
      if (answer === undefined || 'fault' in answer) return 'INVALID_REGULAR_EXPRESSION'
      const matched = new Set(answer.topics)
      matching.push(...some.filter(({ transactionalId }) => matched.has(transactionalId)))
    }
    return matching
  } catch (error) {
    if (error instanceof GroupRefusal) return error.code
    throw error
  }
}
