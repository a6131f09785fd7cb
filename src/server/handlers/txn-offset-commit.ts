import { OFFSETS_TOPIC } from '../../kafka/internal-topics/internal-topics.ts'
import { APIS } from '../../kafka/protocol/api-keys.ts'
import type { ErrorName } from '../../base/error-codes.ts'
import {
  TXN_OFFSET_COMMIT_REQUEST,
  type TxnOffsetCommitRequest,
} from '../../kafka/protocol/messages/txn-offset-commit-request.ts'
import { TXN_OFFSET_COMMIT_RESPONSE } from '../../kafka/protocol/messages/txn-offset-commit-response.ts'
import type { RequestedOffset } from '../groups/offset-manager.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import { coordinatorError } from '../coordinator/append.ts'
import type { Rights } from '../security/authorizer.ts'
import type { VerificationGuard } from '../../storage/index.ts'
import { awaitInSteps, type Steps } from '../../base/concurrency/steps.ts'
import type { BrokerServices } from '../services.ts'
import type { TransactionalProducer, VerificationResult } from '../transactions/verification.ts'
import { commitValidOffsets } from './commit-valid-offsets.ts'

/** First version in which topics have ids instead of names. */
const TOPIC_ID_VERSION = 6
/**
 * The first version that implicitly adds the group's partition of `__consumer_offsets` to the
 * transaction (KIP-890).
 */
const EPOCH_BUMP_VERSION = 5
/** First version that knows TRANSACTION_ABORTABLE. */
const ABORTABLE_VERSION = 4
/** First version whose clients understand that a coordinator is still loading. */
const LOADING_VERSION = 2

/**
 * Commits offsets of a group that take effect when the producer's transaction is committed.
 * Partitions that do not exist are refused, and the others are written.
 *
 * Kafka: core/server/KafkaApis.scala, handleTxnOffsetCommitRequest
 */
export function txnOffsetCommitHandler(services: BrokerServices): ApiHandler {
  const { metadata } = services
  return serveApi({
    api: APIS.TxnOffsetCommit,
    request: TXN_OFFSET_COMMIT_REQUEST,
    response: TXN_OFFSET_COMMIT_RESPONSE,
    writes: true,
    cost: { namesPartitions: true },
    *handle(request, { apiVersion, requestBytes, rights }) {
      const byId = apiVersion >= TOPIC_ID_VERSION
      const unauthorized = authorizationError(request, rights)
      const loading = errorInVersion('COORDINATOR_LOAD_IN_PROGRESS', apiVersion)
      const commitInput = { topics: request.topics, byId, rights, refused: unauthorized, loading }
      // The verdict is an error, or else the guard with which the offsets are appended.
      const verdict =
        unauthorized ??
        (yield* verify(services, { ...request, keptBytes: requestBytes }, apiVersion))
      return yield* commitValidOffsets(metadata, commitInput, function* (known) {
        return typeof verdict === 'string'
          ? errorInVersion(verdict, apiVersion)
          : yield* commit(services, request, apiVersion, known, verdict)
      })
    },
  })
}

function authorizationError(
  { transactionalId, groupId }: TxnOffsetCommitRequest,
  rights: Rights,
): ErrorName | undefined {
  if (!rights.may('write', 'transactionalId', transactionalId)) {
    return 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED'
  }
  return rights.may('read', 'group', groupId) ? undefined : 'GROUP_AUTHORIZATION_FAILED'
}

/**
 * Verifies that the group's partition of `__consumer_offsets` is part of the transaction. Returns
 * the guard for the append, or the error.
 */
function* verify(
  { groups, replicas, topics, verification }: BrokerServices,
  request: TxnOffsetCommitRequest & TransactionalProducer,
  apiVersion: number,
): Steps<VerificationResult> {
  const { groupId, producerId } = request
  if (groupId === '') return 'INVALID_GROUP_ID'
  if ((yield* topics.tryEnsureInternal(OFFSETS_TOPIC)) !== undefined)
    return 'COORDINATOR_NOT_AVAILABLE'
  const partition = replicas.partition(OFFSETS_TOPIC, groups.partitionFor(groupId))
  if (typeof partition === 'string') return coordinatorError(partition)
  // A negative producer id is refused here, because the log keeps state for each id that it
  // verifies, and no marker could end such a transaction.
  if (producerId < 0n) return 'INVALID_PRODUCER_ID_MAPPING'
  if (
    partition.writeFailure === undefined &&
    !replicas.producers.admits(partition.log, producerId, true)
  )
    return 'COORDINATOR_LOAD_IN_PROGRESS'
  const verdicts = verification.verifyWithRetries(
    request,
    [{ partition, baseSequence: -1 }],
    apiVersion >= EPOCH_BUMP_VERSION,
  )
  const [verdict] = verdicts instanceof Promise ? yield* awaitInSteps(verdicts) : verdicts
  return verdict ?? 'UNKNOWN_SERVER_ERROR'
}

/**
 * Commits the verified offsets.
 * @returns one error for the whole request, or a result for each offset
 */
function* commit(
  { groups }: BrokerServices,
  request: TxnOffsetCommitRequest,
  apiVersion: number,
  offsets: readonly RequestedOffset[],
  guard: VerificationGuard,
): Steps<ErrorName | readonly ErrorName[]> {
  const outcome = yield* groups.commitTransactionalOffsets({
    groupId: request.groupId,
    memberId: request.memberId,
    groupInstanceId: request.groupInstanceId,
    generation: request.generationIdOrMemberEpoch,
    producerId: request.producerId,
    producerEpoch: request.producerEpoch,
    guard,
    apiVersion,
    offsets,
  })
  return typeof outcome === 'string' ? errorInVersion(outcome, apiVersion) : outcome
}

function errorInVersion(error: ErrorName, apiVersion: number): ErrorName {
  if (error === 'TRANSACTION_ABORTABLE' && apiVersion < ABORTABLE_VERSION)
    return 'INVALID_TXN_STATE'
  if (error === 'COORDINATOR_LOAD_IN_PROGRESS' && apiVersion < LOADING_VERSION) {
    return 'COORDINATOR_NOT_AVAILABLE'
  }
  return error
}
