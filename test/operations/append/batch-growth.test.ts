import { randomBytes } from 'node:crypto'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { performance } from '../../../src/base/platform/timers.ts'
import Append from '../../../src/commands/append.ts'
import Import from '../../../src/commands/import.ts'
import { BatchGrowth } from '../../../src/operations/append/batch-growth.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'

const KIB = 1024
const MIB = 1024 * KIB

/** Nine MiB that no codec makes much smaller, in lines of 1,000 bytes. */
const LINES = randomBytes(7 * MIB)
  .toString('base64')
  .replaceAll(/.{1000}/g, '$&\n')

/** The sizes of the batches in all segments below a directory. */
function batchSizes(logDir: string): number[] {
  const names = readdirSync(logDir, { recursive: true, encoding: 'utf8' })
  return names
    .filter((name) => name.endsWith('.log'))
    .toSorted()
    .flatMap((name) => {
      const bytes = readFileSync(join(logDir, name))
      const sizes = []
      for (let at = 0; at < bytes.length; at += sizes.at(-1) ?? 0)
        sizes.push(12 + bytes.readInt32BE(at + 8))
      return sizes
    })
}

async function written(command: 'append' | 'import', dir: string, ...flags: string[]) {
  const [logDir, file] = [temporaryDir(), join(temporaryDir(), 'input.csv')]
  writeFileSync(file, command === 'import' ? `text\n${LINES}` : LINES)
  const input = command === 'append' ? ['--input', 'lines'] : []
  const argv = [join(logDir, dir), file, ...input, ...flags]
  const { stderr, exitStatus } = await runCommand(command === 'append' ? Append : Import, argv)
  expect(exitStatus, stderr).toBe(0)
  return batchSizes(logDir)
}

describe('the batches of a large file', () => {
  test.each(['append', 'import'] as const)('grow after 8 MiB in %s', async (command) => {
    const sizes = await written(command, 't-0')
    const first = sizes.findIndex((size) => size > 16 * KIB)
    const before = sizes.slice(0, first).reduce((sum, size) => sum + size, 0)
    expect(before).toBeGreaterThanOrEqual(8 * MIB)
    expect(before).toBeLessThan(8 * MIB + 16 * KIB)
    expect(new Set(sizes.slice(first, -1).map((size) => Math.ceil(size / 4096)))).toEqual(
      new Set([12]),
    )
  })

  test('grow after 8 MiB of all partitions together', async () => {
    const sizes = await written('append', '.', '--topic', 't', '--partitions', '3')
    expect(Math.max(...sizes)).toBeGreaterThan(40 * KIB)
  })

  test.each([
    [16 * KIB, ['--batch-size', '16KiB']],
    [17_000, ['--config', 'max.message.bytes=17000']],
    [30_000, ['--config', 'max.message.bytes=30000', '--config', 'compression.type=snappy']],
    [20_000, ['--max-decompressed-bytes', '20000', '--compression', 'lz4']],
  ])('have at most %i bytes with %j', async (most, flags) => {
    const sizes = await written('append', 't-0', ...flags)
    expect(Math.max(...sizes)).toBeLessThanOrEqual(most)
    expect(sizes.at(-2)).toBeGreaterThan(15 * KIB)
  })
})

describe('BatchGrowth', () => {
  afterEach(() => void vi.restoreAllMocks())

  test.each([
    [1, 48 * KIB],
    [128, 32 * KIB],
    [1000, 16 * KIB],
  ])('gives each of %i partitions %i bytes', (length, bytes) => {
    const growth = new BatchGrowth({})
    const limits = Array.from({ length }, () => growth.limitFor(MIB, Infinity))
    limits.at(-1)?.onProgress(8 * MIB)
    expect(limits[0]?.maxBytes()).toBe(bytes)
  })

  test.each([
    [true, [48, 16, 16, 48]],
    [false, [48, 48, 48, 48]],
  ])('looks at the speed only of a live input: %s', (isLive, expected) => {
    let now = 0
    vi.spyOn(performance, 'now').mockImplementation(() => now)
    const limit = new BatchGrowth({ isLive }).limitFor(MIB, Infinity)
    const after = (ms: number, bytes: number) => {
      now += ms
      limit.onProgress(bytes)
      return limit.maxBytes() / KIB
    }
    expect([after(50, 8 * MIB), after(1001, 0), after(10, 16 * KIB), after(10, MIB)]).toEqual(
      expected,
    )
  })
})
