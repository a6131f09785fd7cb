import { APIS } from '../../protocol/api-keys.ts'
import { ERROR_CODES, type ErrorName } from '../../error-codes.ts'
import { MAX_RECORD_ERRORS } from '../../errors.ts'
import {
  PRODUCE_REQUEST,
  type PartitionProduceData,
  type ProduceRequest,
  type TopicProduceData,
} from '../../protocol/messages/produce-request.ts'
import {
  PRODUCE_RESPONSE,
  type PartitionProduceResponse,
  type ProduceResponse,
} from '../../protocol/messages/produce-response.ts'
import {
  CLOSE_CONNECTION,
  FEW_ELEMENTS,
  NO_RESPONSE,
  serveApi,
  type ApiHandler,
  type Reply,
} from '../network/api-handler.ts'
import { endpointsOf } from '../nodes.ts'
import type { BrokerServices } from '../services.ts'
import { isInternalTopic, type Partition } from '../replicas/partition.ts'
import { checkProducedRecords, type ProducedBatch } from '../replicas/produce-records.ts'
import { withoutLongRest } from '../replicas/client-batches.ts'
import { whenReplicated } from '../replicas/delayed-produce.ts'
import type { AppendResult } from '../replicas/replica-manager.ts'
import { WAITING_PARTITION_BYTES } from '../replicas/delayed-outcomes.ts'
import type { RequestContext } from '../network/request-context.ts'
import { inOwnTurn, mapInSlices } from '../../concurrency/run-steps.ts'
import { CHUNK_BYTES } from '../network/socket-reader.ts'
import type { VerificationGuard } from '../../storage/index.ts'
import type { TransactionVerification, Verdict } from '../transactions/verification.ts'

/** First version that names topics by their ids. */
const TOPIC_ID_VERSION = 13
/** First version that knows TRANSACTION_ABORTABLE. */
const ABORTABLE_VERSION = 11
/** First version whose producers let the first batch add its partition to the transaction. */
const EPOCH_BUMP_VERSION = 12
const LEADER_VERSION = 10
/** How long the batches of one request may take to unpack. */
const MAX_UNPACKING_MS = 30_000
/** Partitions of the requests that wait for replicas. Above it none begins to wait for one that lags, which leaves memory to other topics. */
const MANY_WAITING = 10_000
/** The shortest record that is not compressed. */
const BYTES_A_RECORD_ERROR = 7

const REPLICA_BEHIND: AppendResult = {
  ...refused('NOT_ENOUGH_REPLICAS'),
  errorMessage: 'An in-sync replica lags behind, and too many batches wait for replicas.',
}

/** A partition of the request, and its answer as soon as that is known. */
interface Part {
  readonly topic: TopicProduceData
  readonly data: PartitionProduceData
  /** Invalid until it is checked. */
  batch: ProducedBatch | ErrorName
  /** Of the topic, if it is known. */
  name: string | undefined
  partition: Partition | undefined
  /** If its batch is part of a transaction. */
  transactional: ProducedBatch | undefined
  guard: VerificationGuard | undefined
  result: AppendResult | undefined
}

/**
 * Appends what producers send. Partitions are independent: one may be refused and the others appended. With acks all the
 * answer waits for the other replicas of a partition; a node that is no member of a cluster has none.
 *
 * Kafka: core/server/KafkaApis.scala, handleProduceRequest; ReplicaManager.scala, appendRecords
 */
