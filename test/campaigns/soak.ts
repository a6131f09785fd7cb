/**
 * A day of a broker in half an hour: clients of all kinds come, go and die while segments roll, expire and are compacted. Memory and
 * descriptors must not grow after the first five minutes, `verify` must find nothing meanwhile, and a kill at the end must lose nothing.
 *
 *   node test/campaigns/soak.ts [MINUTES]       30 unless given; SEED=n repeats the choices, not their moments
 *
 * Needs what `npm run test:interop` needs: Kafka's own producer gives the load.
 */
import { Kafka, logLevel, type Producer, type ISocketFactory } from 'kafkajs'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { median } from '../../benchmarks/peers/statistics.ts'
import { memoryOf } from '../../benchmarks/serve/brokers.ts'
import { KafkaTools } from '../../benchmarks/serve/tools.ts'
import { devBundle } from '../../scripts/dev-bundle.js'
import { randomNumbers } from '../../src/operations/bench/workload.ts'
import { committedIn } from '../support/committed.ts'
import { freePort } from '../support/kafka/free-port.ts'
import { endWithUs } from '../support/kafka/guard.ts'
import { classPath } from '../support/kafka/oracle.ts'

const SETTLED_MS = 5 * 60_000
const SAMPLE_MS = 5000
const VERIFY_MS = 3 * 60_000
/** Of the medians of a whole run, beyond those after five minutes. */
const MAX_GROWTH = 1.1
const KEYS = 2000
const TRANSACTION_MS = 5000
/** The broker aborts a transaction without its client in this time. Until then readers do not get what was committed after its begin. */
const ABORTED_MS = 10_000

/** Days become minutes. */
const BROKER_CONFIG = {
  'log.retention.check.interval.ms': 2000,
  'log.cleaner.backoff.ms': 1000,
  'log.segment.delete.delay.ms': 2000,
  'producer.id.expiration.ms': 60_000,
  'producer.id.expiration.check.interval.ms': 10_000,
  'transactional.id.expiration.ms': 60_000,
  'transaction.remove.expired.transaction.cleanup.interval.ms': 10_000,
  'transaction.abort.timed.out.transaction.cleanup.interval.ms': 1000,
  'offsets.retention.minutes': 1,
  'offsets.retention.check.interval.ms': 10_000,
  'group.initial.rebalance.delay.ms': 100,
  'metadata.log.max.record.bytes.between.snapshots': 20_000,
}
const TOPICS = {
  flood: { 'retention.bytes': 32 << 20, 'segment.bytes': 4 << 20 },
  keyed: {
    'cleanup.policy': 'compact',
    'segment.bytes': 1 << 20,
    'min.cleanable.dirty.ratio': 0.1,
  },
  ledger: { 'segment.bytes': 1 << 20 },
}

const minutes = Number(process.argv[2] ?? 30)
const seed = Number(process.env['SEED'] ?? Date.now() % 1_000_000)
const random = randomNumbers(seed)
const below = (count: number): number => Math.floor(random() * count)
const directory = mkdtempSync(join(tmpdir(), 'kafkats-soak-'))
const dir = join(directory, 'data')
const program = join(devBundle(), 'bin/run.js')
const address = `127.0.0.1:${await freePort()}`
const counts = new Map<string, number>()
const count = (what: string, by = 1): void => void counts.set(what, (counts.get(what) ?? 0) + by)
console.log(`soak of ${minutes} minutes, SEED=${seed}, ${directory}`)

const broker = spawn(
  process.execPath,
  [
    ...[program, 'serve', dir, '--listen', address],
    ...Object.entries(BROKER_CONFIG).flatMap((each) => ['--broker-config', each.join('=')]),
  ],
  { stdio: ['ignore', 'pipe', 'pipe'] },
)
endWithUs(broker)
const said: string[] = []
broker.stderr.setEncoding('utf8').on('data', (chunk: string) => void said.push(chunk))
await once(broker.stdout, 'data')

