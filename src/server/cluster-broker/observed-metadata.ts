/**
 * A broker's view of the cluster's metadata: the immutable `ClusterImage`, and `ObservedMetadata`,
 * which builds the images from the controllers' metadata log.
 */
import { MetadataObserver, type ObserverOptions } from '../../kafka/client/metadata-observer.ts'
import type { Address } from '../../kafka/client/node-connection.ts'
import type { AccessControlList } from '../../kafka/internal-topics/metadata/access-control-list.ts'
import type {
  MetadataImage,
  MetadataStore,
  TopicImage,
} from '../../kafka/internal-topics/metadata/image.ts'
import { MapVersions } from '../../kafka/internal-topics/metadata/map-versions.ts'
import type { PartitionState } from '../../kafka/internal-topics/metadata/partition-state.ts'
import type { MetadataState } from '../../kafka/internal-topics/metadata/metadata-state.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import { coordinatorPartition } from '../../kafka/internal-topics/coordinator-partition.ts'
import { performance, sleep } from '../../base/platform/timers.ts'
import { runInBackground } from '../scheduling/background.ts'
import { mapInSteps, runToCompletion, type Steps } from '../../base/concurrency/steps.ts'
import { UsableBrokerConfigs } from '../topics/usable-configs.ts'
import type { RegisterBrokerRecord } from '../../kafka/protocol/messages/register-broker-record.ts'

/** The metadata of the cluster at one offset. An image never changes: each publication makes a new one. */
export interface ClusterImage {
  /**
   * The topics, configs and features. Its `brokerConfigs` leave out the values that this broker
   * cannot use.
   */
  readonly image: MetadataImage
  readonly brokers: ReadonlyMap<number, RegisterBrokerRecord>
  /** The states of each topic's partitions, by topic id and then by partition index. */
  readonly partitions: ReadonlyMap<string, readonly PartitionState[]>
  /**
   * The ACLs. They are the only part that is changed in place, because there may be too many to
   * copy.
   */
  readonly accessControl: AccessControlList
}

/** The partitions of a topic; none if there is no such topic. */
export function partitionStatesOf(
  { image, partitions }: ClusterImage,
  topic: string,
): readonly PartitionState[] {
  return partitions.get(image.topics.get(topic)?.topicId ?? '') ?? []
}

/**
 * The broker that coordinates a group or transactional id; −1 if there is none.
 * @param topic the coordinators' internal topic
 */
export function coordinatorOf(now: ClusterImage, topic: string, key: string): number {
  const states = partitionStatesOf(now, topic)
  return states[coordinatorPartition(key, Math.max(1, states.length))]?.leader ?? -1
}

/** The pause after an error that a quick retry would not cure. */
const RETRY_MS = 5000
/** How long a start waits for the record that unfences it. The controllers may have fenced the broker again meanwhile. */
const UNFENCING_MS = 5000

type Notice = (text: string, level: 'info' | 'warn') => void

export interface ObservedMetadataOptions extends Omit<ObserverOptions, 'replay'> {
  readonly nodeId: number
  readonly onFailure: (error: unknown) => void
  /** Called when the active controller is lost, and when one is found. */
  readonly onNotice?: Notice | undefined
}

/**
 * Follows the metadata log of the controllers and publishes images of it. Each image is applied before more is
 * read.
 *
 * Kafka: image/loader/MetadataLoader.java
 */
export class ObservedMetadata implements MetadataStore {
  readonly #observer: MetadataObserver
  readonly #nodeId: number
  readonly #onFailure: (error: unknown) => void
  readonly #onNotice: Notice
  /** The controller that was last reported as active; undefined after its loss was reported. */
  #activeId: number | undefined
  readonly #usableBrokerConfigs: UsableBrokerConfigs
  /**
   * A cache of the list of each topic's partitions, which is valid for as long as the topic is
   * unchanged.
   */
  readonly #partitionListCache = new WeakMap<TopicImage, readonly PartitionState[]>()
  readonly #partitions = new MapVersions<readonly PartitionState[]>()
  #published: ClusterImage
  #state: MetadataState
  /**
   * The state's count of changes when it was last published. While the state and this count stay
   * the same, no new image is needed.
   */
  #changes: number
  #lastOffset: bigint
  #onPublish: (now: ClusterImage) => Steps<void> | undefined = () => undefined
  #prepare: ((next: ClusterImage) => Steps<void>) | undefined
  #following: Promise<void> | undefined
  #isClosed = false
  /** The epoch of this broker's registration. */
  brokerEpoch = -1n

  private constructor(observer: MetadataObserver, options: ObservedMetadataOptions) {
    this.#observer = observer
    this.#nodeId = options.nodeId
    this.#onFailure = options.onFailure
    this.#onNotice = options.onNotice ?? (() => undefined)
    this.#activeId = observer.leaderId
    this.#usableBrokerConfigs = new UsableBrokerConfigs(options.onFailure)
    this.#state = observer.log.state
    this.#changes = this.#state.changes
    this.#lastOffset = observer.log.committed.offset - 1n
    this.#published = runToCompletion(this.#imageNow())
  }

