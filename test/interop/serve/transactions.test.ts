import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest'
import { startBroker, type Broker, type StartOptions } from '../../../src/server/index.ts'
import { Log } from '../../../src/storage/index.ts'
import { KafkaBroker } from '../../support/kafka/broker.ts'
import { JUDGE_VERSION } from '../../support/kafka/oracle.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { verified } from '../../support/verified.ts'
import {
  TRANSACTION_CLIENTS,
  TransactionProgram,
  type TransactionClient,
} from '../clients/transaction-client.ts'
import { fetchOffsets } from '../../support/whole-steps.ts'

/** Transactions of real clients against the broker, and directories that change hands with transactions in every state. */

const BROKER_CONFIG = {
  'offsets.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '1',
}
const TOPICS = { orders: { partitions: 2 }, copies: { partitions: 2 } }

let java: TransactionProgram
beforeAll(async () => {
  java = await TransactionProgram.java()
})
afterAll(() => java.close())

const opened: { close(): Promise<void> | void }[] = []
afterEach(async () => {
  for (const each of opened.splice(0).reverse()) await each.close()
})

async function serve(dir: string, options: StartOptions = {}): Promise<Broker> {
  const broker = await startBroker({
    dir,
    port: 0,
    topics: TOPICS,
    brokerConfig: BROKER_CONFIG,
    ...options,
  })
  opened.push(broker)
  return broker
}

function bootstrapOf({ address: { host, port } }: Broker): string {
  return `${host}:${port}`
}

/** Values that readers of committed records see in a partition, and whether a transaction holds them up. */
function committedIn(
  dir: string,
  topic: string,
  partition: number,
): { values: string[]; open: boolean } {
  const log = Log.open(join(dir, `${topic}-${partition}`), { readOnly: true })
  try {
    const values: string[] = []
    for (const batch of log.batches({ isolation: 'read_committed' })) {
      if (batch.isControl) continue
      for (const { value } of batch.records()) values.push(value?.toString() ?? '')
    }
    return { values, open: log.lastStableOffset < log.logEndOffset }
  } finally {
    log.close()
  }
}

/** What `verify` finds that is not merely noted, such as a snapshot that a crash has left. */
function faultsIn(logDir: string): unknown[] {
  return verified([logDir]).findings.filter(({ severity }) => severity !== 'info')
}

describe('a client', () => {
  it.each(Object.keys(TRANSACTION_CLIENTS))('%s commits, aborts, and is fenced', async (name) => {
    const client: TransactionClient = await (TRANSACTION_CLIENTS[name]?.() ??
      Promise.reject(new Error(`no client ${name}`)))
    opened.push(client)
    const dir = temporaryDir()
    const broker = await serve(dir)
    const bootstrap = bootstrapOf(broker)
    const first = await client.open(bootstrap, 'payer')
    await first.begin()
    await first.send('orders', 0, ['a', 'b'])
    await first.send('orders', 1, ['c'])
    if (client.sendsOffsets) await first.sendOffset('g', 'orders', 0, 1)
    await first.commit()
    await first.begin()
    await first.send('orders', 0, ['lost'])
    if (client.sendsOffsets) await first.sendOffset('g', 'orders', 0, 2)
    await first.abort()
    await first.begin()
    await first.send('orders', 0, ['also lost'])
    const second = await client.open(bootstrap, 'payer')
    await second.begin()
    await second.send('orders', 0, ['d'])
    await second.commit()
    await expect(first.send('orders', 1, ['too late']).then(() => first.commit())).rejects.toThrow()
    expect((await java.ask({ cmd: 'states', bootstrap })).states).toEqual({
      payer: 'CompleteCommit',
    })
    if (client.sendsOffsets) {
      expect(
        fetchOffsets(broker.services.groups, 'g', [{ topic: 'orders', partition: 0 }], true),
      ).toMatchObject([{ offset: 1n, error: 'NONE' }])
    }
    await Promise.allSettled([first.close(), second.close()])
    await broker.close()
    expect(committedIn(dir, 'orders', 0)).toEqual({ values: ['a', 'b', 'd'], open: false })
    expect(committedIn(dir, 'orders', 1)).toEqual({ values: ['c'], open: false })
    expect(faultsIn(dir)).toEqual([])
  })
})

describe('exactly once', () => {
  it('Java reads, writes and commits offsets in transactions, with aborts between', async () => {
    const dir = temporaryDir()
    const broker = await serve(dir)
    const bootstrap = bootstrapOf(broker)
    const source = await java.open(bootstrap, 'source')
    const values = Array.from({ length: 60 }, (_, i) => `v${i}`)
    await source.begin()
    await source.send('orders', 0, values.slice(0, 30))
    await source.send('orders', 1, values.slice(30))
    await source.commit()
    await source.close()
    const copy = { cmd: 'copy', bootstrap, id: 'copier', group: 'copiers', from: 'orders' }
    expect(await java.ask({ ...copy, to: 'copies', count: 60 })).toMatchObject({ left: 0 })
    await broker.close()
    const copies = [0, 1].flatMap((partition) => committedIn(dir, 'copies', partition).values)
    expect(copies).toEqual(values)
  })
})

/** Leaves a committed, an open and a prepared transaction. */
async function leave(bootstrap: string, hold: () => void): Promise<void> {
  const done = await java.open(bootstrap, 'done')
  await done.begin()
  await done.send('orders', 0, ['done'])
  await done.sendOffset('g', 'orders', 0, 1)
  await done.commit()
  await done.close()
  const open = await java.open(bootstrap, 'open', 600_000)
  await open.begin()
  await open.send('orders', 1, ['open'])
  await open.close()
  const prepared = await java.open(bootstrap, 'prepared')
  await prepared.begin()
  await prepared.send('orders', 0, ['prepared'])
  await prepared.sendOffset('g', 'orders', 1, 7)
  hold()
  await prepared.commit()
  await prepared.close()
}

describe('a directory that was closed with transactions in every state', () => {
  it('is continued by Kafka, and by kafkats again', async () => {
    const dir = temporaryDir()
    const logDir = join(dir, 'data')
    const broker = await serve(logDir, { releaseVersion: JUDGE_VERSION })
    await leave(bootstrapOf(broker), () => broker.holdMarkers())
    await broker.close()
    const kafka = await KafkaBroker.over(dir, logDir)
    opened.push({ close: () => kafka.kill() })
    await kafka.start()
    const { bootstrap } = kafka
    await expect
      .poll(async () => (await java.ask({ cmd: 'states', bootstrap })).states)
      .toEqual({ done: 'CompleteCommit', open: 'Ongoing', prepared: 'CompleteCommit' })
    const next = await java.open(bootstrap, 'open')
    await next.begin()
    await next.send('orders', 1, ['next'])
    await next.commit()
    await next.close()
    await kafka.stop()
    expect(kafka.complaints(['orders', '__transaction_state', '__consumer_offsets'])).toEqual([])
    expect(committedIn(logDir, 'orders', 0)).toEqual({ values: ['done', 'prepared'], open: false })
    expect(committedIn(logDir, 'orders', 1)).toEqual({ values: ['next'], open: false })
    const again = await serve(logDir)
    expect((await java.ask({ cmd: 'states', bootstrap: bootstrapOf(again) })).states).toEqual({
      done: 'CompleteCommit',
      open: 'CompleteCommit',
      prepared: 'CompleteCommit',
    })
    expect(
      fetchOffsets(
        again.services.groups,
        'g',
        [0, 1].map((partition) => ({ topic: 'orders', partition })),
        true,
      ),
    ).toMatchObject([{ offset: 1n }, { offset: 7n }])
  })
})
