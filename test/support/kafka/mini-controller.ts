import { randomUuid, ZERO_UUID } from '../../../src/base/bytes/uuid.ts'
import { Condition } from '../../../src/base/concurrency/condition.ts'
import {
  metadataBatch,
  snapshotBatches,
} from '../../../src/kafka/internal-topics/metadata/kraft-control.ts'
import { encodeMetadataRecord } from '../../../src/kafka/internal-topics/metadata/record-version.ts'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import { readRequestStart, writeResponse } from '../../../src/kafka/protocol/frame.ts'
import { ALTER_PARTITION_REQUEST } from '../../../src/kafka/protocol/messages/alter-partition-request.ts'
import { ALTER_PARTITION_RESPONSE } from '../../../src/kafka/protocol/messages/alter-partition-response.ts'
import { ASSIGN_REPLICAS_TO_DIRS_REQUEST } from '../../../src/kafka/protocol/messages/assign-replicas-to-dirs-request.ts'
import { ASSIGN_REPLICAS_TO_DIRS_RESPONSE } from '../../../src/kafka/protocol/messages/assign-replicas-to-dirs-response.ts'
import { ALLOCATE_PRODUCER_IDS_RESPONSE } from '../../../src/kafka/protocol/messages/allocate-producer-ids-response.ts'
import { BROKER_HEARTBEAT_REQUEST } from '../../../src/kafka/protocol/messages/broker-heartbeat-request.ts'
import { BROKER_HEARTBEAT_RESPONSE } from '../../../src/kafka/protocol/messages/broker-heartbeat-response.ts'
import {
  BROKER_REGISTRATION_REQUEST,
  type BrokerRegistrationRequest,
} from '../../../src/kafka/protocol/messages/broker-registration-request.ts'
import { BROKER_REGISTRATION_RESPONSE } from '../../../src/kafka/protocol/messages/broker-registration-response.ts'
import {
  type CreatableTopic,
  CREATE_TOPICS_REQUEST,
  type CreateTopicsRequest,
} from '../../../src/kafka/protocol/messages/create-topics-request.ts'
import {
  CREATE_TOPICS_RESPONSE,
  type CreateTopicsResponse,
} from '../../../src/kafka/protocol/messages/create-topics-response.ts'
import { DESCRIBE_ACLS_RESPONSE } from '../../../src/kafka/protocol/messages/describe-acls-response.ts'
import { DESCRIBE_QUORUM_RESPONSE } from '../../../src/kafka/protocol/messages/describe-quorum-response.ts'
import { ENVELOPE_REQUEST } from '../../../src/kafka/protocol/messages/envelope-request.ts'
import { ENVELOPE_RESPONSE } from '../../../src/kafka/protocol/messages/envelope-response.ts'
import {
  ALTER_CONFIGS_REQUEST,
  type AlterConfigsRequest,
} from '../../../src/kafka/protocol/messages/alter-configs-request.ts'
import {
  ALTER_CONFIGS_RESPONSE,
  type AlterConfigsResponse,
} from '../../../src/kafka/protocol/messages/alter-configs-response.ts'
import { INCREMENTAL_ALTER_CONFIGS_REQUEST } from '../../../src/kafka/protocol/messages/incremental-alter-configs-request.ts'
import { INCREMENTAL_ALTER_CONFIGS_RESPONSE } from '../../../src/kafka/protocol/messages/incremental-alter-configs-response.ts'
import type { MetadataRecord } from '../../../src/kafka/protocol/messages/metadata-records.ts'
import { NO_BYTES } from '../../../src/kafka/protocol/reader.ts'
import type { PartitionRecord } from '../../../src/kafka/protocol/messages/partition-record.ts'
import { batchesIn } from '../../../src/records/batches.ts'
import { fakeController } from './fake-controller.ts'

const LEVEL = 27
const EPOCH = 1
export const CONTROLLER = 100
const ALTERING = [
  [ALTER_CONFIGS_REQUEST, ALTER_CONFIGS_RESPONSE],
  [INCREMENTAL_ALTER_CONFIGS_REQUEST, INCREMENTAL_ALTER_CONFIGS_RESPONSE],
] as const
const LEADER = { leaderId: CONTROLLER, leaderEpoch: EPOCH }

/**
 * A scripted controller for tests of one broker. It holds no elections and agrees to every change of an ISR, so that a test
 * can write any metadata itself, also about brokers that do not exist. For a controller that decides, use `embeddedController`.
 */
