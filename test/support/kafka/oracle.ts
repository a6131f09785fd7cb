import { execFile, spawn, type ChildProcessWithoutNullStreams } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { parseJsonExact, stringify } from '../../../src/render/json.ts'

const SETUP = fileURLToPath(new URL('../../interop/oracle/setup.sh', import.meta.url))
const STDERR_CHARS = 4000
const EXIT_GRACE_MS = 10_000

/** One command of test/interop/oracle/README.md. Bigints and numbers are sent with all their digits. */
export interface OracleCommand {
  readonly cmd: string
  readonly [field: string]: unknown
}

/**
 * One answer. `ok` false is Kafka's refusal: `error` is the exception's class, `code` its constant in Kafka's `Errors`.
 * Integers beyond ±(2^53-1) are bigints, all others numbers; {@link int64} makes one type of both.
 */
export interface OracleAnswer {
  readonly ok: boolean
  readonly error?: string
  readonly code?: string
  readonly message?: string
  readonly [field: string]: unknown
}

/** An integer of an answer as a bigint. */
export function int64(value: unknown): bigint {
  if (typeof value === 'bigint') return value
  if (typeof value === 'number' && Number.isSafeInteger(value)) return BigInt(value)
  throw new TypeError(`not an integer: ${String(value)}`)
}

/** The release that is the judge. A directory that its broker is to open is made for {@link JUDGE_VERSION}. */
export const JUDGE = process.env['KAFKA_VERSION'] ?? '4.1.0'
/** Such as `4.1`. */
export const JUDGE_VERSION = JUDGE.replace(/\.\d+$/, '')

/**
 * The class path of the oracle; fetches Kafka and compiles it unless that has been done.
 * @param release of Kafka; default: `KAFKA_VERSION`, else that of setup.sh
 */
export async function classPath(release?: string): Promise<string> {
  const env = { ...process.env, ...(release !== undefined && { KAFKA_VERSION: release }) }
  const { stdout } = await promisify(execFile)('bash', [SETUP], { env })
  return stdout.trim()
}

/** The class path of a release's jars alone, without the oracle's programs. */
export async function jarPath(release: string): Promise<string> {
  const env = { ...process.env, KAFKA_VERSION: release, KAFKATS_ORACLE: 'jars' }
  const { stdout } = await promisify(execFile)('bash', [SETUP], { env })
  return stdout.trim()
}

/**
 * The class path of programs that are built on Kafka, in the directory of that name in test/interop/oracle.
 * `applications`: Kafka Streams and Kafka Connect.
 */
export async function applicationsPath(dir: 'applications' | 'flink'): Promise<string> {
  const env = { ...process.env, KAFKATS_ORACLE: dir }
  const { stdout } = await promisify(execFile)('bash', [SETUP], { env })
  return stdout.trim()
}

/**
 * Apache Kafka's storage engine in a separate process, with one open log at a time. One process serves a test file:
 * start it in `beforeAll`, end it in `afterAll`. Commands are answered in the order they were given.
 */
export class KafkaOracle {
  readonly #process: ChildProcessWithoutNullStreams
  readonly #waiting: ((answer: OracleAnswer) => void)[] = []
  readonly #exit: Promise<unknown>
  #stderr = ''

  private constructor(process: ChildProcessWithoutNullStreams) {
    this.#process = process
    this.#exit = once(process, 'close')
    process.stderr.setEncoding('utf8').on('data', (text: string) => {
      this.#stderr = (this.#stderr + text).slice(-STDERR_CHARS)
    })
    process.stdin.on('error', () => {}) // the exit reports the same
    createInterface({ input: process.stdout, crlfDelay: Infinity }).on('line', (line) => {
      this.#waiting.shift()?.(parseJsonExact(line) as OracleAnswer)
    })
    process.on('close', () => {
      for (const answer of this.#waiting.splice(0)) answer(this.#gone())
    })
  }

  /**
   * @param program another one of test/interop/oracle that speaks the same way, such as `KafkaClients`
   * @param release of Kafka, as for {@link classPath}
   */
  static async start(program = 'KafkaOracle', release?: string): Promise<KafkaOracle> {
    const args = ['-Xmx512m', '-XX:TieredStopAtLevel=1', '-cp', await classPath(release), program]
    const process = spawn('java', args)
    await once(process, 'spawn') // rejects if there is no java
    return new KafkaOracle(process)
  }

  /** Sends a command and returns Kafka's answer, also if it refuses. If the process is gone, `ok` is false too. */
  call(command: OracleCommand): Promise<OracleAnswer> {
    if (this.#process.exitCode !== null || this.#process.signalCode !== null) {
      return Promise.resolve(this.#gone())
    }
    return new Promise((resolve) => {
      this.#waiting.push(resolve)
      this.#process.stdin.write(`${stringify(command)}\n`)
    })
  }

  /** Like `call`, for a command that must succeed: throws if Kafka refuses. */
  async ask(command: OracleCommand): Promise<OracleAnswer> {
    const answer = await this.call(command)
    if (answer.ok) return answer
    throw new Error(
      `Kafka refused ${command.cmd}: ${answer.error ?? ''} ${answer.code ?? ''} ${answer.message ?? ''}`,
    )
  }

  /** Ends the process. An open log is not closed by it: `call({ cmd: 'close' })` does that. */
  async close(): Promise<void> {
    this.#process.stdin.end()
    const late = setTimeout(() => this.#process.kill('SIGKILL'), EXIT_GRACE_MS)
    await this.#exit
    clearTimeout(late)
  }

  /** Kills the process at once: the open directory stays as a crashed broker leaves it. */
  async kill(): Promise<void> {
    this.#process.kill('SIGKILL')
    await this.#exit
  }

  #gone(): OracleAnswer {
    const status = this.#process.signalCode ?? this.#process.exitCode ?? ''
    return {
      ok: false,
      error: 'OracleGone',
      code: 'NONE',
      message: `the oracle has ended (${status}): ${this.#stderr}`,
    }
  }
}
