import type { ErrorName } from '../../base/error-codes.ts'
import type {
  PartitionProduceData,
  ProduceRequest,
  TopicProduceData,
} from '../../kafka/protocol/messages/produce-request.ts'
import type { VerificationGuard } from '../../storage/index.ts'
import type { Partition } from '../replicas/partition.ts'
import type { ProducedBatch } from '../replicas/produce-records.ts'
import type { PartitionAppendResult } from '../replicas/replica-appender.ts'

/** One partition of a produce request. Each phase of the handler fills in more of it. */
export interface ProducePart {
  readonly topic: TopicProduceData
  readonly data: PartitionProduceData
  /** The header of the partition's one batch, or the reason why its records are invalid. */
  batch: ProducedBatch | ErrorName
  /** The topic's name, unless the request names an unknown topic id. */
  name: string | undefined
  /** Set once the client may write to the partition and this broker leads it. */
  partition: Partition | undefined
  /** The proof that the partition is part of the producer's transaction. */
  guard: VerificationGuard | undefined
  /** The outcome. Once a part has an error here, the later phases skip it. */
  result: PartitionAppendResult | undefined
}

/** Lists the partitions in the order of the request. Every field is set at once, because objects that grow are slow in V8. */
export function producePartsOf({ topicData }: ProduceRequest): readonly ProducePart[] {
  const parts: ProducePart[] = []
  for (const topic of topicData) {
    for (const data of topic.partitionData) {
      parts.push({
        topic,
        data,
        batch: 'INVALID_RECORD',
        name: undefined,
        partition: undefined,
        guard: undefined,
        result: undefined,
      })
    }
  }
  return parts
}
