import type { CoordinatorRecord } from '../../src/kafka/protocol/coordinator-record.ts'
import { complete } from '../../src/server/transactions/transitions.ts'
import { TRANSACTIONS_TOPIC } from '../../src/kafka/internal-topics/internal-topics.ts'
import { readTransaction } from '../../src/server/transactions/records.ts'
import { isPrepared, type Transaction } from '../../src/server/transactions/transaction.ts'
import type { TransactionHarness } from './transaction-harness.ts'

/** Every state of a transactional id that is in the log, oldest first. */
export function historyOf(harness: TransactionHarness, transactionalId: string): Transaction[] {
  const history: Transaction[] = []
  const count = harness.image.topics.get(TRANSACTIONS_TOPIC)?.partitions.length ?? 0
  for (let partition = 0; partition < count; partition++) {
    for (const batch of harness.partition(TRANSACTIONS_TOPIC, partition).log.batches()) {
      for (const { key, value } of batch.records()) {
        const read = readTransaction({ key, value } as CoordinatorRecord)
        if (read.transactionalId !== transactionalId || read.transaction === undefined) continue
        history.push(read.transaction)
      }
    }
  }
  return history
}

/** How each transaction of an id ended, in order, from its log. */
export function endingsOf(
  harness: TransactionHarness,
  transactionalId: string,
): ('PrepareCommit' | 'PrepareAbort')[] {
  return historyOf(harness, transactionalId).flatMap(({ state }) =>
    state === 'PrepareCommit' || state === 'PrepareAbort' ? [state] : [],
  )
}

/** What a coordinator that reads the log makes of its last state, but for the time. */
export function resumed(last: Transaction): Omit<Transaction, 'lastUpdateMs'> {
  const { lastUpdateMs, ...state } = isPrepared(last) ? complete(last, 0n) : last
  void lastUpdateMs
  return state
}

/** A value that was produced, and the place of its transaction among those of the id. */
export interface Produced {
  readonly transactionalId: string
  readonly ordinal: number
  readonly value: string
}

/** The values that readers of committed records must see once no transaction is open. */
export function committedOf(harness: TransactionHarness, produced: readonly Produced[]): string[] {
  return produced
    .filter(
      ({ transactionalId, ordinal }) =>
        endingsOf(harness, transactionalId)[ordinal] === 'PrepareCommit',
    )
    .map(({ value }) => value)
    .sort()
}
