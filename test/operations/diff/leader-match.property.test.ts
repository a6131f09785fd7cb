import { join } from 'node:path'
import { expect, test } from 'vitest'
import { highest, lowest } from '../../../src/base/collections/highest.ts'
import { CorruptBatchError } from '../../../src/base/errors.ts'
import { matchLeader } from '../../../src/operations/diff/leader-match.ts'
import { repairTarget } from '../../../src/operations/repair/target.ts'
import { LeaderEpochs, matchingOffset } from '../../../src/storage/index.ts'
import { seededRandom } from '../../support/fault-file-system.ts'
import { batchesOf } from '../../support/dirs/log-difference.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { flip, nth, storedBatches } from '../../support/dirs/written-replicas.ts'
import {
  appended,
  type DirectoryOptions,
  endOf,
  type LeaderHistory,
  randomHistory,
  type ReplicaHistory,
  RESENT,
  writeHistory,
} from '../../support/leader-histories.ts'
import { EXHAUSTIVE, SEED } from '../../support/part.ts'

const RUNS = EXHAUSTIVE ? 1000 : 40

function* histories(count = RUNS): Generator<LeaderHistory & { readonly random: () => number }> {
  for (let run = 0; run < count; run++) {
    const random = seededRandom(SEED + run * 7919)
    yield { ...randomHistory(random), random }
  }
}

function whole(history: ReplicaHistory): ReplicaHistory {
  return { ...history, startOffset: 0n }
}

/** Writes both replicas, and returns a function that says where the follower's log would end. */
function written(
  history: Pick<LeaderHistory, 'follower' | 'leader'>,
  options: (side: 'follower' | 'leader') => DirectoryOptions = () => ({}),
): { readonly follower: string; readonly leader: string; readonly matchedEnd: () => bigint } {
  const dir = temporaryDir()
  const [follower = '', leader = ''] = (['follower', 'leader'] as const).map((side) =>
    writeHistory(join(dir, side, 'orders-0'), history[side], options(side)),
  )
  const matchedEnd = (): bigint =>
    matchLeader({ follower: repairTarget(follower), leader: repairTarget(leader) }).offset ??
    endOf(history.follower.batches)
  return { follower, leader, matchedEnd }
}

test('the epochs alone lead to the end of the common batches', () => {
  for (const { follower, leader, commonEnd } of histories(RUNS * 10)) {
    const [own, theirs] = [follower, leader].map(({ batches }) => ({
      leaderEpochs: new LeaderEpochs(
        batches.map(({ epoch, baseOffset }) => ({ epoch, startOffset: baseOffset })),
      ),
      logEndOffset: endOf(batches),
    }))
    expect(own && theirs && matchingOffset(own, theirs)).toBe(commonEnd)
  }
})

test('after retention, all common batches stay, and no other that can be compared', () => {
  for (const { follower, leader, commonEnd } of histories()) {
    const end = written({ follower, leader }).matchedEnd()
    const start = highest(0n, follower.startOffset, leader.startOffset)
    if (start <= commonEnd) expect(end).toBe(commonEnd)
    else expect(lowest(highest(end, commonEnd), start)).toBe(end)
  }
})

test('a missing or stale checkpoint on either side changes nothing', () => {
  for (const { follower, leader, commonEnd, random } of histories()) {
    const { matchedEnd } = written({ follower: whole(follower), leader: whole(leader) }, () => ({
      listed: [undefined, 'missing' as const, 0, 1, 2][Math.floor(random() * 5)],
    }))
    // A last batch whose epoch is not listed counts as having a flipped bit there. If its records
    // were sent again, it is the same as the other replica's.
    const [own, theirs] = [follower, leader].map(({ batches }) =>
      batches.find(({ baseOffset }) => baseOffset === commonEnd),
    )
    const isLast = own === follower.batches.at(-1) || theirs === leader.batches.at(-1)
    const isResent = own?.bytes.includes(RESENT) && theirs?.bytes.includes(RESENT)
    if (!isLast || isResent !== true) expect(matchedEnd()).toBe(commonEnd)
  }
})

test('different compaction changes nothing', () => {
  for (const { follower, leader, commonEnd, random } of histories()) {
    const replicas = written({ follower: whole(follower), leader: whole(leader) }, () => ({
      keeps: () => random() < 0.6,
    }))
    const keptBelow = (end: bigint): bigint[] =>
      [...batchesOf(replicas.follower)].map(({ lastOffset }) => lastOffset).filter((it) => it < end)
    expect(keptBelow(replicas.matchedEnd())).toEqual(keptBelow(commonEnd))
  }
})

test('a flipped bit in a record of the leader gives the right offset or an error', () => {
  for (const { follower, leader, commonEnd, random } of histories()) {
    const listed = random() < 0.5 ? 'missing' : undefined
    const replicas = written({ follower: whole(follower), leader: whole(leader) }, (side) =>
      side === 'leader' ? { listed } : {},
    )
    const batches = storedBatches(replicas.leader)
    const damaged = batches[Math.floor(random() * batches.length)]
    if (damaged !== undefined) flip(damaged)
    let end: unknown
    try {
      end = replicas.matchedEnd()
    } catch (error) {
      end = error
    }
    // The checkpoint says where each epoch ends, so nothing is in doubt.
    if (listed === undefined || !(end instanceof CorruptBatchError)) expect(end).toBe(commonEnd)
  }
})

/** The logs share offsets 0 to 3, but the leader's copy of 2 and 3 is damaged. */
function withDamageBeforeDivergence(followerEpoch: number): ReturnType<typeof written> {
  const common = appended([], 0, [2, 2])
  const replicas = written(
    {
      follower: { batches: appended(common, followerEpoch, [2], 'other') },
      leader: { batches: appended(common, 0, [2]) },
    },
    () => ({ listed: 'missing' }),
  )
  flip(nth(storedBatches(replicas.leader), 1))
  return replicas
}

test("a batch stays if the leader's copy is damaged, and its epoch continues there", () => {
  expect(withDamageBeforeDivergence(1).matchedEnd()).toBe(4n)
})

test('damage just before other records of the same epoch hides the offset', () => {
  expect(withDamageBeforeDivergence(0).matchedEnd).toThrow(CorruptBatchError)
})
