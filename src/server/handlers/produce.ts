/**
 * The handler of Produce requests. It takes each part of a request, that is, each partition with
 * its batch (server/handlers/produce-part.ts), through the numbered phases of `handleProduce`.
 */
import { awaitInSteps, type Steps } from '../../base/concurrency/steps.ts'
import { ERROR_CODES, type ErrorName } from '../../base/error-codes.ts'
import { performance } from '../../base/platform/timers.ts'
import { APIS } from '../../kafka/protocol/api-keys.ts'
import {
  PRODUCE_REQUEST,
  type ProduceRequest,
} from '../../kafka/protocol/messages/produce-request.ts'
import {
  PRODUCE_RESPONSE,
  type ProduceResponse,
} from '../../kafka/protocol/messages/produce-response.ts'
import { type ApiHandler, serveApi } from '../network/api-handler.ts'
import type { Reply } from '../network/reply.ts'
import type { RequestContext } from '../network/request-context.ts'
import { READ_CHUNK_BYTES } from '../network/socket-reader.ts'
import { withoutLongRest } from '../replicas/client-batches.ts'
import { WAITING_PARTITION_BYTES } from '../replicas/delayed-outcomes.ts'
import { whenReplicated } from '../replicas/delayed-produce.ts'
import { isInternalTopic, type Partition } from '../replicas/partition.ts'
import { checkProducedRecords } from '../replicas/produce-records.ts'
import { type PartitionAppendResult, rejected } from '../replicas/replica-appender.ts'
import { FEW_ELEMENTS } from '../scheduling/request-cost.ts'
import type { BrokerServices } from '../services.ts'
import { producePartsOf, type ProducePart } from './produce-part.ts'
import { produceReply, recordErrorLimit } from './produce-response.ts'
import { EPOCH_BUMP_VERSION, transactionError, verifyTransaction } from './produce-transaction.ts'

/** From this version on, requests name topics by their ids. */
const TOPIC_ID_VERSION = 13
const ACKS_ALL = -1
/** The longest time that the batches of one request may spend in the worker thread. */
const MAX_WORKER_MS = 30_000
/**
 * The number of partitions waiting for replicas above which a partition with a lagging follower
 * rejects acks=all, to leave memory for the others.
 */
const MANY_WAITING = 10_000

const REPLICA_BEHIND: PartitionAppendResult = {
  ...rejected('NOT_ENOUGH_REPLICAS'),
  errorMessage: 'An in-sync replica lags behind, and too many batches wait for replicas.',
}

/** The broker's services, and the number of partitions in all produce requests that wait for replicas. */
interface ProduceServices extends BrokerServices {
  readonly waiting: { count: number }
}

/**
 * Appends the batches that producers send. The partitions of a request are independent: one may be
 * rejected while the others are appended. At each `yield` the broker may serve other clients.
 *
 * Kafka: core/server/KafkaApis.scala, handleProduceRequest; ReplicaManager.scala, appendRecords
 */
export function produceHandler(broker: BrokerServices): ApiHandler {
  const services = { ...broker, waiting: { count: 0 } }
  return serveApi({
    api: APIS.Produce,
    request: PRODUCE_REQUEST,
    response: PRODUCE_RESPONSE,
    cost: {
      namesPartitions: true,
      keepsNoBytes: true,
      takesLong: ({ transactionalId: id }, apiVersion) =>
        apiVersion >= EPOCH_BUMP_VERSION && id !== null && services.transactions.isLarge(id),
    },
    handle: (request, context) => handleProduce(services, request, context),
  })
}

