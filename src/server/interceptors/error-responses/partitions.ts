/**
 * Builds the responses with which a test's interceptor fails a request with a chosen error.
 * server/interceptors/error-responses/index.ts collects those of all APIs.
 */
import { runToCompletion, type Steps } from '../../../base/concurrency/steps.ts'
import { ALTER_REPLICA_LOG_DIRS_REQUEST } from '../../../kafka/protocol/messages/alter-replica-log-dirs-request.ts'
import { ALTER_REPLICA_LOG_DIRS_RESPONSE } from '../../../kafka/protocol/messages/alter-replica-log-dirs-response.ts'
import { DELETE_RECORDS_REQUEST } from '../../../kafka/protocol/messages/delete-records-request.ts'
import { DELETE_RECORDS_RESPONSE } from '../../../kafka/protocol/messages/delete-records-response.ts'
import { DESCRIBE_LOG_DIRS_REQUEST } from '../../../kafka/protocol/messages/describe-log-dirs-request.ts'
import { DESCRIBE_LOG_DIRS_RESPONSE } from '../../../kafka/protocol/messages/describe-log-dirs-response.ts'
import { DESCRIBE_PRODUCERS_REQUEST } from '../../../kafka/protocol/messages/describe-producers-request.ts'
import { DESCRIBE_PRODUCERS_RESPONSE } from '../../../kafka/protocol/messages/describe-producers-response.ts'
import { FETCH_REQUEST } from '../../../kafka/protocol/messages/fetch-request.ts'
import { FETCH_RESPONSE } from '../../../kafka/protocol/messages/fetch-response.ts'
import { LIST_OFFSETS_REQUEST } from '../../../kafka/protocol/messages/list-offsets-request.ts'
import { LIST_OFFSETS_RESPONSE } from '../../../kafka/protocol/messages/list-offsets-response.ts'
import { OFFSET_FOR_LEADER_EPOCH_REQUEST } from '../../../kafka/protocol/messages/offset-for-leader-epoch-request.ts'
import { OFFSET_FOR_LEADER_EPOCH_RESPONSE } from '../../../kafka/protocol/messages/offset-for-leader-epoch-response.ts'
import { PRODUCE_REQUEST } from '../../../kafka/protocol/messages/produce-request.ts'
import { PRODUCE_RESPONSE } from '../../../kafka/protocol/messages/produce-response.ts'
import { SHARE_ACKNOWLEDGE_REQUEST } from '../../../kafka/protocol/messages/share-acknowledge-request.ts'
import { SHARE_ACKNOWLEDGE_RESPONSE } from '../../../kafka/protocol/messages/share-acknowledge-response.ts'
import { SHARE_FETCH_REQUEST } from '../../../kafka/protocol/messages/share-fetch-request.ts'
import { SHARE_FETCH_RESPONSE } from '../../../kafka/protocol/messages/share-fetch-response.ts'
import { handleShareAcknowledge } from '../../handlers/share-acknowledge.ts'
import { handleShareFetch } from '../../handlers/share-fetch.ts'
import { refusedShareRequest, type ShareServices } from '../../handlers/share-requests.ts'
import { failedFetch } from '../../handlers/fetch.ts'
import { producePartsOf } from '../../handlers/produce-part.ts'
import { produceReply } from '../../handlers/produce-response.ts'
import { rejected } from '../../replicas/replica-appender.ts'
import type { ErrorName } from '../../../base/error-codes.ts'
import type { RequestContext } from '../../network/request-context.ts'
import { failing, type Failure, onPartitions } from './failure.ts'

/** The errors that Kafka gives a whole ShareFetch or ShareAcknowledge request, and not its partitions. */
const SHARE_REQUEST_ERRORS: readonly ErrorName[] = [
  'GROUP_AUTHORIZATION_FAILED',
  'INVALID_SHARE_SESSION_EPOCH',
  'SHARE_SESSION_LIMIT_REACHED',
  'SHARE_SESSION_NOT_FOUND',
  'UNSUPPORTED_VERSION',
]

