import { OFFSETS_TOPIC } from '../../internal-topics/internal-topics.ts'
import { APIS } from '../../protocol/api-keys.ts'
import type { ErrorName } from '../../base/error-codes.ts'
import {
  TXN_OFFSET_COMMIT_REQUEST,
  type TxnOffsetCommitRequest,
} from '../../protocol/messages/txn-offset-commit-request.ts'
import { TXN_OFFSET_COMMIT_RESPONSE } from '../../protocol/messages/txn-offset-commit-response.ts'
import type { OffsetToCommit } from '../groups/offsets.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import { coordinatorError } from '../coordinator/append.ts'
import type { Rights } from '../security/authorizer.ts'
import type { VerificationGuard } from '../../storage/index.ts'
import { awaitInSteps, type Steps } from '../../base/concurrency/steps.ts'
import type { BrokerServices } from '../services.ts'
import type { TransactionalProducer, Verdict } from '../transactions/verification.ts'
import { commitKnown } from './committed-topics.ts'

/** First version in which topics have ids instead of names. */
const TOPIC_ID_VERSION = 6
/** First version that adds the offsets' partition to the transaction. */
const EPOCH_BUMP_VERSION = 5
/** First version that knows TRANSACTION_ABORTABLE. */
const ABORTABLE_VERSION = 4
/** First version whose clients understand that a coordinator is still loading. */
const LOADING_VERSION = 2

/**
 * Offsets of a group that count when the producer's transaction is committed. Partitions that do not exist are refused,
 * the others are written.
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
      const asked = { topics: request.topics, byId, rights, refused: unauthorized, loading }
      const verdict =
        unauthorized ??
        (yield* verify(services, { ...request, keptBytes: requestBytes }, apiVersion))
      return yield* commitKnown(metadata, asked, function* (known) {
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

/** Whether the partition of the group's offsets is part of the transaction. */
function* verify(
  { groups, replicas, topics, verification }: BrokerServices,
  request: TxnOffsetCommitRequest & TransactionalProducer,
  apiVersion: number,
): Steps<Verdict> {
  const { groupId, producerId } = request
  if (groupId === '') return 'INVALID_GROUP_ID'
  if ((yield* topics.internalOrFailure(OFFSETS_TOPIC)) !== undefined)
    return 'COORDINATOR_NOT_AVAILABLE'
  const partition = replicas.partition(OFFSETS_TOPIC, groups.partitionFor(groupId))
  if (typeof partition === 'string') return coordinatorError(partition)
  // The log keeps each id that it is asked about. No marker could end the transaction of a negative one.
  if (producerId < 0n) return 'INVALID_PRODUCER_ID_MAPPING'
  if (
    partition.writeFailure === undefined &&
    !replicas.producers.admits(partition.log, producerId, true)
  )
    return 'COORDINATOR_LOAD_IN_PROGRESS'
  const verdicts = verification.verifyPatiently(
    request,
    [{ partition, baseSequence: -1 }],
    apiVersion >= EPOCH_BUMP_VERSION,
  )
  const [verdict] = verdicts instanceof Promise ? yield* awaitInSteps(verdicts) : verdicts
  return verdict ?? 'UNKNOWN_SERVER_ERROR'
}

/** @returns an error for the whole, else one for each of the offsets */
function* commit(
  { groups }: BrokerServices,
  request: TxnOffsetCommitRequest,
  apiVersion: number,
  offsets: readonly OffsetToCommit[],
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
