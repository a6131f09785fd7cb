/**
 * The handler of ShareFetch requests, with which a member of a share group acknowledges the records
 * that it holds and acquires more.
 *
 * Kafka: core/server/KafkaApis.scala, handleShareFetchRequest
 */
import type { Steps } from '../../base/concurrency/steps.ts'
import { ERROR_CODES, type ErrorName } from '../../base/error-codes.ts'
import { APIS } from '../../kafka/protocol/api-keys.ts'
import {
  SHARE_FETCH_REQUEST,
  type ShareFetchRequest,
} from '../../kafka/protocol/messages/share-fetch-request.ts'
import {
  type PartitionData,
  SHARE_FETCH_RESPONSE,
  type ShareFetchResponse,
} from '../../kafka/protocol/messages/share-fetch-response.ts'
import { NO_BYTES } from '../../kafka/protocol/reader.ts'
import { type ApiHandler, serveApi } from '../network/api-handler.ts'
import type { RequestContext } from '../network/request-context.ts'
import { SegmentRecords } from '../network/segment-records.ts'
import { STEADY_CLOCK } from '../scheduling/clock.ts'
import {
  CLOSING_EPOCH,
  OPENING_EPOCH,
  type SessionPartition,
  type ShareMember,
  type ShareSession,
} from '../share/sessions.ts'
import {
  DelayedShareFetch,
  type ShareFetch,
  type ShareFetchPart,
  type ShareRead,
  type ShareReads,
} from '../share/share-fetch.ts'
import { filesIn } from './fetch-response.ts'
import { hasRoomToWait, MAX_WAIT_MS, POLL_MS, WAITING_PARTITION_BYTES } from './fetch.ts'
import {
  type Acknowledged,
  acknowledgeAll,
  byTopicId,
  memberOf,
  NO_LEADER,
  readableTopic,
  refusedShareRequest,
  sessionPartition,
  type ShareServices,
} from './share-requests.ts'

/** The values of `shareAcquireMode`. With the second, `maxRecords` is exact. */
const BATCH_MODE = 0
const RECORD_LIMIT_MODE = 1
/** A fetch waits no longer than this if the state of one of its partitions is being loaded. */
const LOADING_WAIT_MS = 50

/** What a response is made of besides the reads. It does not include the request, which is freed while the fetch waits. */
interface PendingShareFetch {
  readonly session: ShareSession
  readonly acknowledged: readonly Acknowledged[]
  /** The partitions that cannot be read. */
  readonly errors: Map<SessionPartition, ErrorName>
  readonly context: RequestContext
}

export function shareFetchHandler(services: ShareServices): ApiHandler {
  return serveApi({
    api: APIS.ShareFetch,
    request: SHARE_FETCH_REQUEST,
    response: SHARE_FETCH_RESPONSE,
    writes: true,
    cost: { namesPartitions: true, waitsForOthers: true },
    filesOf: filesIn,
    handle: (request, context) => handleShareFetch(services, request, context),
  })
}

