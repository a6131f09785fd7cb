/**
 * The handler of Fetch requests from consumers and followers. It runs as `Steps`
 * (base/concurrency/steps.ts), so the broker may serve other clients at each `yield`. A "part" is
 * one partition of the fetch.
 */
import { int32Key } from '../../base/collections/safe-key.ts'
import { mapStepByStep, type Steps } from '../../base/concurrency/steps.ts'
import { ERROR_CODES, type ErrorName } from '../../base/error-codes.ts'
import { performance } from '../../base/platform/timers.ts'
import { APIS } from '../../kafka/protocol/api-keys.ts'
import { FETCH_REQUEST, type FetchRequest } from '../../kafka/protocol/messages/fetch-request.ts'
import { FETCH_RESPONSE, type FetchResponse } from '../../kafka/protocol/messages/fetch-response.ts'
import type { Isolation } from '../../storage/index.ts'
import { truncateLongName } from '../long-names.ts'
import { type ApiHandler, serveApi } from '../network/api-handler.ts'
import type { RequestContext } from '../network/request-context.ts'
import { DelayedFetch } from '../replicas/delayed-fetch.ts'
import {
  currentPart,
  type Fetch,
  fetchable,
  type FetchPart,
  type Follower,
  readFetch,
} from '../replicas/fetch-reader.ts'
import type { FetchContext, FetchSessionError, FetchTarget } from '../replicas/fetch-session.ts'
import { readRemoteFetch } from '../replicas/remote-fetch.ts'
import { failedRead, type ReadResult } from '../replicas/replica-reader.ts'
import { STEADY_CLOCK } from '../scheduling/clock.ts'
import { queueIfSlow, waitLanesOf } from '../scheduling/fetch-lanes.ts'
import { MANY_ELEMENTS } from '../scheduling/request-cost.ts'
import type { BrokerServices } from '../services.ts'
import { fetchResponse, filesIn, type PendingFetch, TOPIC_ID_VERSION } from './fetch-response.ts'

/** From this version on, consumers name their rack and may read from followers. */
const RACK_VERSION = 11
/** From this version on, a follower sends its broker epoch with its id. */
const REPLICA_STATE_VERSION = 15
/** No fetch waits longer, whatever its `max_wait_ms` is. */
export const MAX_WAIT_MS = 300_000
/** About how much memory a waiting fetch takes for each of its partitions. */
export const WAITING_PARTITION_BYTES = 512
/** If there is no room for a fetch to wait, its client is muted for this long, so that it polls slowly. */
export const POLL_MS = 500
/**
 * The number of partitions by which waiting followers may exceed `kafkats.max.fetch.partitions`. It
 * is bounded because, without ACLs, any client can claim to be a follower.
 */
const FOLLOWER_PARTITIONS = 400_000

/**
 * Returns the available records, or waits up to `max_wait_ms` for `min_bytes` of them. No record is
 * read here: the response refers to ranges of segment files, and the connection sends those.
 *
 * Kafka: core/server/KafkaApis.scala, handleFetchRequest; ReplicaManager.scala, fetchMessages
 */
export function fetchHandler(services: BrokerServices): ApiHandler {
  return serveApi({
    api: APIS.Fetch,
    request: FETCH_REQUEST,
    response: FETCH_RESPONSE,
    cost: {
      namesPartitions: true,
      waitsForOthers: true,
      impliedElements: ({ sessionId }) => services.fetchSessions.sizeOf(sessionId),
    },
    filesOf: filesIn,
    handle: (request, context) => handleFetch(services, request, context),
  })
}

