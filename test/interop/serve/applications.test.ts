import { Kafka, logLevel } from 'kafkajs'
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeAll, expect, it } from 'vitest'
import { startBroker, type Broker } from '../../../src/server/index.ts'
import { committedIn, type CommittedRecord } from '../../support/committed.ts'
import { freePort } from '../../support/kafka/free-port.ts'
import { applicationsPath } from '../../support/kafka/oracle.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { verified } from '../../support/verified.ts'

/** Kafka Streams, Kafka Connect and Flink with exactly-once, killed in the middle of their work. */

const JAVA = ['-Xmx512m', '-XX:TieredStopAtLevel=1', '-Dorg.slf4j.simpleLogger.defaultLogLevel=off']
const SOON = { timeout: 60_000, interval: 200 }

let applications: string
let flink: string
beforeAll(async () => {
  applications = await applicationsPath('applications')
  flink = await applicationsPath('flink')
})

const opened: (() => Promise<unknown>)[] = []
afterEach(async () => {
  for (const close of opened.splice(0).reverse()) await close()
})

async function serve(dir: string, topics: Record<string, { partitions: number }>): Promise<Broker> {
  const brokerConfig = {
    'offsets.topic.num.partitions': '2',
    'transaction.state.log.num.partitions': '2',
  }
  const broker = await startBroker({ dir, port: 0, topics, brokerConfig })
  opened.push(() => broker.close())
  return broker
}

class Program {
  readonly #process: ChildProcess

  constructor(classPath: string, main: string, ...args: string[]) {
    this.#process = spawn('java', [...JAVA, '-cp', classPath, main, ...args], {
      stdio: ['ignore', 'ignore', 'inherit'],
    })
    opened.push(() => this.kill())
  }

  async kill(): Promise<void> {
    if (this.#process.exitCode !== null || this.#process.signalCode !== null) return
    const ended = once(this.#process, 'exit')
    this.#process.kill('SIGKILL')
    await ended
  }
}

/** A function that writes values to a topic. */
async function sender(
  bootstrap: string,
  topic: string,
): Promise<(values: readonly string[]) => Promise<unknown>> {
  const producer = new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING }).producer()
  await producer.connect()
  opened.push(() => producer.disconnect())
  return (values) => producer.send({ topic, messages: values.map((value) => ({ value })) })
}

const WORDS = ['pear', 'plum', 'fig', 'quince', 'lemon', 'cherry', 'apple']

it('Kafka Streams counts each record once', async () => {
  const dir = temporaryDir()
  const broker = await serve(dir, { lines: { partitions: 2 }, counts: { partitions: 2 } })
  const bootstrap = `127.0.0.1:${broker.address.port}`
  const send = await sender(bootstrap, 'lines')
  const words = Array.from({ length: 700 }, (_, i) => WORDS[i % WORDS.length] ?? '')
  const counts = (): CommittedRecord[] =>
    [0, 1].flatMap((partition) => committedIn(join(dir, `counts-${partition}`)))

  const state = temporaryDir()
  const first = new Program(applications, 'Counts', bootstrap, state, 'classic')
  await send(words)
  await expect.poll(() => counts().length, SOON).toBe(700)
  await send(words)
  // Somewhere in the middle.
  await expect.poll(() => counts().length, { ...SOON, interval: 5 }).toBeGreaterThan(700)
  await first.kill()
  new Program(applications, 'Counts', bootstrap, state, 'classic')
  await send(words)
  await expect.poll(() => counts().length, SOON).toBe(2100)
  for (const word of WORDS) {
    const own = counts().filter(({ key }) => key === word)
    expect(own.map(({ value }) => value)).toEqual(
      Array.from({ length: 300 }, (_, i) => String(i + 1)),
    )
  }
  await broker.close()
  expect(verified([dir]).findings.filter(({ severity }) => severity !== 'info')).toEqual([])
})

