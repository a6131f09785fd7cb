import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Admin, Partitioners } from 'kafkajs'
import { expect } from 'vitest'
import { ZERO_UUID } from '../../../src/kafka/protocol/reader.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import type { ClusterOptions, TestCluster } from '../../../src/server/index.ts'
import { logFileName } from '../../../src/storage/index.ts'
import { temporaryDir } from '../dirs/temporary.ts'
import { clusterOf, connectedTo, kafkaOf } from '../kafka/test-cluster.ts'
import { PRODUCE } from '../server/byte-requests.ts'
import { RawClient } from '../server/raw-client.ts'

/** A record that a broker has acknowledged. No two have the same value. */
export interface Acknowledged {
  readonly partition: number
  readonly offset: number
  readonly value: string
}

export type TopicOptions = NonNullable<ClusterOptions['topics']>[string]

interface SendOptions {
  readonly partition?: number
  /** A broker that takes itself for the leader, and gets the batch with `acks=1`. */
  readonly stale?: number
  readonly keys?: readonly string[]
}

const START_MS = 1_767_225_600_000n
const HOUR_MS = 3_600_000n

/** Three brokers with the topic `orders`, and a ledger of what they acknowledge. Broker 1 leads partition 0 at first. */
export class History {
  readonly cluster: TestCluster
  ledger: Acknowledged[] = []
  #sent = 0

  private constructor(cluster: TestCluster) {
    this.cluster = cluster
  }

  /** Each batch that {@link send} writes gets its own segment, and the brokers neither delete nor compact. */
  static async start(orders: TopicOptions = {}): Promise<History> {
    const config = { 'retention.ms': '-1', 'segment.ms': '60000', ...orders.config }
    const brokerConfig = {
      'broker.session.timeout.ms': '20',
      'broker.heartbeat.interval.ms': '10',
      'replica.fetch.wait.max.ms': '10',
      'log.cleaner.enable': 'false',
    }
    const topics = { orders: { ...orders, config } }
    return new History(await clusterOf({ dir: temporaryDir(), topics, brokerConfig }))
  }

  /** Sends one batch, and waits until the running replicas have it. */
  async send(count: number, { partition = 0, stale, keys }: SendOptions = {}): Promise<void> {
    await this.cluster.settled()
    const timestamp = START_MS + BigInt(this.#sent) * HOUR_MS
    const values = this.#values(count)
    const builder = new BatchBuilder()
    for (const [at, value] of values.entries())
      builder.append(timestamp, {
        key: Buffer.from(keys?.[at] ?? value),
        value: Buffer.from(value),
      })
    const broker = this.cluster.broker(stale ?? this.cluster.leaderOf('orders', partition))
    const client = await RawClient.connect(broker.address.port)
    const partitionData = [{ index: partition, records: builder.build() ?? null }]
    const { responses } = await client.call(PRODUCE, 8, {
      ...{ transactionalId: null, acks: stale === undefined ? -1 : 1, timeoutMs: 30_000 },
      topicData: [{ name: 'orders', topicId: ZERO_UUID, partitionData }],
    })
    client.socket.destroy()
    const response = responses[0]?.partitionResponses[0]
    expect(response?.errorCode).toBe(0)
    await this.#acknowledged(partition, Number(response?.baseOffset), values)
  }

  /** Commits one transaction to partition 0. */
  async commit(count: number): Promise<void> {
    const leader = this.cluster.broker(this.cluster.leaderOf('orders'))
    const createPartitioner = Partitioners.DefaultPartitioner
    const producer = await connectedTo(
      kafkaOf(leader).producer({ transactionalId: 'shop', createPartitioner }),
    )
    const values = this.#values(count)
    const transaction = await producer.transaction()
    const messages = values.map((value) => ({ partition: 0, value }))
    const [sent] = await transaction.send({ topic: 'orders', messages })
    await transaction.commit()
    const baseOffset = Number(sent?.baseOffset)
    const log = leader.logs.logs.get('orders-0')?.log
    await expect.poll(() => Number(log?.logEndOffset)).toBe(baseOffset + count + 1)
    await this.#acknowledged(0, baseOffset, values)
  }

  #values(count: number): string[] {
    return Array.from({ length: count }, () => `<record ${this.#sent++}>`)
  }

  #acknowledged(partition: number, baseOffset: number, values: readonly string[]): Promise<void> {
    this.ledger.push(...values.map((value, at) => ({ partition, offset: baseOffset + at, value })))
    return this.cluster.settled()
  }

  admin(): Promise<Admin> {
    return connectedTo(kafkaOf(this.cluster.broker(this.cluster.leaderOf('orders'))).admin())
  }

  /** Moves the log start of partition 0. */
  async deleteBefore(offset: number): Promise<void> {
    const admin = await this.admin()
    // kafkajs does not load the metadata for this request.
    await admin.fetchTopicOffsets('orders')
    const partitions = [{ partition: 0, offset: String(offset) }]
    await admin.deleteTopicRecords({ topic: 'orders', partitions })
  }

  /** Stops everything. Isolated brokers go first, because they would otherwise reconnect and truncate. */
  async end(): Promise<void> {
    for (const { id, state } of this.cluster.brokers)
      if (state === 'isolated') await this.cluster.stop(id)
    await this.cluster.close()
  }

  /** The directory of a broker's replica. */
  replica(broker: number, partition = 0): string {
    return join(this.cluster.dir, `broker${broker}`, `orders-${partition}`)
  }

  /** The `.log` file of partition 0 that begins at an offset. */
  segment(broker: number, baseOffset: number): string {
    return join(this.replica(broker), logFileName(BigInt(baseOffset)))
  }

  /** Flips a bit of a segment, by default in its last byte. */
  flip(broker: number, baseOffset: number, position?: number): void {
    const path = this.segment(broker, baseOffset)
    const bytes = readFileSync(path)
    const at = position ?? bytes.length - 1
    bytes.writeUInt8(bytes.readUInt8(at) ^ 1, at)
    writeFileSync(path, bytes)
  }

  removeSegment(broker: number, baseOffset: number): void {
    for (const suffix of ['.log', '.index', '.timeindex'])
      rmSync(this.segment(broker, baseOffset).replace(/\.log$/, suffix))
  }
}