  /**
   * Connects to the controllers, and reads all committed metadata.
   * @throws as {@link MetadataObserver.open}
   */
  static async open(options: ObservedMetadataOptions): Promise<ObservedMetadata> {
    const observer = await MetadataObserver.open({
      ...options,
      replay: (steps) => runInBackground(steps),
    })
    return new ObservedMetadata(observer, options)
  }

  /** Begins to fetch under this broker's id. Call it only after `refuseControllersId` has checked that id. */
  follow(): void {
    this.#observer.observeAs(this.#nodeId)
    this.#following ??= this.#follow()
  }

  /**
   * Publishes the current image, and from then on each new one.
   * @param onPublish applies an image; its steps end before the next change is read
   * @param prepare runs before an image becomes visible; `onPublish` follows it without yielding
   */
  publishTo(
    onPublish: (now: ClusterImage) => Steps<void> | undefined,
    prepare?: (next: ClusterImage) => Steps<void>,
  ): void {
    this.#prepare = prepare
    this.#onPublish = onPublish
    // The last published image is used, because the observer may be in the middle of a change.
    const steps = onPublish(this.#published)
    if (steps !== undefined) runToCompletion(steps)
  }

  /**
   * Waits, for at most `UNFENCING_MS`, until the metadata shows this broker as unfenced. The
   * response to a heartbeat can overtake that record, and until it arrives, Metadata responses
   * would not list this broker.
   */
  async untilUnfenced(): Promise<void> {
    const endMs = performance.now() + UNFENCING_MS
    while (this.now.brokers.get(this.#nodeId)?.fenced !== false && performance.now() < endMs) {
      await sleep(5)
    }
  }

  /** The latest published image. */
  get now(): ClusterImage {
    return this.#published
  }

  get image(): MetadataImage {
    return this.#published.image
  }

  get clusterId(): string {
    return this.#observer.clusterId
  }

  get lastOffset(): bigint {
    return this.#lastOffset
  }

  /** The ids of the registered controllers. Controllers before Kafka 3.7 do not register. */
  get controllerIds(): readonly number[] {
    return [...this.#state.controllers.keys()]
  }

  get leaderEpoch(): number {
    return this.#observer.leaderEpoch
  }

  /** The active controller; undefined during an election. */
  get controller(): Address | undefined {
    return this.#observer.leaderAddress
  }

  /** @throws InvalidArgumentError always: only controllers change the metadata of a cluster */
  apply(): never {
    throw new InvalidArgumentError('only the controllers change the metadata of a cluster')
  }

  change(): never {
    return this.apply()
  }

  close(): void {
    this.#isClosed = true
    void this.#observer.close()
  }

  async #follow(): Promise<void> {
    while (!this.#isClosed) {
      try {
        await this.#observer.advance()
        this.#reportController()
        const { state, committed } = this.#observer.log
        const { changes } = state
        const lastOffset = committed.offset - 1n
        if (state === this.#state && changes === this.#changes) this.#lastOffset = lastOffset
        // A change that arrives while the broker stops is not applied.
        else await runInBackground(this.#publish(lastOffset), () => this.#isClosed)
        this.#state = state
        this.#changes = changes
      } catch (error) {
        if (this.#isClosed) break
        this.#onFailure(error)
        await sleep(RETRY_MS)
      }
    }
    // A connection may have opened meanwhile.
    await this.#observer.close()
  }

  #reportController(): void {
    const { failure, leaderId, leaderAddress } = this.#observer
    if (this.#isClosed) return
    if (failure !== undefined && this.#activeId !== undefined) {
      const effect = 'leaders and in-sync replicas cannot change until one is active again'
      this.#onNotice(`lost the active controller (${failure.message}); ${effect}`, 'warn')
      this.#activeId = undefined
    } else if (failure === undefined && leaderAddress && leaderId !== this.#activeId) {
      const { host, port } = leaderAddress
      this.#onNotice(`controller ${leaderId} at ${host}:${port} is the active controller`, 'info')
      this.#activeId = leaderId
    }
  }

  *#publish(lastOffset: bigint): Steps<void> {
    const next = yield* this.#imageNow()
    if (this.#prepare !== undefined) yield* this.#prepare(next)
    this.#published = next
    this.#lastOffset = lastOffset
    const steps = this.#onPublish(this.#published)
    if (steps !== undefined) yield* steps
  }

  *#imageNow(): Steps<ClusterImage> {
    const { state } = this.#observer.log
    const stored = yield* state.imageInSteps(this.#observer.clusterId, this.#nodeId)
    const image = { ...stored, brokerConfigs: yield* this.#usableBrokerConfigs.of(stored) }
    const partitions = this.#partitions.next(image.topicsRevision, image.topicsById.size)
    for (const [topicId, topic] of image.topicsById) {
      let listed = this.#partitionListCache.get(topic)
      if (listed === undefined) {
        const states = state.topics.get(topicId)?.partitions
        const stateOf = (id: number): PartitionState => states?.get(id) as PartitionState
        listed = yield* mapInSteps(topic.partitions.keys(), stateOf)
        this.#partitionListCache.set(topic, listed)
      }
      partitions.set(topicId, listed)
      yield
    }
    const { accessControl } = state
    return { image, brokers: new Map(state.brokers), partitions, accessControl }
  }
}
