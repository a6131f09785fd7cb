import { expect, test, vi } from 'vitest'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import type { ControllerChannel } from '../../../src/server/cluster-broker/controller-channel.ts'
import { AlterPartitionManager } from '../../../src/server/cluster-broker/alter-partition-manager.ts'
import type { LeaderPartition } from '../../../src/server/cluster-broker/leader-partition.ts'

test.each([
  ['met an unexpected error', 0],
  ['got no answer', 1],
])('pauses before it repeats a proposal that %s', async (_, answered) => {
  const answerOf = (errorCode: number, partitionIndex = 0): unknown => ({
    errorCode: 0,
    topics: [{ topicId: 'id', partitions: [{ partitionIndex, errorCode }] }],
  })
  const send = vi
    .fn()
    .mockResolvedValueOnce(answerOf(ERROR_CODES.UNKNOWN_SERVER_ERROR, answered))
    .mockResolvedValue(answerOf(0))
  const channel = { send } as unknown as ControllerChannel
  const changes = new AlterPartitionManager({
    channel,
    nodeId: 1,
    brokerEpoch: () => 1n,
    onFailure: vi.fn(),
  })
  const led = { proposal: { isr: [], leaderEpoch: 0, partitionEpoch: 0 }, accepted: vi.fn() }
  changes.submit({
    topicId: 'id',
    partition: 0,
    leaderPartition: led as unknown as LeaderPartition,
  })
  // No timer runs meanwhile.
  for (let i = 0; i < 100; i++) await Promise.resolve()
  expect(send).toHaveBeenCalledTimes(1)
  await expect.poll(() => led.accepted).toHaveBeenCalledTimes(1)
})
