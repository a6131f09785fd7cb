import { basename, dirname, join } from 'node:path'
import { afterEach, describe, expect, it, vi } from 'vitest'
import Retain from '../../../src/commands/retain.ts'
import { diskFileSystem } from '../../../src/storage/index.ts'
import { tearLastBatch } from '../../support/dirs/torn.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'

/** Its segments begin at 0, 450, 900, 1350 and 1800, and it has four records a second. */
const PARTITION = 'orders-none-0'
const FLAGS = ['--topic=orders-none', '--no-backup', '--now=2026-01-01T00:10Z']
const BY_SIZE = '--config=retention.bytes=100000'

afterEach(() => vi.restoreAllMocks())

/** Collects the base offsets of the segments of which more than a few headers are read. */
function watchReads(): () => number[] {
  const bytes = new Map<number, number>()
  const open = diskFileSystem.open.bind(diskFileSystem)
  vi.spyOn(diskFileSystem, 'open').mockImplementation((path, mode) => {
    const file = open(path, mode)
    if (basename(dirname(path)) !== PARTITION || !path.endsWith('.log')) return file
    const read = file.read.bind(file)
    const base = parseInt(basename(path), 10)
    file.read = (...args) => {
      const count = read(...args)
      bytes.set(base, (bytes.get(base) ?? 0) + count)
      return count
    }
    return file
  })
  return () => [...bytes].flatMap(([base, count]) => (count > 60_000 && base < 1800 ? base : []))
}

describe.each([[['--dry-run']], [[]]])('a list with %j', (dryRun) => {
  it.each([
    [[BY_SIZE], []],
    [['--config=retention.ms=400000'], [0, 450]],
    [[BY_SIZE, '--config=retention.ms=400000'], [900]],
  ])('reads only the segments whose age decides: %j', async (limits, expected) => {
    const logDir = copyFixture('broker-4.1.0')
    const segmentsRead = watchReads()
    await succeeds(Retain, logDir, ...FLAGS, ...limits, ...dryRun)
    expect(segmentsRead()).toEqual(expected)
  })

  it('has the count of records in JSON', async () => {
    const logDir = copyFixture('broker-4.1.0')
    const json = await succeeds(Retain, logDir, ...FLAGS, BY_SIZE, '--json', ...dryRun)
    expect(JSON.parse(json)).toMatchObject([{ removed: { records: 900 } }])
  })

  it.each(['verbose', 'torn'])('has it for a partition that it prints in full: %s', async (why) => {
    const logDir = copyFixture('broker-4.1.0')
    if (why === 'torn') tearLastBatch(join(logDir, PARTITION))
    const flag = why === 'torn' ? '--broker-is-stopped' : '--verbose'
    const argv = [logDir, ...FLAGS, BY_SIZE, flag, ...dryRun]
    const { stdout, stderr } = await runCommand(Retain, argv, { terminal: true, stdin: 'y\n' })
    expect(stdout).toMatch(/-0: 900 records (would be|were) removed/)
    expect(stderr.includes('-0: 900 records would be removed')).toBe(dryRun.length === 0)
  })
})
