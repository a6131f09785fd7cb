import { expect, it } from 'vitest'
import {
  type EndFacts,
  type GapFacts,
  judgeEnd,
  judgeGap,
  judgeStart,
  type StartFacts,
  type LossVerdict,
} from '../../../src/storage/segments/loss-rules.ts'

const textOf = ({ fate, evidence }: LossVerdict): string => `${fate} ${evidence}`

it.each<[Partial<StartFacts>, string]>([
  [{ isIndexed: true }, 'lost index'],
  [{ isCheckpointed: true, hasSnapshot: true }, 'lost epochs'],
  [{ isCheckpointed: true }, 'unknown epochs-alone'],
  [{ hasSnapshot: true }, 'unknown epochs-alone'],
])('a start with %j is %s', (facts, verdict) => {
  const plain = { isIndexed: false, isCheckpointed: false, hasSnapshot: false }
  expect(textOf(judgeStart({ ...plain, ...facts }))).toBe(verdict)
})

/** A segment is missing between dense ones, in a topic that is not compacted. */
const DENSE: GapFacts = {
  policy: 'delete',
  isOnlyReplica: false,
  checkpoint: 'none',
  isIndexed: false,
  snapshot: 'none',
  isInReplica: false,
  emptySegment: 'none',
  mayBeInPass: false,
  isNamedLater: false,
  wasLeader: false,
  isNearRewritten: false,
  otherGapCount: 0,
  lacksCheckpointFile: false,
}

const LEADER = { isOnlyReplica: true, wasLeader: true }

it.each<[Partial<GapFacts>, string]>([
  [{}, 'lost policy'],
  [{ otherGapCount: 1 }, 'lost policy'],
  [{ policy: 'unknown' }, 'unknown gap'],
  [{ policy: 'compacted' }, 'unknown gap'],

  [{ isIndexed: true, policy: 'compacted', checkpoint: 'after' }, 'lost index'],
  [{ isIndexed: true, isNearRewritten: true, otherGapCount: 2 }, 'lost index'],

  [{ policy: 'compacted', checkpoint: 'after', snapshot: 'naming' }, 'removed compaction'],
  [{ policy: 'compacted', checkpoint: 'in', emptySegment: 'rolled' }, 'lost snapshot'],
  [{ policy: 'compacted', checkpoint: 'in', mayBeInPass: true }, 'unknown cleaning'],
  [{ policy: 'compacted', isIndexed: true, mayBeInPass: true }, 'lost index'],

  [{ isNearRewritten: true, policy: 'compacted' }, 'removed compaction'],
  [{ isNearRewritten: true, policy: 'unknown' }, 'removed compaction'],
  [{ isNearRewritten: true, otherGapCount: 1 }, 'removed compaction'],
  [{ isNearRewritten: true }, 'unknown conflict'],
  [{ isNearRewritten: true, policy: 'compacted', snapshot: 'naming' }, 'unknown gap'],
  [{ isNearRewritten: true, policy: 'unknown', isInReplica: true }, 'unknown gap'],
  [{ otherGapCount: 2 }, 'unknown conflict'],

  [{ isNearRewritten: true, snapshot: 'naming' }, 'lost snapshot'],
  [{ isNearRewritten: true, isInReplica: true }, 'lost replica'],
  [{ isNearRewritten: true, isNamedLater: true }, 'lost policy'],
  [{ isNearRewritten: true, isNamedLater: true, isOnlyReplica: true }, 'unknown conflict'],
  [{ isNearRewritten: true, isNamedLater: true, ...LEADER }, 'lost policy'],
  [{ isNearRewritten: true, isNamedLater: true, lacksCheckpointFile: true }, 'unknown conflict'],
  [{ otherGapCount: 2, snapshot: 'naming', policy: 'unknown' }, 'lost snapshot'],
  [{ otherGapCount: 2, isInReplica: true, policy: 'unknown' }, 'lost replica'],
  [{ otherGapCount: 2, isNamedLater: true }, 'lost policy'],
  [{ otherGapCount: 2, ...LEADER }, 'lost policy'],
  [{ isNamedLater: true, policy: 'unknown' }, 'unknown gap'],

  [{ emptySegment: 'rolled', otherGapCount: 2 }, 'lost policy'],
  [{ emptySegment: 'rolled', policy: 'unknown' }, 'unknown gap'],
  [
    { emptySegment: 'rolled', policy: 'compacted', checkpoint: 'before', ...LEADER },
    'lost snapshot',
  ],
  [{ emptySegment: 'rolled', isOnlyReplica: true }, 'unknown conflict'],
  [{ emptySegment: 'rolled', isOnlyReplica: true, isNamedLater: true }, 'lost policy'],
  [{ emptySegment: 'bare' }, 'lost policy'],
  [{ emptySegment: 'bare', ...LEADER }, 'lost policy'],
  [{ emptySegment: 'bare', isOnlyReplica: true, isNamedLater: true }, 'unknown conflict'],
  [{ emptySegment: 'mark', snapshot: 'naming', isNamedLater: true }, 'unknown mark'],

  [{ isInReplica: true, policy: 'unknown' }, 'lost replica'],
  [{ isInReplica: true, emptySegment: 'mark' }, 'lost replica'],
  [{ isInReplica: true, policy: 'compacted' }, 'unknown gap'],

  [{ snapshot: 'naming', policy: 'unknown' }, 'lost snapshot'],
  [{ snapshot: 'naming', policy: 'compacted' }, 'lost snapshot'],
  [{ snapshot: 'at-start', policy: 'compacted', isOnlyReplica: true }, 'lost snapshot'],
  [{ snapshot: 'at-start' }, 'lost policy'],
  [{ snapshot: 'at-start', policy: 'unknown' }, 'unknown gap'],
  [{ snapshot: 'at-start', policy: 'compacted' }, 'unknown gap'],
])('a gap with %j is %s', (facts, verdict) => {
  expect(textOf(judgeGap({ ...DENSE, ...facts }))).toBe(verdict)
})

const NO_WITNESS: EndFacts = {
  wasClosedLater: false,
  checkpoints: 'none',
  isCommitted: false,
  hasLostSegment: false,
  hasLaterData: false,
  mayBeCutInBatch: false,
  hasLaterProducer: false,
}

it.each<[Partial<EndFacts>, string]>([
  [{ wasClosedLater: true }, 'unknown cut-in-batch'],
  [{ wasClosedLater: true, hasLaterData: true }, 'lost closed'],
  [{ wasClosedLater: true, hasLaterProducer: true }, 'lost closed'],
  [{ wasClosedLater: true, checkpoints: 'both' }, 'lost closed'],
  [{ wasClosedLater: true, checkpoints: 'both', mayBeCutInBatch: true }, 'unknown cut-in-batch'],
  [{ hasLaterData: true }, 'unknown index'],
  [{ hasLaterData: true, hasLostSegment: true }, 'lost index'],
  [{ checkpoints: 'one', isCommitted: true }, 'unknown high-watermark'],
  [{ checkpoints: 'one', isCommitted: true, hasLaterData: true }, 'lost high-watermark'],
  [{ checkpoints: 'one', hasLaterData: true }, 'lost closed'],
])('an end with %j is %s', (facts, verdict) => {
  expect(textOf(judgeEnd({ ...NO_WITNESS, ...facts }))).toBe(verdict)
})
