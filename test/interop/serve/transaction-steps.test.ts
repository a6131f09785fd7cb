import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest'
import { coordinatorPartition } from '../../../src/kafka/internal-topics/coordinator-partition.ts'
import { startBroker } from '../../../src/server/index.ts'
import { Log } from '../../../src/storage/index.ts'
import { committedIn } from '../../support/committed.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { KafkaBroker } from '../../support/kafka/broker.ts'
import { freePort } from '../../support/kafka/free-port.ts'
import { JUDGE_VERSION } from '../../support/kafka/oracle.ts'
import { verified } from '../../support/verified.ts'
import { TransactionProgram } from '../clients/transaction-client.ts'
import { fetchOffsets } from '../../support/whole-steps.ts'

const KAFKATS = fileURLToPath(new URL('../../../bin/dev.js', import.meta.url))

/** Where a transaction writes, batch after batch. A broker that is killed has written the first ones. */
const WRITES = [
  ...['state', 'state', 'first', 'state', 'second', 'state', 'offsets'],
  ...['state', 'first', 'second', 'offsets', 'state'],
] as const
/** From so many writes on, it is decided how the transaction ends. */
const DECIDED = 8

/** Transactions that were killed after each number of writes. Each has partitions of its own, in every topic. */
const TRANSACTIONS = ['commit', 'abort'].flatMap((end) =>
  WRITES.map((_, i) => ({ end, writes: i + 1 })),
)
const COUNT = TRANSACTIONS.length
type Transaction = (typeof TRANSACTIONS)[number]
const SOON = { timeout: 60_000, interval: 100 }
const [COMMITTED, ABORTED] = ['CompleteCommit', 'CompleteAbort']
const SETTINGS = {
  'num.partitions': String(2 * COUNT),
  'offsets.topic.num.partitions': String(COUNT),
  'transaction.state.log.num.partitions': String(COUNT),
  'log.index.size.max.bytes': '4096',
}

/** A transactional id, and a group, whose coordinators' partitions have the transaction's number. */
function idOf(index: number): string {
  const { end, writes } = TRANSACTIONS[index] ?? {}
  for (let n = 0; ; n++) {
    const id = `${end}-${writes}-${n}`
    if (coordinatorPartition(id, COUNT) === index) return id
  }
}
const IDS = TRANSACTIONS.map((_, index) => idOf(index))

const opened: (() => Promise<unknown>)[] = []
afterEach(async () => {
  for (const close of opened.splice(0).reverse()) await close()
})

interface Running {
  readonly bootstrap: string
  stop(): Promise<unknown>
  kill(): Promise<unknown>
}

const BROKERS = {
  kafkats: async (logDir: string): Promise<Running> => {
    const bootstrap = `127.0.0.1:${await freePort()}`
    const child = spawn(
      process.execPath,
      [
        ...[KAFKATS, 'serve', logDir, '--listen', bootstrap, '--release-version', JUDGE_VERSION],
        ...Object.entries(SETTINGS).flatMap((each) => ['--broker-config', each.join('=')]),
      ],
      { stdio: ['ignore', 'pipe', 'ignore'] },
    )
    const end = async (signal: NodeJS.Signals): Promise<void> => {
      if (child.exitCode !== null || child.signalCode !== null) return
      const ended = once(child, 'exit')
      child.kill(signal)
      await ended
    }
    const kill = (): Promise<void> => end('SIGKILL')
    opened.push(kill)
    await once(child.stdout, 'data')
    return { bootstrap, stop: () => end('SIGTERM'), kill }
  },
  Kafka: async (logDir: string): Promise<Running> => {
    const settings = Object.entries(SETTINGS).map((entry) => entry.join('='))
    const kafka = await KafkaBroker.over(temporaryDir(), logDir, undefined, { settings })
    opened.push(() => kafka.kill())
    await kafka.start()
    return { bootstrap: kafka.bootstrap, stop: () => kafka.stop(), kill: () => kafka.kill() }
  },
}
type BrokerName = keyof typeof BROKERS

/** Waits until all transactions are in these states. */
async function expectStates(
  java: TransactionProgram,
  bootstrap: string,
  stateIn: (transaction: Transaction) => string,
): Promise<void> {
  const expected: unknown = Object.fromEntries(
    TRANSACTIONS.map((each, index) => [IDS[index], stateIn(each)]),
  )
  await vi.waitFor(async () => {
    expect((await java.ask({ cmd: 'states', bootstrap })).states).toEqual(expected)
  }, SOON)
}

