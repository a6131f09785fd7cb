import { OFFSETS_TOPIC } from '../../../src/kafka/internal-topics/internal-topics.ts'
import type {
  MetadataImage,
  MetadataStore,
} from '../../../src/kafka/internal-topics/metadata/image.ts'
import { GroupLog } from '../../../src/server/groups/log.ts'
import { BrokerConfig } from '../../../src/server/config/broker-config.ts'
import type { JoinAnswer, SyncAnswer } from '../../../src/server/groups/answers.ts'
import type { HeartbeatRequest } from '../../../src/server/groups/consumer/membership.ts'
import type { HeartbeatAnswer } from '../../../src/server/groups/consumer/modern-membership.ts'
import { GroupCoordinator } from '../../../src/server/groups/coordinator.ts'
import type { JoinRequest } from '../../../src/server/groups/classic-membership.ts'
import { emptyImage } from '../../../src/server/metadata/apply-change.ts'
import { MemoryMetadataStore } from '../../../src/server/metadata/memory-metadata-store.ts'
import { ReplicaManager } from '../../../src/server/replicas/replica-manager.ts'
import { TopicManager } from '../../../src/server/topics/topic-manager.ts'
import { randomUuid } from '../../../src/base/bytes/uuid.ts'
import { LogManager, type ConfigProperties } from '../../../src/storage/index.ts'
import { runToCompletion, type Steps } from '../../../src/base/concurrency/steps.ts'
import { ManualClock } from '../manual-clock.ts'
import { temporaryDir } from '../dirs/temporary.ts'