function* handleFetch(
  services: BrokerServices,
  request: FetchRequest,
  context: RequestContext,
): Steps<FetchResponse | Promise<FetchResponse>> {
  const { replicas } = services
  const { connection, schedule } = context

  // 1. The fetch session turns an incremental request into the full list of partitions.
  const session = yield* openSession(services, request, context)
  if (typeof session === 'string')
    return { errorCode: ERROR_CODES[session], sessionId: 0, responses: [] }

  // 2. Authorize each partition, and find its log.
  let fetch = yield* resolveFetch(services, request, session, context)

  // 3. Read. Wait for records that are in a bucket. If a log has been slow to read, queue behind its other fetches first.
  const remote = replicas.hasMounts ? yield* readRemoteFetch(replicas, fetch) : undefined
  if (remote !== undefined)
    return yield* fetchResponse(services, { fetch, session, context }, remote)
  const turn = queueIfSlow(replicas, fetch, schedule)
  if (turn !== undefined) {
    yield turn
    if (connection.isClosed) return { responses: [] }
    fetch = { ...fetch, parts: fetch.parts.map((part) => currentPart(replicas, fetch, part)) }
  }
  const { results, isComplete } = yield* readFetch(replicas, fetch)
  for (const observe of services.fetchObservers) observe(fetch, results)

  // 4. If that was too little, wait for appends. Otherwise respond.
  const pending = { fetch, session, context }
  if (!isComplete && request.maxWaitMs > 0) {
    if (hasRoomToWait(services, fetch.parts.length, fetch.follower))
      return waitForRecords(services, pending, results, request.maxWaitMs)
    connection.mute(Math.min(request.maxWaitMs, POLL_MS), STEADY_CLOCK)
  }
  return yield* fetchResponse(services, pending, results)
}

/**
 * Responds as if every partition had failed, for an interceptor that injects an error. The fetch
 * session continues, and supplies the partitions that an incremental request omits.
 */
export function* failedFetch(
  services: BrokerServices,
  request: FetchRequest,
  context: RequestContext,
  error: ErrorName,
): Steps<FetchResponse> {
  const session = yield* openSession(services, request, context)
  if (typeof session === 'string')
    return { errorCode: ERROR_CODES[session], sessionId: 0, responses: [] }
  const fetch = yield* resolveFetch(services, request, session, context)
  const results = fetch.parts.map(() => failedRead(error))
  return yield* fetchResponse(services, { fetch, session, context }, results)
}

function* openSession(
  services: BrokerServices,
  request: FetchRequest,
  context: RequestContext,
): Steps<FetchContext | FetchSessionError> {
  const targets = targetsOf(request)
  if (targets.length > MANY_ELEMENTS) yield
  return services.fetchSessions.open({
    sessionId: request.sessionId,
    sessionEpoch: request.sessionEpoch,
    usesTopicIds: context.apiVersion >= TOPIC_ID_VERSION,
    targets,
    forgotten: request.forgottenTopicsData.flatMap(({ topic, topicId, partitions }) =>
      partitions.map((partition) => ({ topic, topicId, partition })),
    ),
  })
}

/** Lists each partition once. Of a repeated partition the last entry counts, in the position of the first. */
function targetsOf({ topics }: FetchRequest): readonly FetchTarget[] {
  const targets: FetchTarget[] = []
  const byTopic = new Map<string, { topic: string; places: Map<number, number> }>()
  for (const { topic: name, topicId, partitions } of topics) {
    const key = `${name}/${topicId}`
    // Equal names share one string, which makes comparing them for each partition cheap.
    const { topic, places } = byTopic.get(key) ?? { topic: name, places: new Map<number, number>() }
    byTopic.set(key, { topic, places })
    for (const wanted of partitions) {
      const { partition } = wanted
      const targetIndex = places.get(int32Key(partition)) ?? targets.length
      places.set(int32Key(partition), targetIndex)
      targets[targetIndex] = {
        topic,
        topicId,
        partition,
        fetchOffset: wanted.fetchOffset,
        partitionMaxBytes: wanted.partitionMaxBytes,
        currentLeaderEpoch: wanted.currentLeaderEpoch,
        lastFetchedEpoch: wanted.lastFetchedEpoch,
        logStartOffset: wanted.logStartOffset,
      }
    }
  }
  return targets
}

/** Works out who is fetching, from which logs, and within which limits. */
function* resolveFetch(
  services: BrokerServices,
  request: FetchRequest,
  session: FetchContext,
  context: RequestContext,
): Steps<Fetch> {
  const follower = followerOf(request, context.apiVersion)
  const isConsumer = follower === undefined
  const rackId =
    isConsumer && context.apiVersion >= RACK_VERSION
      ? truncateLongName(request.rackId ?? '')
      : undefined
  const client = { isConsumer, rackId }
  // Soon after a start, finding a partition may have to open its log.
  const parts = yield* mapStepByStep(session.targets, (target) =>
    resolvePart(services, target, context, client),
  )
  const maxBytes = Math.min(
    request.maxBytes,
    services.config.number('fetch.max.bytes'),
    isConsumer ? services.quotas.fetch.maxBurst(context) : Infinity,
  )
  const minBytes = Math.min(request.minBytes, maxBytes)
  const isolation = isolationOf(request, follower)
  const { clientId, connection } = context
  const origin = { clientId: clientId ?? '', connection, receivedAtMs: performance.now() }
  return { parts, minBytes, maxBytes, isolation, rackId, follower, origin }
}

