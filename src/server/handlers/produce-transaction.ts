/**
 * The checks of a Produce request that concern transactions. They work on its parts, which are its
 * partitions with their results so far (server/handlers/produce-part.ts).
 */
import { awaitInSteps, type Steps } from '../../base/concurrency/steps.ts'
import type { ErrorName } from '../../base/error-codes.ts'
import type { ProduceRequest } from '../../kafka/protocol/messages/produce-request.ts'
import type { RequestContext } from '../network/request-context.ts'
import { WAITING_PARTITION_BYTES } from '../replicas/delayed-outcomes.ts'
import { type PartitionAppendResult, rejected } from '../replicas/replica-appender.ts'
import type { TransactionVerification } from '../transactions/verification.ts'
import type { ProducePart } from './produce-part.ts'

/** From this version on, clients know TRANSACTION_ABORTABLE. */
const ABORTABLE_VERSION = 11
/** From this version on, the first batch adds its partition to the transaction (KIP-890). */
export const EPOCH_BUMP_VERSION = 12

/**
 * The coordinator errors that producers do not retry although they are transient. They are reported
 * as NOT_ENOUGH_REPLICAS, which producers do retry.
 */
const TRANSIENT: ReadonlySet<ErrorName> = new Set<ErrorName>([
  'COORDINATOR_LOAD_IN_PROGRESS',
  'COORDINATOR_NOT_AVAILABLE',
  'NOT_COORDINATOR',
  'NETWORK_EXCEPTION',
])

/** Checks that all transactional batches come from one producer, which may use the transactional id. An error rejects the whole request. */
export function transactionError(
  { transactionalId }: ProduceRequest,
  { rights }: RequestContext,
  parts: readonly ProducePart[],
): ErrorName | undefined {
  let producers: Set<string> | undefined
  let isAllowed: boolean | undefined
  for (const { batch } of parts) {
    if (typeof batch === 'string' || !batch.isTransactional) continue
    isAllowed ??=
      transactionalId !== null && rights.may('write', 'transactionalId', transactionalId)
    if (!isAllowed) return 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED'
    const { producerId, producerEpoch } = batch
    if (producerId >= 0n) (producers ??= new Set()).add(`${producerId}/${producerEpoch}`)
  }
  return (producers?.size ?? 0) > 1 ? 'INVALID_PRODUCER_ID_MAPPING' : undefined
}

/**
 * Asks the transaction coordinator whether the partitions of the transactional batches are part of
 * the transaction, and gives each such part a guard or an error. The request waits here if the
 * coordinator is on another broker, or if the producer's previous transaction is still completing.
 */
export function* verifyTransaction(
  verification: TransactionVerification,
  transactionalId: string,
  { apiVersion, requestBytes, schedule }: RequestContext,
  parts: readonly ProducePart[],
): Steps<void> {
  const appends = parts.flatMap((part) => {
    const { partition, batch, result } = part
    if (result !== undefined || partition === undefined || typeof batch === 'string') return []
    return batch.isTransactional && batch.producerId >= 0n ? [{ part, partition, ...batch }] : []
  })
  const [first] = appends
  if (first === undefined) return
  const { producerId, producerEpoch } = first
  const keptBytes = requestBytes + parts.length * WAITING_PARTITION_BYTES
  let verdicts = verification.verifyWithRetries(
    { transactionalId, producerId, producerEpoch, keptBytes },
    appends,
    apiVersion >= EPOCH_BUMP_VERSION,
  )
  if (verdicts instanceof Promise) {
    schedule.releasePermit()
    verdicts = yield* awaitInSteps(verdicts)
  }
  for (const [i, { part }] of appends.entries()) {
    const verdict = verdicts[i] ?? 'UNKNOWN_SERVER_ERROR'
    if (typeof verdict === 'string') part.result = unverified(verdict, apiVersion)
    else part.guard = verdict
  }
}

/** Translates a coordinator's error into one that this client handles. Kafka: ReplicaManager.handleProduceAppend */
function unverified(error: ErrorName, apiVersion: number): PartitionAppendResult {
  const isBusy = error === 'CONCURRENT_TRANSACTIONS' && apiVersion < EPOCH_BUMP_VERSION
  if (isBusy || TRANSIENT.has(error)) {
    const errorMessage = `Unable to verify the partition has been added to the transaction. Underlying error: ${error}`
    return { ...rejected('NOT_ENOUGH_REPLICAS'), errorMessage }
  }
  if (error === 'TRANSACTION_ABORTABLE' && apiVersion < ABORTABLE_VERSION) {
    const errorMessage = 'Partition was not added to the transaction'
    return { ...rejected('INVALID_TXN_STATE'), errorMessage }
  }
  return rejected(error)
}
