/**
 * The states of a transactional id. A state's index is the number that stands for it in the records
 * of `__transaction_state`.
 *
 * Kafka: coordinator/transaction/TransactionState.java
 */
export const TRANSACTION_STATES = [
  'Empty',
  'Ongoing',
  'PrepareCommit',
  'PrepareAbort',
  'CompleteCommit',
  'CompleteAbort',
  'Dead',
  'PrepareEpochFence',
] as const