/** A coordinator over its own log directory, with a clock that the test controls. */
export class GroupHarness {
  readonly dir = temporaryDir()
  readonly clock: ManualClock
  readonly failures: unknown[] = []
  coordinator: GroupCoordinator
  replicas: ReplicaManager
  readonly #config: BrokerConfig
  readonly #limits: {
    readonly maxProtocolBytes: number | undefined
    readonly maxMetadataChars: number | undefined
  }
  #metadata: MetadataStore
  readonly logs: LogManager

  constructor(
    options: {
      readonly config?: ConfigProperties
      readonly clock?: ManualClock
      readonly maxProtocolBytes?: number
      readonly maxMetadataChars?: number
    } = {},
  ) {
    this.#config = new BrokerConfig({ 'offsets.topic.num.partitions': '3', ...options.config })
    this.clock = options.clock ?? new ManualClock()
    const { maxProtocolBytes, maxMetadataChars } = options
    this.#limits = { maxProtocolBytes, maxMetadataChars }
    this.logs = LogManager.open(this.dir, { configOf: () => ({}) })
    this.#metadata = new MemoryMetadataStore(emptyImage(randomUuid(), 1))
    this.replicas = new ReplicaManager(this.logs, () => this.#metadata.image)
    const topics = new TopicManager({
      metadata: this.#metadata,
      logs: this.logs,
      replicas: this.replicas,
      config: this.#config,
    })
    runToCompletion(topics.ensureInternal(OFFSETS_TOPIC))
    this.#metadata.apply([{ kind: 'set-feature', name: 'group.version', level: 1 }])
    this.coordinator = this.#open(false)
  }

  #open(readOnly: boolean): GroupCoordinator {
    return new GroupCoordinator({
      config: this.#config,
      replicas: this.replicas,
      image: () => this.#metadata.image,
      readOnly,
      clock: this.clock,
      onFailure: (error) => this.failures.push(error),
      ...this.#limits,
    })
  }

  /** The coordinator's log, for another reader. */
  groupLog(): GroupLog {
    const { replicas, clock } = this
    const image = (): MetadataImage => this.#metadata.image
    return new GroupLog({ replicas, image, clock, readOnly: false, config: this.#config })
  }

  /** The coordinator stops and another one reads what it has left. */
  restart(options: { readonly readOnly?: boolean } = {}): void {
    this.coordinator.close()
    this.coordinator = this.#open(options.readOnly === true)
  }

  setMetadataLevel(level: number): void {
    this.#metadata.apply([{ kind: 'set-feature', name: 'metadata.version', level }])
  }

  /** In the metadata only. */
  createTopic(name: string, topicId: string, partitionCount: number): void {
    this.#metadata.apply([
      { kind: 'create-topic', name, topicId, partitionCount, configs: new Map() },
    ])
  }

  /** In the metadata only, with one partition each. */
  createTopics(names: readonly string[]): void {
    const topic = { kind: 'create-topic', partitionCount: 1, configs: new Map() } as const
    this.#metadata.apply(names.map((name) => ({ ...topic, name, topicId: randomUuid() })))
  }

  /** In the metadata only. @param partitionCount the new total */
  addPartitions(topicId: string, partitionCount: number): void {
    this.#metadata.apply([{ kind: 'create-partitions', topicId, partitionCount }])
  }

  /** A heartbeat of a member of a consumer group; what is left out has not changed. */
  heartbeat(...heartbeat: Parameters<GroupHarness['heartbeatInSteps']>): HeartbeatAnswer {
    return runToCompletion(this.heartbeatInSteps(...heartbeat))
  }

  heartbeatInSteps(
    groupId: string,
    memberId: string,
    memberEpoch: number,
    options: Partial<HeartbeatRequest> = {},
  ): Steps<HeartbeatAnswer> {
    return this.coordinator.consumerHeartbeat(
      {
        groupId,
        memberId,
        memberEpoch,
        instanceId: null,
        rackId: null,
        rebalanceTimeoutMs: -1,
        subscribedTopicNames: null,
        subscribedTopicRegex: null,
        serverAssignor: null,
        topicPartitions: null,
        clientId: 'probe',
        clientHost: '/127.0.0.1',
        ...options,
      },
      1,
    )
  }

  close(): void {
    this.coordinator.close()
    this.logs.close()
  }

  /** Batches of `__consumer_offsets`, over all partitions. */
  batches(): { readonly partition: number; readonly bytes: Buffer; readonly count: number }[] {
    return [0, 1, 2].flatMap((partition) => {
      const served = this.replicas.partition(OFFSETS_TOPIC, partition)
      if (typeof served === 'string') throw new Error(served)
      return Array.from(served.log.batches(), ({ buffer, count = 0 }) => ({
        partition,
        bytes: Buffer.from(buffer),
        count,
      }))
    })
  }

  join(groupId: string, options: Partial<JoinRequest> = {}): JoinAnswer | undefined {
    let answer: JoinAnswer | undefined
    const request = {
      groupId,
      memberId: '',
      groupInstanceId: null,
      protocolType: 'consumer',
      protocols: [
        { name: 'range', metadata: Buffer.from('00000000000100046f726465ffffffff', 'hex') },
      ],
      sessionTimeoutMs: 10_000,
      rebalanceTimeoutMs: 60_000,
      apiVersion: 3,
      clientId: 'c',
      clientHost: '/127.0.0.1',
      ...options,
    }
    runToCompletion(this.coordinator.join(request, (given) => (answer = given)))
    this.clock.advance(0)
    return answer
  }

  /** A group of one member that is Stable; the member's id. */
  stable(groupId: string, options: Partial<JoinRequest> = {}): string {
    const { memberId = '', generation = 0 } = this.join(groupId, options) ?? {}
    let answer: SyncAnswer | undefined
    this.coordinator.sync(
      groupId,
      {
        memberId,
        groupInstanceId: null,
        generation,
        protocolType: null,
        protocolName: null,
        assignments: new Map([[memberId, Buffer.from('all')]]),
      },
      (given) => (answer = given),
    )
    if (answer?.error !== 'NONE') throw new Error(`sync was answered ${String(answer?.error)}`)
    return memberId
  }
}
