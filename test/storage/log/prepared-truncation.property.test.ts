import { cpSync, readdirSync, readFileSync, rmSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { expect, it, vi } from 'vitest'
import { BatchBuilder, buildEndTransactionMarker } from '../../../src/records/batch-builder.ts'
import { Log } from '../../../src/storage/index.ts'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runs } from '../../support/part.ts'

const START = 1_800_000_000_000n
const OPTIONS = {
  config: { 'index.interval.bytes': '100', 'retention.ms': '-1' },
  now: () => START,
}
const SHORT = { segmentCount: 1, bytes: 100 }

const STEP = fc.record({
  kind: fc.constantFrom('batch', 'batch', 'batch', 'batch', 'marker', 'roll', 'restart'),
  producerId: fc.bigInt(0n, 2n),
  time: fc.bigInt(0n, 20n),
  count: fc.integer({ min: 1, max: 3 }),
})
type Step = typeof STEP extends fc.Arbitrary<infer Value> ? Value : never

function play(dir: string, steps: readonly Step[]): Log {
  let log = Log.open(dir, OPTIONS)
  for (const { kind, producerId, time, count } of steps) {
    const producer = { producerId, producerEpoch: 0 }
    if (kind === 'restart') {
      log.close()
      log = Log.open(dir, OPTIONS)
    } else if (kind === 'roll') {
      if (log.segments.at(-1)?.size !== 0) log.roll()
    } else if (kind === 'marker') {
      const end = { type: count === 1 ? 'ABORT' : 'COMMIT', coordinatorEpoch: 0 } as const
      const marker = buildEndTransactionMarker(end, { ...producer, timestamp: START + time })
      log.appendAsLeader(marker, { origin: 'coordinator' })
    } else {
      const last = log.producerState.producer(producerId)?.batches.at(-1)?.lastSequence ?? -1
      const builder = new BatchBuilder({
        ...producer,
        baseSequence: last + 1,
        isTransactional: true,
      })
      for (let i = 0; i < count; i++) builder.append(START + time, { key: null, value: null })
      log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
    }
  }
  return log
}

const filesOf = (dir: string): string[] =>
  readdirSync(dir).map((name) => `${name} ${readFileSync(join(dir, name), 'base64')}`)

interface Case {
  readonly steps: readonly Step[]
  readonly lost: 'nothing' | 'snapshots' | 'time indexes'
  /** Offsets from the end. */
  readonly cut: bigint
  readonly logStart: bigint
  readonly stride: typeof SHORT | undefined
}

function outcomeOf({ steps, lost, cut, logStart, stride }: Case, isPrepared: boolean): object {
  const dir = join(temporaryDir(), 'orders-0')
  let log = play(dir, steps)
  if (lost !== 'nothing') {
    log.close()
    const names = readdirSync(dir).map((name) => join(dir, name))
    const snapshots = names.filter((name) => name.endsWith('.snapshot'))
    if (lost === 'snapshots') for (const name of snapshots.slice(0, -1)) rmSync(name)
    else for (const name of names) if (name.endsWith('.timeindex')) truncateSync(name)
    log = Log.open(dir, OPTIONS)
  }
  if (logStart > 0n) log.incrementLogStartOffset(log.updateHighWatermark(logStart))
  const offset = log.logEndOffset > cut ? log.logEndOffset - cut : 0n
  if (isPrepared) runToCompletion(log.approachTruncation(offset, () => true, stride))
  else if (offset < log.logStartOffset) log.deleteOldSegments()
  log.truncateTo(offset)
  const outcome = {
    snapshots: log.producerState.snapshotOffsets,
    producers: Array.from(log.producerState.producers(), (entry) => ({
      ...entry,
      batches: entry.batches,
    })),
    lastStableOffset: log.lastStableOffset,
    largest: log.segments.at(-1)?.maxTimestampSoFar,
  }
  log.close()
  return { ...outcome, files: filesOf(dir) }
}

function expectSame(each: Case): void {
  expect(outcomeOf(each, true)).toEqual(outcomeOf(each, false))
}

it('a truncation leaves the same files and producers whether or not it was prepared', async () => {
  const cases = fc.record<Case>({
    steps: fc.array(STEP, { minLength: 5, maxLength: 30, size: 'max' }),
    lost: fc.constantFrom('nothing', 'nothing', 'snapshots', 'time indexes'),
    cut: fc.bigInt(1n, 30n),
    logStart: fc.oneof(fc.constant(0n), fc.bigInt(1n, 10n)),
    stride: fc.constantFrom(SHORT, SHORT, undefined),
  })
  await fc.assert(fc.property(cases, expectSame), { numRuns: runs(40) })
})

