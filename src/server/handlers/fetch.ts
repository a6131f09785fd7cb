import { APIS } from '../../protocol/api-keys.ts'
import { ERROR_CODES } from '../../error-codes.ts'
import { FETCH_REQUEST, type FetchRequest } from '../../protocol/messages/fetch-request.ts'
import {
  FETCH_RESPONSE,
  type FetchableTopicResponse,
  type FetchResponse,
  type PartitionData,
} from '../../protocol/messages/fetch-response.ts'
import { FRAME_SIZE_BYTES } from '../../protocol/frame.ts'
import { NO_BYTES } from '../../protocol/reader.ts'
import { ProtocolWriter } from '../../protocol/writer.ts'
import type { Isolation, OpenFile } from '../../storage/index.ts'
import { runToCompletion, type Steps } from '../../concurrency/steps.ts'
import { STEADY_CLOCK } from '../scheduling/clock.ts'
import { FEW_ELEMENTS, serveApi, type ApiHandler } from '../network/api-handler.ts'
import type { BrokerServices } from '../services.ts'
import {
  currentPart,
  DelayedFetch,
  fetchable,
  type FetchLimits,
  type FetchPart,
  type FetchRead,
  type Follower,
  readFetch,
  recordsBytes,
} from '../replicas/delayed-fetch.ts'
import type { FetchContext, FetchOutcome, FetchTarget } from '../replicas/fetch-session.ts'
import { RoundRobin } from '../scheduling/round-robin.ts'
import { FileRecords } from '../network/file-records.ts'
import { failedRead, type ReadResult } from '../replicas/replica-manager.ts'
import type { RequestContext } from '../network/request-context.ts'
import { inOwnTurn, runSteps, MANY_ELEMENTS, mapInSlices } from '../../concurrency/run-steps.ts'
import { type Lane, SCHEDULER, type Work } from '../../concurrency/scheduler.ts'
import { keptName } from '../long-names.ts'
import { endpointsOf } from '../nodes.ts'
import { int32Key } from '../../collections/safe-key.ts'

/** First version that names topics by their ids. */
const TOPIC_ID_VERSION = 13
const REPLICA_STATE_VERSION = 15
/** First version whose answers name the leader to a client that asked another broker, or does not know its epoch. */
const LEADER_VERSION = 16
const WITH_LEADER: readonly number[] = [
  ERROR_CODES.NOT_LEADER_OR_FOLLOWER,
  ERROR_CODES.FENCED_LEADER_EPOCH,
]
/** First version whose consumers may read from followers, and name their rack. */
const RACK_VERSION = 11
/** Before this version a failed log directory is reported as NOT_LEADER_OR_FOLLOWER. */
const STORAGE_ERROR_VERSION = 6
const MAX_WAIT_MS = 300_000
/** About the memory that a partition of a waiting fetch takes. */
const FETCHED_PARTITION_BYTES = 512
/** A consumer whose fetch may not wait gets its next answer after this time. */
const POLL_MS = 500
/** Beyond the limit of waiting fetches. Without ACLs any client may say that it is a follower. */
const FOLLOWER_PARTITIONS = 400_000
const MANY_ABORTED = SCHEDULER.lane('aborted transactions')
const SLOW_READS = SCHEDULER.lane('slow reads')
/** By log: pauses of the process may make a sound one seem slow. */
const SLOW_ARRIVALS = new RoundRobin((work) => SLOW_READS.admit(work))
const SLOW_RETRIES = new RoundRobin((work) => SLOW_READS.defer(work))

/**
 * Answers with the available records, or waits up to `max.wait` for `min.bytes`. A response refers to records by their
 * place in the segment's file, from which they are sent.
 *
 * Kafka: core/server/KafkaApis.scala, handleFetchRequest; ReplicaManager.scala, fetchMessages
 */
export function fetchHandler(services: BrokerServices): ApiHandler {
  return serveApi({
    api: APIS.Fetch,
    request: FETCH_REQUEST,
    response: FETCH_RESPONSE,
    namesPartitions: true,
    waitsForOthers: true,
    impliedElements: ({ sessionId }) => services.fetchSessions.sizeOf(sessionId),
    filesOf: filesIn,
    handle: (request, context) => {
      const targets = targetsOf(request)
      return inOwnTurn(context.connection, targets.length, () =>
        handleFetch(services, request, targets, context),
      )
    },
  })
}