/** A client whose connections can be cut, as those of a process that dies. */
function client(clientId: string): { readonly kafka: Kafka; readonly die: () => void } {
  const sockets = new Set<Socket>()
  const socketFactory: ISocketFactory = ({ host, port, onConnect }) => {
    const socket = connect({ host, port }, onConnect)
    sockets.add(socket)
    socket.on('close', () => sockets.delete(socket))
    return socket
  }
  const options = { clientId, brokers: [address], logLevel: logLevel.NOTHING, socketFactory }
  const die = (): void => {
    for (const socket of sockets) socket.destroy()
  }
  return { kafka: new Kafka({ ...options, retry: { retries: 3 } }), die }
}

const { kafka } = client('soak')
const admin = kafka.admin()
await admin.connect()
await admin.createTopics({
  topics: Object.entries(TOPICS).map(([topic, configs]) => ({
    topic,
    numPartitions: 4,
    configEntries: Object.entries(configs).map(([name, value]) => ({ name, value: String(value) })),
  })),
})

/** What every client must find after the kill: the last value of a key, and what was committed. */
const latest = new Map<string, number>()
const committed = new Set<string>()
const problems: string[] = []

const tools = new KafkaTools(await classPath())
const end = Date.now() + minutes * 60_000
const isOver = (): boolean => Date.now() > end

/** Does one thing again and again, and counts what fails. It must succeed at least once. */
async function repeat(what: string, work: (n: number) => Promise<void>): Promise<void> {
  for (let n = 0; !isOver(); n++) {
    try {
      await work(n)
      count(what)
    } catch (error) {
      const type = error instanceof Error && 'type' in error ? ` ${String(error.type)}` : ''
      count(`${what}: ${error instanceof Error ? error.name : String(error)}${type}`)
      await sleep(100)
    }
  }
  if (!counts.has(what)) problems.push(`no ${what} succeeded`)
}

const flood = (): Promise<void> =>
  repeat('floods of 200,000 records', async () => {
    await tools.produce(address, { topic: 'flood', records: 200_000, recordBytes: 1000, acks: '1' })
  })

const keyed = async (): Promise<void> => {
  const producer = kafka.producer({ idempotent: true, maxInFlightRequests: 1 })
  await producer.connect()
  await repeat('batches with keys', async (n) => {
    const messages = Array.from({ length: 500 }, () => {
      const key = String(below(KEYS))
      return { key, partition: Number(key) % 4, value: String(n) }
    })
    await producer.send({ topic: 'keyed', messages })
    for (const { key } of messages) latest.set(key, n)
  })
  await producer.disconnect()
}

/** Some commit, some abort, and some die with their transaction open. */
const transactions = (): Promise<void> =>
  repeat('transactions', async (n) => {
    const { kafka: own, die } = client(`payer-${n}`)
    const producer: Producer = own.producer({
      ...{ transactionalId: `payer-${n % 997}`, transactionTimeout: TRANSACTION_MS },
      ...{ idempotent: true, maxInFlightRequests: 1 },
    })
    await producer.connect()
    const transaction = await producer.transaction()
    const values = [0, 1, 2, 3].map((partition) => ({ partition, value: `${n}.${partition}` }))
    const begunAt = Date.now()
    // Only its time limit may end a transaction against the will of its client.
    const failed = (error: unknown): never => {
      const ms = Date.now() - begunAt
      const line = `transaction ${n} failed after ${ms} ms: ${String(error)}`
      if (ms < TRANSACTION_MS) problems.push(line)
      else console.log(line)
      throw error
    }
    await transaction.send({ topic: 'ledger', messages: values }).catch(failed)
    const choice = random()
    if (choice < 0.7) {
      await transaction.commit().catch(failed)
      for (const { value } of values) committed.add(value)
    } else if (choice < 0.85 || Date.now() + ABORTED_MS > end)
      await transaction.abort().catch(failed)
    else die()
    await Promise.race([producer.disconnect(), sleep(1000)])
  })

/** Groups of up to three members, which leave or die. */
const groups = (): Promise<void> =>
  repeat('members of groups', async (n) => {
    const { kafka: own, die } = client(`reader-${n}`)
    const consumer = own.consumer({ groupId: `readers-${Math.floor(n / 3)}`, sessionTimeout: 6000 })
    await consumer.connect()
    await consumer.subscribe({ topic: ['ledger', 'keyed'][n % 2] ?? 'ledger', fromBeginning: true })
    await consumer.run({
      eachBatch: ({ batch }) => Promise.resolve(count('read', batch.messages.length)),
    })
    await sleep(500 + random() * 3000)
    if (random() < 0.5) die()
    await Promise.race([consumer.disconnect(), sleep(2000)])
  })