const BATCH: Step = { kind: 'batch', producerId: 0n, time: 0n, count: 1 }
const ROLL: Step = { ...BATCH, kind: 'roll' }

it('a long truncation leaves a whole log after each step, also to who finds it after a crash', () => {
  const dir = join(temporaryDir(), 'orders-0')
  const log = play(dir, [...new Array<Step>(8).fill(BATCH), ROLL, BATCH, ROLL, BATCH, ROLL, BATCH])
  const ends = new Set<bigint>()
  const steps = log.approachTruncation(1n, () => true, SHORT)
  while (steps.next().done !== true) {
    ends.add(log.logEndOffset)
    const copy = join(temporaryDir(), 'orders-0')
    cpSync(dir, copy, { recursive: true, filter: (path) => !path.endsWith('lock') })
    const found = Log.open(copy, OPTIONS)
    for (const { logEndOffset, producerState } of [log, found]) {
      expect(logEndOffset).toBe(log.logEndOffset)
      expect(producerState.producer(0n)?.batches.at(-1)?.lastOffset).toBe(logEndOffset - 1n)
    }
    found.close()
  }
  expect([...ends].filter((end) => end < 11n)).toEqual([10n, 9n, 6n, 4n])
  log.close()
})

it('a long truncation ends where it is when it is not wanted any more', () => {
  const log = play(
    join(temporaryDir(), 'orders-0'),
    new Array<Step[]>(6).fill([ROLL, BATCH]).flat(),
  )
  runToCompletion(log.approachTruncation(1n, () => log.logEndOffset > 4n, SHORT))
  expect(log.logEndOffset).toBe(4n)
  log.close()
})

it('a stop at which all producers have expired does not hide an open transaction', () => {
  const old = { ...BATCH, time: -2n * 86_400_000n }
  const marker: Step = { ...old, kind: 'marker' }
  const log = play(join(temporaryDir(), 'orders-0'), [old, marker, ROLL, marker, ROLL, BATCH])
  runToCompletion(log.approachTruncation(1n, () => true, SHORT))
  expect(log.producerState.isEmpty).toBe(true)
  log.truncateTo(1n)
  expect(log.lastStableOffset).toBe(0n)
  log.close()
})

it.each([0n, 1n])(
  'stops do not read a time index that the cut empties, with log start %s',
  (logStart) => {
    const steps = [BATCH, { ...BATCH, time: 1n }, BATCH, BATCH, BATCH]
    steps.push({ ...BATCH, kind: 'restart' })
    expectSame({ steps, lost: 'nothing', cut: 4n, logStart, stride: SHORT })
  },
)

it('a preparation that retention disturbs begins again', () => {
  const log = play(join(temporaryDir(), 'orders-0'), [BATCH, ROLL, BATCH, BATCH, BATCH])
  const steps = log.approachTruncation(3n, () => true)
  expect(steps.next().done).toBe(false)
  log.deleteRecords(1n)
  runToCompletion(steps)
  const replay = vi.spyOn(log.producerState, 'prepareUpdate')
  log.truncateTo(3n)
  expect(replay).not.toHaveBeenCalled()
  log.close()
})

it.each([-1n, 1n])(
  'what lies below the log start goes in steps before a cut to %s, and no deleted record returns',
  (offset) => {
    const log = play(
      join(temporaryDir(), 'orders-0'),
      new Array<Step[]>(20).fill([ROLL, BATCH]).flat(),
    )
    log.deleteRecords(19n)
    const counts = [readdirSync(log.dir).length]
    const steps = log.approachTruncation(offset, () => true, SHORT)
    while (steps.next().done !== true) {
      counts.push(readdirSync(log.dir).length)
      expect(log.logStartOffset).toBe(19n)
    }
    expect(log.segments).toHaveLength(1)
    expect(Math.max(...counts.map((count, i) => count - (counts[i + 1] ?? count)))).toBeLessThan(6)
    log.close()
  },
)

it('a cut below the log start leaves a leader epoch after each step', () => {
  const log = play(
    join(temporaryDir(), 'orders-0'),
    new Array<Step[]>(8).fill([ROLL, BATCH]).flat(),
  )
  log.deleteRecords(5n)
  const steps = log.approachTruncation(1n, () => true, SHORT)
  while (steps.next().done !== true) expect(log.leaderEpochs.latestEpoch).toBe(0)
  expect(log.logEndOffset).toBe(6n)
  log.close()
})