export class MiniController {
  readonly #log: Buffer[] = []
  readonly #topicNames = new Set<string>()
  readonly #written = new Condition()
  #port = 0
  #snapshot: { readonly bytes: Buffer; readonly endOffset: bigint } | undefined
  /** Who has read the metadata; −1 is nobody. */
  readonly observers = new Set<number>()
  /** Registrations, in their order. */
  readonly registrations: BrokerRegistrationRequest[] = []
  /** Directories that brokers have reported, by topic id. */
  readonly assignments = new Map<string, string>()
  /** Ids that the last heartbeat named. */
  offlineLogDirs: readonly string[] = []
  /** In-sync replicas that leaders have asked for. */
  readonly proposals: (readonly number[])[] = []
  /** Requests to alter settings; they change nothing. */
  readonly alterations: AlterConfigsRequest[] = []
  /** Topics that were asked for, and the client for whom that was. */
  readonly creations: (CreatableTopic & { readonly principal: string | undefined })[] = []
  /** Whether it has access control. */
  hasAuthorizer = false
  /** It does not answer what brokers pass on for their clients. */
  isSilent = false
  /** Changes its answers to what brokers pass on. */
  editAnswer = (answer: Buffer): Buffer => answer
  /** Brokers that may not leave yet. */
  readonly held = new Set<number>()