const topics = (): Promise<void> =>
  repeat('topics created and deleted', async (n) => {
    const topic = `short-lived-${n % 50}`
    await admin.createTopics({ topics: [{ topic, numPartitions: 1 + below(10) }] })
    await sleep(random() * 500)
    await admin.deleteTopics({ topics: [topic] })
  })

interface Sample {
  readonly ms: number
  /** Resident, without mapped files: the system drops those, which would hide a growth. */
  readonly anonymousMb: number
  readonly descriptors: number
}
const samples: Sample[] = []
const began = Date.now()
const observe = async (): Promise<void> => {
  while (!isOver()) {
    const status = readFileSync(`/proc/${broker.pid}/status`, 'latin1')
    const descriptors = readdirSync(`/proc/${broker.pid}/fd`).length
    const anonymousMb = memoryOf(status, 'RssAnon') / 1e6
    samples.push({ ms: Date.now() - began, anonymousMb, descriptors })
    await sleep(SAMPLE_MS)
  }
}

async function verify(when: string): Promise<void> {
  const child = spawn(process.execPath, [program, 'verify', dir], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const output = text(child.stdout)
  const [status] = (await once(child, 'exit')) as [number | null]
  if (status !== 0) problems.push(`verify ${when}: exit status ${status}\n${await output}`)
  count('runs of verify')
}
const verifying = async (): Promise<void> => {
  while (Date.now() + VERIFY_MS < end) {
    await sleep(VERIFY_MS)
    await verify(`after ${Math.round((Date.now() - began) / 60_000)} minutes`)
    const { anonymousMb, descriptors } = samples.at(-1) ?? { anonymousMb: 0, descriptors: 0 }
    console.log(`${anonymousMb.toFixed(0)} MB, ${descriptors} descriptors, ${show(counts)}`)
  }
}

function show(all: ReadonlyMap<string, number>): string {
  return Array.from(all, ([what, number]) => `${number} ${what}`).join(', ')
}

await Promise.all(
  [flood, keyed, transactions, groups, topics, observe, verifying].map((run) => run()),
)
await admin.disconnect()
if (broker.exitCode !== null) problems.push(`serve ended: ${said.join('').slice(-2000)}`)
const killed = once(broker, 'exit')
broker.kill('SIGKILL')
await killed
await verify('after the kill')

const found = { keyed: new Map<string, number>(), ledger: new Set<string>() }
for (const partition of [0, 1, 2, 3]) {
  for (const { key, value } of committedIn(join(dir, `keyed-${partition}`))) {
    found.keyed.set(key, Number(value))
  }
  for (const { value } of committedIn(join(dir, `ledger-${partition}`))) found.ledger.add(value)
}
const lostKeys = [...latest].filter(([key, value]) => (found.keyed.get(key) ?? -1) < value)
if (lostKeys.length > 0) problems.push(`${lostKeys.length} keys have lost their last value`)
const lostValues = [...committed].filter((value) => !found.ledger.has(value))
if (lostValues.length > 0) problems.push(`${lostValues.length} committed records are gone`)

const hasSettled = minutes * 60_000 >= 2 * SETTLED_MS
if (!hasSettled) console.log('growth is judged only in a run of ten minutes or more')
for (const what of hasSettled ? (['anonymousMb', 'descriptors'] as const) : []) {
  const of = (from: number, to: number): number =>
    median(samples.filter(({ ms }) => ms >= from && ms < to).map((sample) => sample[what]))
  const last = Date.now() - began
  const [early, late] = [of(SETTLED_MS, 2 * SETTLED_MS), of(last - SETTLED_MS, last)]
  const line = `${what}: ${early.toFixed(0)} after 5 minutes, ${late.toFixed(0)} at the end`
  console.log(line)
  if (early > 0 && late > early * MAX_GROWTH) problems.push(line)
}
console.log(show(counts))
for (const problem of problems) console.log(`PROBLEM ${problem}`)
if (problems.length === 0) rmSync(directory, { recursive: true })
process.exit(problems.length === 0 ? 0 : 1)
