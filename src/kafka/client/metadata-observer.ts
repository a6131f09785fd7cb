import { ZERO_UUID } from '../../base/bytes/uuid.ts'
import { METADATA_TOPIC, METADATA_TOPIC_ID } from '../internal-topics/metadata/metadata-log.ts'
import { type LogEnd, ObservedLog } from '../internal-topics/metadata/observed-log.ts'
import { ERROR_CODES, errorName, type ErrorName } from '../../base/error-codes.ts'
import { BrokerRefusedError, BrokerUnreachableError, type KafkatsError } from '../../base/errors.ts'
import { performance, sleep } from '../../base/platform/timers.ts'
import type { FetchResponse, PartitionData } from '../protocol/messages/fetch-response.ts'
import { FETCH_SNAPSHOT_REQUEST } from '../protocol/messages/fetch-snapshot-request.ts'
import { FETCH_SNAPSHOT_RESPONSE } from '../protocol/messages/fetch-snapshot-response.ts'
import { runToCompletion, type Steps } from '../../base/concurrency/steps.ts'
import type { AnsweredClusterId } from './cluster-id.ts'
import type { ClientCredentials } from './credentials.ts'
import { DESCRIBE_CLUSTER, FETCH_BY_ID } from './exchanges.ts'
import type { Address, NodeConnection } from './node-connection.ts'
import { type OpenConnection, openConnection } from './open-connection.ts'
import { refusal } from './refusal.ts'

export interface ObserverOptions extends ClientCredentials {
  /** Controllers to ask first, at least one. */
  readonly controllers: readonly Address[]
  /** How long {@link MetadataObserver.open} waits for a controller that leads; 5 seconds by default. */
  readonly giveUpMs?: number | undefined
  readonly open?: OpenConnection | undefined
  /**
   * Runs the steps that apply a fetch response or a snapshot to the metadata. By default they run
   * without yielding to the event loop.
   */
  readonly replay?: ((steps: Steps<void>) => void | Promise<void>) | undefined
}

const FETCH_SNAPSHOT = {
  request: FETCH_SNAPSHOT_REQUEST,
  response: FETCH_SNAPSHOT_RESPONSE,
  lastVersion: 1,
} as const

/** The endpoint type of controllers in a DescribeCluster request. */
const CONTROLLERS = 2
/**
 * The replica id of a client that is no replica. The leader does not list it among the observers.
 */
const NO_REPLICA = -1
const MAX_BYTES = 8 * 1024 * 1024
const SNAPSHOT_PART_BYTES = 1024 * 1024
const MAX_WAIT_MS = 500
/** The pause after a failed fetch, before the next controller is tried. */
const RETRY_MS = 50
const GIVE_UP_MS = 5000

/**
 * The transient errors that controllers return during an election, or if another controller leads.
 */
const TRANSIENT_ERRORS: readonly ErrorName[] = [
  'NOT_LEADER_OR_FOLLOWER',
  'FENCED_LEADER_EPOCH',
  'UNKNOWN_LEADER_EPOCH',
  'BROKER_NOT_AVAILABLE',
  'UNKNOWN_SERVER_ERROR',
  'SNAPSHOT_NOT_FOUND',
  'POSITION_OUT_OF_RANGE',
]

/**
 * Follows the metadata log of a cluster's controllers, as its brokers do: through elections, from a snapshot if the log's
 * beginning is gone, up to the high watermark.
 *
 * Kafka: raft/KafkaRaftClient.java
 */
export class MetadataObserver {
  readonly #options: ObserverOptions
  readonly #log = new ObservedLog()
  /** The address and cluster id of the first controller that answered. */
  #first: AnsweredClusterId | undefined
  #connection: NodeConnection | undefined
  /**
   * The counter that picks, round robin, which of {@link ObserverOptions.controllers} to ask while
   * no leader is known.
   */
  #nextControllerIndex = 0
  #leader: { readonly id: number; readonly address: Address | undefined } | undefined
  #leaderEpoch = 0
  /** Whether the log has ever caught up with the leader's high watermark. */
  #hasCaughtUp = false
  #failure: KafkatsError | undefined
  #replicaId = NO_REPLICA

