import { expect, test } from 'vitest'
import { clusterOf, connectedTo, kafkaOf } from '../../support/kafka/test-cluster.ts'
import { checkClients } from './checks.ts'
import { Load, type LoadedCluster } from './load.ts'

test("Java's clients and librdkafka lose nothing through the kill of each broker of startCluster", async () => {
  const cluster = await clusterOf({ config: { 'min.insync.replicas': '2' } })
  const admin = await connectedTo(kafkaOf(cluster).admin())
  const loaded: LoadedCluster = {
    bootstrap: cluster.bootstrapServers.join(),
    brokers: cluster.brokers.map(({ id, dir }) => ({ id, root: dir })),
    createTopic: async (topic) => {
      await admin.createTopics({ topics: [{ topic, numPartitions: 3 }] })
    },
  }
  // An odd number takes the classic group protocol.
  const load = await Load.start(loaded, 1)
  try {
    for (const id of [1, 2, 3]) {
      await cluster.electPreferredLeaders()
      await cluster.kill(id)
      await load.advance()
      await cluster.start(id)
      await cluster.settled()
    }
    const { known } = await load.finish()
    await cluster.settled()
    expect(known?.acknowledged.length).toBeGreaterThan(0)
    expect(known && (await checkClients(loaded, load.topics, known))).toEqual([])
  } finally {
    await load.kill()
  }
}, 600_000)
