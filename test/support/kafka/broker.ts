import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { freePort } from './free-port.ts'
import { KafkaNode, type KafkaNodeOptions } from './node.ts'
import { classPath, jarPath } from './oracle.ts'

export interface BrokerSettings {
  /** Of Kafka; default: that of the oracle. */
  readonly release?: string | undefined
  /** Lines of `server.properties` that follow those of every test. */
  readonly settings?: readonly string[]
  /** A free one by default. */
  readonly port?: number
}

/** A cluster of one node, which is broker and controller. */
export class KafkaBroker extends KafkaNode {
  readonly bootstrap: string

  private constructor(bootstrap: string, options: KafkaNodeOptions) {
    super(options)
    this.bootstrap = bootstrap
  }

  /**
   * Makes and formats a log directory below `folder`. Its only voter is in the metadata log, before 3.9 in the settings.
   */
  static async format(dir: string, options: BrokerSettings = {}): Promise<KafkaBroker> {
    const { release } = options
    const isStatic = release !== undefined && /^3\.[0-8]\./.test(release)
    const voters = isStatic ? 'static' : 'dynamic'
    const made = await KafkaBroker.#configure(dir, join(dir, 'data'), voters, options)
    const uuid = randomBytes(16).toString('base64url').replace(/^-/, 'A')
    const tool = ['-cp', made.classPath, 'kafka.tools.StorageTool', 'format']
    const standalone = isStatic ? [] : ['--standalone']
    await promisify(execFile)('java', [...tool, '-t', uuid, '-c', made.config, ...standalone])
    return made
  }

  /** A Kafka on a log directory that is formatted already, whose only voter is in the settings; settings go to `folder`. */
  static over(
    dir: string,
    logDir: string,
    release?: string,
    options: Omit<BrokerSettings, 'release'> = {},
  ): Promise<KafkaBroker> {
    return KafkaBroker.#configure(dir, logDir, 'static', { ...options, release })
  }

  /**
   * A Kafka of ZooKeeper's time on a new log directory below `folder`.
   * @param zookeeper address of a server that runs
   * @param help class path in front of the release's jars
   */
  static async withZooKeeper(
    dir: string,
    options: BrokerSettings & { readonly zookeeper: string; readonly help: string },
  ): Promise<KafkaBroker> {
    const logDir = join(dir, 'data')
    const made = await KafkaBroker.#configure(dir, logDir, options, options)
    const { bootstrap, config } = made
    const classPath = `${options.help}:${made.classPath}`
    return new KafkaBroker(bootstrap, { root: logDir, config, classPath, release: options.release })
  }

  static async #configure(
    dir: string,
    logDir: string,
    voters: 'static' | 'dynamic' | { readonly zookeeper: string },
    { release, settings = [], port }: BrokerSettings,
  ): Promise<KafkaBroker> {
    const [broker, controller] = [port ?? (await freePort()), await freePort()]
    mkdirSync(dir, { recursive: true })
    const config = join(dir, 'server.properties')
    const bootstrap = `127.0.0.1:${broker}`
    const metadata =
      typeof voters === 'object'
        ? [
            'broker.id=1',
            `zookeeper.connect=${voters.zookeeper}`,
            `listeners=PLAINTEXT://${bootstrap}`,
          ]
        : [
            'process.roles=broker,controller',
            'node.id=1',
            voters === 'static'
              ? `controller.quorum.voters=1@127.0.0.1:${controller}`
              : `controller.quorum.bootstrap.servers=127.0.0.1:${controller}`,
            `listeners=PLAINTEXT://${bootstrap},CONTROLLER://127.0.0.1:${controller}`,
            `advertised.listeners=PLAINTEXT://${bootstrap}`,
            'controller.listener.names=CONTROLLER',
          ]
    writeFileSync(
      config,
      [
        ...metadata,
        `log.dirs=${logDir}`,
        'offsets.topic.replication.factor=1',
        'offsets.topic.num.partitions=1',
        'transaction.state.log.replication.factor=1',
        'transaction.state.log.min.isr=1',
        'transaction.state.log.num.partitions=1',
        'log.cleaner.enable=false',
        ...settings,
        '',
      ].join('\n'),
    )
    const jars = release === undefined ? await classPath() : await jarPath(release)
    return new KafkaBroker(bootstrap, { root: logDir, config, classPath: jars, release })
  }
}