it('Kafka Connect copies each line of a file once', async () => {
  const dir = temporaryDir()
  const broker = await serve(dir, { copied: { partitions: 1 } })
  const directory = temporaryDir()
  const [input, output] = [join(directory, 'input'), join(directory, 'output')]
  const rest = await freePort()
  const settings: Record<string, string | number> = {
    'bootstrap.servers': `127.0.0.1:${broker.address.port}`,
    'group.id': 'workers',
    'exactly.once.source.support': 'enabled',
    'key.converter': 'org.apache.kafka.connect.storage.StringConverter',
    'value.converter': 'org.apache.kafka.connect.storage.StringConverter',
    'offset.flush.interval.ms': 200,
    'session.timeout.ms': 6000,
    'heartbeat.interval.ms': 1000,
    'scheduled.rebalance.max.delay.ms': 0,
    listeners: `http://127.0.0.1:${rest}`,
  }
  for (const name of ['config', 'offset', 'status']) {
    settings[`${name}.storage.topic`] = `connect-${name}`
    settings[`${name}.storage.replication.factor`] = 1
    if (name !== 'config') settings[`${name}.storage.partitions`] = 1
  }
  const properties = join(directory, 'worker.properties')
  const text = Object.entries(settings).map(([name, value]) => `${name}=${value}\n`)
  writeFileSync(properties, text.join(''))
  const lines = Array.from({ length: 300 }, (_, i) => `line ${i}`)
  const write = (from: number, to: number): void =>
    appendFileSync(
      input,
      lines
        .slice(from, to)
        .map((line) => `${line}\n`)
        .join(''),
    )

  const first = new Program(
    applications,
    'org.apache.kafka.connect.cli.ConnectDistributed',
    properties,
  )
  write(0, 100)
  const file = 'org.apache.kafka.connect.file.FileStream'
  const connectors = {
    source: { 'connector.class': `${file}SourceConnector`, file: input, topic: 'copied' },
    sink: { 'connector.class': `${file}SinkConnector`, file: output, topics: 'copied' },
  }
  for (const [name, config] of Object.entries(connectors)) {
    const put = async (): Promise<number | string> => {
      const url = `http://127.0.0.1:${rest}/connectors/${name}/config`
      const headers = { 'content-type': 'application/json' }
      const body = JSON.stringify({ ...config, 'tasks.max': '1' })
      return fetch(url, { method: 'PUT', headers, body }).then(
        ({ status }) => status,
        (error: unknown) => String(error),
      )
    }
    await expect.poll(put, SOON).toBeOneOf([200, 201])
  }
  const copied = (): string[] => committedIn(join(dir, 'copied-0')).map(({ value }) => value)
  await expect.poll(() => copied().length, SOON).toBe(100)
  write(100, 200)
  await first.kill()
  new Program(applications, 'org.apache.kafka.connect.cli.ConnectDistributed', properties)
  write(200, 300)
  await expect.poll(() => copied().length, SOON).toBe(300)
  expect(copied()).toEqual(lines)
  // A sink to a file writes again what it had not committed.
  const written = (): string[] => [...new Set(readFileSync(output, 'utf8').trim().split('\n'))]
  await expect.poll(written, SOON).toEqual(lines)
})

it.each(['INCREMENTING', 'POOLING'])('Flink copies each record once: %s', async (naming) => {
  const dir = temporaryDir()
  const broker = await serve(dir, { orders: { partitions: 2 }, copied: { partitions: 2 } })
  const bootstrap = `127.0.0.1:${broker.address.port}`
  const orders = Array.from({ length: 900 }, (_, i) => `order ${String(i).padStart(3, '0')}`)
  const send = await sender(bootstrap, 'orders')
  const copied = (): string[] =>
    [0, 1]
      .flatMap((partition) => committedIn(join(dir, `copied-${partition}`)))
      .map(({ value }) => value)

  const checkpoints = temporaryDir()
  const first = new Program(flink, 'FlinkCopier', bootstrap, checkpoints, naming)
  await send(orders.slice(0, 300))
  await expect.poll(() => copied().length, SOON).toBe(300)
  await send(orders.slice(300, 600))
  await first.kill()
  new Program(flink, 'FlinkCopier', bootstrap, checkpoints, naming)
  await send(orders.slice(600))
  await expect.poll(() => copied().length, SOON).toBeGreaterThanOrEqual(900)
  expect(copied().sort()).toEqual(orders)
})
