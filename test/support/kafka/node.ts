import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { endWithUs } from './guard.ts'

const START_MS = 180_000
const JAVA = ['-Xmx512m', '-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1']
const LOG4J = fileURLToPath(new URL('./log4j.properties', import.meta.url))

/** Options of a JVM; brokers before 2.0 log through log4j 1 alone. */
export function javaOptions(release: string | undefined): readonly string[] {
  const isOld = release !== undefined && /^[01]\./.test(release)
  return isOld ? [...JAVA, `-Dlog4j.configuration=file:${LOG4J}`] : JAVA
}

/** What its log says at the end of a start: with KRaft, and with ZooKeeper. */
const STARTED =
  /Kafka Server started|KafkaServer.*\bstarted\b|\bstarted \(kafka\.server\.KafkaServer\)/

export interface KafkaNodeOptions {
  /** The log directory: partition directories, checkpoints, `meta.properties`. */
  readonly root: string
  /** The file of its settings. */
  readonly config: string
  readonly classPath: string
  readonly release?: string | undefined
  /** Options of its JVM; by default those with which it starts fast. */
  readonly java?: readonly string[] | undefined
}

/** A real Kafka process on its own log directory: started, stopped and killed as a test needs it. */
export class KafkaNode {
  readonly root: string
  protected readonly config: string
  protected readonly classPath: string
  readonly #java: readonly string[]
  #process: ChildProcess | undefined
  #output = ''

  constructor({ root: logDir, config, classPath, release, java }: KafkaNodeOptions) {
    this.root = logDir
    this.config = config
    this.classPath = classPath
    this.#java = java ?? javaOptions(release)
  }

  /** Starts the process and waits until it reports that it is ready. Returns nothing; {@link output} has what it logged. */
  async start(): Promise<void> {
    this.#output = ''
    const args = [...this.#java, '-cp', this.classPath]
    const process = spawn('java', [...args, 'kafka.Kafka', this.config])
    this.#process = process
    endWithUs(process)
    const started = new Promise<void>((resolve, reject) => {
      let hasStarted = false
      const look = (text: string): void => {
        this.#output += text
        if (hasStarted || !STARTED.test(this.#output)) return
        hasStarted = true
        resolve()
      }
      process.stdout.setEncoding('utf8').on('data', look)
      process.stderr.setEncoding('utf8').on('data', look)
      process.on('exit', () => {
        reject(new Error(`the broker ended while starting:\n${this.#output.slice(-4000)}`))
      })
      setTimeout(() => {
        reject(new Error(`the broker did not start:\n${this.#output.slice(-4000)}`))
      }, START_MS).unref()
    })
    await started
  }

  /** All it has logged since it was started. */
  get output(): string {
    return this.#output
  }

  /** Of the process that was started last. */
  get pid(): number | undefined {
    return this.#process?.pid
  }

  /** Resolves when the process has ended, by itself too. */
  async ended(): Promise<void> {
    const process = this.#process
    if (process === undefined || (process.exitCode ?? process.signalCode) !== null) return
    await once(process, 'exit')
  }

  /** Lines of the log at WARN or ERROR that are about the given topics. */
  complaints(topics: readonly string[]): string[] {
    return this.#output
      .split('\n')
      .filter((line) => /\b(WARN|ERROR)\b/.test(line))
      .filter((line) => topics.some((topic) => line.includes(topic)))
      // It was stopped before it had loaded them.
      .filter((line) => !line.includes('Stopped loading records'))
  }

  async #end(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    this.#process?.kill(signal)
    await this.ended()
    this.#process = undefined
  }

  /** Stops the process in its tracks; its connections stay open. */
  pause(): void {
    this.#process?.kill('SIGSTOP')
  }

  resume(): void {
    this.#process?.kill('SIGCONT')
  }

  /** An orderly stop. */
  stop(): Promise<void> {
    return this.#end('SIGTERM')
  }

  /** A crash. */
  kill(): Promise<void> {
    return this.#end('SIGKILL')
  }
}
