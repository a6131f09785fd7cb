import assert from 'node:assert'
import { type RunnerTask, TestRunner } from 'vitest'

/** EXHAUSTIVE=1 takes all cases of which a run otherwise takes a part. SEED says which part. */
export const EXHAUSTIVE = process.env['EXHAUSTIVE'] === '1'
export const SEED = Number(process.env['SEED'] ?? 1)

/** Whether this run takes the `n`th of many cases: it takes one of `step`. */
export function isTaken(n: number, step: number): boolean {
  return EXHAUSTIVE || (n + Math.abs(SEED)) % step === 0
}

/** One of `step` cases, as many whatever the seed. */
export function part<T>(cases: readonly T[], step: number): readonly T[] {
  if (EXHAUSTIVE) return cases
  const count = Math.ceil(cases.length / step)
  return Array.from({ length: count }, (_, i) => (Math.abs(SEED) + i * step) % cases.length)
    .sort((a, b) => a - b)
    .flatMap((index) => cases.slice(index, index + 1))
}

/** One of `step` cases in a row of a table. Any `step` rows in sequence take each case once. */
export function partOfRow<T>(row: number, cases: readonly T[], step: number): T[] {
  return cases.filter((_, column) => isTaken(row + column, step))
}

/**
 * Skips the running test unless this run takes it. The suites of a `describe.each` are the rows of a table, and their tests
 * are its columns. Any `step` rows in sequence take each test once, so `step` must not exceed the number of rows.
 */
export function skipUnlessTaken(step: number): void {
  const test = TestRunner.getCurrentTest()
  assert(test !== undefined, 'no test is running')
  test.context.skip(!isTaken(placeOf(test), step), 'this seed takes it in another suite')
}

/** The sum of the positions that a test and its suites have among their siblings. */
function placeOf(task: RunnerTask): number {
  const { suite, file } = task
  return (suite ?? file).tasks.indexOf(task) + (suite === undefined ? 0 : placeOf(suite))
}

/** How often a slow property runs: ten times as often if all is asked for. */
export function runs(count: number): number {
  return EXHAUSTIVE ? 10 * count : count
}
