import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ERROR_CODES, type ErrorName } from '../../base/error-codes.ts'
import {
  DELETE_RECORDS_REQUEST,
  type DeleteRecordsPartition,
} from '../../kafka/protocol/messages/delete-records-request.ts'
import {
  DELETE_RECORDS_RESPONSE,
  type DeleteRecordsPartitionResult as PartitionResult,
  type DeleteRecordsResponse,
} from '../../kafka/protocol/messages/delete-records-response.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import { errorNameOf } from '../replicas/api-error.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import type { BrokerServices } from '../services.ts'
import {
  type Deletion,
  type DeletionOutcome,
  whenDeleted,
} from '../replicas/delayed-delete-records.ts'
import { WAITING_PARTITION_BYTES } from '../replicas/delayed-outcomes.ts'
import { isInternalTopic } from '../replicas/partition.ts'

/**
 * The offset with which a request asks for the deletion of all records up to the high watermark.
 */
const HIGH_WATERMARK = -1n
const UNKNOWN: DeletionOutcome = { error: 'UNKNOWN_SERVER_ERROR', lowWatermark: -1n }

/**
 * Advances the log start offsets of partitions. The records disappear at once. Their segments are
 * deleted by the next retention run, or at once if the disk is full. In a cluster, the response
 * waits for the followers.
 *
 * Kafka: core/server/ReplicaManager.scala, deleteRecordsOnLocalLog; core/cluster/Partition.scala,
 * deleteRecordsOnLeader
 */
export function deleteRecordsHandler({ metadata, replicas, mirrored }: BrokerServices): ApiHandler {
  // Deletes the records of one partition. The result is its final outcome, or a `Deletion`, which
  // has an `offset`, if the followers must still be waited for.
  const remove = function* (
    topic: string,
    wanted: DeleteRecordsPartition,
    isAllowed: boolean,
  ): Steps<DeletionOutcome | Deletion> {
    const { partitionIndex, offset } = wanted
    const refused = (error: ErrorName): DeletionOutcome => ({ error, lowWatermark: -1n })
    if (!isAllowed) return refused('TOPIC_AUTHORIZATION_FAILED')
    if (metadata.image.topics.get(topic)?.partitions[partitionIndex] === undefined) {
      return refused('UNKNOWN_TOPIC_OR_PARTITION')
    }
    if (isInternalTopic(topic)) return refused('INVALID_TOPIC_EXCEPTION')
    const partition = replicas.partition(topic, partitionIndex)
    if (typeof partition === 'string') return refused(partition)
    const { log } = partition
    if (!log.config.delete || mirrored?.hasTopic(topic) === true) return refused('POLICY_VIOLATION')
    if (offset < HIGH_WATERMARK) return refused('OFFSET_OUT_OF_RANGE')
    try {
      const lowWatermark = yield* replicas.deleteRecords(partition, offset)
      if (partition.followers === undefined) return { error: 'NONE', lowWatermark }
      return { partition, offset: offset === HIGH_WATERMARK ? lowWatermark : offset }
    } catch (error) {
      return refused(errorNameOf(error))
    }
  }
  return serveApi({
    api: APIS.DeleteRecords,
    request: DELETE_RECORDS_REQUEST,
    response: DELETE_RECORDS_RESPONSE,
    writes: true,
    cost: { namesPartitions: true },
    *handle({ topics, timeoutMs }, { connection, requestBytes, rights }) {
      const answer = (
        parts: readonly (DeletionOutcome | Deletion)[],
        deleted: readonly DeletionOutcome[],
      ): DeleteRecordsResponse => {
        // `parts` has an entry for each partition of the request, and `deleted` has the outcome of
        // each `Deletion` among them, both in order.
        const [outcomes, replicated] = [parts.values(), deleted.values()]
        const resultOf = ({ partitionIndex }: DeleteRecordsPartition): PartitionResult => {
          const part = outcomes.next().value
          const outcome = part !== undefined && 'offset' in part ? replicated.next().value : part
          const { error, lowWatermark } = outcome ?? UNKNOWN
          return { partitionIndex, lowWatermark, errorCode: ERROR_CODES[error] }
        }
        return {
          throttleTimeMs: 0,
          topics: topics.map(({ name, partitions }) => {
            return { name, partitions: partitions.map(resultOf) }
          }),
        }
      }
      const parts: (DeletionOutcome | Deletion)[] = []
      for (const { name, partitions } of topics) {
        for (const wanted of partitions) {
          parts.push(yield* remove(name, wanted, rights.may('delete', 'topic', name)))
          yield
        }
      }
      const deletions = parts.filter((part) => 'offset' in part)
      if (deletions.length === 0) return answer(parts, [])
      // Release the request's buffer during the wait, and count the memory that the wait keeps
      // instead.
      connection.releaseFrame(requestBytes + parts.length * WAITING_PARTITION_BYTES)
      return whenDeleted(replicas, deletions, timeoutMs, connection.signal).then((replicated) =>
        answer(parts, replicated),
      )
    },
  })
}
