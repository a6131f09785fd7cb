import { expect, it } from 'vitest'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { ProducerLimit } from '../../../src/server/replicas/producer-limit.ts'
import { served } from '../../support/server/served.ts'

it('counts the producers of all partitions, and refuses only new ones', async () => {
  const { logs } = await served({ topics: { orders: { partitions: 2 } } })
  for (const { log } of logs.logs.values()) {
    const builder = new BatchBuilder({ producerId: 7n, producerEpoch: 0, baseSequence: 0 })
    builder.append(0n, { key: null, value: null })
    log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
  }
  const log = logs.logs.get('orders-0')?.log ?? expect.fail('no log')
  const admitted = (most: number): bigint[] =>
    [-1n, 7n, 8n].filter((id) => new ProducerLimit(logs, most).admits(log, id))
  expect(admitted(2)).toEqual([-1n, 7n])
  expect(admitted(3)).toEqual([-1n, 7n, 8n])
})

it('counts producers that were only asked about', async () => {
  const { logs } = await served({ topics: { orders: {} } })
  const log = logs.logs.get('orders-0')?.log ?? expect.fail('no log')
  log.startVerification({
    producerId: 7n,
    producerEpoch: 0,
    baseSequence: 0,
    supportsEpochBump: true,
  })
  expect([7n, 8n].filter((id) => new ProducerLimit(logs, 1).admits(log, id))).toEqual([7n])
})
