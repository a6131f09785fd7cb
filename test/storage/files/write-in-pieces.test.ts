import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { writeInPieces } from '../../../src/storage/files/write-in-pieces.ts'
import type { WriteOutcome } from '../../../src/storage/files/background-writer.ts'

const PIECES = ['0 ab', '2 cd', '4 e']

/** The pieces before `last` are written at once. That one ends as `outcome`, by itself or when it is stopped. */
async function written(last: number, outcome: WriteOutcome, isStopped: boolean) {
  const begun: string[] = []
  const job = writeInPieces(Buffer.from('abcde'), 2, (piece, start) => {
    const isBefore = begun.push(`${start} ${String(piece)}`) <= last
    let end = (): void => undefined
    const done = new Promise<void>((resolve) => (end = resolve))
    if (isBefore || !isStopped) end()
    return { done, stop: () => (end(), isBefore ? 'written' : outcome) }
  })
  await nextTurn()
  const first = job.stop()
  await job.done
  return { begun, outcomes: [first, job.stop()] }
}

it.each([
  [0, 'not begun', 'not begun'],
  [0, 'failed', 'failed'],
  [0, 'written', 'failed'],
  [1, 'not begun', 'failed'],
  [1, 'written', 'failed'],
  [2, 'not begun', 'failed'],
  [2, 'failed', 'failed'],
  [2, 'written', 'written'],
] as const)('ends at piece %d, which is %s, as %s', async (last, outcome, whole) => {
  const expected = { begun: PIECES.slice(0, last + 1), outcomes: [whole, whole] }
  expect(await written(last, outcome, true)).toEqual(expected)
  if (outcome !== 'written') expect(await written(last, outcome, false)).toEqual(expected)
})
