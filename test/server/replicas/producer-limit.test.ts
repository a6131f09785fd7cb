import { expect, it, vi } from 'vitest'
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

it('a partition with 10,000 open transactions begins no other, and takes everything else', async () => {
  const { logs } = await served({ topics: { orders: {} } })
  const log = logs.logs.get('orders-0')?.log ?? expect.fail('no log')
  for (const producerId of [7n, 8n]) {
    const isTransactional = producerId === 7n
    const builder = new BatchBuilder({
      producerId,
      producerEpoch: 0,
      baseSequence: 0,
      isTransactional,
    })
    builder.append(0n, { key: null, value: null })
    log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
  }
  const admitted = (isTransactional: boolean): bigint[] =>
    [7n, 8n, 9n].filter((id) => new ProducerLimit(logs).admits(log, id, isTransactional))
  expect([log.producerState.ongoingCount, admitted(true)]).toEqual([1, [7n, 8n, 9n]])
  vi.spyOn(log.producerState, 'ongoingCount', 'get').mockReturnValue(10_000)
  expect([admitted(true), admitted(false)]).toEqual([[7n], [7n, 8n, 9n]])
})