function* filesIn({ responses = [] }: FetchResponse): Iterable<OpenFile> {
  for (const { partitions = [] } of responses) {
    for (const { records } of partitions) {
      if (records instanceof FileRecords && records.sizeInBytes > 0) yield records.slice.file
    }
  }
}

function handleFetch(
  services: BrokerServices,
  request: FetchRequest,
  targets: readonly FetchTarget[],
  context: RequestContext,
): FetchResponse | Promise<FetchResponse> {
  const { fetchSessions } = services
  const { apiVersion, connection } = context
  const session = fetchSessions.open({
    sessionId: request.sessionId,
    sessionEpoch: request.sessionEpoch,
    usesTopicIds: apiVersion >= TOPIC_ID_VERSION,
    targets,
    forgotten: request.forgottenTopicsData.flatMap(({ topic, topicId, partitions }) =>
      partitions.map((partition) => ({ topic, topicId, partition })),
    ),
  })
  if (typeof session === 'string') {
    return { errorCode: ERROR_CODES[session], sessionId: 0, responses: [] }
  }
  const follower = followerOf(request, apiVersion)
  const isConsumer = follower === undefined
  const rackId =
    isConsumer && apiVersion >= RACK_VERSION ? keptName(request.rackId ?? '') : undefined
  const { maxWaitMs, minBytes, maxBytes, isolationLevel } = request
  const kept = { maxWaitMs, minBytes, maxBytes, isolationLevel }
  return mapInSlices(
    connection,
    session.targets,
    (target) => resolve(services, target, context, { isConsumer, rackId }),
    (parts) => readOrWait(services, { request: kept, context, session, parts, follower, rackId }),
  )
}

interface ResolvedFetch {
  /** Without its arrays, which must not stay while it waits. */
  readonly request: Pick<FetchRequest, 'maxWaitMs' | 'minBytes' | 'maxBytes' | 'isolationLevel'>
  readonly context: RequestContext
  readonly session: FetchContext
  readonly parts: readonly FetchPart[]
  /** Undefined for a consumer. */
  readonly follower: Follower | undefined
  readonly rackId: string | undefined
}

/** Answers with what is there if that is enough, else later. */
function readOrWait(
  services: BrokerServices,
  fetch: ResolvedFetch,
): FetchResponse | Promise<FetchResponse> {
  const { replicas, config, quotas } = services
  const { request, parts, context, follower } = fetch
  const maxBytes = Math.min(
    request.maxBytes,
    config.number('fetch.max.bytes'),
    follower === undefined ? quotas.fetch.mostAtOnce(context) : Infinity,
  )
  const limits = {
    minBytes: Math.min(request.minBytes, maxBytes),
    maxBytes,
    isolation: isolationOf(request, follower),
    rackId: fetch.rackId,
  }
  const { connection } = context
  // Made here, so that it does not keep what was read.
  const again = (enter: (work: Work) => void): Promise<FetchResponse> =>
    new Promise<void>(enter).then(() =>
      connection.isClosed
        ? { responses: [] }
        : readOrWait(services, {
            ...fetch,
            parts: parts.map((part) => currentPart(replicas, limits, part)),
          }),
    )
  const hasMoved = connection.lane === SLOW_READS || connection.lane === MANY_ABORTED
  const slowLog = hasMoved ? undefined : slowLogOf(services, fetch)
  if (slowLog !== undefined) {
    connection.lane = SLOW_READS
    return again((work) => SLOW_ARRIVALS.push(slowLog, work))
  }
  return readFetch({ replicas, connection, follower }, parts, limits, (read) => {
    const lane =
      read.hasManyAborted && (read.isComplete || request.maxWaitMs <= 0)
        ? longLane(parts, context)
        : connection.lane
    const waits = lane !== connection.lane && lane.isHeld
    connection.lane = lane
    return waits
      ? again((work) => lane.admit(work, connection.signal))
      : answerOrWait(services, fetch, limits, read)
  })
}

