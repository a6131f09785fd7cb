import { ERROR_CODES, type ErrorName } from '../../base/error-codes.ts'
import {
  isDirectoryOnline,
  UNASSIGNED_DIRECTORY,
} from '../../kafka/internal-topics/metadata/directory-ids.ts'
import type { PartitionState } from '../../kafka/internal-topics/metadata/partition-state.ts'
import { ELR_FEATURE } from '../../kafka/internal-topics/metadata/releases.ts'
import type {
  MetadataState,
  TopicState,
} from '../../kafka/internal-topics/metadata/metadata-state.ts'
import type { PartitionData as IsrRequest } from '../../kafka/protocol/messages/alter-partition-request.ts'
import type { PartitionData as IsrResponse } from '../../kafka/protocol/messages/alter-partition-response.ts'
import type { MetadataRecord } from '../../kafka/protocol/messages/metadata-records.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import { apiError, type ApiError, DEFAULT_MESSAGES, NO_ERROR } from '../replicas/api-error.ts'
import { assignmentFault } from '../topics/replica-assignment.ts'
import type { ControllerLog } from './controller-log.ts'
import {
  buildPartitionChange,
  type Election,
  isReassigning,
  NO_LEADER,
  type PartitionTarget,
  RECOVERED,
  RECOVERING,
  withoutBrokers,
} from './partition-change.ts'

/** A partition with its topic. */
export interface PartitionEntry {
  readonly topic: TopicState
  readonly index: number
  readonly state: PartitionState
}

/**
 * Decides the leaders, in-sync replicas and assignments of partitions. Methods that return records
 * leave the writing to the caller, which commits them together with the change of a broker.
 *
 * Kafka: controller/ReplicationControlManager.java
 */
export class ReplicationControl {
  readonly #log: ControllerLog
  readonly #state: MetadataState
  readonly #config: BrokerConfig

  constructor(log: ControllerLog, config: BrokerConfig) {
    this.#log = log
    this.#state = log.state
    this.#config = config
  }

  *partitions(): Generator<PartitionEntry, void, void> {
    for (const topic of this.#state.topics.values()) {
      for (const [index, state] of topic.partitions) yield { topic, index, state }
    }
  }