/** Fails the partitions of a request, so that its share session goes on. Without a session, the whole request fails. */
function inShareSession<Request, Response extends { readonly errorCode: number }>(
  handle: (
    services: ShareServices,
    request: Request,
    context: RequestContext,
    injected: ErrorName,
  ) => Steps<Response | Promise<Response>>,
): (
  request: Request,
  failure: Failure<Response>,
) => Promise<Response | ReturnType<typeof refusedShareRequest>> {
  return async (request, { error, is, context, services }) => {
    const { shares } = services
    if (shares === undefined || is(...SHARE_REQUEST_ERRORS)) return refusedShareRequest(error)
    const response = await runToCompletion(handle({ ...services, shares }, request, context, error))
    return response.errorCode === 0 ? response : refusedShareRequest(error)
  }
}

/** The error responses of the APIs that read and write the logs of partitions. */
export const PARTITION_ERRORS = {
  Produce: failing(PRODUCE_REQUEST, PRODUCE_RESPONSE, (request, { error, context, services }) => {
    const parts = producePartsOf(request).map((part) => ({
      ...part,
      name: services.metadata.image.topicsById.get(part.topic.topicId)?.name ?? part.topic.name,
      result: rejected(error),
    }))
    return produceReply(services, request, context, parts)
  }),
  Fetch: failing(FETCH_REQUEST, FETCH_RESPONSE, (request, failure) => {
    const { error, errorCode, is, version, context, services } = failure
    const isOfSession = is(
      'FETCH_SESSION_ID_NOT_FOUND',
      'FETCH_SESSION_TOPIC_ID_ERROR',
      'INVALID_FETCH_SESSION_EPOCH',
    )
    if (isOfSession && version >= 7) return { errorCode, responses: [] }
    return runToCompletion(failedFetch(services, request, context, error))
  }),
  ShareFetch: failing(SHARE_FETCH_REQUEST, SHARE_FETCH_RESPONSE, inShareSession(handleShareFetch)),
  ShareAcknowledge: failing(
    SHARE_ACKNOWLEDGE_REQUEST,
    SHARE_ACKNOWLEDGE_RESPONSE,
    inShareSession(handleShareAcknowledge),
  ),
  ListOffsets: failing(
    LIST_OFFSETS_REQUEST,
    LIST_OFFSETS_RESPONSE,
    ({ topics }, { errorCode }) => ({
      topics: onPartitions(topics, { errorCode, timestamp: -1n }),
    }),
  ),
  OffsetForLeaderEpoch: failing(
    OFFSET_FOR_LEADER_EPOCH_REQUEST,
    OFFSET_FOR_LEADER_EPOCH_RESPONSE,
    ({ topics }, { errorCode }) => ({
      topics: onPartitions(topics, { errorCode, leaderEpoch: -1 }),
    }),
  ),
  DeleteRecords: failing(
    DELETE_RECORDS_REQUEST,
    DELETE_RECORDS_RESPONSE,
    ({ topics }, { errorCode }) => ({
      throttleTimeMs: 0,
      topics: onPartitions(topics, { errorCode, lowWatermark: -1n }),
    }),
  ),
  DescribeProducers: failing(
    DESCRIBE_PRODUCERS_REQUEST,
    DESCRIBE_PRODUCERS_RESPONSE,
    ({ topics }, { errorCode }) => ({
      throttleTimeMs: 0,
      topics: topics.map(({ name, partitionIndexes }) => ({
        name,
        partitions: partitionIndexes.map((partitionIndex) => ({
          partitionIndex,
          errorCode,
          activeProducers: [],
        })),
      })),
    }),
  ),
  AlterReplicaLogDirs: failing(
    ALTER_REPLICA_LOG_DIRS_REQUEST,
    ALTER_REPLICA_LOG_DIRS_RESPONSE,
    ({ dirs }, { errorCode }) => ({
      throttleTimeMs: 0,
      results: dirs
        .flatMap(({ topics }) => topics)
        .map(({ name, partitions }) => ({
          topicName: name,
          partitions: partitions.map((partitionIndex) => ({ partitionIndex, errorCode })),
        })),
    }),
  ),
  DescribeLogDirs: failing(
    DESCRIBE_LOG_DIRS_REQUEST,
    DESCRIBE_LOG_DIRS_RESPONSE,
    (_, { errorCode, is, version, services }) => {
      if (version >= 3 && !is('KAFKA_STORAGE_ERROR'))
        return { throttleTimeMs: 0, errorCode, results: [] }
      const results = services.logs.directories.map(({ path }) => ({
        errorCode,
        logDir: path,
        topics: [],
      }))
      return { throttleTimeMs: 0, results }
    },
  ),
}
