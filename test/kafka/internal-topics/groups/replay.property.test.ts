import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import {
  type CommittedOffset,
  OffsetStore,
} from '../../../../src/kafka/internal-topics/groups/offset-store.ts'
import {
  offsetRecord,
  offsetTombstone,
} from '../../../../src/kafka/internal-topics/groups/offset-record.ts'
import { renewalRecords } from '../../../../src/kafka/internal-topics/groups/renewal.ts'
import { GroupReplay } from '../../../../src/kafka/internal-topics/groups/replay.ts'
import { ZERO_UUID } from '../../../../src/kafka/protocol/reader.ts'
import { BatchBuilder } from '../../../../src/records/batch-builder.ts'
import { batchAt } from '../../../../src/records/batches.ts'
import { encodeEndTransactionMarker } from '../../../../src/records/control-record.ts'

const GROUPS = ['billing', 'shipping']
const METADATA_LEVEL = 27

const record = fc.record({
  key: fc.record({
    group: fc.constantFrom(...GROUPS),
    topic: fc.constant('t'),
    partition: fc.nat(1),
  }),
  // A null stands for a tombstone, and other metadata makes the replay decode the commit again.
  metadata: fc.constantFrom('', '', '', '', '', 'other', null),
})
const step = fc.record({
  kind: fc.constantFrom('plain', 'plain', 'plain', 'transactional', 'COMMIT', 'ABORT', 'look'),
  producerId: fc.constantFrom(1n, 2n),
  records: fc.array(record, { minLength: 1, maxLength: 4 }),
})

/** A stored offset has getters, which a comparison would leave out. */
function fieldsOf(value: CommittedOffset | undefined): unknown {
  return value && [value.offset, value.recordOffset, value.commitTimestamp, value.metadata]
}

function stateOf(offsets: OffsetStore): unknown {
  return GROUPS.flatMap((group) =>
    offsets
      .keysOf(group)
      .map((key) => [key, [offsets.get(key), ...offsets.pendingOver(key)].map(fieldsOf)]),
  )
}

test('skipping replaced commits gives what applying each record gives, also to the broker', async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 40, size: 'max' }), (steps) => {
      const expected = new OffsetStore()
      // A look at the offsets applies all commits, so `eager` skips none of an earlier batch.
      const [replay, eager] = [new GroupReplay(), new GroupReplay()]
      let offset = 0n
      for (const { kind, producerId, records } of steps) {
        if (kind === 'look') {
          expect(stateOf(replay.offsets)).toEqual(stateOf(expected))
          continue
        }
        const transaction = { producerId, coordinatorPartition: 0 }
        const isControl = kind === 'COMMIT' || kind === 'ABORT'
        const builder = new BatchBuilder({
          baseOffset: offset,
          ...(kind !== 'plain' && {
            producerId,
            producerEpoch: 0,
            baseSequence: 0,
            isTransactional: true,
            isControl,
          }),
        })
        if (isControl) {
          builder.append(0n, encodeEndTransactionMarker({ type: kind, coordinatorEpoch: 0 }))
          expected.endTransaction(transaction, kind)
          offset++
        }
        for (const { key, metadata } of isControl ? [] : records) {
          const recordOffset = offset++
          if (metadata === null) {
            builder.append(0n, offsetTombstone(key))
            expected.remove(key)
            continue
          }
          const value = {
            offset: recordOffset,
            leaderEpoch: 0,
            metadata,
            commitTimestamp: recordOffset,
            expireTimestamp: -1n,
            topicId: ZERO_UUID,
            recordOffset,
          }
          builder.append(0n, offsetRecord(key, value))
          if (kind === 'plain') expected.commit(key, value)
          else expected.commitInTransaction(transaction, key, value)
        }
        for (const each of [replay, eager]) each.add(0, batchAt(builder.build() ?? Buffer.alloc(0)))
        expect(stateOf(eager.offsets)).toEqual(stateOf(expected))
      }
      expect(replay.groups().map(({ groupId }) => groupId)).toEqual(
        GROUPS.filter((group) => expected.ofGroup(group).size > 0),
      )
      expect(stateOf(replay.offsets)).toEqual(stateOf(expected))
      const [renewed, eagerlyRenewed] = [replay, eager].map((each) => [
        ...renewalRecords(each, 0n, METADATA_LEVEL),
      ])
      expect(renewed).toEqual(eagerlyRenewed)
    }),
  )
})
