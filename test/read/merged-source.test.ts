import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import Read from '../../src/commands/read.ts'
import { BatchScanner } from '../../src/storage/index.ts'
import { writeNumberedLog } from '../support/dirs/numbered-log.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { runCommand } from '../support/run-command.ts'

test('the partitions of a merge share the memory for reading ahead', async () => {
  const logDir = temporaryDir()
  const times = Array.from({ length: 100 }, (_, n) => n)
  for (let partition = 0; partition < 64; partition++) {
    const length = partition === 0 ? 400 : 1
    const batches = Array.from({ length }, (_, n) => ({ at: 100 * n, times }))
    writeNumberedLog(join(logDir, `t-${partition}`), [batches])
  }
  const current = vi.spyOn(BatchScanner.prototype, 'current')
  /** How far into its buffer a scanner has had batches. */
  const usedBytes = async (...flags: string[]): Promise<number> => {
    current.mockClear()
    expect((await runCommand(Read, [logDir, '--count', ...flags])).stdout).toBe('46300\n')
    return Math.max(...current.mock.results.map(({ value }) => (value as { end: number }).end))
  }
  expect(await usedBytes()).toBeGreaterThan(400_000)
  expect(await usedBytes('--merge', 'offset')).toBeLessThanOrEqual(256 * 1024)
  current.mockRestore()
})
