import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { GroupReplay } from '../../../../src/kafka/internal-topics/groups/replay.ts'
import {
  readGroupRecord,
  writeGroupRecord,
} from '../../../../src/kafka/protocol/coordinator-record.ts'
import { OFFSET_COMMIT_VALUE } from '../../../../src/kafka/protocol/messages/offset-commit-value.ts'
import { ZERO_UUID } from '../../../../src/kafka/protocol/reader.ts'
import { BatchBuilder } from '../../../../src/records/batch-builder.ts'
import { batchAt } from '../../../../src/records/batches.ts'

const mostly = <T>(usual: T, ...others: T[]) =>
  fc.oneof({ arbitrary: fc.constant(usual), weight: 6 }, fc.constantFrom(...others))
const int64 = fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n)
const commit = fc.record({
  partition: fc.nat(1),
  form: mostly('whole', 'cut', 'tombstone'),
  value: fc.record({
    offset: int64,
    leaderEpoch: mostly(1, 2),
    metadata: mostly('a', 'b', 'é'.repeat(100)),
    commitTimestamp: int64,
    expireTimestamp: mostly(-1n, 5n),
    topicId: mostly('AAAAAAAAAAAAAAAAAAAABA', 'AAAAAAAAAAAAAAAAAAAACA', ZERO_UUID),
  }),
})

test('a commit that resembles the one before is replayed as its codec reads it, in every version', async () => {
  await fc.assert(
    fc.property(fc.nat(OFFSET_COMMIT_VALUE.versions[1]), fc.array(commit), (version, commits) => {
      const replay = new GroupReplay()
      for (const { partition, form, value } of commits) {
        const key = { group: 'billing', topic: 'orders', partition }
        const record = writeGroupRecord(
          { type: 'OffsetCommit', key, value: form === 'tombstone' ? null : value },
          version,
        )
        const before = replay.offsets.get(key)
        const builder = new BatchBuilder()
        builder.append(
          0n,
          form === 'cut' ? { ...record, value: record.value?.subarray(0, -1) } : record,
        )
        replay.add(0, batchAt(builder.build() ?? Buffer.alloc(0)))
        const after = replay.offsets.get(key)
        if (form === 'whole') expect(after).toMatchObject(readGroupRecord(record)?.value ?? [])
        else expect(after).toBe(form === 'cut' ? before : undefined)
      }
      expect(replay.unreadable).toBe(commits.filter(({ form }) => form === 'cut').length)
    }),
  )
})