export function produceHandler(services: BrokerServices): ApiHandler {
  const { replicas } = services
  const { maxBatchBytes } = services.config
  let waitingCount = 0
  return serveApi({
    api: APIS.Produce,
    request: PRODUCE_REQUEST,
    response: PRODUCE_RESPONSE,
    namesPartitions: true,
    keepsNoBytes: true,
    takesLong: ({ transactionalId: id }, apiVersion) =>
      apiVersion >= EPOCH_BUMP_VERSION && id !== null && services.transactions.isWide(id),
    handle: (request, context) => {
      const parts = partsOf(request)
      return mapInSlices(
        context.connection,
        parts,
        (part) => (part.batch = checkProducedRecords(part.data.records, context.apiVersion)),
        () => produce(request, context, parts),
      )
    },
  })

  function produce(
    request: ProduceRequest,
    context: RequestContext,
    parts: readonly Part[],
  ): Reply<ProduceResponse> | Promise<Reply<ProduceResponse>> {
    const { connection } = context
    const shorten = recordErrorLimit(context.requestBytes)
    const answer = (): Reply<ProduceResponse> | Promise<Reply<ProduceResponse>> =>
      inOwnTurn(connection, parts.length, () =>
        mapInSlices(
          connection,
          parts,
          (part) => {
            // All were checked before the first was appended.
            if (parts.length > 1) checkProducer(replicas, part)
            return append(part, connection, shorten)
          },
          (left) => {
            const slow = left.filter((work) => work !== undefined)
            if (slow.length === 0) return settle()
            // Requests that wait unread cost nothing. Thousands of appends that wait keep the collector busy.
            const room = parts[left.findIndex(Boolean)]?.partition?.log.roomToWrite
            if (room !== undefined) void room.then(connection.lane.pause())
            // The thread that unpacks, or a few slow logs, must not keep other wide requests out.
            if (slow.filter((work) => work instanceof Promise).length <= FEW_ELEMENTS)
              connection.releasePermit?.()
            return inTime(slow, request.timeoutMs, connection).then(settle)
          },
        ),
      )
    const settle = (): Reply<ProduceResponse> | Promise<Reply<ProduceResponse>> => {
      for (const part of parts) noteRefusal(part)
      const replicated =
        request.acks === -1 ? replicate(parts, request.timeoutMs, context) : undefined
      return replicated === undefined ? reply() : replicated.then(reply)
    }
    const reply = (): Reply<ProduceResponse> => {
      const throttleTimeMs = services.quotas.produce.charge(context, context.requestBytes)
      if (request.acks !== 0) {
        return respond(services, request.topicData, parts, context, throttleTimeMs)
      }
      const isDone = parts.every(({ result }) => result?.errorCode === 0)
      return isDone ? NO_RESPONSE : CLOSE_CONNECTION
    }
    const error = errorOfAll(request, context, parts)
    if (error !== undefined) {
      for (const part of parts) part.result = refused(error)
      return answer()
    }
    // After a start the logs of many partitions may have to be opened first.
    return mapInSlices(
      connection,
      parts,
      (part) => {
        check(services, request, context, part)
        const hasTooManySegments = request.acks === -1 && waitingCount > MANY_WAITING
        if (hasTooManySegments && part.partition?.followers?.isOneBehind === true)
          part.result = REPLICA_BEHIND
      },
      () => {
        const { transactionalId } = request
        if (transactionalId === null) return answer()
        const verified = verify(services.verification, transactionalId, context, parts)
        if (verified === undefined) return answer()
        connection.releasePermit?.()
        return verified.then(answer)
      },
    )
  }

  /** @returns what is left to do for a batch that takes long, or waits for the disk */
  function append(
    part: Part,
    connection: RequestContext['connection'],
    shorten: (result: AppendResult) => AppendResult,
  ): SlowAppend | undefined {
    const { partition, data } = part
    if (part.result !== undefined || partition === undefined) return undefined
    const requireVerified = services.verification.isEnabled && (part.guard ?? true)
    const result =
      data.records === null
        ? refused('INVALID_RECORD')
        : replicas.appendFromClient(
            partition,
            withoutLongRest(data.records),
            { requireVerified, maxBatchBytes },
            connection,
          )
    if (result instanceof Promise) {
      const appended = result.then((late) => void (part.result = shorten(late)))
      appended.catch(() => undefined) // thrown when it is waited for, some turns later
      return appended
    }
    if (typeof result !== 'function') part.result = shorten(result)
    else {
      return async (isInTime) => {
        part.result = isInTime ? shorten(await result()) : refused('REQUEST_TIMED_OUT')
      }
    }
    return undefined
  }

  /** The producer's next batch must not overtake one that a limit has refused. */
  function noteRefusal({ partition, batch, result }: Part): void {
    if (result !== REPLICA_BEHIND && result?.errorCode !== ERROR_CODES.REQUEST_TIMED_OUT) return
    if (partition === undefined || typeof batch === 'string') return
    if (partition.writeFailure === undefined) replicas.producers.refused(partition.log, batch)
  }

  /** @returns undefined if there are no other replicas to wait for */
  function replicate(
    parts: readonly Part[],
    timeoutMs: number,
    { connection, requestBytes }: RequestContext,
  ): Promise<void> | undefined {
    if (replicas.followers === undefined) return undefined
    const followed = parts.flatMap((part) => {
      const { partition, result } = part
      if (partition?.followers === undefined || result?.endOffset === undefined) return []
      return [{ part, result, partition, endOffset: result.endOffset }]
    })
    if (followed.length === 0) return undefined
    // The batches are in the logs. A frame that came in one read may share its memory, and then stays.
    const freedBytes =
      requestBytes <= CHUNK_BYTES
        ? 0
        : parts.reduce((sum, { data }) => sum + (data.records?.length ?? 0), 0)
    connection.releaseFrame(requestBytes - freedBytes + parts.length * WAITING_PARTITION_BYTES)
    waitingCount += parts.length
    const replicated = whenReplicated(replicas, followed, timeoutMs, connection.signal)
    return replicated
      .finally(() => (waitingCount -= parts.length))
      .then((errors) => {
        for (const [i, { part, result }] of followed.entries()) {
          part.result = { ...result, errorCode: ERROR_CODES[errors[i] ?? 'UNKNOWN_SERVER_ERROR'] }
        }
      })
  }
}