  /** @param atEnd gets what ends it, outside of a test */
  static async start(atEnd?: (close: () => void) => void): Promise<MiniController> {
    const controller = new MiniController()
    controller.write({
      type: 'FeatureLevelRecord',
      value: { name: 'metadata.version', featureLevel: LEVEL },
    })
    controller.#port = await fakeController(
      {
        fetch: ({ fetchOffset }, replicaId) => {
          controller.observers.add(replicaId)
          const endOffset = controller.#snapshot?.endOffset ?? 0n
          if (fetchOffset < endOffset) return { snapshotId: { endOffset, epoch: EPOCH } }
          return {
            currentLeader: LEADER,
            nodeEndpoints: [{ nodeId: CONTROLLER, host: '127.0.0.1', port: controller.#port }],
            records: Buffer.concat(controller.#log.slice(Number(fetchOffset))),
            highWatermark: BigInt(controller.#log.length),
          }
        },
        news: ({ fetchOffset }, maxWaitMs) =>
          fetchOffset < controller.#log.length ? undefined : controller.#written.wait(maxWaitMs),
        get snapshot() {
          return controller.#snapshot?.bytes
        },
        snapshotPartBytes: 2 ** 20,
        others: controller.#answers,
      },
      atEnd,
    )
    return controller
  }

  get address(): { readonly host: string; readonly port: number } {
    return { host: '127.0.0.1', port: this.#port }
  }

  /** Adds records to the metadata, a batch each. @returns the offset of the first */
  write(...records: readonly MetadataRecord[]): bigint {
    const first = BigInt(this.#log.length)
    for (const record of records) {
      const baseOffset = BigInt(this.#log.length)
      const value = encodeMetadataRecord(record, LEVEL)
      this.#log.push(metadataBatch({ baseOffset, epoch: EPOCH, timestamp: 0n }, [value]))
    }
    this.#written.notifyAll()
    return first
  }

  /** Who has not read all of the metadata gets it as a snapshot. */
  takeSnapshot(): void {
    const groups = this.#log.map((bytes) =>
      [...batchesIn(bytes)].flatMap((batch) =>
        [...batch.records()].map(({ value }) => value ?? NO_BYTES),
      ),
    )
    const bytes = Buffer.concat([...snapshotBatches({ epoch: EPOCH, timestamp: 0n }, groups)])
    this.#snapshot = { bytes, endOffset: BigInt(this.#log.length) }
  }

  /** Gives so many groups a setting of 4 KB. */
  addGroupSettings(count: number): void {
    const setting = { resourceType: 32, name: 'note', value: 'x'.repeat(4000) }
    for (let i = 0; i < count; i++) {
      this.write({ type: 'ConfigRecord', value: { ...setting, resourceName: `group-${i}` } })
    }
  }

  /** Creates a topic, whose partitions are led by the first of its replicas. @returns its id */
  createTopic(
    name: string,
    replicas: readonly number[],
    directories = replicas.map(() => 'AAAAAAAAAAAAAAAAAAAAAA'),
    partitionCount = 1,
  ): string {
    const topicId = randomUuid()
    this.#topicNames.add(name)
    const partition: PartitionRecord = {
      partitionId: 0,
      topicId,
      replicas,
      isr: replicas,
      removingReplicas: [],
      addingReplicas: [],
      leader: replicas[0] ?? -1,
      leaderRecoveryState: 0,
      leaderEpoch: 0,
      partitionEpoch: 0,
      directories,
      eligibleLeaderReplicas: null,
      lastKnownElr: null,
    }
    this.write({ type: 'TopicRecord', value: { name, topicId } })
    for (let partitionId = 0; partitionId < partitionCount; partitionId++) {
      this.write({ type: 'PartitionRecord', value: { ...partition, partitionId } })
    }
    return topicId
  }

  /** Another broker leads the partition from now on. */
  moveLeader(topicId: string, leader: number): void {
    this.write({
      type: 'PartitionChangeRecord',
      value: {
        ...{ partitionId: 0, topicId, leader, isr: null, replicas: null, directories: null },
        ...{ removingReplicas: null, addingReplicas: null, leaderRecoveryState: -1 },
        ...{ eligibleLeaderReplicas: null, lastKnownElr: null },
      },
    })
  }

  /** Another broker of the cluster, without a process. */
  addBroker(brokerId: number, port: number, host = '127.0.0.1'): void {
    const brokerEpoch = BigInt(this.#log.length)
    this.write({
      type: 'RegisterBrokerRecord',
      value: {
        brokerId,
        isMigratingZkBroker: false,
        incarnationId: randomUuid(),
        brokerEpoch,
        endPoints: [{ name: 'PLAINTEXT', host, port, securityProtocol: 0 }],
        features: [],
        rack: null,
        fenced: false,
        inControlledShutdown: false,
        logDirs: [],
        cordonedLogDirs: null,
      },
    })
  }

  get #answers(): NonNullable<Parameters<typeof fakeController>[0]['others']> {
    return {
      BrokerRegistration: ({ reader, apiVersion, respond }) => {
        const request = BROKER_REGISTRATION_REQUEST.read(reader, apiVersion)
        this.registrations.push(request)
        const brokerEpoch = BigInt(this.#log.length)
        const { brokerId, incarnationId, listeners, features, rack, logDirs } = request
        this.write({
          type: 'RegisterBrokerRecord',
          value: {
            ...{ brokerId, incarnationId, brokerEpoch, rack, logDirs, features },
            endPoints: listeners,
            isMigratingZkBroker: false,
            fenced: true,
            inControlledShutdown: false,
            cordonedLogDirs: null,
          },
        })
        return respond(BROKER_REGISTRATION_RESPONSE, {
          throttleTimeMs: 0,
          errorCode: 0,
          brokerEpoch,
        })
      },
      BrokerHeartbeat: ({ reader, apiVersion, respond }) => {
        const request = BROKER_HEARTBEAT_REQUEST.read(reader, apiVersion)
        const { brokerId, brokerEpoch, currentMetadataOffset, wantFence, wantShutDown } = request
        this.offlineLogDirs = request.offlineLogDirs
        const isCaughtUp = currentMetadataOffset >= brokerEpoch
        if (isCaughtUp && !wantFence && !wantShutDown && !this.#inService.has(brokerEpoch)) {
          this.#inService.add(brokerEpoch)
          this.write({
            type: 'BrokerRegistrationChangeRecord',
            value: {
              ...{ brokerId, brokerEpoch, fenced: -1, inControlledShutdown: 0 },
              ...{ logDirs: [], cordonedLogDirs: null },
            },
          })
        }
        return respond(BROKER_HEARTBEAT_RESPONSE, {
          throttleTimeMs: 0,
          errorCode: 0,
          isCaughtUp,
          isFenced: !this.#inService.has(brokerEpoch),
          shouldShutDown: wantShutDown && !this.held.has(brokerId),
        })
      },
      AssignReplicasToDirs: ({ reader, apiVersion, respond }) => {
        const { directories } = ASSIGN_REPLICAS_TO_DIRS_REQUEST.read(reader, apiVersion)
        for (const { id, topics } of directories) {
          for (const { topicId } of topics) this.assignments.set(topicId, id)
        }
        return respond(ASSIGN_REPLICAS_TO_DIRS_RESPONSE, {
          ...{ throttleTimeMs: 0, errorCode: 0, directories: [] },
        })
      },
      AlterPartition: ({ reader, apiVersion, respond }) => {
        const { topics } = ALTER_PARTITION_REQUEST.read(reader, apiVersion)
        return respond(ALTER_PARTITION_RESPONSE, {
          throttleTimeMs: 0,
          errorCode: 0,
          topics: topics.map(({ topicId, partitions }) => ({
            topicId,
            partitions: partitions.map(({ partitionIndex, leaderEpoch, ...asked }) => {
              const isr = asked.newIsrWithEpochs.map(({ brokerId }) => brokerId)
              this.proposals.push(isr)
              const partitionEpoch = asked.partitionEpoch + 1
              return { partitionIndex, errorCode: 0, leaderId: 2, leaderEpoch, isr, partitionEpoch }
            }),
          })),
        })
      },
      DescribeQuorum: ({ respond }) => {
        const log = { leaderEpoch: EPOCH, highWatermark: BigInt(this.#log.length) }
        const voter = { replicaId: CONTROLLER, replicaDirectoryId: ZERO_UUID, logEndOffset: 0n }
        const quorum = { leaderId: CONTROLLER, currentVoters: [voter], observers: [] }
        const partitions = [{ partitionIndex: 0, errorCode: 0, ...log, ...quorum }]
        const topics = [{ topicName: '__cluster_metadata', partitions }]
        return respond(DESCRIBE_QUORUM_RESPONSE, { errorCode: 0, topics, nodes: [] })
      },
      DescribeAcls: ({ respond }) =>
        respond(DESCRIBE_ACLS_RESPONSE, {
          ...{ throttleTimeMs: 0, errorMessage: null, resources: [] },
          errorCode: this.hasAuthorizer ? 0 : ERROR_CODES.SECURITY_DISABLED,
        }),
      AllocateProducerIds: ({ respond }) =>
        respond(ALLOCATE_PRODUCER_IDS_RESPONSE, {
          ...{ throttleTimeMs: 0, errorCode: 0, producerIdStart: 5000n, producerIdLen: 1000 },
        }),
      CreateTopics: ({ reader, apiVersion, respond }) =>
        respond(
          CREATE_TOPICS_RESPONSE,
          this.#create(CREATE_TOPICS_REQUEST.read(reader, apiVersion)),
        ),
      Envelope: ({ reader, apiVersion, respond }) => {
        if (this.isSilent) return NO_BYTES
        const { requestData, requestPrincipal } = ENVELOPE_REQUEST.read(reader, apiVersion)
        const { api, header, reader: inner } = readRequestStart(requestData)
        const { requestApiVersion: version, correlationId } = header
        const to = { apiVersion: version, correlationId }
        const altering = ALTERING.find(([{ apiKey }]) => apiKey === api.key)
        const answer =
          altering === undefined
            ? writeResponse(
                CREATE_TOPICS_RESPONSE,
                to,
                this.#create(
                  CREATE_TOPICS_REQUEST.read(inner, version),
                  requestPrincipal ?? NO_BYTES,
                ),
              )
            : writeResponse(altering[1], to, this.#alter(altering[0].read(inner, version)))
        const responseData = Buffer.concat(answer.chunks as readonly Buffer[]).subarray(4)
        return respond(ENVELOPE_RESPONSE, {
          responseData: this.editAnswer(responseData),
          errorCode: 0,
        })
      },
    }
  }

  readonly #inService = new Set<bigint>()

  /** As Kafka, it does not keep the order. */
  #alter(request: AlterConfigsRequest): AlterConfigsResponse {
    this.alterations.push(request)
    const responses = request.resources.toReversed().map(({ resourceType, resourceName }) => {
      const isMissing = resourceType === 2 && !this.#topicNames.has(resourceName)
      const errorCode = isMissing ? ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION : 0
      return { resourceType, resourceName, errorCode, errorMessage: null }
    })
    return { throttleTimeMs: 0, responses }
  }

  /** @param principal of a client */
  #create({ topics }: CreateTopicsRequest, principal?: Buffer): CreateTopicsResponse {
    return {
      throttleTimeMs: 0,
      topics: topics.map((topic) => {
        const { name } = topic
        this.creations.push({ ...topic, principal: principal?.toString('latin1') })
        // A client may ask for a topic before its broker has heard of it.
        if (this.#topicNames.has(name)) {
          const errorCode = ERROR_CODES.TOPIC_ALREADY_EXISTS
          return { name, topicId: ZERO_UUID, errorCode, errorMessage: null, ...CREATED }
        }
        const topicId = this.createTopic(name, [2])
        return { name, topicId, errorCode: 0, errorMessage: null, ...CREATED }
      }),
    }
  }
}

const CREATED = { topicConfigErrorCode: 0, numPartitions: 1, replicationFactor: 1, configs: null }
