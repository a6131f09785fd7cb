import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Controller } from '../../../src/server/controller/controller.ts'
import { CONTROLLER_ID } from '../../../src/server/controller/controller-log.ts'
import { BrokerConfig } from '../../../src/server/config/broker-config.ts'
import { parseHostPort } from '../../../src/base/text/host-port.ts'
import {
  type ClusterImage,
  ObservedMetadata,
  partitionStatesOf,
} from '../../../src/server/cluster-broker/observed-metadata.ts'
import { type ClusterNode, KafkaCluster } from '../../support/kafka/cluster.ts'
import { Broker, type Program } from './broker.ts'
import { Network } from '../../support/kafka/network.ts'
import { freePort } from '../../support/kafka/free-port.ts'
import { Watch } from './watch.ts'

export interface StageOptions {
  readonly folder: string
  /** How many of Kafka's controllers there are, or the embedded one in this process. */
  readonly controllers: number | 'embedded'
  /** What brokers 1, 2, … are. */
  readonly programs: readonly Program[]
  /** From 0 to below 1. */
  readonly random: () => number
  readonly tell: (line: string) => void
}

const SETTINGS = [
  // A consumer reads from the broker of its rack.
  'replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector',
  // A client that still asks for a deleted topic would get one with a single replica.
  'auto.create.topics.enable=false',
  'group.initial.rebalance.delay.ms=0',
  // A copier that hung and was started again gets its partitions when its old session ends.
  'group.consumer.min.session.timeout.ms=15000',
  'group.consumer.session.timeout.ms=15000',
  'transaction.abort.timed.out.transaction.cleanup.interval.ms=1000',
  // Leaders return to where they were, so that each broker leads again and again.
  'auto.leader.rebalance.enable=true',
  'leader.imbalance.check.interval.seconds=5',
  // A broker that starts finds a snapshot and a log without its beginning.
  'metadata.log.max.record.bytes.between.snapshots=20000',
  'metadata.max.retention.bytes=100000',
]
/** What waiting for the cluster may take, on a busy machine too. */
export const PATIENCE_MS = 180_000
/** `broker.session.timeout.ms` of Kafka's controllers, and of the embedded one, whose brokers need no JVM. */
const SESSION_MS = { kafka: 6000, embedded: 1500 }
const POLL_MS = 100
const INTERNAL_TOPICS = ['__consumer_offsets', '__transaction_state']

/** Waits until something holds. @throws with what it is if that takes too long */
export async function until(what: string, holds: () => Promise<boolean> | boolean): Promise<void> {
  for (const end = Date.now() + PATIENCE_MS; Date.now() < end; await sleep(POLL_MS)) {
    if (await holds()) return
  }
  throw new Error(`not so after ${PATIENCE_MS / 1000} s: ${what}`)
}

/** A cluster whose nodes and connections can be made to fail, and what is seen of it meanwhile. */
export class Stage {
  readonly cluster: KafkaCluster
  readonly brokers: readonly Broker[]
  readonly network: Network
  readonly metadata: ObservedMetadata
  readonly watch: Watch
  readonly random: () => number
  readonly #embedded: Controller | undefined
  readonly #tell: (line: string) => void
  readonly #began = Date.now()
  faults = 0

  private constructor(
    parts: Pick<Stage, 'brokers' | 'cluster' | 'metadata' | 'network'> & {
      readonly embedded: Controller | undefined
    },
    { random, tell }: StageOptions,
  ) {
    this.cluster = parts.cluster
    this.brokers = parts.brokers
    this.network = parts.network
    this.metadata = parts.metadata
    this.#embedded = parts.embedded
    this.random = random
    this.#tell = tell
    this.watch = new Watch(this.metadata, this.brokers)
  }

  static async start(options: StageOptions): Promise<Stage> {
    const { folder: dir, controllers, programs } = options
    const pids = new Map<number, () => number | undefined>()
    const network = new Network(
      () =>
        new Map([...pids].flatMap(([id, pid]) => (pid() === undefined ? [] : [[id, pid() ?? 0]]))),
    )
    const ids = programs.map((_, i) => i + 1)
    const embedded = controllers === 'embedded' ? await startEmbedded(options, network) : undefined
    const cluster = await KafkaCluster.start(dir, {
      controllers: controllers === 'embedded' ? 0 : controllers,
      controllerAt: embedded?.address,
      brokers: programs.length,
      settings: [
        ...SETTINGS,
        // As the topics that are created below: a coordinator counts them once.
        `offsets.topic.num.partitions=${programs.length}`,
        `transaction.state.log.num.partitions=${programs.length}`,
      ],
      inFrontOf: (id, listener) => network.inFrontOf(id, listener),
      idle: ids.filter((id) => programs[id - 1] === 'kafkats'),
    })
    try {
      const brokers = cluster.brokers.map(
        (place) => new Broker(place, programs[place.id - 1] ?? 'kafka'),
      )
      for (const broker of brokers) pids.set(broker.id, () => broker.pid)
      for (const { id, node } of cluster.controllers) pids.set(id, () => node.pid)
      for (const broker of brokers) if (broker.program === 'kafkats') await broker.start()
      const metadata = await ObservedMetadata.open({
        controllers: embedded
          ? [embedded.controller.address]
          : cluster.controllers.map(({ listener }) => parseHostPort(listener)),
        nodeId: -1,
        onFailure: (error) => options.tell(`metadata: ${String(error)}`),
      })
      const stage = new Stage(
        { cluster, brokers, network, metadata, embedded: embedded?.controller },
        options,
      )
      for (const topic of INTERNAL_TOPICS) {
        await stage.createTopic(topic, { 'cleanup.policy': 'compact' })
      }
      return stage
    } catch (error) {
      await cluster.kill()
      await embedded?.controller.close()
      network.close()
      throw error
    }
  }