/** Refuses a batch for the limits of producers. */
function checkProducer(
  { producers }: BrokerServices['replicas'],
  part: Part,
  partition = part.partition,
): void {
  const { batch, result } = part
  if (result !== undefined || partition === undefined || typeof batch === 'string') return
  if (partition.writeFailure !== undefined) return
  const error = producers.refusalOf(partition.log, batch)
  if (error !== undefined) part.result = refused(error)
}

/** In the order of the request. Each has all fields from the start: V8 takes long for objects that grow. */
function partsOf({ topicData }: ProduceRequest): readonly Part[] {
  const parts: Part[] = []
  for (const topic of topicData) {
    for (const data of topic.partitionData) {
      parts.push({
        topic,
        data,
        batch: 'INVALID_RECORD',
        name: undefined,
        partition: undefined,
        transactional: undefined,
        guard: undefined,
        result: undefined,
      })
    }
  }
  return parts
}

/** The batches of a request share the errors of single records that one may have; after that each keeps its first. */
function recordErrorLimit(requestBytes: number): (result: AppendResult) => AppendResult {
  // Short requests must have short answers, or their lane would stop.
  const worth = Math.max(FEW_ELEMENTS, Math.floor(requestBytes / BYTES_A_RECORD_ERROR))
  let left = Math.min(MAX_RECORD_ERRORS, worth)
  return (result) => {
    if (result.recordErrors === undefined) return result
    const recordErrors = result.recordErrors.slice(0, Math.max(1, left))
    left -= recordErrors.length
    return { ...result, recordErrors }
  }
}

/** Appends a batch that takes long; without time it is refused instead. Or an append that is under way, whatever the time. */
type SlowAppend = ((isInTime: boolean) => Promise<void>) | Promise<void>

/**
 * One after the other, so that a client never has more than one batch in the queue of all. The first has time in any case: the
 * timeout of a request is for its replicas, and may be 0.
 */
async function inTime(
  slow: readonly SlowAppend[],
  timeoutMs: number,
  connection: RequestContext['connection'],
): Promise<void> {
  const end = performance.now() + Math.min(MAX_UNPACKING_MS, Math.max(0, timeoutMs))
  const unpacked = slow.filter((work) => typeof work === 'function')
  for (const [i, work] of unpacked.entries()) {
    await work(i === 0 || (performance.now() < end && !connection.isClosed))
  }
  for (const work of slow) if (work instanceof Promise) await work
}

