import { runToCompletion, type Steps } from '../../base/concurrency/steps.ts'
import type { ErrorName } from '../../base/error-codes.ts'
import { KafkatsError } from '../../base/errors.ts'
import type {
  ConfigValues,
  NewTopic,
  TopicImage,
} from '../../kafka/internal-topics/metadata/image.ts'
import { RESOURCE_TYPES } from '../../kafka/internal-topics/metadata/metadata-state.ts'
import type { MetadataRecord } from '../../kafka/protocol/messages/metadata-records.ts'
import { configRecords } from '../metadata/change-records.ts'
import type { TopicAdministration } from '../services.ts'
import { MetricNames } from '../topics/metric-names.ts'
import { unequalAssignment } from '../topics/replica-assignment.ts'
import { type AddPartitionsOptions, newTopic } from '../topics/topic-manager.ts'
import type { ControllerLog } from './controller-log.ts'
import { RECOVERED, withoutBrokers } from './partition-change.ts'
import { placeReplicas } from './placement.ts'
import type { ReplicationControl } from './replication-control.ts'

type Assignments = readonly (readonly number[])[]

/**
 * Creates, grows and deletes the topics of a cluster, and places their replicas. The handlers of a
 * single node check the requests first, as they do for its own topics.
 *
 * Kafka: controller/ReplicationControlManager.java, createTopic and createPartitions
 */
export class TopicControl implements TopicAdministration {
  readonly #log: ControllerLog
  readonly #replication: ReplicationControl

  constructor(log: ControllerLog, replication: ReplicationControl) {
    this.#log = log
    this.#replication = replication
  }

  collision(name: string): string | undefined {
    return new MetricNames(this.#log.image().topics.keys()).collision(name)
  }

  /** Creates a topic whose name and configs the caller has checked. */
  create(name: string, partitionCount: number, configs: ConfigValues, replicationFactor = 1): void {
    runToCompletion(
      this.createInSteps({ ...newTopic(name, partitionCount, configs), replicationFactor }),
    )
  }

  *createInSteps(topic: NewTopic): Steps<TopicImage | undefined> {
    yield
    const { name, topicId, partitionCount, replicationFactor = 1, configs } = topic
    if (this.#log.image().topics.has(name)) return undefined
    const assignments = topic.assignments ?? this.#place(partitionCount, replicationFactor)
    this.#log.write([
      { type: 'TopicRecord', value: { name, topicId } },
      ...configRecords(RESOURCE_TYPES.topic, name, configs),
      ...assignments.map((replicas, index) => this.#partitionRecord(topicId, index, replicas)),
    ])
    return this.#log.image().topics.get(name)
  }

  *addPartitionsInSteps(
    topic: TopicImage,
    partitionCount: number,
    { assignments }: AddPartitionsOptions = {},
  ): Steps<boolean> {
    yield
    const { topicId, partitions } = topic
    const first = this.#replication.findById(topicId, 0)
    if (first === undefined || first.topic.partitions.size !== partitions.length) return false
    const { length: replicationFactor } = first.state.replicas
    const unequal = assignments?.find(({ length }) => length !== replicationFactor)
    if (unequal !== undefined) {
      throw refused(
        'INVALID_REPLICA_ASSIGNMENT',
        unequalAssignment(unequal.length, replicationFactor),
      )
    }
    const added = assignments ?? this.#place(partitionCount - partitions.length, replicationFactor)
    this.#log.write(
      added.map((replicas, i) => this.#partitionRecord(topicId, partitions.length + i, replicas)),
    )
    return true
  }

  *deleteInSteps({ topicId }: TopicImage): Steps<boolean> {
    yield
    if (!this.#log.state.topics.has(topicId)) return false
    this.#log.write([{ type: 'RemoveTopicRecord', value: { topicId } }])
    return true
  }

  #place(count: number, replicationFactor: number): Assignments {
    const ids = [...this.#log.state.brokers.keys()].sort((a, b) => a - b)
    const unfenced = ids.filter((id) => this.#replication.isActive(id))
    if (unfenced.length === 0 || replicationFactor > ids.length) {
      const message = `Unable to replicate the partition ${replicationFactor} time(s): too few brokers are available.`
      throw refused('INVALID_REPLICATION_FACTOR', message)
    }
    const first = [...this.#replication.partitions()].length
    const brokers = { unfenced, fenced: withoutBrokers(ids, unfenced) }
    return placeReplicas(brokers, { first, count, replicationFactor })
  }

  #partitionRecord(
    topicId: string,
    partitionId: number,
    replicas: readonly number[],
  ): MetadataRecord {
    const isr = replicas.filter((id) => this.#replication.isActive(id))
    const [leader] = isr
    if (leader === undefined) {
      const message = `Every broker in the assignment of partition ${partitionId} is fenced or shutting down.`
      throw refused('INVALID_REPLICA_ASSIGNMENT', message)
    }
    const value = {
      topicId,
      partitionId,
      replicas,
      isr,
      leader,
      leaderEpoch: 0,
      partitionEpoch: 0,
      addingReplicas: [],
      removingReplicas: [],
      leaderRecoveryState: RECOVERED,
      eligibleLeaderReplicas: null,
      lastKnownElr: null,
      directories: replicas.map((id) => this.#replication.defaultDirectory(id)),
    }
    return { type: 'PartitionRecord', value }
  }
}

function refused(kafkaError: ErrorName, message: string): KafkatsError {
  return new KafkatsError('KAFKATS_INVALID_REQUEST', message, { kafkaError })
}
