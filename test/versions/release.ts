import { execFile, spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { setTimeout as wait } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { KafkaBroker } from '../support/kafka/broker.ts'
import { compiledFor } from '../support/kafka/compiled.ts'
import { freePort } from '../support/kafka/free-port.ts'
import { javaOptions } from '../support/kafka/node.ts'

const PROGRAMS = fileURLToPath(new URL('./broker', import.meta.url))
/** So that compaction and retention happen while the workload runs. */
const SETTINGS = [
  'offsets.topic.num.partitions=2',
  'transaction.state.log.num.partitions=2',
  'log.cleaner.enable=true',
  'log.cleaner.backoff.ms=500',
  'log.cleaner.dedupe.buffer.size=2000000',
  'log.retention.check.interval.ms=3000',
  'group.initial.rebalance.delay.ms=0',
  'delete.topic.enable=true',
  // For the transaction that the workload leaves open.
  'transaction.max.timeout.ms=86400000',
]

/** For what `ClusterSettings` writes; the clients may do everything. */
const KRAFT_SETTINGS = [
  'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users=User:ANONYMOUS',
  'share.coordinator.state.topic.num.partitions=2',
  'share.coordinator.state.topic.replication.factor=1',
  'share.coordinator.state.topic.min.isr=1',
]

const LOAD_SECONDS = 60
/** Of a client's log, which nobody reads unless it fails. */
const MAX_OUTPUT_BYTES = 256 * 1024 * 1024

export const isOfZooKeeper = (release: string): boolean => /^[012]\./.test(release)

/** The programs of test/versions/broker, compiled against a release; its class path. */
function compiled(dir: string, release: string): Promise<string> {
  const hasProgram = (name: string): boolean =>
    name === 'ZooKeeperTopics.java'
      ? release.startsWith('0.10.')
      : name !== 'ClusterSettings.java' || !isOfZooKeeper(release)
  const names = readdirSync(PROGRAMS).filter(hasProgram)
  const programs = names.map((name) => join(PROGRAMS, name))
  return compiledFor(release, programs, join(dir, `classes-${release}`))
}

/** A broker of any release from 0.10.2 on, and the workload that its own clients run against it. */
export class Release {
  readonly name: string
  readonly broker: KafkaBroker
  /** What the release's consumer read, see `truth.ts`. */
  readonly truth: string
  readonly #classPath: string
  readonly #zookeeper: { readonly address: string; readonly process: ChildProcess } | undefined

  private constructor(
    name: string,
    dir: string,
    broker: KafkaBroker,
    classPath: string,
    zookeeper: { readonly address: string; readonly process: ChildProcess } | undefined,
  ) {
    this.name = name
    this.broker = broker
    this.truth = join(dir, 'truth')
    this.#classPath = classPath
    this.#zookeeper = zookeeper
  }

  /** A new log directory below `folder`, with its broker not started yet. */
  static async prepare(dir: string, release: string): Promise<Release> {
    const classPath = await compiled(dir, release)
    const options = { release, settings: SETTINGS }
    if (!isOfZooKeeper(release)) {
      const settings = [...SETTINGS, ...KRAFT_SETTINGS]
      const broker = await KafkaBroker.format(dir, { release, settings })
      return new Release(release, dir, broker, classPath, undefined)
    }
    const zookeeper = await startZooKeeper(dir, classPath)
    const help = join(dir, `classes-${release}`)
    const broker = await KafkaBroker.withZooKeeper(dir, {
      ...options,
      zookeeper: zookeeper.address,
      help,
    })
    return new Release(release, dir, broker, classPath, zookeeper)
  }

  /** The workload and the files of {@link truth}. */
  async write(): Promise<void> {
    await this.#run('write', this.truth)
  }

  /** What its consumer reads now, as files in the directory `truth`. */
  async read(truth: string): Promise<void> {
    await this.#run('read', truth)
  }

  /** What a cluster with KRaft keeps beside topics and offsets, a line each. */
  async settings(): Promise<readonly string[]> {
    const lines = (await this.#run('settings')).trimEnd().split('\n')
    return lines.slice(0, -1) // the last one says that it is done
  }

  /** What its kafka-dump-log.sh prints on standard output. */
  async dump(files: readonly string[]): Promise<string> {
    const tools = /^4\.[3-9]/.test(this.name) ? 'org.apache.kafka.tools' : 'kafka.tools'
    const options = ['--deep-iteration', '--print-data-log', '--files', files.join(',')]
    const args = ['-cp', this.#classPath, `${tools}.DumpLogSegments`, ...options]
    const { stdout } = await promisify(execFile)('java', args, { maxBuffer: MAX_OUTPUT_BYTES })
    return stdout
  }

  /** Kills the broker while clients append to it and commit transactions. */
  async killUnderLoad(): Promise<void> {
    const args = this.#args('load', String(LOAD_SECONDS))
    const clients = spawn('java', args, { stdio: ['ignore', 'pipe', 'ignore'] })
    await once(clients.stdout, 'data')
    await wait(1000)
    await this.broker.kill()
    clients.kill('SIGKILL')
    await once(clients, 'exit')
  }

  /** @returns what it prints on standard output */
  async #run(...command: readonly string[]): Promise<string> {
    const options = { maxBuffer: MAX_OUTPUT_BYTES }
    return (await promisify(execFile)('java', this.#args(...command), options)).stdout
  }

  #args(...command: readonly string[]): string[] {
    const zookeeper = `-Dzookeeper=${this.#zookeeper?.address ?? ''}`
    const path = ['-cp', this.#classPath, 'Workload']
    return [
      ...javaOptions(this.name),
      zookeeper,
      ...path,
      this.broker.bootstrap,
      this.name,
      ...command,
    ]
  }

  /** Ends everything that runs. */
  async end(): Promise<void> {
    await this.broker.kill()
    const zookeeper = this.#zookeeper?.process
    if (zookeeper === undefined || zookeeper.exitCode !== null) return
    zookeeper.kill('SIGKILL')
    await once(zookeeper, 'exit')
  }
}

/** Runs the clients of a release against any broker; what they read goes into the directory `truth`. */
export async function runClients(
  release: string,
  command: 'read' | 'append',
  options: { readonly folder: string; readonly bootstrap: string; readonly truth: string },
): Promise<void> {
  const { folder: dir, bootstrap, truth } = options
  const program = ['-cp', await compiled(dir, release), 'Workload']
  const args = [...javaOptions(release), ...program, bootstrap, release, command, truth]
  await promisify(execFile)('java', args, { maxBuffer: MAX_OUTPUT_BYTES })
}

async function startZooKeeper(
  dir: string,
  classPath: string,
): Promise<{ readonly address: string; readonly process: ChildProcess }> {
  const port = await freePort()
  const config = join(dir, 'zookeeper.properties')
  const lines = [`dataDir=${join(dir, 'zookeeper')}`, `clientPort=${port}`]
  writeFileSync(config, [...lines, 'clientPortAddress=127.0.0.1', 'maxClientCnxns=0'].join('\n'))
  const main = 'org.apache.zookeeper.server.quorum.QuorumPeerMain'
  const options = [
    ...javaOptions(undefined),
    '-Dzookeeper.admin.enableServer=false',
    '-cp',
    classPath,
  ]
  const process = spawn('java', [...options, main, config], { stdio: 'ignore' })
  while (!(await accepts(port))) {
    if (process.exitCode !== null) throw new Error('ZooKeeper ended while starting')
    await wait(100)
  }
  return { address: `127.0.0.1:${port}`, process }
}

async function accepts(port: number): Promise<boolean> {
  const socket = connect(port, '127.0.0.1')
  try {
    await once(socket, 'connect')
    return true
  } catch {
    return false
  } finally {
    socket.destroy()
  }
}