  private constructor(options: ObserverOptions) {
    this.#options = options
  }

  /**
   * Connects, and reads everything that is committed. The caller must close the result.
   * @throws BrokerUnreachableError, BrokerRefusedError if no controller leads
   */
  static async open(options: ObserverOptions): Promise<MetadataObserver> {
    const { giveUpMs = GIVE_UP_MS } = options
    const observer = new MetadataObserver(options)
    try {
      let { end } = observer.#log
      let movedAt = performance.now()
      while (!observer.#hasCaughtUp) {
        await observer.advance()
        if (observer.#log.end.offset !== end.offset) {
          movedAt = performance.now()
          end = observer.#log.end
        } else if (observer.#failure !== undefined && performance.now() - movedAt > giveUpMs) {
          throw observer.#failure
        }
      }
      return observer
    } catch (error) {
      await observer.close()
      throw error
    }
  }

  get log(): Pick<ObservedLog, 'state' | 'committed' | 'newerRecords'> {
    return this.#log
  }

  get clusterId(): string {
    return this.#first?.clusterId ?? ''
  }

  /** The id of the controller that leads, −1 during an election. */
  get leaderId(): number {
    return this.#leader?.id ?? -1
  }

  /** The address of the controller that leads, undefined during an election. */
  get leaderAddress(): Address | undefined {
    return this.#leader?.address
  }

  /** Why the last fetch has failed; undefined if it has succeeded. */
  get failure(): KafkatsError | undefined {
    return this.#failure
  }

  get leaderEpoch(): number {
    return this.#leaderEpoch
  }

  /**
   * Fetches from the leader once, which takes up to half a second if there are no new records.
   * Looks for the leader if it has changed or is unknown.
   * @throws KafkatsError for an error that a retry would not overcome
   */
  async advance(): Promise<void> {
    try {
      const node = await this.#node()
      await this.#handleResponse(node, await node.send(FETCH_BY_ID, this.#fetchRequest()))
    } catch (error) {
      // A controller that refuses this node would never name the next leader, so the next fetch
      // goes to another.
      if (error instanceof BrokerRefusedError) await this.#dropController(error)
      if (!(error instanceof BrokerUnreachableError)) throw error
      await this.#dropController(error)
    }
  }

  /**
   * Makes later fetches carry a broker's id, so that the leader lists the broker as an observer.
   * The id must not be a controller's, or the leader would count these fetches as progress of that
   * controller's copy of the log.
   */
  observeAs(brokerId: number): void {
    this.#replicaId = brokerId
  }

  async close(): Promise<void> {
    await this.#connection?.close()
    this.#connection = undefined
  }

