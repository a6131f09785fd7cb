import { expect, it, onTestFinished, vi } from 'vitest'
import {
  OFFSETS_TOPIC,
  TRANSACTIONS_TOPIC,
} from '../../../src/kafka/internal-topics/internal-topics.ts'
import { writeRecordBatchHeader } from '../../../src/records/batch-builder.ts'
import { RECORD_BATCH_OVERHEAD } from '../../../src/records/layout.ts'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'
import { TransactionHarness } from '../../support/transaction-harness.ts'

const ALL = { states: [], producerIds: [], durationMs: -1n, idPattern: null }
const LOADING = 'COORDINATOR_LOAD_IN_PROGRESS'

function harness(partitions: number): TransactionHarness {
  const count = String(partitions)
  const node = new TransactionHarness({
    config: {
      'offsets.topic.num.partitions': count,
      'transaction.state.log.num.partitions': count,
    },
  })
  onTestFinished(() => node.close())
  return node
}

it('a listing reads only some of many empty partitions', () => {
  const { groups, coordinator } = harness(70)
  const list = (): unknown[] => [
    runToCompletion(groups.listIds()),
    runToCompletion(coordinator.list(ALL)),
  ]
  expect(list()).toEqual([LOADING, LOADING])
  expect(list()).toEqual([[], []])
})

it('a listing reads the 50 partitions of a new topic, some in each step', () => {
  const { groups, coordinator, replicas } = harness(50)
  const asked = vi.spyOn(replicas, 'partition')
  for (const steps of [groups.listIds(), coordinator.list(ALL)]) {
    asked.mockClear()
    expect(steps.next().done).toBe(false)
    expect(new Set(asked.mock.calls.map(([, partition]) => partition)).size).toBe(8)
    expect(runToCompletion<unknown>(steps)).toEqual([])
  }
})

it('markers in the log of transactions count for a slice, also those of several partitions', () => {
  const { coordinator } = harness(2)
  const marker = {
    producerId: 1n,
    producerEpoch: 0,
    coordinatorEpoch: 0,
    outcome: 'ABORT',
  } as const
  for (let i = 0; i < 6000; i++) void coordinator.writeMarker(TRANSACTIONS_TOPIC, i % 2, marker)
  expect(runToCompletion(coordinator.list(ALL))).toBe(LOADING)
  expect(runToCompletion(coordinator.list(ALL))).toEqual([])
})

it('batches that compaction has emptied count for a slice, also those of several partitions', () => {
  const { groups, coordinator, replicas } = harness(2)
  const both = [OFFSETS_TOPIC, TRANSACTIONS_TOPIC]
  for (const partition of both.flatMap((topic) =>
    [0, 1].map((i) => replicas.partition(topic, i)),
  )) {
    if (typeof partition === 'string') expect.fail(partition)
    for (let baseOffset = 0n; baseOffset < 3000n; baseOffset++) {
      const header = Buffer.alloc(RECORD_BATCH_OVERHEAD)
      writeRecordBatchHeader(header, {
        ...{ baseOffset, lastOffsetDelta: 0, partitionLeaderEpoch: 0, attributes: 0 },
        ...{ baseTimestamp: -1n, maxTimestamp: 1n, recordsCount: 0 },
        ...{ producerId: baseOffset, producerEpoch: 0, baseSequence: 0 },
      })
      partition.log.appendAsFollower(header)
    }
    partition.log.updateHighWatermark(3000n)
  }
  const list = (): unknown[] => [
    runToCompletion(groups.listIds()),
    runToCompletion(coordinator.list(ALL)),
  ]
  expect(list()).toEqual([LOADING, LOADING])
  expect(list()).toEqual([[], []])
})
