import { type Admin, Kafka, logLevel, type Producer } from 'kafkajs'
import { Cluster } from '../../../src/kafka/client/cluster.ts'
import { fetchCopies } from '../../../src/kafka/client/replica-fetcher/replica-fetch.ts'
import type { ClusterBrokerOptions } from '../../../src/server/cluster-broker/options.ts'
import { startClusterBroker } from '../../../src/server/cluster-broker/start.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import type { Broker } from '../../../src/server/broker.ts'
import { atEndOfTest } from '../cleanup.ts'
import { temporaryDir } from '../dirs/temporary.ts'
import type { MiniController } from './mini-controller.ts'

/** The node id of the broker that a test starts. */
export const NODE = 2
/** Nothing waits for long. */
export const FAST = { 'broker.heartbeat.interval.ms': '50', 'replica.lag.time.max.ms': '200' }

/** A member of the controller's cluster. Ends with the test. */
export async function started(
  controller: MiniController,
  options: Partial<ClusterBrokerOptions> = {},
): Promise<Broker> {
  const broker = await startedAlone(controller, options)
  atEndOfTest(() => broker.close())
  return broker
}

/** The test closes it. */
export function startedAlone(
  controller: MiniController,
  options: Partial<ClusterBrokerOptions> = {},
): Promise<Broker> {
  return startClusterBroker({
    dir: temporaryDir(),
    port: 0,
    controllers: [controller.address],
    nodeId: NODE,
    brokerConfig: FAST,
    ...options,
  })
}

export async function clientOf(broker: Broker): Promise<{ admin: Admin; producer: Producer }> {
  const brokers = [`127.0.0.1:${broker.address.port}`]
  const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING })
  const [admin, producer] = [kafka.admin(), kafka.producer()]
  await Promise.all([admin.connect(), producer.connect()])
  atEndOfTest(() => Promise.all([admin.disconnect(), producer.disconnect()]).then(() => undefined))
  return { admin, producer }
}

/** Asks as broker 3 for what a topic's only partition has from an offset on. */
export async function followerOf(
  broker: Broker,
  topicId: string,
): Promise<(fetchOffset: bigint, logStartOffset?: bigint) => Promise<Buffer>> {
  const cluster = await Cluster.connect({ bootstrap: `127.0.0.1:${broker.address.port}` })
  atEndOfTest(() => cluster.close())
  const follower = { replicaId: 3, replicaEpoch: -1n }
  const limits = { maxWaitMs: 20, maxBytes: 1_000_000, partitionMaxBytes: 1_000_000 }
  return async (fetchOffset, logStartOffset = 0n) => {
    const end = { lastFetchedEpoch: -1, logStartOffset, fetchOffset }
    const copy = { topicId, partition: 0, leaderEpoch: 0, ...end }
    const [answer] = await fetchCopies(cluster, NODE, [copy], limits, follower)
    return Buffer.isBuffer(answer?.records) ? answer.records : Buffer.alloc(0)
  }
}

/** One record at an offset, as a leader sends it. */
export function recordAt(offset: bigint): Buffer {
  const builder = new BatchBuilder()
  builder.append(0n, { key: null, value: Buffer.from(String(offset)) })
  const batch = Buffer.from(builder.build() ?? [])
  batch.writeBigInt64BE(offset, 0)
  batch.writeInt32BE(0, 12)
  return batch
}