function resolvePart(
  { replicas, metadata }: BrokerServices,
  target: FetchTarget,
  { apiVersion, rights }: RequestContext,
  { isConsumer, rackId }: { readonly isConsumer: boolean; readonly rackId: string | undefined },
): FetchPart {
  const denied = failedRead('TOPIC_AUTHORIZATION_FAILED')
  if (!isConsumer && !rights.may('clusterAction', 'cluster')) return { target, partition: denied }
  const topic =
    apiVersion < TOPIC_ID_VERSION
      ? target.topic
      : metadata.image.topicsById.get(target.topicId)?.name
  if (topic === undefined) return { target, partition: failedRead('UNKNOWN_TOPIC_ID') }
  if (isConsumer && !rights.may('read', 'topic', topic)) return { target, partition: denied }
  const partition = fetchable(replicas, rackId, topic, target.partition)
  return { target, partition: typeof partition === 'string' ? failedRead(partition) : partition }
}

/** Returns the broker that fetches as a replica, or undefined for a consumer. */
function followerOf(request: FetchRequest, apiVersion: number): Follower | undefined {
  const { replicaId: brokerId, replicaEpoch: brokerEpoch } =
    apiVersion >= REPLICA_STATE_VERSION
      ? request.replicaState
      : { replicaId: request.replicaId, replicaEpoch: -1n }
  return brokerId < 0 ? undefined : { brokerId, brokerEpoch }
}

/** Followers read up to the log end offset, past the high watermark. */
function isolationOf({ isolationLevel }: FetchRequest, follower: Follower | undefined): Isolation {
  if (follower !== undefined) return 'log_end'
  return isolationLevel === 1 ? 'read_committed' : 'read_uncommitted'
}

/**
 * Whether a fetch may wait in the purgatory. The partitions of all waiting fetches are limited, to
 * bound their memory, and one fetch may take half of the remaining room.
 */
export function hasRoomToWait(
  { config, replicas }: BrokerServices,
  partitionCount: number,
  follower?: Follower,
): boolean {
  const room = config.number('kafkats.max.fetch.partitions') - replicas.purgatory.keyCount
  return partitionCount <= (room + (follower === undefined ? 0 : FOLLOWER_PARTITIONS)) / 2
}

/**
 * Parks the fetch in the purgatory until there are enough bytes or its time has passed. That may
 * take minutes, so nothing may keep the request, its frame or `found` alive. In particular no
 * closure here may mention `found`, because closures of one scope share their variables.
 */
function waitForRecords(
  services: BrokerServices,
  pending: PendingFetch,
  found: readonly ReadResult[],
  maxWaitMs: number,
): Promise<FetchResponse> {
  const { replicas } = services
  const { fetch } = pending
  const { connection, schedule } = pending.context
  connection.releaseFrame(fetch.parts.length * WAITING_PARTITION_BYTES)
  function* respond(finalRead: Steps<readonly ReadResult[]>): Steps<FetchResponse> {
    return yield* fetchResponse(services, pending, yield* finalRead)
  }
  let resolve: (response: FetchResponse | Promise<FetchResponse>) => void
  let reject: (error: unknown) => void
  const response = new Promise<FetchResponse>((...both) => ([resolve, reject] = both))
  const operation = new DelayedFetch({
    replicas,
    fetch,
    found,
    complete: (finalRead) => {
      connection.markInUse()
      resolve(schedule.run(respond(finalRead)))
    },
    fail: (error) => reject(error),
  })
  replicas.purgatory.tryCompleteElseWatch(operation, Math.min(maxWaitMs, MAX_WAIT_MS), {
    signal: connection.signal,
    hurry: connection.leaving,
    ...waitLanesOf(replicas, fetch, schedule),
  })
  return response
}
