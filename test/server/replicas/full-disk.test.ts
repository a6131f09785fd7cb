import { expect, it } from 'vitest'
import { StorageIoError } from '../../../src/base/errors.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { served } from '../../support/server/served.ts'

it('while a partition refuses records, the segments of trimmed ones go at once, in steps', async () => {
  const { replicas } = (await served({ topics: { orders: {} } })).services
  const partition = replicas.partition('orders', 0)
  if (typeof partition === 'string') expect.fail(partition)
  const { log } = partition
  for (let i = 0; i < 12; i++) {
    const builder = new BatchBuilder({})
    builder.append(BigInt(Date.now()), { key: null, value: null })
    log.appendAsLeader(builder.build() ?? expect.fail('no batch'), { leaderEpoch: 0 })
    log.roll()
  }
  replicas.failed('other-0', new StorageIoError('the disk is full'))
  const counts = Array.from(replicas.deleteRecords(partition, 12n), () => log.segments.length)
  expect(counts).toEqual([8, 3, 1])
})

it('such a trim leaves an expired active segment to the retention, whose roll waits for the disk aside', async () => {
  const { replicas } = (await served({ topics: { orders: {} } })).services
  const partition = replicas.partition('orders', 0)
  if (typeof partition === 'string') expect.fail(partition)
  const builder = new BatchBuilder({})
  builder.append(1n, { key: null, value: null })
  partition.log.appendAsLeader(builder.build() ?? expect.fail('no batch'), { leaderEpoch: 0 })
  replicas.failed('other-0', new StorageIoError('the disk is full'))
  expect([...replicas.deleteRecords(partition, 0n)]).toEqual([])
  expect(partition.log.segments.map(({ baseOffset }) => baseOffset)).toEqual([0n])
})