/** The log for which it belongs among the slow reads. No follower does, since producers wait for it; a single node has none. */
function slowLogOf(
  { replicas }: BrokerServices,
  { parts, follower }: Pick<ResolvedFetch, 'parts' | 'follower'>,
): object | undefined {
  if (parts.length > FEW_ELEMENTS) return undefined
  if (follower !== undefined && replicas.followers !== undefined) return undefined
  for (const { partition } of parts) {
    if ('log' in partition && replicas.slowReads.isSlow(partition.log)) return partition.log
  }
  return undefined
}

/** For an answer whose slow readers would stop the lane of short fetches. A wide fetch would keep too much while it waits there. */
function longLane(parts: readonly FetchPart[], { connection }: RequestContext): Lane {
  return parts.length <= FEW_ELEMENTS ? MANY_ABORTED : connection.lane
}

function answerOrWait(
  services: BrokerServices,
  { request, session, parts, context, follower }: ResolvedFetch,
  limits: FetchLimits,
  read: FetchRead,
): FetchResponse | Promise<FetchResponse> {
  const { replicas, quotas, config } = services
  const { apiVersion, connection } = context
  const answer = (found: readonly ReadResult[]): FetchResponse | Promise<FetchResponse> => {
    if (follower !== undefined || !quotas.fetch.concerns(context)) return send(found)
    const admit = (bytes: number): FetchResponse | Promise<FetchResponse> => {
      const throttleTimeMs = quotas.fetch.admit(context, bytes)
      return throttleTimeMs > 0
        ? { throttleTimeMs, errorCode: 0, sessionId: session.sessionId, responses: [] }
        : send(found)
    }
    const steps = sizeOf(session, found, apiVersion)
    const bytes =
      parts.length > MANY_ELEMENTS ? runSteps(connection, steps) : runToCompletion(steps)
    return bytes instanceof Promise ? bytes.then(admit) : admit(bytes)
  }
  const send = (found: readonly ReadResult[]): FetchResponse | Promise<FetchResponse> => {
    for (const [i, result] of found.entries()) {
      const bytes = recordsBytes(result)
      const partition = parts[i]?.partition
      // A topic that was deleted since the read would get a counter for ever.
      if (bytes > 0 && partition !== undefined && 'log' in partition && partition.log.isOpen) {
        replicas.traffic.sent(partition.topic, bytes)
      }
    }
    return respond(services, session, found, context)
  }
  const { results, isComplete } = read
  const answerInTurn = (found: readonly ReadResult[]): FetchResponse | Promise<FetchResponse> =>
    inOwnTurn(connection, parts.length, () => answer(found))
  const { maxWaitMs } = request
  if (isComplete || maxWaitMs <= 0) return answerInTurn(results)
  // A limit of memory for all fetches together. One of them may have half of what is left.
  const room = config.number('kafkats.max.fetch.partitions') - replicas.fetches.keyCount
  if (parts.length > (room + (follower === undefined ? 0 : FOLLOWER_PARTITIONS)) / 2) {
    connection.mute(Math.min(maxWaitMs, POLL_MS), STEADY_CLOCK)
    return answerInTurn(results)
  }
  // A waiting fetch no longer needs its frame.
  connection.releaseFrame(parts.length * FETCHED_PARTITION_BYTES)
  // No function names the results: all functions here would keep them, with their aborted transactions.
  let done: (response: FetchResponse | Promise<FetchResponse>) => void
  let fail: (error: unknown) => void
  const answered = new Promise<FetchResponse>((...both) => ([done, fail] = both))
  const operation = new DelayedFetch({
    replicas,
    connection,
    parts,
    longLane: longLane(parts, context),
    found: results,
    limits,
    complete: (found) => {
      connection.markInUse()
      done(found instanceof Promise ? found.then(answerInTurn) : answerInTurn(found))
    },
    fail: (error) => fail(error),
  })
  // The first of a crowd that wakes may find that the log is slow.
  const unlessSlow = (lane: Pick<Lane, 'run'>): Pick<Lane, 'run'> => ({
    run: (work) =>
      lane.run(() => {
        const slowLog = slowLogOf(services, { parts, follower })
        if (slowLog === undefined) work()
        else SLOW_RETRIES.push(slowLog, work)
      }),
  })
  const kind = parts.length > FEW_ELEMENTS ? 'wide fetch' : 'fetch'
  // Each append may try a crowd of these in vain.
  const wantsMore = follower === undefined && limits.minBytes > 1
  const later = wantsMore
    ? SCHEDULER.lane(`${kind} sizes`, { share: 1 / 4 })
    : SCHEDULER.lane(`${kind} retries`)
  const retries = wantsMore ? { run: (work: Work) => later.runFairly(work) } : later
  replicas.fetches.tryCompleteElseWatch(operation, Math.min(maxWaitMs, MAX_WAIT_MS), {
    signal: connection.signal,
    hurry: connection.leaving,
    lane: unlessSlow(connection.lane === SLOW_READS || wantsMore ? retries : connection.lane),
    expiryLane:
      follower === undefined ? unlessSlow(SCHEDULER.lane(`${kind} expiries`)) : connection.lane,
    laterLane: follower === undefined ? unlessSlow(retries) : connection.lane,
  })
  return answered
}