function* handleProduce(
  services: ProduceServices,
  request: ProduceRequest,
  context: RequestContext,
): Steps<Reply<ProduceResponse>> {
  const parts = producePartsOf(request)
  // A request for one partition, which is the usual case, does not pause, because each pause reads
  // the clock.
  const hasSteps = parts.length > 1

  // 1. Validate: each partition must have exactly one batch, in format 2.
  for (const part of parts) {
    part.batch = checkProducedRecords(part.data.records, context.apiVersion)
    if (hasSteps) yield
  }

  // 2. Authorize, and find each partition. Soon after a start, that may have to open its log.
  const error = transactionError(request, context, parts)
  for (const part of parts) {
    const found = error ?? findPartition(services, request, context, part)
    if (typeof found === 'string') part.result = rejected(found)
    else checkLimits(services, request, part, found)
    if (hasSteps) yield
  }

  // 3. Verify that the partitions are part of the producer's transaction.
  if (request.transactionalId !== null)
    yield* verifyTransaction(services.verification, request.transactionalId, context, parts)

  // 4. Append.
  yield* appendAll(services, request, context, parts)

  // 5. With acks=all, wait for the in-sync replicas. A single node has no followers.
  if (request.acks === ACKS_ALL && services.replicas.followers !== undefined)
    yield* awaitReplicas(services, request, context, parts)

  // 6. Respond.
  return produceReply(services, request, context, parts)
}

/** Returns the partition to append to, or the first error in the order in which Kafka checks. */
function findPartition(
  { replicas, metadata: { image }, readOnly }: BrokerServices,
  { acks }: ProduceRequest,
  { apiVersion, rights }: RequestContext,
  part: ProducePart,
): Partition | ErrorName {
  const { topic, data, batch } = part
  const name =
    apiVersion < TOPIC_ID_VERSION ? topic.name : image.topicsById.get(topic.topicId)?.name
  if (name === undefined) return 'UNKNOWN_TOPIC_ID'
  part.name = name
  if (!rights.may('write', 'topic', name)) return 'TOPIC_AUTHORIZATION_FAILED'
  if (image.topics.get(name)?.partitions[data.index] === undefined)
    return 'UNKNOWN_TOPIC_OR_PARTITION'
  if (typeof batch === 'string') return batch
  if (acks < -1 || acks > 1) return 'INVALID_REQUIRED_ACKS'
  if (readOnly) return 'POLICY_VIOLATION'
  // Kafka exempts the client id __admin_client. Here its records would bypass the coordinators' limits.
  if (isInternalTopic(name)) return 'INVALID_TOPIC_EXCEPTION'
  const partition = replicas.partition(name, data.index)
  if (typeof partition === 'string') return partition
  // `min.insync.replicas` counts only up to the number of replicas, so a single node always has enough.
  if (acks === ACKS_ALL && partition.followers?.hasMinIsr === false) return 'NOT_ENOUGH_REPLICAS'
  return partition
}

/** Applies the limits on memory that Kafka does not have. They reject with errors that clients retry. */
function checkLimits(
  services: ProduceServices,
  { acks }: ProduceRequest,
  part: ProducePart,
  partition: Partition,
): void {
  part.partition = partition
  checkProducer(services, part)
  const isCrowded = acks === ACKS_ALL && services.waiting.count > MANY_WAITING
  if (isCrowded && partition.followers?.hasLaggingFollower === true) part.result ??= REPLICA_BEHIND
}

/** Rejects the batch of a new producer if there is no room for its state. */
function checkProducer({ replicas }: BrokerServices, part: ProducePart): void {
  const { partition, batch, result } = part
  if (result !== undefined || partition === undefined || typeof batch === 'string') return
  if (partition.writeFailure !== undefined) return
  const error = replicas.producers.refusalOf(partition.log, batch)
  if (error !== undefined) part.result = rejected(error)
}

/**
 * Appends every batch that has not been rejected. Most are in their logs at once. The request waits
 * for those that need the disk, and for those that are expensive enough for the worker thread.
 */