  /**
   * Returns a connection to the leader if it is known, and otherwise to the next controller, which
   * may know it.
   */
  async #node(): Promise<NodeConnection> {
    if (this.#connection !== undefined) return this.#connection
    const { controllers, open = openConnection } = this.#options
    const address =
      this.#leader?.address ?? controllers[this.#nextControllerIndex++ % controllers.length]
    if (address === undefined) throw new Error('no controller is named')
    const node = await open(address, this.#options)
    this.#connection = node
    this.#first ??= { address: node.address, clusterId: await clusterIdAt(node) }
    return node
  }

  #fetchRequest(): Parameters<typeof FETCH_BY_ID.request.write>[1] {
    const { committed, end } = this.#log
    const partition = {
      partition: 0,
      currentLeaderEpoch: this.#leaderEpoch,
      fetchOffset: end.offset,
      lastFetchedEpoch: end.epoch,
      logStartOffset: -1n,
      partitionMaxBytes: 0,
      replicaDirectoryId: ZERO_UUID,
      // The leader answers at once if its high watermark is above this one.
      highWatermark: committed.offset,
    }
    return {
      clusterId: this.clusterId,
      replicaId: NO_REPLICA,
      replicaState: { replicaId: this.#replicaId, replicaEpoch: -1n },
      maxWaitMs: MAX_WAIT_MS,
      minBytes: 0,
      maxBytes: MAX_BYTES,
      isolationLevel: 0,
      sessionId: 0,
      sessionEpoch: -1,
      topics: [{ topic: '', topicId: METADATA_TOPIC_ID, partitions: [partition] }],
      forgottenTopicsData: [],
      rackId: '',
    }
  }

  async #handleResponse(node: NodeConnection, answer: FetchResponse): Promise<void> {
    const { errorCode = ERROR_CODES.NONE, responses, nodeEndpoints = [] } = answer
    // Each fetch carries the cluster id, so the controllers of another cluster refuse it themselves.
    if (errorCode === ERROR_CODES.INCONSISTENT_CLUSTER_ID) {
      throw refusal(
        'INCONSISTENT_CLUSTER_ID',
        `${node.address} leads to another cluster than ${this.#first?.address} did: its cluster id is not ${this.clusterId}`,
        { hint: "check the given addresses, and the controllers' advertised.listeners" },
      )
    }
    ensureNone(errorCode, node)
    const data = responses[0]?.partitions[0]
    if (data === undefined)
      throw refusal('UNKNOWN_SERVER_ERROR', `${node.address} left out its log`)
    const isNewLeader = this.#learnLeader(data.currentLeader, nodeEndpoints)
    if (data.errorCode !== ERROR_CODES.NONE)
      return this.#handleError(node, data.errorCode, isNewLeader)
    const { divergingEpoch, snapshotId } = data
    // The leader names a snapshot instead of returning records. One that ends before the committed
    // offset shows that the controllers have lost metadata.
    if (snapshotId?.endOffset !== undefined && snapshotId.endOffset >= 0n) {
      const end = { offset: snapshotId.endOffset, epoch: snapshotId.epoch ?? 0 }
      if (end.offset < this.#log.committed.offset) throw this.#lossAt(node, end)
      return this.#readSnapshot(node, end)
    }
    // The leader's log diverges from this one. Only records that are not committed may be
    // truncated.
    if (divergingEpoch?.endOffset !== undefined && divergingEpoch.endOffset >= 0n) {
      const end = { offset: divergingEpoch.endOffset, epoch: divergingEpoch.epoch ?? 0 }
      if (this.#log.truncate(end)) return
      throw this.#lossAt(node, end)
    }
    await this.#append(data)
  }

  #lossAt({ address }: NodeConnection, end: LogEnd): KafkatsError {
    return refusal(
      'UNKNOWN_SERVER_ERROR',
      `the controllers lost committed metadata: ${address} ends at offset ${end.offset} in epoch ${end.epoch}, but offset ${this.#log.committed.offset} was committed`,
    )
  }

  #replay(steps: Steps<void>): void | Promise<void> {
    return (this.#options.replay ?? runToCompletion)(steps)
  }

  async #append({ records, highWatermark }: PartitionData): Promise<void> {
    const bytes = Buffer.isBuffer(records) ? records : Buffer.alloc(0)
    await this.#replay(this.#log.appendInSteps(bytes, highWatermark))
    const { offset } = this.#log.committed
    this.#hasCaughtUp ||= highWatermark > 0n && offset >= highWatermark
    this.#failure = undefined
  }

