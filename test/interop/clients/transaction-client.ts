import { Kafka, logLevel, type Transaction } from 'kafkajs'
import { spawn, type ChildProcessWithoutNullStreams } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { classPath } from '../../support/kafka/oracle.ts'
import { PlatformaticTransactions } from './platformatic/transactions.ts'
import { pythonPath } from './python-path.ts'

const PYTHON = fileURLToPath(new URL('transaction_clients.py', import.meta.url))
const STDERR_CHARS = 4000

/** A producer of transactions. Each call resolves when the client reports that it is done, and rejects with its error. */
export interface TransactionSession {
  begin(): Promise<void>
  send(topic: string, partition: number, values: readonly string[]): Promise<void>
  /** The group has read `offset` records of the partition. */
  sendOffset(group: string, topic: string, partition: number, offset: number): Promise<void>
  commit(): Promise<void>
  abort(): Promise<void>
  /** Ends the producer; an open transaction stays open. */
  close(): Promise<void>
}

export interface TransactionClient {
  readonly sendsOffsets: boolean
  open(bootstrap: string, transactionalId: string, timeoutMs?: number): Promise<TransactionSession>
  close(): Promise<void>
}

interface Answer {
  readonly ok: boolean
  readonly error?: string
  readonly message?: string
  readonly left?: number
  readonly states?: Readonly<Record<string, string>>
}

/** A client in a program of another language, which takes one JSON command a line and answers with one JSON line each. */
export class TransactionProgram implements TransactionClient {
  readonly sendsOffsets = true
  readonly #process: ChildProcessWithoutNullStreams
  readonly #waiting: ((answer: Answer) => void)[] = []
  #sessions = 0
  #stderr = ''

  private constructor(process: ChildProcessWithoutNullStreams) {
    this.#process = process
    process.stderr.setEncoding('utf8').on('data', (text: string) => {
      this.#stderr = (this.#stderr + text).slice(-STDERR_CHARS)
    })
    process.stdin.on('error', () => undefined)
    createInterface({ input: process.stdout }).on('line', (line) => {
      this.#waiting.shift()?.(JSON.parse(line) as Answer)
    })
    process.on('close', () => {
      for (const answer of this.#waiting.splice(0)) {
        answer({ ok: false, error: 'it has ended', message: this.#stderr })
      }
    })
  }

  /** @param release of kafka-clients; default: that of the oracle */
  static async java(): Promise<TransactionProgram> {
    const args = ['-Xmx256m', '-XX:TieredStopAtLevel=1', '-cp', await classPath()]
    return TransactionProgram.#start('java', [...args, 'TransactionClients'])
  }

  static async python(): Promise<TransactionProgram> {
    return TransactionProgram.#start(await pythonPath(), [PYTHON])
  }

  static async #start(command: string, args: readonly string[]): Promise<TransactionProgram> {
    const process = spawn(command, args)
    await once(process, 'spawn')
    return new TransactionProgram(process)
  }

  async open(bootstrap: string, id: string, timeoutMs = 60_000): Promise<TransactionSession> {
    const session = `session-${++this.#sessions}`
    const ask = async (
      cmd: string,
      fields: Readonly<Record<string, unknown>> = {},
    ): Promise<void> => {
      await this.ask({ cmd, session, bootstrap, ...fields })
    }
    await ask('open', { id, timeoutMs })
    return {
      begin: () => ask('begin'),
      send: (topic, partition, values) => ask('send', { topic, partition, values }),
      sendOffset: (group, topic, partition, offset) =>
        ask('offsets', { group, topic, partition, offset }),
      commit: () => ask('commit'),
      abort: () => ask('abort'),
      close: () => ask('close'),
    }
  }

  async ask(command: Readonly<Record<string, unknown>>): Promise<Answer> {
    const answer = await new Promise<Answer>((resolve) => {
      this.#waiting.push(resolve)
      this.#process.stdin.write(`${JSON.stringify(command)}\n`)
    })
    if (answer.ok) return answer
    throw new Error(`${String(command['cmd'])}: ${answer.error ?? ''}: ${answer.message ?? ''}`)
  }

  /** The program dies with everything it has open. */
  async close(): Promise<void> {
    if (this.#process.exitCode !== null || this.#process.signalCode !== null) return
    const ended = once(this.#process, 'close')
    this.#process.kill('SIGKILL')
    await ended
  }
}

/** kafkajs: the oldest versions of all requests. */
export class KafkaJsTransactions implements TransactionClient {
  readonly sendsOffsets = true

  async open(
    bootstrap: string,
    transactionalId: string,
    timeoutMs = 60_000,
  ): Promise<TransactionSession> {
    const kafka = new Kafka({
      clientId: 'transactions',
      brokers: [bootstrap],
      logLevel: logLevel.NOTHING,
    })
    const producer = kafka.producer({
      transactionalId,
      transactionTimeout: timeoutMs,
      idempotent: true,
      maxInFlightRequests: 1,
    })
    await producer.connect()
    let transaction: Transaction | undefined
    return {
      begin: async () => {
        transaction = await producer.transaction()
      },
      send: async (topic, partition, values) => {
        const messages = values.map((value) => ({ value, partition }))
        await transaction?.send({ topic, messages })
      },
      sendOffset: async (consumerGroupId, topic, partition, offset) => {
        const topics = [{ topic, partitions: [{ partition, offset: String(offset) }] }]
        await transaction?.sendOffsets({ consumerGroupId, topics })
      },
      commit: async () => transaction?.commit(),
      abort: async () => transaction?.abort(),
      close: () => producer.disconnect(),
    }
  }

  close(): Promise<void> {
    return Promise.resolve()
  }
}

/** How each client is started. A client that cannot be fetched rejects, and so fails its own tests alone. */
export const TRANSACTION_CLIENTS: Readonly<Record<string, () => Promise<TransactionClient>>> = {
  java: () => TransactionProgram.java(),
  'confluent-kafka': () => TransactionProgram.python(),
  platformatic: () => Promise.resolve(new PlatformaticTransactions()),
  kafkajs: () => Promise.resolve(new KafkaJsTransactions()),
}
