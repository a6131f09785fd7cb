import { execFile } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { randomUuid } from '../../../src/base/bytes/uuid.ts'
import { Cluster } from '../../../src/kafka/client/cluster.ts'
import { ALTER_PARTITION_REASSIGNMENTS_REQUEST } from '../../../src/kafka/protocol/messages/alter-partition-reassignments-request.ts'
import { ALTER_PARTITION_REASSIGNMENTS_RESPONSE } from '../../../src/kafka/protocol/messages/alter-partition-reassignments-response.ts'
import { CREATE_TOPICS_REQUEST } from '../../../src/kafka/protocol/messages/create-topics-request.ts'
import { CREATE_TOPICS_RESPONSE } from '../../../src/kafka/protocol/messages/create-topics-response.ts'
import { freePort } from './free-port.ts'
import { KafkaNode } from './node.ts'
import { classPath } from './oracle.ts'

export interface ClusterSize {
  readonly controllers?: number
  readonly brokers?: number
  /** Lines of every node's `server.properties` that follow those of every test. */
  readonly settings?: readonly string[]
  /** The name of the brokers' listener; PLAINTEXT by default. */
  readonly listener?: string
  /** Users of SCRAM that exist from the beginning, each with its name as the password. */
  readonly users?: readonly string[]
  /** Puts something in front of a node's address, and returns the address that others are given instead. */
  readonly inFrontOf?: (id: number, address: string) => Promise<string>
  /** Brokers that are formatted but not started. */
  readonly idle?: readonly number[]
  /** The address of a controller that runs already. Nothing is formatted then, so only kafkats can be the brokers. */
  readonly controllerAt?: string | undefined
  /** The release of Kafka, as for {@link classPath}. */
  readonly release?: string
  /** The metadata.version with which the nodes are formatted; by default the newest. */
  readonly releaseVersion?: string
  /** Options of each JVM; by default those with which it starts fast. */
  readonly java?: readonly string[]
}

const CREATE_TOPICS = {
  request: CREATE_TOPICS_REQUEST,
  response: CREATE_TOPICS_RESPONSE,
  lastVersion: 7,
}

const REASSIGN = {
  request: ALTER_PARTITION_REASSIGNMENTS_REQUEST,
  response: ALTER_PARTITION_REASSIGNMENTS_RESPONSE,
  lastVersion: 0,
}

/** Node ids begin here, for controllers and for brokers. */
const FIRST_CONTROLLER = 100
const FIRST_BROKER = 1

/** What a failure takes: short, but longer than a busy machine pauses a process. */
const TIMERS = [
  'broker.session.timeout.ms=6000',
  'broker.heartbeat.interval.ms=500',
  'replica.lag.time.max.ms=6000',
  'replica.fetch.backoff.ms=100',
  // A broker ends if no controller has registered it by then: all of them start at once, on two cores.
  'initial.broker.registration.timeout.ms=300000',
]

interface Place {
  readonly id: number
  /** What others are given. */
  readonly address: string
  /** Where it listens. */
  readonly listener: string
}

/** A process of a cluster and its place. */
export interface ClusterNode extends Place {
  /** Its `server.properties`. */
  readonly config: string
  readonly node: KafkaNode
}

/** A real Kafka cluster on this machine: controllers and brokers, each a process of its own with its own log directory. */
export class KafkaCluster {
  readonly clusterId: string
  readonly controllers: readonly ClusterNode[]
  readonly brokers: readonly ClusterNode[]

  private constructor(
    clusterId: string,
    controllers: readonly ClusterNode[],
    brokers: readonly ClusterNode[],
  ) {
    this.clusterId = clusterId
    this.controllers = controllers
    this.brokers = brokers
  }