/** @param injected the error with which a test's interceptor fails every partition, while the session continues */
export function* handleShareFetch(
  services: ShareServices,
  request: ShareFetchRequest,
  context: RequestContext,
  injected?: ErrorName,
): Steps<ShareFetchResponse | Promise<ShareFetchResponse>> {
  const { config, quotas, shares } = services
  const { maxWaitMs, maxRecords, batchSize } = request
  const member = memberOf(services, request, context)
  if (typeof member === 'string') return refusedShareRequest(member)
  const acknowledges = request.topics.some(({ partitions }) =>
    partitions.some(({ acknowledgementBatches }) => acknowledgementBatches.length > 0),
  )
  // A renewal must be answered at once, and a member holds no records before it has a session.
  const fetches = [request.maxBytes, request.minBytes, maxRecords, maxWaitMs].some(Boolean)
  if (request.isRenewAck && fetches) return refusedShareRequest('INVALID_REQUEST')
  if (acknowledges && request.shareSessionEpoch === OPENING_EPOCH)
    return refusedShareRequest('INVALID_REQUEST')
  if (request.shareAcquireMode !== BATCH_MODE && request.shareAcquireMode !== RECORD_LIMIT_MODE)
    return refusedShareRequest('UNKNOWN_SERVER_ERROR')

  // 1. The share session turns the request into the full list of partitions.
  const session = sessionOf(services, member, request, context)
  if (session === 'SHARE_SESSION_LIMIT_REACHED')
    context.connection.mute(Math.min(maxWaitMs, POLL_MS), STEADY_CLOCK)
  if (typeof session === 'string') return refusedShareRequest(session)
  const { epoch } = session

  // 2. Acknowledge first, which may make room for more records in flight.
  const acknowledged = acknowledges
    ? yield* acknowledgeAll(services, member, request, context, injected)
    : []
  const pending: PendingShareFetch = { session, acknowledged, errors: new Map(), context }
  if (request.shareSessionEpoch === CLOSING_EPOCH) shares.sessions.close(session)
  if (session.isClosed || request.isRenewAck) return respond(services, pending, undefined)

  // 3. Authorize each partition, and find its log and its state.
  const parts: ShareFetchPart[] = []
  let waitMs = Math.min(maxWaitMs, MAX_WAIT_MS)
  for (const [index, key] of [...session.partitions.values()].entries()) {
    if (index > 0) yield
    const part = injected ?? (yield* resolvePart(services, key, context))
    if (typeof part !== 'string') parts.push(part)
    else if (part === 'COORDINATOR_LOAD_IN_PROGRESS' && injected === undefined)
      waitMs = Math.min(waitMs, LOADING_WAIT_MS)
    else pending.errors.set(key, part)
  }
  const maxBytes = Math.min(
    request.maxBytes,
    config.number('fetch.max.bytes'),
    quotas.fetch.maxBurst(context),
  )
  if (pending.errors.size === session.partitions.size || maxRecords === 0 || maxBytes === 0)
    return respond(services, pending, undefined)

  // 4. Acquire records, or wait for some.
  const fetch: ShareFetch = {
    session,
    epoch,
    parts,
    minBytes: Math.min(request.minBytes, maxBytes),
    maxBytes,
    maxRecords,
    batchSize,
    isRecordLimit: request.shareAcquireMode === RECORD_LIMIT_MODE,
    isolation: shares.settingsOf(member.groupId).isolation,
  }
  return acquireOrWait(services, pending, fetch, waitMs)
}

function sessionOf(
  { shares: { sessions } }: ShareServices,
  member: ShareMember,
  { shareSessionEpoch: epoch, topics, forgottenTopicsData }: ShareFetchRequest,
  { connection }: RequestContext,
): ShareSession | ErrorName {
  const isNew = epoch === OPENING_EPOCH
  const session = isNew ? sessions.open(member, connection.signal) : sessions.resume(member, epoch)
  if (typeof session === 'string' || epoch === CLOSING_EPOCH) return session
  const added = topics.flatMap(({ topicId, partitions }) =>
    partitions.map(({ partitionIndex }) =>
      sessionPartition(member.groupId, topicId, partitionIndex),
    ),
  )
  const forgotten = (isNew ? [] : forgottenTopicsData).flatMap(({ topicId, partitions }) =>
    partitions.map((partition) => sessionPartition(member.groupId, topicId, partition)),
  )
  const error = sessions.update(session, added, forgotten)
  return error === 'NONE' ? session : error
}

function* resolvePart(
  services: ShareServices,
  key: SessionPartition,
  context: RequestContext,
): Steps<ShareFetchPart | ErrorName> {
  const { groups, replicas, shares } = services
  const found = readableTopic(services, key, context)
  const partition =
    typeof found === 'string' ? found : replicas.partition(found.topic, key.partition)
  if (typeof partition === 'string') return partition
  const shared = yield* shares.load(key, partition)
  if (typeof shared !== 'string') return { key, partition, shared }
  groups.shareOffsets?.warnIfStateIsLost(key)
  // Java's share consumer gives up at a coordinator's error, and retries after a storage error.
  return shared === 'COORDINATOR_NOT_AVAILABLE' || shared === 'NOT_COORDINATOR'
    ? 'KAFKA_STORAGE_ERROR'
    : shared
}

