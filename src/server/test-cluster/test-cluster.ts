import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { inspect } from 'node:util'
import { endpointOf } from '../cluster-broker/nodes.ts'
import type { ClusterBrokerOptions } from '../cluster-broker/options.ts'
import { startClusterBroker } from '../cluster-broker/start.ts'
import { Controller } from '../controller/controller.ts'
import type { PartitionEntry } from '../controller/replication-control.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import { warn } from '../../base/platform/warn.ts'
import { clearInterval, setInterval } from '../../base/platform/timers.ts'
import { checkedOptions, WHOLE_NUMBER } from '../../base/text/options.ts'
import type { Broker } from '../broker.ts'
import { createInitialTopics } from '../initial-topics.ts'
import { DEFAULT_HOST } from '../listen.ts'
import { ResetOffsets } from '../replicas/reset-offsets.ts'
import { securityProtocolOf } from '../security/protocol.ts'
import { brokerConfigOf } from '../start/common.ts'
import { unappliedOptions, warnOfUnapplied } from '../start/unapplied-options.ts'
import { topicsToRecreate } from '../testing/reset.ts'
import { TestFunctions } from '../testing/test-functions.ts'
import type { TestTarget } from '../testing/test-target.ts'
import { waitUntil } from '../testing/wait-until.ts'
import { diskFileSystem, type FileSystem, unsyncedFileSystem } from '../../storage/index.ts'
import type { HostPort } from '../../base/text/host-port.ts'
import { type BrokerPort, reserveBrokerPort } from './broker-port.ts'
import {
  brokerDirectory,
  checkClusterDirectory,
  checkRecovery,
  controllerDirectory,
} from './directory.ts'
import { Network } from './network.ts'
import { type ClusterOptions, type ClusterSetup, clusterSetupOf, IDLE_MS } from './options.ts'
import { brokersWithPendingUpdates, pendingMetadata, replicationCheck } from './progress.ts'

/**
 * How often the cluster looks for brokers with pending updates, and makes them send a heartbeat and
 * answer their followers' fetches at once (server/test-cluster/progress.ts). Looking costs far less
 * than heartbeats and fetches at this rate.
 */
const HURRY_MS = 100
/**
 * How long `close()` lets the replicas catch up if the cluster's directory is not a temporary one.
 */
const CLOSING_MS = 2000
/** How long the response to an admin request waits for the brokers. */
const APPLYING_MS = 5000
const INTER_BROKER_LISTENER = 'REPLICATION'

/** A broker of a test cluster, whether it runs or not. */
export interface BrokerStatus {
  readonly id: number
  /** `host:port`, which stays the same across restarts. */
  readonly address: string
  /** The broker's log directory. */
  readonly dir: string
  readonly state: 'running' | 'isolated' | 'stopped'
}

/** A partition as the controller has it. */
export interface PartitionStatus {
  readonly topic: string
  readonly partition: number
  /** The leader's broker id; −1 if the partition has no leader. */
  readonly leader: number
  readonly leaderEpoch: number
  readonly isr: number[]
  /** The ids of the replicas, with the preferred leader first. */
  readonly replicas: number[]
}

interface ClusterNode {
  readonly id: number
  readonly dir: string
  /** The port for clients; 0 until a free one has been chosen. */
  port: number
  /** The reservation of the port; undefined before the broker's first start. */
  reservedPort?: BrokerPort | undefined
  address: string
  broker: Broker | undefined
  /**
   * Whether the broker is between the beginning of its start and the end of its stop. Its session
   * does not expire meanwhile, unless it is isolated.
   */
  isUp: boolean
  /**
   * The broker epoch of the last run that has ended, whose requests may still be queued at the
   * controller.
   */
  endedEpoch?: bigint | undefined
  /** Resolves when all operations that were queued for this broker so far have ended. */
  operations: Promise<unknown>
}

/**
 * Several brokers and one controller in this process, for tests. The brokers replicate real log files
 * over loopback. Every method that changes something resolves when the running brokers know its outcome.
 */
export class TestCluster extends TestFunctions {
  /** The directory that holds the log directories of the brokers and the controller. */
  readonly dir: string
  readonly #setup: ClusterSetup
  readonly #nodes: readonly ClusterNode[]
  readonly #network = new Network((address) => this.#brokerAt(address))
  readonly #controller: Controller
  readonly #resetOffsets = new ResetOffsets()
  readonly #hurryTimer = setInterval(() => this.#hurry(), HURRY_MS)
  #initialTopics: TestTarget['initialTopics']
  #closing: Promise<void> | undefined
  #isClosed = false