  /** Formats and starts a cluster below `folder`. End it with {@link kill}. */
  static async start(dir: string, size: ClusterSize = {}): Promise<KafkaCluster> {
    const { controllers: controllerCount = 1, brokers: brokerCount = 2, settings = [] } = size
    const { listener: brokerListener = 'PLAINTEXT', users = [] } = size
    const credentials = users.flatMap((name) => {
      return ['--add-scram', `SCRAM-SHA-512=[name=${name},password=${name}]`]
    })
    const { inFrontOf = (_, address) => Promise.resolve(address), idle = [] } = size
    const jars = await classPath(size.release)
    const clusterId = randomUuid()
    const places = async (first: number, count: number): Promise<Place[]> =>
      Promise.all(
        Array.from({ length: count }, async (_, i) => {
          const listener = `127.0.0.1:${await freePort()}`
          return { id: first + i, listener, address: await inFrontOf(first + i, listener) }
        }),
      )
    const voters = await places(FIRST_CONTROLLER, controllerCount)
    const others = await places(FIRST_BROKER, brokerCount)
    const bootstrap = size.controllerAt ?? voters.map(({ address }) => address).join()
    const initial = voters.map(({ id, address }) => `${id}@${address}:${randomUuid()}`).join()
    const format = async (
      place: Place,
      listenerName: string,
      role: readonly string[],
      argv: readonly string[],
    ): Promise<ClusterNode> => {
      const { id, address, listener } = place
      const home = join(dir, String(id))
      const [logDir, config] = [join(home, 'data'), join(home, 'server.properties')]
      mkdirSync(home, { recursive: true })
      const lines = [
        `node.id=${id}`,
        `listeners=${listenerName}://${listener}`,
        ...(address === listener ? [] : [`advertised.listeners=${listenerName}://${address}`]),
        `log.dirs=${logDir}`,
        `controller.quorum.bootstrap.servers=${bootstrap}`,
        'controller.listener.names=CONTROLLER',
        'listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT',
      ]
      writeFileSync(config, [...lines, ...role, ...TIMERS, ...settings, ''].join('\n'))
      const tool = ['-cp', jars, 'kafka.tools.StorageTool', 'format', '-t', clusterId, '-c', config]
      if (size.releaseVersion !== undefined) tool.push('--release-version', size.releaseVersion)
      if (size.controllerAt === undefined) await promisify(execFile)('java', [...tool, ...argv])
      return {
        ...place,
        config,
        node: new KafkaNode({ root: logDir, config, classPath: jars, java: size.java }),
      }
    }
    const controllers = await Promise.all(
      voters.map((place) =>
        format(
          place,
          'CONTROLLER',
          ['process.roles=controller'],
          ['--initial-controllers', initial, ...credentials],
        ),
      ),
    )
    const brokers = await Promise.all(
      others.map((place) =>
        format(
          place,
          brokerListener,
          [
            'process.roles=broker',
            `broker.rack=rack-${place.id}`,
            `offsets.topic.replication.factor=${brokerCount}`,
            'offsets.topic.num.partitions=1',
            `transaction.state.log.replication.factor=${brokerCount}`,
            'transaction.state.log.min.isr=1',
            'transaction.state.log.num.partitions=1',
          ],
          ['--no-initial-controllers'],
        ),
      ),
    )
    const cluster = new KafkaCluster(clusterId, controllers, brokers)
    try {
      const first = [...controllers, ...brokers].filter(({ id }) => !idle.includes(id))
      await Promise.all(first.map(({ node }) => node.start()))
    } catch (error) {
      await cluster.kill()
      throw error
    }
    return cluster
  }

  /** Of all brokers. */
  get bootstrap(): string {
    return this.brokers.map(({ address }) => address).join()
  }

  broker(id: number): KafkaNode {
    const found = this.brokers.find((broker) => broker.id === id)
    if (found === undefined) throw new Error(`no broker ${id}`)
    return found.node
  }

  /** @param replicas of each partition, the preferred leader first */
  async createTopic(
    name: string,
    replicas: readonly (readonly number[])[],
    configs: Readonly<Record<string, string>> = {},
  ): Promise<void> {
    const client = await Cluster.connect({ bootstrap: this.bootstrap })
    try {
      const { topics } = await client.sendToAny(CREATE_TOPICS, {
        topics: [
          {
            name,
            numPartitions: -1,
            replicationFactor: -1,
            assignments: replicas.map((brokerIds, partitionIndex) => ({
              partitionIndex,
              brokerIds,
            })),
            configs: Object.entries(configs).map(([key, value]) => ({ name: key, value })),
          },
        ],
        timeoutMs: 30_000,
        validateOnly: false,
      })
      const [{ errorCode, errorMessage } = { errorCode: -1, errorMessage: 'no answer' }] = topics
      if (errorCode !== 0) throw new Error(`${name} was not created: ${String(errorMessage)}`)
    } finally {
      await client.close()
    }
  }

  /** Has the only partition of a topic move to other brokers, the preferred leader first. That takes some time. */
  async reassign(name: string, replicas: readonly number[]): Promise<void> {
    const client = await Cluster.connect({ bootstrap: this.bootstrap })
    try {
      const { errorCode, responses } = await client.sendToAny(REASSIGN, {
        topics: [{ name, partitions: [{ partitionIndex: 0, replicas }] }],
        timeoutMs: 30_000,
        allowReplicationFactorChange: true,
      })
      const error = errorCode || responses[0]?.partitions[0]?.errorCode
      if (error !== 0) throw new Error(`${name} does not move: error ${error}`)
    } finally {
      await client.close()
    }
  }

  /** Ends all processes at once. */
  async kill(): Promise<void> {
    await Promise.all([...this.controllers, ...this.brokers].map(({ node }) => node.kill()))
  }
}
