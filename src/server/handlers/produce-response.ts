/**
 * Builds the response to a Produce request from its parts, which are its partitions with their
 * results (server/handlers/produce-part.ts).
 */
import { ERROR_CODES, MAX_RECORD_ERRORS } from '../../base/error-codes.ts'
import type { ProduceRequest } from '../../kafka/protocol/messages/produce-request.ts'
import type {
  PartitionProduceResponse,
  ProduceResponse,
} from '../../kafka/protocol/messages/produce-response.ts'
import { CLOSE_CONNECTION, NO_RESPONSE, type Reply } from '../network/reply.ts'
import type { RequestContext } from '../network/request-context.ts'
import { endpointsOf } from '../nodes.ts'
import type { Partition } from '../replicas/partition.ts'
import { type PartitionAppendResult, rejected } from '../replicas/replica-appender.ts'
import { FEW_ELEMENTS } from '../scheduling/request-cost.ts'
import type { BrokerServices } from '../services.ts'
import type { ProducePart } from './produce-part.ts'

/** From this version on, NOT_LEADER_OR_FOLLOWER comes with the current leader (KIP-951). */
const LEADER_VERSION = 10
/** The size of the smallest uncompressed record. */
const MIN_RECORD_BYTES = 7

/**
 * Charges the request to the client's quota, and builds the response. With acks=0 there is no
 * response, and closing the connection is the only way to report an error, as in Kafka.
 */
export function produceReply(
  { nodes, config, quotas }: BrokerServices,
  { acks, topicData }: ProduceRequest,
  context: RequestContext,
  parts: readonly ProducePart[],
): Reply<ProduceResponse> {
  const { apiVersion, advertised, requestBytes } = context
  const throttleTimeMs = quotas.produce.charge(context, requestBytes)
  if (acks === 0)
    return parts.every(({ result }) => result?.errorCode === 0) ? NO_RESPONSE : CLOSE_CONNECTION
  let leaders: Set<number> | undefined
  const responseOf = (part: ProducePart): PartitionProduceResponse => {
    const { name = '', data, partition, result = rejected('UNKNOWN_SERVER_ERROR') } = part
    const isNotLeader = result.errorCode === ERROR_CODES.NOT_LEADER_OR_FOLLOWER
    const leader =
      isNotLeader && apiVersion >= LEADER_VERSION ? nodes.leaderOf(name, data.index) : undefined
    if (leader !== undefined) (leaders ??= new Set()).add(leader.leaderId)
    return {
      index: data.index,
      errorCode: result.errorCode,
      baseOffset: result.baseOffset,
      logAppendTimeMs: result.logAppendTimeMs,
      logStartOffset: result.logStartOffset,
      recordErrors: result.recordErrors?.map(({ batchIndex, message }) => ({
        batchIndex,
        batchIndexErrorMessage: message,
      })),
      errorMessage: result.errorMessage ?? limitMessage(result, partition, config),
      currentLeader: leader,
    }
  }
  // The parts are in the order of the request, so each topic takes the next ones.
  let next = 0
  const responses = topicData.map(({ name, topicId, partitionData }) => ({
    name,
    topicId,
    partitionResponses: parts.slice(next, (next += partitionData.length)).map(responseOf),
  }))
  if (leaders === undefined) return { responses, throttleTimeMs }
  return { responses, throttleTimeMs, nodeEndpoints: endpointsOf(nodes, leaders, advertised) }
}

/**
 * Returns a function that shortens the results of one request, so that together they list a limited
 * number of invalid records. Each result keeps at least its first. Without the limit a small
 * compressed request could have a response of megabytes.
 */
export function recordErrorLimit(
  requestBytes: number,
): (result: PartitionAppendResult) => PartitionAppendResult {
  const proportional = Math.max(FEW_ELEMENTS, Math.floor(requestBytes / MIN_RECORD_BYTES))
  let left = Math.min(MAX_RECORD_ERRORS, proportional)
  return (result) => {
    if (result.recordErrors === undefined) return result
    const recordErrors = result.recordErrors.slice(0, Math.max(1, left))
    left -= recordErrors.length
    return { ...result, recordErrors }
  }
}

/**
 * Returns an error message that names the broker's own limit if that limit, and not the topic's
 * `max.message.bytes`, has rejected a batch.
 */
function limitMessage(
  { errorCode }: PartitionAppendResult,
  partition: Partition | undefined,
  config: BrokerServices['config'],
): string | undefined {
  if (errorCode !== ERROR_CODES.MESSAGE_TOO_LARGE || partition === undefined) return undefined
  const { maxBatchBytes } = config
  if (partition.log.config.maxMessageBytes <= maxBatchBytes) return undefined
  return `This broker takes batches of up to ${maxBatchBytes} bytes. Start it with a higher kafkats.max.batch.bytes.`
}