function acquireOrWait(
  services: ShareServices,
  pending: PendingShareFetch,
  fetch: ShareFetch,
  waitMs: number,
): ShareFetchResponse | Promise<ShareFetchResponse> {
  const { replicas, shares } = services
  const { connection, schedule } = pending.context
  const { promise, resolve, reject } = Promise.withResolvers<ShareFetchResponse>()
  let response: ShareFetchResponse | undefined
  const complete = (reads: ShareReads): void => {
    connection.markInUse()
    resolve((response = respond(services, pending, reads)))
  }
  const operation = new DelayedShareFetch({ replicas, shares, fetch, complete, fail: reject })
  if (operation.tryComplete()) return response ?? promise
  if (waitMs > 0 && hasRoomToWait(services, operation.keys.length)) {
    connection.releaseFrame(operation.keys.length * WAITING_PARTITION_BYTES)
    const options = { signal: connection.signal, hurry: connection.leaving, lane: schedule.lane }
    replicas.purgatory.tryCompleteElseWatch(operation, waitMs, options)
    return promise
  }
  if (waitMs > 0) connection.mute(Math.min(waitMs, POLL_MS), STEADY_CLOCK)
  operation.expire()
  return response ?? promise
}

/**
 * Builds the response, and charges it to the client's quota. A client above its quota still gets
 * the records, which would otherwise stay locked, and is muted afterwards.
 * @param reads undefined if the request has read nothing
 */
function respond(
  { quotas, replicas, shares }: ShareServices,
  { session, acknowledged, errors, context }: PendingShareFetch,
  reads: ShareReads | undefined,
): ShareFetchResponse {
  const answers = new Map<string, [SessionPartition, PartitionData]>()
  const answer = (key: SessionPartition, read: ShareRead = { errorCode: 0 }): void => {
    key.mustRespond = read.errorCode !== ERROR_CODES.NONE
    answers.set(key.name, [key, partitionData(key, read)])
  }
  if (reads !== undefined)
    for (const key of session.partitions.values()) if (key.mustRespond) answer(key)
  for (const [key, error] of errors) answer(key, { errorCode: ERROR_CODES[error] })
  let bytes = 0
  for (const [{ key, partition }, read] of reads ?? []) {
    answer(key, read)
    if (read.slice === undefined) continue
    if (session.partitions.delete(key.name)) session.partitions.set(key.name, key)
    replicas.traffic.sent(partition.topic, read.slice.length)
    bytes += read.slice.length
  }
  for (const { key, errorCode, errorMessage } of acknowledged) {
    if (!answers.has(key.name)) answer(key)
    const outcome = { acknowledgeErrorCode: errorCode, acknowledgeErrorMessage: errorMessage }
    Object.assign(answers.get(key.name)?.[1] ?? {}, outcome)
  }
  return {
    throttleTimeMs: quotas.fetch.charge(context, bytes),
    errorCode: ERROR_CODES.NONE,
    acquisitionLockTimeoutMs: shares.settingsOf(session.groupId).recordLockDurationMs,
    responses: byTopicId(answers.values()),
    nodeEndpoints: [],
  }
}

function partitionData(
  { partition }: SessionPartition,
  { errorCode, acquired = [], slice }: ShareRead,
): PartitionData {
  const records = slice && new SegmentRecords(slice)
  return {
    partitionIndex: partition,
    errorCode,
    acknowledgeErrorCode: ERROR_CODES.NONE,
    currentLeader: NO_LEADER,
    records: records ?? NO_BYTES,
    // Compaction may close the segment before the response is encoded, which leaves it without
    // records. A client would acknowledge their offsets as gaps, so it must not learn of them.
    get acquiredRecords() {
      return records?.sizeInBytes === 0 ? [] : acquired
    },
  }
}