function* appendAll(
  services: BrokerServices,
  { timeoutMs }: ProduceRequest,
  { connection, schedule, requestBytes }: RequestContext,
  parts: readonly ProducePart[],
): Steps<void> {
  const { replicas, verification } = services
  const { maxBatchBytes } = services.config
  const shorten = recordErrorLimit(requestBytes)
  const writing: [ProducePart, Promise<PartitionAppendResult>][] = []
  const expensive: [ProducePart, () => Promise<PartitionAppendResult>][] = []
  let firstWaiting: Partition | undefined
  for (const [i, part] of parts.entries()) {
    if (i > 0) yield
    // Other requests may have run since the first check, so it is repeated in the step that appends.
    checkProducer(services, part)
    const { partition, data, guard } = part
    if (part.result !== undefined || partition === undefined || data.records === null) continue
    // With verification on, the log gets the part's guard, or `true` if the part has none.
    const options = { requireVerified: verification.isEnabled && (guard ?? true), maxBatchBytes }
    const records = withoutLongRest(data.records)
    const append = replicas.appendFromClient(partition, records, options, connection)
    // The append is a function if the batch needs the worker thread and has not been started, a
    // promise if it waits for the disk, and otherwise the result.
    if (typeof append === 'function') expensive.push([part, append])
    else if (append instanceof Promise) {
      // The failure is thrown below, some turns of the event loop later. It must not count as an
      // unhandled rejection until then.
      append.catch(() => undefined)
      writing.push([part, append])
    } else part.result = shorten(append)
    if (part.result === undefined) firstWaiting ??= partition
  }
  if (firstWaiting !== undefined) {
    // While the writer thread's queue is full, pause the scheduler's lane of this request, so that
    // further requests in it stay undecoded.
    const room = firstWaiting.log.roomToWrite
    if (room !== undefined) schedule.pauseLaneUntil(room)
    // Let other large Produce requests start, so that a few slow logs do not hold them up.
    if (writing.length <= FEW_ELEMENTS) schedule.releasePermit()
    const finish = async (): Promise<void> => {
      // One batch at a time, so that clients take turns in the worker thread. The first is appended
      // in any case, because the request's timeout is meant for replication and may be 0.
      const endMs = performance.now() + Math.min(MAX_WORKER_MS, timeoutMs)
      for (const [i, [part, append]] of expensive.entries()) {
        const hasTime = i === 0 || (performance.now() < endMs && !connection.isClosed)
        part.result = hasTime ? shorten(await append()) : rejected('REQUEST_TIMED_OUT')
      }
      for (const [part, append] of writing) part.result = shorten(await append)
    }
    yield* awaitInSteps(finish())
  }
  // The producer will resend a batch that a limit has rejected, and its next ones must not overtake it.
  for (const { partition, batch, result } of parts) {
    if (result !== REPLICA_BEHIND && result?.errorCode !== ERROR_CODES.REQUEST_TIMED_OUT) continue
    if (partition === undefined || typeof batch === 'string') continue
    if (partition.writeFailure === undefined) replicas.producers.refused(partition.log, batch)
  }
}

/** Waits in the purgatory until the in-sync replicas have the appended batches, or the request's timeout has passed. */
function* awaitReplicas(
  { replicas, waiting }: ProduceServices,
  { timeoutMs }: ProduceRequest,
  { connection, requestBytes }: RequestContext,
  parts: readonly ProducePart[],
): Steps<void> {
  const appended = parts.flatMap((part) => {
    const { partition, result } = part
    if (partition?.followers === undefined || result?.endOffset === undefined) return []
    return [{ part, result, partition, endOffset: result.endOffset }]
  })
  if (appended.length === 0) return
  // The records can be freed now, unless the frame came in one read and shares that read's buffer.
  const freedBytes =
    requestBytes <= READ_CHUNK_BYTES
      ? 0
      : parts.reduce((sum, { data }) => sum + (data.records?.length ?? 0), 0)
  connection.releaseFrame(requestBytes - freedBytes + parts.length * WAITING_PARTITION_BYTES)
  waiting.count += parts.length
  const replicated = whenReplicated(replicas, appended, timeoutMs, connection.signal)
  const errors = yield* awaitInSteps(replicated.finally(() => (waiting.count -= parts.length)))
  for (const [i, { part, result }] of appended.entries())
    part.result = { ...result, errorCode: ERROR_CODES[errors[i] ?? 'UNKNOWN_SERVER_ERROR'] }
}