  private constructor(setup: ClusterSetup, dir: string, controller: Controller) {
    super()
    this.dir = dir
    this.#setup = setup
    this.#controller = controller
    this.#nodes = Array.from({ length: setup.brokers }, (_, i) => ({
      id: i + 1,
      dir: brokerDirectory(dir, i + 1),
      port: portOf(i + 1, setup.port),
      address: '',
      broker: undefined,
      isUp: false,
      operations: Promise.resolve(),
    }))
  }

  /** @internal See `startCluster`. */
  static async start(options: ClusterOptions): Promise<TestCluster> {
    const setup = clusterSetupOf(options)
    const config = brokerConfigOf(setup)
    const dir = setup.dir ?? mkdtempSync(join(tmpdir(), 'kafkats-'))
    let cluster: TestCluster | undefined
    try {
      checkClusterDirectory(dir, setup.brokers)
      if (setup.acceptLoss !== true) checkRecovery(dir, setup.brokers)
      const controller = await Controller.start({
        config,
        sessionTimeoutMs: setup.sessionTimeoutMs,
        onTaskFailure: setup.onTaskFailure,
        dir: controllerDirectory(dir),
        fs: fileSystemOf(setup),
        fetchWaitMs: IDLE_MS,
        isAlive: (id, epoch) => cluster !== undefined && cluster.#isAlive(id, epoch),
        whenApplied: () => cluster && cluster.#whenApplied(),
        onLog: (text) => setup.onLog?.(text, 'info'),
      })
      cluster = new TestCluster(setup, dir, controller)
      await cluster.#startAll()
      await cluster.openSchemaRegistry(setup)
      cluster.#reportUnapplied()
      return cluster
    } catch (error) {
      // The failure of the start is the one to report.
      await cluster?.close().catch(() => undefined)
      if (setup.dir === undefined) rmSync(dir, { recursive: true, force: true })
      throw error
    }
  }

  async #startAll(): Promise<void> {
    const hadTopics = this.partitions.length > 0
    await Promise.all(this.#nodes.map(({ id }) => this.start(id)))
    // The preferred leaders are elected, because after a restart the broker that came up first
    // would otherwise lead everything.
    await this.settled()
    await this.electPreferredLeaders()
    const { topics } = this.#controller
    createInitialTopics({ ...this.#controller.adminServices(), topics }, this.#setup.topics ?? {})
    await this.settled()
    if (hadTopics) return
    // The assignments are stored for `reset`, so that every test finds the same leaders in a
    // recreated topic.
    this.#initialTopics = topicsToRecreate(this.#controller.log.image()).map((topic) => ({
      ...topic,
      assignments: Array.from(
        { length: topic.partitionCount },
        (_, i) => this.partition(topic.name, i).replicas,
      ),
    }))
  }

  #reportUnapplied(): void {
    const { topics, onLog = warnOfUnapplied } = this.#setup
    const replicasOf = (topic: string): number => this.partition(topic).replicas.length
    const notes = this.#nodes.flatMap(({ id }) =>
      unappliedOptions(this.broker(id).services, topics, replicasOf),
    )
    for (const note of new Set(notes)) onLog(note, 'warn')
  }

  /** The `host:port` of every broker, including stopped ones. */
  get bootstrapServers(): string[] {
    return this.#nodes.map(({ address }) => address)
  }

  get brokers(): BrokerStatus[] {
    return this.#nodes.map(({ id, address, dir, broker }) => {
      const running = this.#network.isIsolated(id) ? 'isolated' : 'running'
      return { id, address, dir, state: broker === undefined ? 'stopped' : running }
    })
  }

  /** The partitions of all topics, the internal ones too. */
  get partitions(): PartitionStatus[] {
    return Array.from(this.#controller.replication.partitions(), statusOf)
  }

  /** @throws InvalidArgumentError if there is no such partition */
  partition(topic: string, partition = 0): PartitionStatus {
    return statusOf(this.#find(topic, partition))
  }

  /** The id of the broker that leads a partition; −1 if it has no leader. */
  leaderOf(topic: string, partition = 0): number {
    return this.partition(topic, partition).leader
  }

  /** The in-sync replicas of a partition, in ascending order. */
  isrOf(topic: string, partition = 0): number[] {
    return this.partition(topic, partition).isr
  }

  /**
   * A running broker, with hooks such as `intercept`. These see only the requests of clients, and end with the broker.
   * @throws InvalidArgumentError if it is stopped
   */
  broker(id: number): Broker {
    const { broker } = this.#node(id)
    if (broker !== undefined) return broker
    throw new InvalidArgumentError(`broker ${id} is stopped`, { hint: 'start it first' })
  }

  /** Shuts a broker down as SIGTERM does: the controller first moves its partitions to other leaders. */
  stop(id: number): Promise<void> {
    // An isolated broker would wait in vain for the controller's consent.
    return this.#end(id, (broker) =>
      this.#network.isIsolated(id) ? broker.halt('clean') : broker.close(),
    )
  }

  /** Ends a broker as SIGKILL does. The controller elects new leaders when the broker's session is over. */
  kill(id: number): Promise<void> {
    return this.#end(id, (broker) => broker.halt('crash'))
  }

  #end(id: number, end: (broker: Broker) => Promise<void>): Promise<void> {
    return this.#operate(id, async ({ broker }) => {
      if (broker !== undefined) await end(broker)
      await this.#untilFenced(id, true)
    })
  }

  /** Starts a stopped broker on the same port and files. It may still be catching up afterwards: see {@link settled}. */
  start(id: number): Promise<void> {
    return this.#operate(id, async (node) => {
      if (node.broker !== undefined) return
      const { host = DEFAULT_HOST } = this.#setup
      node.reservedPort ??= await reserveBrokerPort({ host, port: node.port })
      node.port ||= node.reservedPort.port
      node.isUp = true
      try {
        node.broker = await startClusterBroker(this.#optionsOf(node))
      } finally {
        node.isUp = node.broker !== undefined
      }
      node.port = node.broker.address.port
      node.address = node.broker.bootstrapServers.join()
      const { onLog = warn } = this.#setup
      for (const loss of node.broker.losses) onLog(`broker ${id}: ${loss}`, 'warn')
      await this.#untilFenced(id, false)
    })
  }

  /**
   * Cuts a broker off from the controller and the other brokers, and resolves when the controller
   * has fenced it. Clients still reach it, and it still acts as the leader of its partitions.
   */
  isolate(id: number): Promise<void> {
    return this.#operate(id, async () => {
      // The call throws if the broker is stopped.
      this.broker(id)
      await this.#network.isolate(id)
      await this.#untilFenced(id, true)
    })
  }

  /** Ends the isolation of a broker. Stopping or killing it does so too. */
  reconnect(id: number): Promise<void> {
    return this.#operate(id, async ({ broker }) => {
      this.#network.reconnect(id)
      if (broker !== undefined) await this.#untilFenced(id, false)
    })
  }

  /**
   * Makes an in-sync replica the leader of a partition.
   * @param to by default the first in-sync replica that is not the leader
   */
  async moveLeader(topic: string, partition: number, to?: number): Promise<void> {
    this.#ensureOpen()
    const found = this.#find(topic, partition)
    const { replication } = this.#controller
    const { replicas, isr, leader } = found.state
    const inSync = replicas.filter((id) => isr.includes(id) && replication.isActive(id))
    const wanted = to === undefined ? inSync.find((id) => id !== leader) : this.#node(to).id
    if (wanted === undefined || !inSync.includes(wanted)) {
      const who = to === undefined ? 'no other broker is' : `broker ${to} is not`
      throw new InvalidArgumentError(`${who} in the ISR of ${topic}-${partition}`, {
        hint: `its replicas are [${replicas.join()}] and its ISR is [${inSync.join()}]; settled() waits until the running replicas are in sync`,
      })
    }
    replication.moveLeader(found, wanted)
    await this.#until(() => undefined)
  }

  /** Gives each partition back to its first replica, if that is in sync. Unlike Kafka, this cluster never does so by itself. */
  async electPreferredLeaders(): Promise<void> {
    this.#ensureOpen()
    const { replication } = this.#controller
    for (const partition of [...replication.partitions()]) replication.elect(partition, 'preferred')
    await this.#until(() => undefined)
  }

  /**
   * Resolves when all replicas on running brokers are in sync, and have the records that their leaders have now.
   * Isolated brokers and partitions without a leader are left out.
   */
  async settled(options: { readonly timeoutMs?: number | undefined } = {}): Promise<void> {
    const { timeoutMs } = checkedOptions(options, 'settled', { timeoutMs: WHOLE_NUMBER })
    await this.#until(this.#syncCheck(), timeoutMs)
  }

  #syncCheck(): () => string | undefined {
    const replicated = replicationCheck(this.#controller, this.#reachable)
    const fenced = (): string | undefined =>
      this.#nodes.map(({ id }) => this.#pendingFencing(id, !this.#reachable(id))).find(Boolean)
    return () => fenced() ?? replicated()
  }

  /** @internal */
  protected override testTarget(): TestTarget {
    return {
      timeoutMs: this.#setup.timeoutMs,
      topics: this.#controller.topics,
      configs: this.#controller.adminServices().configs,
      initialTopics: this.#initialTopics,
      image: () => this.#controller.log.image(),
      brokers: () => {
        this.#ensureOpen()
        return this.#nodes.flatMap(({ id }) => this.#reachable(id)?.services ?? [])
      },
      pendingMetadata: () => pendingMetadata(this.#controller, this.#reachable),
      syncCheck: () => this.#syncCheck(),
      removeFaults: async () => {
        // These requests are awaited only after the restarts, because a request that a hook has
        // delayed may need the other brokers.
        const served = this.#nodes.flatMap(({ broker }) => broker?.removeHooks() ?? [])
        await Promise.all(this.#nodes.flatMap(({ id }) => [this.reconnect(id), this.start(id)]))
        await Promise.all(served)
        await this.settled()
        await this.electPreferredLeaders()
      },
    }
  }

  /** Stops all brokers cleanly and then the controller, and removes a temporary directory. */
  close(): Promise<void> {
    return (this.#closing ??= this.#close())
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #close(): Promise<void> {
    const keepsDirectory = this.#setup.dir !== undefined
    // The replicas get time to catch up, because a test may compare their files afterwards. A
    // replica that takes too long stays as it is.
    if (keepsDirectory) await this.settled({ timeoutMs: CLOSING_MS }).catch(() => undefined)
    this.#isClosed = true
    await this.closeSchemaRegistry()
    // The test may have closed an isolated broker itself, whose controlled shutdown needs the controller.
    for (const { id } of this.#nodes) this.#network.reconnect(id)
    await Promise.all(this.#nodes.map(({ operations }) => operations))
    const stops = this.#nodes.flatMap(({ broker }) => broker?.halt('clean') ?? [])
    await Promise.allSettled(stops)
    for (const { reservedPort } of this.#nodes) reservedPort?.release()
    clearInterval(this.#hurryTimer)
    await this.#controller.close()
    if (!keepsDirectory) rmSync(this.dir, { recursive: true, force: true })
    await Promise.all(stops)
  }

  #optionsOf(node: ClusterNode): ClusterBrokerOptions {
    const { brokerConfig, clock, config, host, sasl, tls, onFailure, onLog } = this.#setup
    const { id: nodeId, dir, port } = node
    const { allowAnonymous, advertised: first } = this.#setup
    const advertised = first && { host: first.host, port: portOf(nodeId, first.port) }
    const onTaskFailure = (task: string, error: unknown): void =>
      this.#setup.onTaskFailure?.(`broker ${nodeId}: ${task}`, error)
    return {
      nodeId,
      dir,
      allowAnonymous,
      brokerConfig,
      clock,
      config,
      onFailure,
      onTaskFailure,
      controllers: [this.#controller.address],
      port: 0,
      listenerName: INTER_BROKER_LISTENER,
      hidesInterBrokerListener: true,
      clientListeners: [
        {
          name: securityProtocolOf({ sasl, tls }),
          host,
          port,
          advertised,
          sasl,
          tls,
        },
      ],
      open: this.#network.openerOf(nodeId),
      isAlive: (id) => this.#reachable(id) !== undefined,
      fs: fileSystemOf(this.#setup),
      resetOffsets: this.#resetOffsets,
      onNotice: (text, level) => onLog?.(`broker ${nodeId}: ${text}`, level),
      onFatal: (error) => {
        onTaskFailure('leaving the cluster', error)
        this.stop(nodeId).catch((second: unknown) => onTaskFailure('stop', second))
      },
      onClosed: () => {
        node.endedEpoch = node.broker?.services.metadata.brokerEpoch
        node.broker = undefined
        node.isUp = false
        this.#network.reconnect(nodeId)
      },
    }
  }

  /** Runs the operations on one broker one after the other. */
  async #operate(id: number, operation: (node: ClusterNode) => Promise<void>): Promise<void> {
    const node = this.#node(id)
    const done = node.operations.then(() => {
      this.#ensureOpen()
      return operation(node)
    })
    node.operations = done.catch(() => undefined)
    await done
  }

  /**
   * Delays the response to an admin request until the brokers have applied it. Kafka responds
   * earlier, which would make a test that goes on at once flaky.
   */
  #whenApplied(): Promise<void> {
    return this.#until(() => undefined, APPLYING_MS).catch(() => undefined)
  }

  #untilFenced(id: number, isFenced: boolean): Promise<void> {
    const timeoutMs = this.#setup.sessionTimeoutMs + this.#setup.timeoutMs
    return this.#until(() => this.#pendingFencing(id, isFenced), timeoutMs)
  }

  #pendingFencing(id: number, isFenced: boolean): string | undefined {
    const fenced = this.#controller.log.state.brokers.get(id)?.fenced ?? true
    return fenced === isFenced ? undefined : `broker ${id} is ${fenced ? 'still' : 'not'} fenced`
  }

  /**
   * Waits until nothing is pending and the brokers have applied the metadata, or until the cluster
   * is closed.
   * @param pending returns a sentence on what is still waited for, or undefined
   */
  #until(pending: () => string | undefined, timeoutMs = this.#setup.timeoutMs): Promise<void> {
    return waitUntil(() => {
      if (this.#isClosed) return undefined
      return pendingMetadata(this.#controller, this.#reachable) ?? pending()
    }, timeoutMs)
  }

  #hurry(): void {
    for (const broker of brokersWithPendingUpdates(this.#controller, this.#reachable))
      broker.hurry()
  }

  readonly #reachable = (id: number): Broker | undefined =>
    this.#network.isIsolated(id) ? undefined : this.#nodes[id - 1]?.broker

  #isAlive(id: number, brokerEpoch: bigint): boolean {
    const node = this.#nodes[id - 1]
    const isUp = node?.isUp === true && node.endedEpoch !== brokerEpoch
    // While the cluster closes, no session expires, so stopping the brokers causes no elections.
    return this.#isClosed || (isUp && !this.#network.isIsolated(id))
  }

  #brokerAt({ port }: HostPort): number | undefined {
    return [...this.#controller.log.state.brokers.values()].find(
      (broker) => endpointOf(broker, INTER_BROKER_LISTENER)?.port === port,
    )?.brokerId
  }

  #node(id: number): ClusterNode {
    const node = this.#nodes.find((each) => each.id === id)
    if (node !== undefined) return node
    throw new InvalidArgumentError(`there is no broker ${inspect(id)}`, {
      hint: `the brokers have the ids 1 to ${this.#nodes.length}; a partition without a leader has the leader -1`,
    })
  }

  #find(topic: string, partition: number): PartitionEntry {
    const found = this.#controller.replication.find(topic, partition)
    if (found !== undefined) return found
    const count = this.#controller.log.image().topics.get(topic)?.partitions.length
    throw new InvalidArgumentError(
      count === undefined
        ? `there is no topic ${inspect(topic)}`
        : `${topic} has the partitions 0 to ${count - 1}, not ${inspect(partition)}`,
    )
  }

  #ensureOpen(): void {
    if (this.#isClosed) throw new InvalidArgumentError('the cluster is closed')
  }
}

/**
 * Returns the port of a broker. The brokers have consecutive ports, unless the first is 0, which
 * stands for free ones.
 */
function portOf(brokerId: number, first = 0): number {
  return first === 0 ? 0 : first + brokerId - 1
}

/**
 * Returns the file system for the logs. A temporary cluster skips fsync: a killed broker loses
 * nothing without it, because the page cache outlives the broker.
 */
function fileSystemOf({ dir }: ClusterSetup): FileSystem {
  return dir === undefined ? unsyncedFileSystem : diskFileSystem
}

function statusOf({ topic, index, state }: PartitionEntry): PartitionStatus {
  const { leader, leaderEpoch } = state
  return {
    topic: topic.name,
    partition: index,
    leader,
    leaderEpoch,
    isr: state.isr.toSorted((a, b) => a - b),
    replicas: [...state.replicas],
  }
}