/**
 * Sets what is refused because the partition is not part of the producer's transaction.
 * @returns a promise if the coordinator has to be asked again later
 */
function verify(
  verification: TransactionVerification,
  transactionalId: string,
  { apiVersion, requestBytes }: RequestContext,
  parts: readonly Part[],
): Promise<void> | undefined {
  const asked = parts.flatMap((part) => {
    const { partition, transactional, result } = part
    if (partition === undefined || transactional === undefined || result !== undefined) return []
    return [{ part, partition, ...transactional }]
  })
  const [first] = asked
  if (first === undefined) return undefined
  const { producerId, producerEpoch } = first
  const take = (verdicts: readonly Verdict[]): void => {
    for (const [i, { part }] of asked.entries()) {
      const verdict = verdicts[i] ?? 'UNKNOWN_SERVER_ERROR'
      if (typeof verdict === 'string') part.result = unverified(verdict, apiVersion)
      else part.guard = verdict
    }
  }
  const keptBytes = requestBytes + parts.length * WAITING_PARTITION_BYTES
  const verdicts = verification.verifyPatiently(
    { transactionalId, producerId, producerEpoch, keptBytes },
    asked,
    apiVersion >= EPOCH_BUMP_VERSION,
  )
  if (verdicts instanceof Promise) return verdicts.then(take)
  take(verdicts)
  return undefined
}

/** Errors that older clients would not retry, so that they get another one that they do. */
const RETRIED: ReadonlySet<ErrorName> = new Set<ErrorName>([
  'COORDINATOR_LOAD_IN_PROGRESS',
  'COORDINATOR_NOT_AVAILABLE',
  'NOT_COORDINATOR',
  'NETWORK_EXCEPTION',
])

/** The answer for a partition that may not be appended to. Kafka: ReplicaManager.handleProduceAppend */
function unverified(error: ErrorName, apiVersion: number): AppendResult {
  const isBusy = error === 'CONCURRENT_TRANSACTIONS' && apiVersion < EPOCH_BUMP_VERSION
  if (isBusy || RETRIED.has(error)) {
    const errorMessage = `Unable to verify the partition has been added to the transaction. Underlying error: ${error}`
    return { ...refused('NOT_ENOUGH_REPLICAS'), errorMessage }
  }
  if (error === 'TRANSACTION_ABORTABLE' && apiVersion < ABORTABLE_VERSION) {
    const errorMessage = 'Partition was not added to the transaction'
    return { ...refused('INVALID_TXN_STATE'), errorMessage }
  }
  return refused(error)
}

/** Why the whole request is refused; undefined if it is not. */
function errorOfAll(
  { transactionalId }: ProduceRequest,
  { rights }: RequestContext,
  parts: readonly Part[],
): ErrorName | undefined {
  const producers = new Set<string>()
  let isAllowed: boolean | undefined
  for (const { batch } of parts) {
    if (typeof batch === 'string' || !batch.isTransactional) continue
    isAllowed ??=
      transactionalId !== null && rights.may('write', 'transactionalId', transactionalId)
    if (!isAllowed) return 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED'
    const { producerId, producerEpoch } = batch
    if (producerId >= 0n) producers.add(`${producerId}/${producerEpoch}`)
  }
  return producers.size > 1 ? 'INVALID_PRODUCER_ID_MAPPING' : undefined
}

