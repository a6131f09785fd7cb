import { describe, expect, test } from 'vitest'
import { StorageIoError } from '../../../src/base/errors.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { checkRecovery, CrashSession, openAfterCrash } from '../../support/crash-session.ts'
import { FaultFileSystem, type PowerLoss } from '../../support/fault-file-system.ts'
import { EXHAUSTIVE, isTaken, SEED } from '../../support/part.ts'

/**
 * A writer's session, which SEED selects, is cut at its operations on the disk: one fails, the process dies, or the power
 * fails. A sample of them is taken, unless all are asked for.
 */
const CALLS = 200
const OPERATIONS = operationsOf(SEED)
const RANDOM_LOSSES = EXHAUSTIVE ? 6 : 1

/** How many operations the whole session makes. */
function operationsOf(seed: number): number {
  const fs = new FaultFileSystem()
  let operations = 0
  fs.onOperation = () => operations++
  new CrashSession(fs, seed).run(CALLS)
  return operations
}

/** The operations to cut at: `count` of them, evenly over the whole session, or all. */
function moments(count: number): ReadonlySet<number> {
  if (EXHAUSTIVE) return new Set(Array.from({ length: OPERATIONS }, (_, i) => i + 1))
  // The seed moves them, so that another session is cut elsewhere.
  const shift = ((SEED % 97) + 97) % 97
  return new Set(
    Array.from(
      { length: count },
      (_, i) => 1 + Math.floor(((i + shift / 97) * OPERATIONS) / count),
    ),
  )
}

function losses(seed: number): PowerLoss[] {
  const random = Array.from({ length: RANDOM_LOSSES }, (_, i) => [
    { data: 'prefix', names: 'prefix', seed: seed * 31 + i },
    { data: 'subset', names: 'prefix', seed: seed * 37 + i },
    { data: 'subset', names: 'all', seed: seed * 41 + i },
    { data: 'subset', names: 'none', seed: seed * 43 + i },
  ])
  return [
    { data: 'none', names: 'none', seed },
    { data: 'none', names: 'all', seed },
    { data: 'all', names: 'none', seed },
    { data: 'all', names: 'all', seed },
    ...(random.flat() as PowerLoss[]),
  ]
}

/** Adds to a failed check where it happened. */
function at(where: string, check: () => void): void {
  try {
    check()
  } catch (error) {
    throw new Error(`${where} (SEED=${SEED}): ${(error as Error).message}`, { cause: error })
  }
}

test(
  'the power fails, or the process dies, between any two operations',
  { timeout: 1_200_000 },
  () => {
    const fs = new FaultFileSystem()
    const session = new CrashSession(fs, SEED)
    const cuts = moments(24)
    const cut = new Set<number>()
    fs.onOperation = (operation, n, path) => {
      if (!cuts.has(n)) return
      cut.add(n)
      const before = `before operation ${n} (${operation} ${path}) of "${session.call}"`
      for (const loss of losses(n)) {
        at(`${JSON.stringify(loss)} ${before}`, () => {
          checkRecovery(fs.powerLoss(loss), session.expectation)
        })
      }
      at(`process died ${before}`, () => {
        const { states, ...rest } = session.expectation
        // What a call that returned has done is seen by the next process, flushed or not.
        checkRecovery(fs.processDeath(), { states: states.slice(-2), ...rest })
      })
    }
    session.run(CALLS)
    expect(cut).toEqual(cuts)
  },
)

test('the power fails again while the log is being recovered', { timeout: 1_200_000 }, () => {
  const fs = new FaultFileSystem()
  const session = new CrashSession(fs, SEED)
  const cuts = moments(5)
  const cut = new Set<number>()
  fs.onOperation = (_operation, n) => {
    if (!cuts.has(n) || (EXHAUSTIVE && n % 17 !== 0)) return
    cut.add(n)
    let recovering = 0
    const found = fs.powerLoss({ data: 'subset', names: 'all', seed: n })
    found.onOperation = (operation, m, path) => {
      recovering++
      if (!isTaken(n + m, 4)) return
      for (const data of ['all', 'none', 'subset'] as const) {
        const again = found.powerLoss({ data, names: 'prefix', seed: n + m })
        at(`recovery after operation ${n} cut before ${m} (${operation} ${path}), ${data}`, () => {
          checkRecovery(again, session.expectation)
        })
      }
    }
    openAfterCrash(found).close()
    // At least its lock.
    expect(recovering).toBeGreaterThan(0)
  }
  session.run(CALLS)
  if (!EXHAUSTIVE) expect(cut).toEqual(cuts)
})

test('recovery that cuts a segment in the middle leaves no hole, wherever it is cut short itself', () => {
  const fs = new FaultFileSystem()
  const log = openAfterCrash(fs)
  for (let i = 0; i < 40; i++) {
    const builder = new BatchBuilder()
    builder.append(1n, { key: null, value: Buffer.alloc(60) })
    log.appendAsLeader(builder.build() ?? Buffer.alloc(0))
  }
  expect(log.segments.length).toBeGreaterThan(2)
  const damaged = fs.processDeath()
  const file = damaged.open(log.segments[0]?.logPath ?? '', 'read-write')
  file.write(Buffer.from([1, 2, 3]), file.size() - 3)
  file.sync()
  file.close()
  let operations = 0
  damaged.onOperation = () => {
    operations++
    for (const data of ['all', 'none'] as const) {
      const found = openAfterCrash(damaged.powerLoss({ data, names: 'prefix', seed: operations }))
      let next = 0n
      for (const batch of found.batches()) expect(batch.baseOffset).toBe(next++)
      expect(found.logEndOffset).toBe(next)
      found.close()
    }
  }
  openAfterCrash(damaged).close()
  expect(operations).toBeGreaterThan(10)
})

/** Runs the session until an operation fails, and abandons it as a program does. */
function runUntilFailure(isFailing: (n: number) => boolean): {
  fs: FaultFileSystem
  session: CrashSession
  failed: string | undefined
} {
  const fs = new FaultFileSystem()
  const session = new CrashSession(fs, SEED)
  let failed: string | undefined
  fs.failWhen((operation, n, path) => {
    if (!isFailing(n)) return false
    failed ??= `operation ${n} (${operation} ${path}) of "${session.call}" failed`
    return true
  })
  try {
    session.run(CALLS)
  } catch (error) {
    if (!(error instanceof StorageIoError)) throw error
    session.giveUp()
  }
  fs.failWhen(undefined)
  return { fs, session, failed }
}

describe.each([
  ['one operation fails', (from: number) => (n: number) => n === from],
  ['every operation fails from one on', (from: number) => (n: number) => n >= from],
])('%s', (_name, failing) => {
  test('and the next opening finds everything', { timeout: 1_200_000 }, () => {
    for (const from of moments(12)) {
      const {
        fs,
        session,
        failed = `operation ${from} did not fail`,
      } = runUntilFailure(failing(from))
      expect(failed).toMatch(new RegExp(`^operation ${from} \\(`))
      const { states, ...rest } = session.expectation
      expect(fs.openFiles, failed).toEqual([])
      for (const loss of losses(from).slice(0, 5)) {
        at(`${failed}, then ${JSON.stringify(loss)}`, () => {
          checkRecovery(fs.powerLoss(loss), session.expectation)
        })
      }
      at(failed, () => {
        checkRecovery(fs, { states: states.slice(-2), ...rest })
      })
    }
  })
})
