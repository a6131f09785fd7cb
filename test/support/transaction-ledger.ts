import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Kafka, logLevel, Partitioners, type Producer, type Transaction } from 'kafkajs'
import { randomUuid } from '../../src/base/bytes/uuid.ts'
import { seededRandom } from './fault-file-system.ts'
import { appendCopies } from './dirs/metadata-topic.ts'
import { temporaryDir } from './dirs/temporary.ts'
import { ServedDir } from './server/served-log-dir.ts'

export const TOPIC = 'payments'
export const PARTITIONS = [0, 1, 2, 3]
export const TRANSACTIONAL_IDS = ['payer-0', 'payer-1', 'payer-2']
const STEPS = 160

/** An acknowledged record. No two have the same value, and a key stays in its partition. */
export interface Entry {
  readonly partition: number
  readonly offset: number
  readonly key: string
  readonly value: string
  outcome: 'committed' | 'aborted' | 'open'
}

export interface Ledger {
  /** The two log directories of the node. The first one has the metadata log and the even partitions. */
  readonly disks: readonly [string, string]
  /** By partition and offset. */
  readonly entries: readonly Entry[]
}

export function producerAt(bootstrap: string, transactionalId?: string): Producer {
  const retry = { initialRetryTime: 10, maxRetryTime: 500, retries: 50 }
  const kafka = new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING, retry })
  return kafka.producer({
    createPartitioner: Partitioners.DefaultPartitioner,
    transactionalId,
    transactionTimeout: 600_000,
    retry,
  })
}

/** Writes plain records and interleaved transactions, and kills the broker while each producer has one open. */
export async function writeLedger(seed: number): Promise<Ledger> {
  const logDir = join(temporaryDir(), 'disk-0')
  const broker = await ServedDir.start(logDir, '4.1', {
    'replica.high.watermark.checkpoint.interval.ms': '600000',
    'transaction.state.log.num.partitions': '1',
  })
  const plain = producerAt(broker.bootstrap)
  const payers = TRANSACTIONAL_IDS.map((id) => producerAt(broker.bootstrap, id))
  const random = seededRandom(seed)
  const below = (limit: number) => Math.floor(random() * limit)
  const entries: Entry[] = []
  const open = new Map<Producer, { transaction: Transaction; own: Entry[] }>()

  const send = async (sender: Producer | Transaction, partition: number, isPlain: boolean) => {
    const messages = Array.from({ length: 1 + below(3) }, (_, n) => ({
      partition,
      key: `k${partition}-${below(8)}`,
      value: `v${entries.length + n}`,
    }))
    const [sent] = await sender.send({ topic: TOPIC, messages })
    const own = messages.map((message, n): Entry => ({
      ...message,
      offset: Number(sent?.baseOffset) + n,
      outcome: isPlain ? 'committed' : 'open',
    }))
    entries.push(...own)
    return own
  }
  const pay = async (payer: Producer, partition: number) => {
    const state = open.get(payer) ?? { transaction: await payer.transaction(), own: [] }
    open.set(payer, state)
    state.own.push(...(await send(state.transaction, partition, false)))
  }
  const end = async (payer: Producer, outcome: 'committed' | 'aborted') => {
    const { transaction, own = [] } = open.get(payer) ?? {}
    await (outcome === 'committed' ? transaction?.commit() : transaction?.abort())
    for (const entry of own) entry.outcome = outcome
    open.delete(payer)
  }

  try {
    const config = { 'internal.segment.bytes': '1024', 'retention.ms': '-1' }
    await broker.ask({ cmd: 'create', topic: TOPIC, partitions: PARTITIONS.length, config })
    for (const producer of [plain, ...payers]) await producer.connect()
    for (let step = 0; step < STEPS; step++) {
      const payer = payers[below(payers.length + 1)]
      if (payer === undefined) await send(plain, below(PARTITIONS.length), true)
      else if (below(4) > 0) await pay(payer, below(PARTITIONS.length))
      else await end(payer, below(3) > 0 ? 'committed' : 'aborted')
    }
    // Whatever the seed, each partition ends with all outcomes. A producer's next transaction waits for the markers of the last one.
    for (const payer of payers) {
      for (const partition of PARTITIONS) await pay(payer, partition)
      await end(payer, payer === payers[0] ? 'aborted' : 'committed')
      for (const partition of PARTITIONS) await pay(payer, partition)
    }
    for (const partition of PARTITIONS) await send(plain, partition, true)
  } finally {
    await broker.kill()
    for (const producer of [plain, ...payers]) await producer.disconnect()
  }
  entries.sort((a, b) => a.partition - b.partition || a.offset - b.offset)
  return { disks: [logDir, spread(logDir)], entries }
}

/** Moves the odd partitions to a second log directory of the same node. */
function spread(logDir: string): string {
  const second = join(logDir, '..', 'disk-1')
  mkdirSync(second)
  const meta = readFileSync(join(logDir, 'meta.properties'), 'utf8')
  const id = randomUuid()
  const own = meta.replace(/^directory\.id=.*$/m, `directory.id=${id}`)
  writeFileSync(join(second, 'meta.properties'), own)
  const moved = PARTITIONS.filter((partition) => partition % 2 === 1)
  for (const partition of moved)
    renameSync(join(logDir, `${TOPIC}-${partition}`), join(second, `${TOPIC}-${partition}`))
  let topicId: string | undefined
  appendCopies(logDir, ({ type, value }) => {
    if (type === 'TopicRecord' && value.name === TOPIC) topicId = value.topicId
    if (type === 'RegisterBrokerRecord')
      return { type, value: { ...value, logDirs: [...value.logDirs, id] } }
    return type === 'PartitionRecord' &&
      value.topicId === topicId &&
      moved.includes(value.partitionId)
      ? { type, value: { ...value, directories: [id] } }
      : undefined
  })
  const isMoved = (line: string) => moved.some((it) => line.startsWith(`${TOPIC} ${it} `))
  for (const kind of ['recovery-point', 'replication', 'log-start']) {
    const name = `${kind}-offset-checkpoint`
    if (!existsSync(join(logDir, name))) continue
    const lines = readFileSync(join(logDir, name), 'utf8').trimEnd().split('\n').slice(2)
    for (const dir of [logDir, second]) {
      const kept = lines.filter((line) => isMoved(line) === (dir === second))
      writeFileSync(join(dir, name), ['0', kept.length, ...kept, ''].join('\n'))
    }
  }
  return second
}
