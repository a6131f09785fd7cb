import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { freePort } from './free-port.ts'
import { endWithUs } from './guard.ts'
import type { KafkaCluster } from './cluster.ts'

const KAFKATS = fileURLToPath(new URL('../../../bin/dev.js', import.meta.url))
/** As the timers of {@link KafkaCluster}. */
const SETTINGS = [
  'broker.heartbeat.interval.ms=500',
  'replica.lag.time.max.ms=6000',
  // There are clusters of two brokers.
  'offsets.topic.replication.factor=2',
]
const START_MS = 120_000

/** A broker of kafkats in a Kafka cluster: a process that can be stopped, killed and started again. */
export class Member {
  readonly id: number
  readonly root: string
  readonly address: string
  readonly #argv: readonly string[]
  readonly #env: Readonly<Record<string, string>>
  #process: ChildProcess | undefined
  /** What it has said on stderr since the first start. */
  said = ''

  private constructor(
    id: number,
    logDir: string,
    address: string,
    argv: readonly string[],
    env: Readonly<Record<string, string>> = {},
  ) {
    this.id = id
    this.root = logDir
    this.address = address
    this.#argv = argv
    this.#env = env
  }

  /** @param argv more of the command's arguments */
  static async start(
    cluster: KafkaCluster,
    id: number,
    logDir: string,
    argv: readonly string[] = [],
  ): Promise<Member> {
    const address = `127.0.0.1:${await freePort()}`
    const controllers = cluster.controllers.map((node) => node.address).join()
    const member = new Member(id, logDir, address, [
      ...['serve', logDir, '--listen', address],
      ...['--bootstrap-controller', controllers, '--node-id', String(id)],
      ...SETTINGS.flatMap((setting) => ['--broker-config', setting]),
      ...argv,
    ])
    await member.start()
    return member
  }

  /** With the `server.properties` of a Kafka broker, but for id, log directories and address. */
  static async startLike(
    cluster: KafkaCluster,
    kafkaId: number,
    {
      id,
      folder: dir,
      roots: logDirs,
    }: { readonly id: number; readonly folder: string; readonly roots: readonly string[] },
  ): Promise<Member> {
    const address = `127.0.0.1:${await freePort()}`
    const kafka = cluster.brokers.find((broker) => broker.id === kafkaId)
    if (kafka === undefined) throw new Error(`no broker ${kafkaId}`)
    const { root: logDir } = kafka.node
    const text = readFileSync(join(dirname(logDir), 'server.properties'), 'latin1')
    const own = text
      .replace(`node.id=${kafkaId}`, `node.id=${id}`)
      .replace(logDir, logDirs.join())
      .replace(kafka.address, address)
    const file = join(dir, 'server.properties')
    writeFileSync(file, own, 'latin1')
    const member = Member.with(file, { id, root: dir, address })
    await member.start()
    return member
  }

  /**
   * One that does not run yet, with a `server.properties` that has the same id, root and address.
   *
   * @param env environment variables beside our own
   */
  static with(
    file: string,
    { id, root: logDir, address }: Pick<Member, 'address' | 'id' | 'root'>,
    env: Readonly<Record<string, string>> = {},
  ): Member {
    return new Member(id, logDir, address, ['serve', '--config-file', file], env)
  }

  /** Resolves when it is in service. */
  async start(): Promise<void> {
    const child = spawn(process.execPath, [KAFKATS, ...this.#argv], {
      stdio: ['ignore', 'pipe', 'pipe'],
      env: { ...process.env, ...this.#env },
    })
    this.#process = child
    endWithUs(child)
    child.stderr.setEncoding('utf8').on('data', (text: string) => (this.said += text))
    await new Promise<void>((started, failed) => {
      child.stdout.once('data', () => started())
      child.once('exit', () => failed(new Error(`broker ${this.id} ended: ${this.said}`)))
      setTimeout(() => failed(new Error(`broker ${this.id}: ${this.said}`)), START_MS).unref()
    })
  }

  pause(): void {
    this.#process?.kill('SIGSTOP')
  }

  resume(): void {
    this.#process?.kill('SIGCONT')
  }

  /** Of the process that was started last. */
  get pid(): number | undefined {
    return this.#process?.pid
  }

  /** Resolves when the process has ended, by itself too. @returns the exit status; null if it was killed */
  async ended(): Promise<number | null> {
    const child = this.#process
    if (child === undefined) return null
    if (child.exitCode === null && child.signalCode === null) await once(child, 'exit')
    return child.exitCode
  }

  async #end(signal: 'SIGTERM' | 'SIGKILL'): Promise<number | null> {
    this.#process?.kill(signal)
    const status = await this.ended()
    this.#process = undefined
    return status
  }

  /** An orderly stop, after which the controllers have moved what it led. @returns the exit status */
  stop(): Promise<number | null> {
    return this.#end('SIGTERM')
  }

  /** A crash. */
  async kill(): Promise<void> {
    await this.#end('SIGKILL')
  }
}
