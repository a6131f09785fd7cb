import { setTimeout } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { clusterOf } from '../../support/kafka/test-cluster.ts'
import { avro, registryAt } from '../../support/server/registry.ts'

it('a schema does not get the id of a write that has timed out and is committed later', async () => {
  const config = { 'cleanup.policy': 'compact', 'min.insync.replicas': '3' }
  const cluster = await clusterOf({
    schemaRegistry: true,
    topics: { _schemas: { config } },
  })
  const ask = registryAt(cluster.schemaRegistryUrl)
  const leader = cluster.leaderOf('_schemas')
  const follower = (leader % 3) + 1
  await cluster.stop(follower)
  expect(await ask('GET /subjects')).toEqual([])

  // A write that has timed out leaves its record above the high watermark.
  const { replicas } = cluster.broker(leader).services
  const partition = replicas.partition('_schemas', 0)
  if (typeof partition === 'string') throw new Error(partition)
  const builder = new BatchBuilder()
  builder.append(0n, {
    key: Buffer.from('{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}'),
    value: Buffer.from(JSON.stringify({ subject: 'a', version: 1, id: 1, ...avro('A') })),
  })
  replicas.append(partition, builder.build() ?? expect.unreachable())
  expect(partition.log).toMatchObject({ highWatermark: 0n, logEndOffset: 1n })

  const next = ask('POST /subjects/b/versions', avro('B'))
  // The pause gives a registry that does not wait the time to choose a wrong id.
  await setTimeout(500)
  await cluster.start(follower)
  expect(await next).toMatchObject({ id: 2 })
  expect(await ask('GET /schemas/ids/1')).toMatchObject(avro('A'))
})