/** Each partition once; of a repeated one the last counts, at the place of the first. */
function targetsOf({ topics }: FetchRequest): readonly FetchTarget[] {
  const targets: FetchTarget[] = []
  const byTopic = new Map<string, { topic: string; places: Map<number, number> }>()
  for (const { topic: name, topicId, partitions } of topics) {
    const key = `${name}/${topicId}`
    // Equal names become one string: two would be compared character by character for each partition.
    const { topic, places } = byTopic.get(key) ?? { topic: name, places: new Map<number, number>() }
    byTopic.set(key, { topic, places })
    for (const wanted of partitions) {
      const { partition } = wanted
      const place = places.get(int32Key(partition)) ?? targets.length
      places.set(int32Key(partition), place)
      targets[place] = {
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

function resolve(
  { replicas, metadata }: BrokerServices,
  target: FetchTarget,
  { apiVersion, rights }: RequestContext,
  { isConsumer, rackId }: { readonly isConsumer: boolean; readonly rackId: string | undefined },
): FetchPart {
  const refusal = failedRead('TOPIC_AUTHORIZATION_FAILED')
  if (!isConsumer && !rights.may('clusterAction', 'cluster')) return { target, partition: refusal }
  const topic =
    apiVersion < TOPIC_ID_VERSION
      ? target.topic
      : metadata.image.topicsById.get(target.topicId)?.name
  if (topic === undefined) return { target, partition: failedRead('UNKNOWN_TOPIC_ID') }
  if (isConsumer && !rights.may('read', 'topic', topic)) return { target, partition: refusal }
  const partition = fetchable(replicas, { rackId }, topic, target.partition)
  return { target, partition: typeof partition === 'string' ? failedRead(partition) : partition }
}

/** The broker that asks as a replica; undefined for a consumer. */
function followerOf(request: FetchRequest, apiVersion: number): Follower | undefined {
  const { replicaId: brokerId, replicaEpoch: brokerEpoch } =
    apiVersion >= REPLICA_STATE_VERSION
      ? request.replicaState
      : { replicaId: request.replicaId, replicaEpoch: -1n }
  return brokerId < 0 ? undefined : { brokerId, brokerEpoch }
}

/** Replicas, and clients that ask as one, read to the log end. */
function isolationOf(request: ResolvedFetch['request'], follower: Follower | undefined): Isolation {
  if (follower !== undefined) return 'log_end'
  return request.isolationLevel === 1 ? 'read_committed' : 'read_uncommitted'
}

function respond(
  { metadata, nodes }: BrokerServices,
  session: FetchContext,
  results: readonly ReadResult[],
  { apiVersion, advertised, connection }: RequestContext,
): FetchResponse | Promise<FetchResponse> {
  const leaders = new Set<number>()
  const withLeader = (target: FetchTarget, data: PartitionData): PartitionData => {
    if (apiVersion < LEADER_VERSION || !WITH_LEADER.includes(data.errorCode)) return data
    const topic = metadata.image.topicsById.get(target.topicId)?.name ?? ''
    const currentLeader = nodes.leaderOf(topic, target.partition)
    leaders.add(currentLeader.leaderId)
    return { ...data, currentLeader }
  }
  const { sessionId, answered } = session.conclude(outcomesOf(results))
  return inOwnTurn(connection, answered.length, () => {
    const responses = groupedByTopic(session, results, { answered, apiVersion, withLeader })
    const nodeEndpoints = endpointsOf(nodes, leaders, advertised)
    return { errorCode: ERROR_CODES.NONE, sessionId, responses, nodeEndpoints }
  })
}

/** Bytes of the whole answer, as quotas count them. Kafka: common/requests/FetchResponse.java, sizeOf */
function* sizeOf(
  session: FetchContext,
  results: readonly ReadResult[],
  apiVersion: number,
): Steps<number> {
  const answered = session.answeredBy(outcomesOf(results))
  yield
  const responses = groupedByTopic(session, results, {
    answered,
    apiVersion,
    withLeader: (_, data) => data,
  })
  yield
  const writer = new ProtocolWriter()
  FETCH_RESPONSE.write(writer, { responses }, apiVersion)
  yield
  return FRAME_SIZE_BYTES + writer.totalBytes
}

/** Neighbours that have failed in the same way share theirs. */
function outcomesOf(results: readonly ReadResult[]): FetchOutcome[] {
  let last: FetchOutcome | undefined
  return results.map((result, i) =>
    last !== undefined && result === results[i - 1] ? last : (last = outcomeOf(result)),
  )
}

function outcomeOf(result: ReadResult): FetchOutcome {
  return {
    errorCode: result.errorCode,
    highWatermark: result.highWatermark,
    logStartOffset: result.logStartOffset,
    recordsBytes: recordsBytes(result),
    isDiverging: result.divergingEpoch !== undefined,
    isElsewhere: result.preferredReadReplica !== undefined,
  }
}

function groupedByTopic(
  { targets }: FetchContext,
  results: readonly ReadResult[],
  options: {
    /** Places of the partitions that the answer holds. */
    readonly answered: readonly number[]
    readonly apiVersion: number
    readonly withLeader: (target: FetchTarget, data: PartitionData) => PartitionData
  },
): FetchableTopicResponse[] {
  const { apiVersion } = options
  const responses: (FetchableTopicResponse & { readonly partitions: PartitionData[] })[] = []
  for (const place of options.answered) {
    const target = targets[place]
    const result = results[place]
    if (target === undefined || result === undefined) continue
    const last = responses.at(-1)
    const data = options.withLeader(target, partitionData(target, result, apiVersion))
    const isSameTopic =
      apiVersion < TOPIC_ID_VERSION
        ? last?.topic === target.topic
        : last?.topicId === target.topicId
    if (last !== undefined && isSameTopic) last.partitions.push(data)
    else {
      responses.push({
        ...(apiVersion < TOPIC_ID_VERSION ? { topic: target.topic } : { topicId: target.topicId }),
        partitions: [data],
      })
    }
  }
  return responses
}

/** What is answered without a look at the log; Kafka then names no transactions instead of leaving them out. */
const NOT_READ: ReadonlySet<number> = new Set([
  ERROR_CODES.TOPIC_AUTHORIZATION_FAILED,
  ERROR_CODES.UNKNOWN_TOPIC_ID,
  ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION,
])

const NO_TRANSACTIONS = [] as const

function partitionData(target: FetchTarget, result: ReadResult, apiVersion: number): PartitionData {
  const { data, divergingEpoch, errorCode, preferredReadReplica } = result
  const isStorageError = errorCode === ERROR_CODES.KAFKA_STORAGE_ERROR
  return {
    partitionIndex: target.partition,
    errorCode:
      isStorageError && apiVersion < STORAGE_ERROR_VERSION
        ? ERROR_CODES.NOT_LEADER_OR_FOLLOWER
        : errorCode,
    highWatermark: result.highWatermark,
    lastStableOffset: result.lastStableOffset,
    logStartOffset: result.logStartOffset,
    abortedTransactions:
      data?.abortedTransactions ?? (NOT_READ.has(errorCode) ? NO_TRANSACTIONS : null),
    ...(divergingEpoch !== undefined && { divergingEpoch }),
    ...(preferredReadReplica !== undefined && { preferredReadReplica }),
    records:
      data?.slice === undefined || recordsBytes(result) === 0
        ? NO_BYTES
        : new FileRecords(data.slice),
  }
}