/** Sets what is refused before the log sees it, or the partition to append to. */
function check(
  { replicas, metadata, readOnly }: BrokerServices,
  request: ProduceRequest,
  { apiVersion, rights }: RequestContext,
  part: Part,
): void {
  const { topic, data, batch } = part
  const image = metadata.image
  const name =
    apiVersion < TOPIC_ID_VERSION ? topic.name : image.topicsById.get(topic.topicId)?.name
  if (name === undefined) {
    part.result = refused('UNKNOWN_TOPIC_ID')
    return
  }
  part.name = name
  if (!rights.may('write', 'topic', name)) {
    part.result = refused('TOPIC_AUTHORIZATION_FAILED')
  } else if (image.topics.get(name)?.partitions[data.index] === undefined) {
    part.result = refused('UNKNOWN_TOPIC_OR_PARTITION')
  } else if (typeof batch === 'string') {
    part.result = refused(batch)
  } else if (request.acks < -1 || request.acks > 1) {
    part.result = refused('INVALID_REQUIRED_ACKS')
  } else if (readOnly) {
    part.result = refused('POLICY_VIOLATION')
  } else if (isInternalTopic(name)) {
    // Kafka lets the client id __admin_client write there. Coordinators would load such records past all their limits.
    part.result = refused('INVALID_TOPIC_EXCEPTION')
  } else {
    const partition = replicas.partition(name, data.index)
    if (typeof partition === 'string') part.result = refused(partition)
    // `min.insync.replicas` counts only up to the number of replicas, so a single node always has enough.
    else if (request.acks === -1 && partition.followers?.areEnough === false) {
      part.result = refused('NOT_ENOUGH_REPLICAS')
    } else {
      checkProducer(replicas, part, partition)
      if (part.result !== undefined) return
      part.partition = partition
      if (batch.isTransactional && batch.producerId >= 0n) part.transactional = batch
    }
  }
}

function refused(name: ErrorName): AppendResult {
  return {
    errorCode: ERROR_CODES[name],
    baseOffset: -1n,
    logAppendTimeMs: -1n,
    logStartOffset: -1n,
  }
}

/** A client that has raised `max.message.bytes` in vain learns which limit applies. */
function limitMessage(
  { errorCode }: AppendResult,
  partition: Partition | undefined,
  config: BrokerServices['config'],
): string | undefined {
  if (errorCode !== ERROR_CODES.MESSAGE_TOO_LARGE || partition === undefined) return undefined
  const { maxBatchBytes } = config
  if (partition.log.config.maxMessageBytes <= maxBatchBytes) return undefined
  return `This broker takes batches of up to ${maxBatchBytes} bytes. Start it with a higher kafkats.max.batch.bytes.`
}

function respond(
  { nodes, config }: BrokerServices,
  topics: readonly TopicProduceData[],
  parts: readonly Part[],
  { apiVersion, advertised }: RequestContext,
  throttleTimeMs: number,
): ProduceResponse {
  const leaders = new Set<number>()
  const responseOf = ({ name = '', data, partition, result }: Part): PartitionProduceResponse => {
    const answer = result ?? refused('UNKNOWN_SERVER_ERROR')
    const isNotLeader = answer.errorCode === ERROR_CODES.NOT_LEADER_OR_FOLLOWER
    const leader =
      isNotLeader && apiVersion >= LEADER_VERSION ? nodes.leaderOf(name, data.index) : undefined
    if (leader !== undefined) leaders.add(leader.leaderId)
    return {
      index: data.index,
      errorCode: answer.errorCode,
      baseOffset: answer.baseOffset,
      logAppendTimeMs: answer.logAppendTimeMs,
      logStartOffset: answer.logStartOffset,
      recordErrors: answer.recordErrors?.map(({ batchIndex, message }) => ({
        batchIndex,
        batchIndexErrorMessage: message,
      })),
      errorMessage: answer.errorMessage ?? limitMessage(answer, partition, config),
      currentLeader: leader,
    }
  }
  // The parts are in the order of the topics.
  let next = 0
  const responses = topics.map(({ name, topicId, partitionData }) => ({
    name,
    topicId,
    partitionResponses: parts.slice(next, (next += partitionData.length)).map(responseOf),
  }))
  if (apiVersion < LEADER_VERSION) return { responses, throttleTimeMs }
  return { responses, throttleTimeMs, nodeEndpoints: endpointsOf(nodes, leaders, advertised) }
}
