import { type Admin, Kafka, type KafkaConfig, logLevel, Partitioners } from 'kafkajs'
import { type ClusterOptions, startCluster, type TestCluster } from '../../../src/server/index.ts'
import { atEndOfTest } from '../cleanup.ts'

/** A test cluster that ends with the test. */
export async function clusterOf(options: ClusterOptions = {}): Promise<TestCluster> {
  const cluster = await startCluster(options)
  atEndOfTest(() => cluster.close())
  return cluster
}

/** A kafkajs client that retries quickly, and for long enough. */
export function kafkaOf(
  { bootstrapServers }: { readonly bootstrapServers: string[] },
  config: Partial<KafkaConfig> = {},
): Kafka {
  const retry = { initialRetryTime: 20, maxRetryTime: 200, retries: 100 }
  return new Kafka({ brokers: bootstrapServers, logLevel: logLevel.NOTHING, retry, ...config })
}

/** Connects a client, and disconnects it at the end of the test. */
export async function connectedTo<Client extends Pick<Admin, 'connect' | 'disconnect'>>(
  client: Client,
): Promise<Client> {
  await client.connect()
  atEndOfTest(() => client.disconnect())
  return client
}

/** Returns a function that sends one value to partition 0 of `orders`. */
export async function senderOf(
  kafka: Kafka,
  acks = -1,
): Promise<(value: string) => Promise<unknown>> {
  const createPartitioner = Partitioners.DefaultPartitioner
  const producer = await connectedTo(kafka.producer({ createPartitioner }))
  return (value) => producer.send({ topic: 'orders', acks, messages: [{ partition: 0, value }] })
}

/** The values in one broker's replica of `orders-0`. */
export function valuesAt(cluster: TestCluster, brokerId: number): string[] {
  const values: string[] = []
  for (const batch of cluster.broker(brokerId).logs.logs.get('orders-0')?.log.batches() ?? []) {
    for (const { value } of batch.records()) values.push(String(value))
  }
  return values
}