/** The directory of a broker that is killed when all transactions have ended. */
async function history(java: TransactionProgram, name: BrokerName): Promise<string> {
  const logDir = join(temporaryDir(), 'data')
  // Kafka takes over a root that kafkats has formatted.
  await (await BROKERS.kafkats(logDir)).stop()
  const broker = await BROKERS[name](logDir)
  const { bootstrap } = broker
  for (const [index, { end }] of TRANSACTIONS.entries()) {
    const id = IDS[index] ?? ''
    const session = await java.open(bootstrap, id, 600_000)
    await session.begin()
    await session.send('orders', 2 * index, ['first'])
    await session.send('orders', 2 * index + 1, ['second'])
    await session.sendOffset(id, 'orders', 2 * index, 1)
    await (end === 'commit' ? session.commit() : session.abort())
    await session.close()
  }
  await expectStates(java, bootstrap, ({ end }) => (end === 'commit' ? COMMITTED : ABORTED))
  await broker.kill()
  return logDir
}

/** Takes back the writes of each transaction that came after its number of them. */
function cut(logDir: string): void {
  for (const [index, { writes }] of TRANSACTIONS.entries()) {
    const dirs = {
      state: `__transaction_state-${index}`,
      first: `orders-${2 * index}`,
      second: `orders-${2 * index + 1}`,
      offsets: `__consumer_offsets-${index}`,
    }
    for (const [name, dir] of Object.entries(dirs)) {
      const log = Log.open(join(logDir, dir), { readOnly: true })
      const sizes = Array.from(log.batches(), ({ sizeInBytes }) => sizeInBytes)
      log.close()
      expect([dir, sizes.length]).toEqual([dir, WRITES.filter((to) => to === name).length])
      const kept = WRITES.slice(0, writes).filter((to) => to === name).length
      const bytes = sizes.slice(0, kept).reduce((sum, size) => sum + size, 0)
      truncateSync(join(logDir, dir, `${'0'.repeat(20)}.log`), bytes)
    }
  }
}

/** What the continuing broker makes of a transaction at once. */
function stateOf({ end, writes }: Transaction): string {
  if (writes === 1) return 'Empty'
  if (writes < DECIDED) return 'Ongoing'
  return end === 'commit' ? COMMITTED : ABORTED
}

/**
 * With KAFKA_VERSION=4.4.0 those that Kafka continues may fail: when it starts after a kill, it sometimes completes a
 * transaction without its markers, in directories of its own too.
 */
describe('a broker that was killed at each step of transactions', () => {
  let java: TransactionProgram
  const dirs = new Map<BrokerName, string>()
  beforeAll(async () => {
    java = await TransactionProgram.java()
    for (const name of ['kafkats', 'Kafka'] as const) {
      const dir = await history(java, name)
      cut(dir)
      dirs.set(name, dir)
    }
  })
  afterAll(() => java.close())

  it.each([
    { first: 'kafkats', second: 'Kafka' },
    { first: 'Kafka', second: 'kafkats' },
    { first: 'kafkats', second: 'kafkats' },
    { first: 'Kafka', second: 'Kafka' },
  ] as const)('$first is continued by $second', async ({ first, second }) => {
    const logDir = join(temporaryDir(), 'data')
    cpSync(dirs.get(first) ?? '', logDir, { recursive: true })
    const broker = await BROKERS[second](logDir)
    const { bootstrap } = broker
    await expectStates(java, bootstrap, stateOf)
    for (const [index, id] of IDS.entries()) {
      const session = await java.open(bootstrap, id)
      await session.begin()
      await session.send('orders', 2 * index, ['next'])
      await session.commit()
      await session.close()
    }
    await broker.stop()
    expect(verified([logDir]).findings.filter(({ severity }) => severity !== 'info')).toEqual([])

    const again = await startBroker({ dir: logDir, port: 0 })
    opened.push(() => again.close())
    const found = TRANSACTIONS.map(({ end, writes }, index) => {
      const partitions = [{ topic: 'orders', partition: 2 * index }]
      const committed = fetchOffsets(again.services.groups, IDS[index] ?? '', partitions, true)
      const values = [0, 1].map((n) =>
        committedIn(join(logDir, `orders-${2 * index + n}`)).map(({ value }) => value),
      )
      return {
        end,
        writes,
        values,
        offset: typeof committed === 'string' ? committed : committed[0]?.offset,
      }
    })
    expect(found).toEqual(
      TRANSACTIONS.map(({ end, writes }) => {
        const isCommitted = end === 'commit' && writes >= DECIDED
        const values = isCommitted ? [['first', 'next'], ['second']] : [['next'], []]
        return { end, writes, values, offset: isCommitted ? 1n : -1n }
      }),
    )
  })
})