  find(name: string, index: number): PartitionEntry | undefined {
    return this.findById(this.#log.image().topics.get(name)?.topicId ?? '', index)
  }

  findById(topicId: string, index: number): PartitionEntry | undefined {
    const topic = this.#state.topics.get(topicId)
    const state = topic?.partitions.get(index)
    return topic && state && { topic, index, state }
  }

  /** Whether a broker is unfenced and not shutting down, so that it may lead and be in an ISR. */
  isActive(brokerId: number): boolean {
    const broker = this.#state.brokers.get(brokerId)
    return broker !== undefined && !broker.fenced && !broker.inControlledShutdown
  }

  /**
   * The log directory in which a broker gets a new replica. It is unassigned for a broker with
   * several directories, which chooses for itself.
   */
  defaultDirectory(brokerId: number): string {
    const [only = UNASSIGNED_DIRECTORY, ...others] =
      this.#state.brokers.get(brokerId)?.logDirs ?? []
    return others.length === 0 ? only : UNASSIGNED_DIRECTORY
  }

  /**
   * Takes a broker out of every ISR, and elects new leaders for the partitions that it led.
   * @param options.hasCrashed whether the broker also stops being an eligible leader replica
   * @param options.directories limits this to its replicas in these log directories
   */
  removeBroker(
    brokerId: number,
    options: { readonly hasCrashed?: boolean; readonly directories?: readonly string[] } = {},
  ): MetadataRecord[] {
    const { hasCrashed = false, directories } = options
    const isAffected = ({ state }: PartitionEntry): boolean =>
      (state.isr.includes(brokerId) ||
        (hasCrashed && state.eligibleLeaderReplicas.includes(brokerId))) &&
      directories?.includes(state.directories[state.replicas.indexOf(brokerId)] ?? '') !== false
    return [...this.partitions()].filter(isAffected).flatMap((partition) => {
      const target = {
        isr: withoutBrokers(partition.state.isr, [brokerId]),
        election: this.#electionFor(partition),
        ...(hasCrashed && { crashedBrokerId: brokerId }),
      }
      return this.#change(partition, target, (id) => id !== brokerId && this.isActive(id))
    })
  }

  /**
   * Elects leaders for partitions that have none.
   * @param unfenced a broker whose unfencing is committed together with the returned records
   */
  electMissingLeaders(unfenced?: number): MetadataRecord[] {
    const canLead = (id: number): boolean => id === unfenced || this.isActive(id)
    return [...this.partitions()]
      .filter(({ state }) => state.leader === NO_LEADER)
      .flatMap((each) => this.#change(each, { election: this.#electionFor(each) }, canLead))
  }

  /** Handles the ElectLeaders request for one partition. */
  elect(partition: PartitionEntry, election: Exclude<Election, 'online'>): ApiError {
    const { leader, replicas } = partition.state
    if (election === 'preferred' ? leader === replicas[0] : leader !== NO_LEADER) {
      return apiError('ELECTION_NOT_NEEDED', DEFAULT_MESSAGES.ELECTION_NOT_NEEDED)
    }
    const records = this.#change(partition, { election })
    this.#log.write(records)
    if (records.length > 0) return NO_ERROR
    return election === 'preferred'
      ? apiError('PREFERRED_LEADER_NOT_AVAILABLE', 'The preferred leader was not available.')
      : apiError('ELIGIBLE_LEADERS_NOT_AVAILABLE', 'No eligible leader is available.')
  }

  /** Makes an active replica of the ISR the leader, and leaves the order of the replicas as it is. Kafka has no such request. */
  moveLeader(partition: PartitionEntry, brokerId: number): void {
    this.#log.write(this.#change(partition, {}, (id) => id === brokerId))
  }

  /**
   * Handles the AlterPartition request for one partition, in which its leader asks for another ISR.
   */
  alterIsr(brokerId: number, topicId: string, request: IsrRequest): IsrResponse {
    const { partitionIndex, newIsrWithEpochs, leaderRecoveryState } = request
    const refused = (error: ErrorName): IsrResponse => ({
      partitionIndex,
      errorCode: ERROR_CODES[error],
      leaderId: 0,
      leaderEpoch: 0,
      isr: [],
      partitionEpoch: 0,
    })
    if (!this.#state.topics.has(topicId)) return refused('UNKNOWN_TOPIC_ID')
    const partition = this.findById(topicId, partitionIndex)
    if (partition === undefined) return refused('UNKNOWN_TOPIC_OR_PARTITION')
    const fault = this.#isrFault(brokerId, partition.state, request)
    if (fault !== undefined) return refused(fault)
    const isr = newIsrWithEpochs.map((replica) => replica.brokerId)
    const election = this.#electionFor(partition)
    this.#log.write(this.#change(partition, { isr, leaderRecoveryState, election }))
    const after = partition.topic.partitions.get(partitionIndex) ?? partition.state
    // The new ISR has completed a reassignment that removes the leader.
    if (after.leader !== brokerId) return refused('NEW_LEADER_ELECTED')
    return { ...after, partitionIndex, errorCode: ERROR_CODES.NONE, leaderId: after.leader }
  }

  #isrFault(brokerId: number, state: PartitionState, request: IsrRequest): ErrorName | undefined {
    const { leaderEpoch, partitionEpoch, newIsrWithEpochs, leaderRecoveryState } = request
    // A broker with newer metadata than this controller's is told to look for the active one, as in
    // Kafka.
    if (leaderEpoch > state.leaderEpoch || partitionEpoch > state.partitionEpoch) {
      return 'NOT_CONTROLLER'
    }
    if (leaderEpoch < state.leaderEpoch) return 'FENCED_LEADER_EPOCH'
    if (brokerId !== state.leader) return 'INVALID_REQUEST'
    if (partitionEpoch < state.partitionEpoch) return 'INVALID_UPDATE_VERSION'
    const isr = newIsrWithEpochs.map((replica) => replica.brokerId)
    // The new ISR must have the leader, and only replicas, each once. A leader may be recovering
    // only if it was before, and is alone in the ISR.
    const isValid =
      isr.includes(brokerId) &&
      state.replicas.filter((id) => isr.includes(id)).length === isr.length &&
      (leaderRecoveryState === RECOVERED ||
        (state.leaderRecoveryState === RECOVERING && isr.length === 1))
    if (!isValid) return 'INVALID_REQUEST'
    // A broker epoch of -1 is unknown to the leader, and is not checked.
    const areEligible = newIsrWithEpochs.every(
      ({ brokerId: id, brokerEpoch }) =>
        this.isActive(id) && [-1n, this.#state.brokers.get(id)?.brokerEpoch].includes(brokerEpoch),
    )
    return areEligible ? undefined : 'INELIGIBLE_REPLICA'
  }

  /** Begins to move a partition to other brokers. The move is complete when all of them are in the ISR. */
  reassign(partition: PartitionEntry, wanted: readonly number[], mayChangeCount = true): ApiError {
    const { replicas, addingReplicas, removingReplicas } = partition.state
    const fault = assignmentFault(wanted, [...this.#state.brokers.keys()])
    if (fault !== undefined) return apiError('INVALID_REPLICA_ASSIGNMENT', fault)
    const count = replicas.length - removingReplicas.length
    if (!mayChangeCount && wanted.length !== count) {
      const message = `The replication factor is changed from ${count} to ${wanted.length}`
      return apiError('INVALID_REPLICATION_FACTOR', message)
    }
    const adding = withoutBrokers(wanted, replicas).toSorted((a, b) => a - b)
    const removing = withoutBrokers(replicas, wanted).toSorted((a, b) => a - b)
    const target = {
      replicas: [...wanted, ...removing],
      addingReplicas: adding.length > 0 ? adding : addingReplicas,
      removingReplicas: removing.length > 0 ? removing : removingReplicas,
    }
    this.#log.write(this.#change(partition, target))
    return NO_ERROR
  }

  /**
   * Reverts a reassignment that is under way. Kafka: controller/PartitionReassignmentRevert.java
   */
  cancelReassignment(partition: PartitionEntry): ApiError {
    const { state, topic, index } = partition
    if (!isReassigning(state)) {
      return apiError('NO_REASSIGNMENT_IN_PROGRESS', 'No partition reassignment is in progress.')
    }
    const replicas = withoutBrokers(state.replicas, state.addingReplicas)
    const inSync = withoutBrokers(state.isr, state.addingReplicas)
    const election = this.#electionFor(partition)
    if (inSync.length === 0 && election !== 'unclean') {
      const message = `Cancelling the reassignment of ${topic.name}-${index} would need an unclean leader election.`
      return apiError('INVALID_REPLICA_ASSIGNMENT', message)
    }
    const isr = inSync.length > 0 ? inSync : replicas.slice(0, 1)
    const target = { replicas, isr, addingReplicas: [], removingReplicas: [], election }
    this.#log.write(this.#change(partition, target))
    return NO_ERROR
  }

  /** Handles the AssignReplicasToDirs request for one partition. */
  assignDirectory(partition: PartitionEntry, brokerId: number, directoryId: string): ErrorName {
    if (!partition.state.replicas.includes(brokerId)) return 'NOT_LEADER_OR_FOLLOWER'
    this.#log.write(this.#change(partition, { directoryAssignment: { brokerId, directoryId } }))
    // A directory that the registration does not list has failed, so its replicas leave the ISR.
    if (this.#state.brokers.get(brokerId)?.logDirs.includes(directoryId) === false) {
      this.#log.write(this.removeBroker(brokerId, { directories: [directoryId] }))
    }
    return 'NONE'
  }

  /** Whether the cluster tracks eligible leader replicas (ELR, KIP-966). */
  get hasElr(): boolean {
    return this.#state.features.has(ELR_FEATURE)
  }

  #change(
    { topic, index, state }: PartitionEntry,
    target: PartitionTarget,
    canLead = (id: number): boolean => this.isActive(id),
  ): MetadataRecord[] {
    const minIsr = Number(this.#topicConfig(topic, 'min.insync.replicas') ?? 1)
    const change = buildPartitionChange(state, target, {
      canLead: (id) => canLead(id) && this.#isOnline(id, state),
      defaultDirectory: (id) => this.defaultDirectory(id),
      minIsr: Math.min(minIsr, state.replicas.length),
      hasElr: this.hasElr,
    })
    if (change === undefined) return []
    const value = { ...change, topicId: topic.topicId, partitionId: index }
    return [{ type: 'PartitionChangeRecord', value }]
  }

  /** Whether the log directory of a broker's replica has not failed. */
  #isOnline(brokerId: number, { directories, replicas }: PartitionState): boolean {
    const directory = directories[replicas.indexOf(brokerId)]
    return isDirectoryOnline(directory, this.#state.brokers.get(brokerId)?.logDirs ?? [])
  }

  #electionFor({ topic }: PartitionEntry): Election {
    const allowed = this.#topicConfig(topic, 'unclean.leader.election.enable')
    return allowed?.trim().toLowerCase() === 'true' ? 'unclean' : 'online'
  }

  #topicConfig({ name }: TopicState, config: string): string | undefined {
    return this.#state.topicConfigs.get(name)?.get(config) ?? this.#config.topicDefaults[config]
  }
}