  /**
   * Updates the leader and its epoch from a response.
   * @returns whether the response named a leader that was not known
   */
  #learnLeader(
    { leaderId = -1, leaderEpoch = -1 }: NonNullable<PartitionData['currentLeader']> = {},
    endpoints: NonNullable<FetchResponse['nodeEndpoints']>,
  ): boolean {
    const isNewer = leaderEpoch > this.#leaderEpoch
    const isFound = leaderEpoch === this.#leaderEpoch && this.#leader === undefined && leaderId >= 0
    if (!isNewer && !isFound) return false
    this.#leaderEpoch = leaderEpoch
    const address = endpoints.find(({ nodeId }) => nodeId === leaderId)
    this.#leader = leaderId < 0 ? undefined : { id: leaderId, address }
    return leaderId >= 0
  }

  /**
   * Handles the error code of a partition. After a transient error, the next fetch goes to the
   * leader if the response named a new one, and otherwise to the next controller. Any other error
   * is thrown.
   */
  async #handleError(node: NodeConnection, errorCode: number, isNewLeader: boolean): Promise<void> {
    const name = errorName(errorCode)
    if (!TRANSIENT_ERRORS.includes(name)) ensureNone(errorCode, node)
    if (isNewLeader) {
      await this.close()
      return
    }
    await this.#dropController(refusal(name, `${node.address} does not lead the controllers`))
  }

  async #dropController(failure: KafkatsError): Promise<void> {
    this.#failure = failure
    this.#leader = undefined
    await this.close()
    await sleep(RETRY_MS)
  }

  async #readSnapshot(
    node: NodeConnection,
    end: { readonly offset: bigint; readonly epoch: number },
  ): Promise<void> {
    const parts: Buffer[] = []
    let position = 0n
    for (;;) {
      const { errorCode, topics } = await node.send(FETCH_SNAPSHOT, {
        clusterId: this.clusterId,
        replicaId: this.#replicaId,
        maxBytes: SNAPSHOT_PART_BYTES,
        topics: [
          {
            name: METADATA_TOPIC,
            partitions: [
              {
                partition: 0,
                currentLeaderEpoch: this.#leaderEpoch,
                snapshotId: { endOffset: end.offset, epoch: end.epoch },
                position,
                replicaDirectoryId: ZERO_UUID,
              },
            ],
          },
        ],
      })
      ensureNone(errorCode, node)
      const data = topics[0]?.partitions[0]
      if (data === undefined || data.errorCode !== ERROR_CODES.NONE) {
        return this.#handleError(node, data?.errorCode ?? ERROR_CODES.UNKNOWN_SERVER_ERROR, false)
      }
      const { unalignedRecords, size } = data
      if (Buffer.isBuffer(unalignedRecords)) parts.push(unalignedRecords)
      const read = BigInt(Buffer.isBuffer(unalignedRecords) ? unalignedRecords.length : 0)
      position += read
      if (position >= size || read === 0n) break
    }
    await this.#replay(this.#restart(parts, end))
  }

  /**
   * Joins the parts of a snapshot, and replaces the log with it. Each part is copied and released
   * in a step of its own, because together they may have hundreds of MB.
   */
  *#restart(parts: Buffer[], end: LogEnd): Steps<void> {
    const snapshot = Buffer.allocUnsafe(parts.reduce((sum, { length }) => sum + length, 0))
    let at = snapshot.length
    for (let part = parts.pop(); part !== undefined; part = parts.pop()) {
      at -= part.length
      part.copy(snapshot, at)
      yield
    }
    yield* this.#log.restartInSteps(snapshot, end)
  }
}

/** Throws BrokerRefusedError unless the error code is NONE. */
function ensureNone(errorCode: number, { address }: NodeConnection): void {
  if (errorCode === ERROR_CODES.NONE) return
  throw refusal(errorName(errorCode), `${address} does not give out the cluster's metadata`)
}

async function clusterIdAt(node: NodeConnection): Promise<string> {
  const { errorCode, clusterId } = await node.send(DESCRIBE_CLUSTER, {
    includeClusterAuthorizedOperations: false,
    endpointType: CONTROLLERS,
    includeFencedBrokers: false,
  })
  if (errorCode === ERROR_CODES.NONE) return clusterId
  throw refusal(errorName(errorCode), `${node.address} is not a controller`, {
    hint: 'give --bootstrap-controller the address of a controller, HOST:PORT',
  })
}
