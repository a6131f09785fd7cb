import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ERROR_CODES, type ErrorName } from '../../base/error-codes.ts'
import {
  OFFSET_FOR_LEADER_EPOCH_REQUEST,
  type OffsetForLeaderPartition,
} from '../../kafka/protocol/messages/offset-for-leader-epoch-request.ts'
import {
  OFFSET_FOR_LEADER_EPOCH_RESPONSE,
  type EpochEndOffset,
} from '../../kafka/protocol/messages/offset-for-leader-epoch-response.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import type { BrokerServices } from '../services.ts'
import { checkLeaderEpoch, endOffsetForEpoch } from '../replicas/replica-reader.ts'
import { mapStepByStep } from '../../base/concurrency/steps.ts'

/** Kafka: core/server/ReplicaManager.scala, lastOffsetForLeaderEpoch */
export function offsetForLeaderEpochHandler({ replicas }: BrokerServices): ApiHandler {
  const answer = (topic: string, wanted: OffsetForLeaderPartition): EpochEndOffset => {
    const partition = replicas.partition(topic, wanted.partition)
    if (typeof partition === 'string') return refused(wanted, partition)
    const epochError = checkLeaderEpoch(wanted.currentLeaderEpoch, partition.leaderEpoch)
    if (epochError !== undefined) return refused(wanted, epochError)
    const end = endOffsetForEpoch(partition, wanted.leaderEpoch)
    return {
      errorCode: ERROR_CODES.NONE,
      partition: wanted.partition,
      leaderEpoch: end?.epoch ?? -1,
      endOffset: end?.endOffset ?? -1n,
    }
  }
  return serveApi({
    api: APIS.OffsetForLeaderEpoch,
    request: OFFSET_FOR_LEADER_EPOCH_REQUEST,
    response: OFFSET_FOR_LEADER_EPOCH_RESPONSE,
    cost: { namesPartitions: true },
    *handle(request, { rights }) {
      // Followers send this request with the ClusterAction right. Consumers send it after a leader
      // change, and need to be allowed to describe the topic.
      const seesAll = rights.may('clusterAction', 'cluster')
      const topics = []
      for (const { topic, partitions } of request.topics) {
        const isAllowed = seesAll || rights.may('describe', 'topic', topic)
        const results = yield* mapStepByStep(partitions, (wanted) =>
          isAllowed ? answer(topic, wanted) : refused(wanted, 'TOPIC_AUTHORIZATION_FAILED'),
        )
        topics.push({ topic, partitions: results })
        yield
      }
      return { topics }
    },
  })
}

function refused({ partition }: OffsetForLeaderPartition, name: ErrorName): EpochEndOffset {
  return { errorCode: ERROR_CODES[name], partition }
}