  get now(): ClusterImage {
    return this.metadata.now
  }

  /** After so long without a heartbeat the controllers take a broker for dead. */
  get beyondSessionMs(): number {
    return 1.5 * SESSION_MS[this.#embedded ? 'embedded' : 'kafka']
  }

  /** A broker that is away for so long keeps its session. */
  get withinSessionMs(): number {
    return this.beyondSessionMs / 3
  }

  get controllerIds(): readonly number[] {
    return this.#embedded ? [CONTROLLER_ID] : this.cluster.controllers.map(({ id }) => id)
  }

  get bootstrap(): string {
    return this.cluster.bootstrap
  }

  /** With a partition for each broker to lead first, and replicas on all. */
  async createTopic(name: string, configs: Readonly<Record<string, string>> = {}): Promise<void> {
    const ids = this.brokers.map(({ id }) => id)
    const replicas = ids.map((_, i) => [...ids.slice(i), ...ids.slice(0, i)])
    const leastInSync = String(Math.max(1, ids.length - 1))
    await this.cluster.createTopic(name, replicas, {
      'min.insync.replicas': leastInSync,
      ...configs,
    })
  }

  /** Counts a fault and reports it. */
  fault(what: string): void {
    this.faults++
    this.change(what)
  }

  /** Reports what is done to the cluster, and is no fault. */
  change(what: string): void {
    const seconds = ((Date.now() - this.#began) / 1000).toFixed(0).padStart(5)
    this.#tell(`${seconds} s  ${what}`)
  }

  pick<T>(items: readonly T[]): T {
    const found = items[Math.floor(this.random() * items.length)]
    if (found === undefined) throw new Error('there is nothing to choose from')
    return found
  }

  /** Up to `ms`, another time each time. */
  async moment(ms: number): Promise<void> {
    await sleep(this.random() * ms)
  }

  leaderOf(topic: string, partition: number): Broker | undefined {
    const leader = partitionStatesOf(this.now, topic)[partition]?.leader
    return this.brokers.find(({ id }) => id === leader)
  }

  /** The controller that leads the others. */
  get controller(): ClusterNode | undefined {
    const address = this.metadata.controller
    return this.cluster.controllers.find((node) => node.address.endsWith(`:${address?.port}`))
  }

  /** Waits until each partition has a leader and all its replicas in sync. */
  async settled(): Promise<void> {
    let behind = ''
    const look = (): boolean => {
      behind = [...this.now.image.topics.values()]
        .flatMap(({ name }) =>
          partitionStatesOf(this.now, name).map((state, i) => ({ name: `${name}-${i}`, ...state })),
        )
        .filter(({ isr, replicas, leader }) => leader < 0 || isr.length < replicas.length)
        .map(({ name, leader, isr }) => `${name} led by ${leader}, in sync: ${isr.join()}`)
        .join('; ')
      return behind === ''
    }
    await until('all replicas are in sync', look).catch((error: unknown) => {
      throw new Error(`${String(error)}: ${behind}`)
    })
  }

  async close(): Promise<void> {
    await this.watch.close()
    this.metadata.close()
    await Promise.all(this.brokers.map((broker) => broker.kill()))
    await this.cluster.kill()
    await this.#embedded?.close()
    this.network.close()
  }
}

/** @returns also the address of the proxy in front of it */
async function startEmbedded(
  { folder: dir, tell }: StageOptions,
  network: Network,
): Promise<{ readonly controller: Controller; readonly address: string }> {
  const port = await freePort()
  const address = await network.inFrontOf(CONTROLLER_ID, `127.0.0.1:${port}`)
  const controller = await Controller.start({
    dir: join(dir, 'controller'),
    config: new BrokerConfig(),
    port,
    advertised: parseHostPort(address),
    sessionTimeoutMs: SESSION_MS.embedded,
    onTaskFailure: (task, error) => tell(`${task}: ${String(error)}`),
  })
  return { controller, address }
}
