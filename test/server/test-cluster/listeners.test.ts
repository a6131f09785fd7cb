import { expect, test } from 'vitest'
import { readMetadataLog } from '../../../src/kafka/internal-topics/metadata/metadata-log.ts'
import { diskFileSystem } from '../../../src/storage/index.ts'
import { controllerDirectory } from '../../../src/server/test-cluster/directory.ts'
import {
  clusterOf,
  connectedTo,
  kafkaOf,
  senderOf,
  valuesAt,
} from '../../support/kafka/test-cluster.ts'
import { needLinux } from '../../support/linux.ts'

const topics = { orders: {} }

// Other systems have no second loopback address unless one is configured.
test('clients use the advertised host, also after a restart', async () => {
  needLinux()
  // This is another name of the bound address.
  const advertised = { host: '::ffff:127.0.0.2', port: 0 }
  const cluster = await clusterOf({ topics, host: '127.0.0.2', advertised })
  const { host, port } = cluster.broker(1).address
  expect(host).toBe('127.0.0.2')
  await cluster.kill(1)
  await cluster.start(1)
  const kafka = kafkaOf({ bootstrapServers: [`${host}:${port}`] })
  const { brokers } = await (await connectedTo(kafka.admin())).describeCluster()
  expect(brokers.map((each) => each.host)).toEqual(Array(3).fill(advertised.host))
  const send = await senderOf(kafka)
  await send('one')
  await cluster.settled()
  expect(valuesAt(cluster, 1)).toEqual(['one'])
})

test('advertised ports count up, and replication does not use them', async () => {
  const cluster = await clusterOf({
    topics,
    brokers: 2,
    advertised: { host: 'kafka.invalid', port: 19_092 },
  })
  expect(cluster.bootstrapServers).toEqual(['kafka.invalid:19092', 'kafka.invalid:19093'])
  const { state } = readMetadataLog(diskFileSystem, controllerDirectory(cluster.dir)) ?? {}
  expect(state?.brokers.get(2)?.endPoints).toMatchObject([
    { name: 'REPLICATION', host: '127.0.0.1' },
    { name: 'PLAINTEXT', host: 'kafka.invalid', port: 19_093 },
  ])
})
