import { readFileSync, renameSync, truncateSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { shellQuoted } from '../../../src/base/text/shell-quoted.ts'
import { onListing } from '../../../src/sources/locate/partition/live-partition.ts'
import { partitionPath } from '../../../src/sources/locate/resolve-path.ts'
import { PartitionListing } from '../../../src/sources/scan/partition-listing.ts'
import {
  diskFileSystem,
  Log,
  logFileName,
  offsetIndexFileName,
} from '../../../src/storage/index.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { asRunning, sizedLog } from '../../support/dirs/sized-log.ts'
import { runLine } from '../../support/readers.ts'

describe('a partition that stands still is listed three times, and once more by a read that holds its files', () => {
  const logDir = copyFixture('broker-4.1.0')

  it.each([
    'read DIR',
    'read DIR --timestamp 2020-01-01',
    'read DIR --last 3 --value-regex 7 --isolation read_committed',
    'read ROOT --topic TOPIC --latest-per-key',
    'verify DIR',
    'verify ROOT',
  ])('%s', async (line) => {
    const list = vi.spyOn(diskFileSystem, 'list')
    onTestFinished(() => list.mockRestore())
    for (const topic of ['orders-none', 'payments', 'compacted', 'trimmed']) {
      list.mockClear()
      const words = line
        .replace('DIR', shellQuoted(join(logDir, `${topic}-0`)))
        .replace('ROOT', shellQuoted(logDir))
      expect((await runLine(words.replace('TOPIC', topic))).exitStatus).toBe(0)
      const count = list.mock.calls.filter(([dir]) => basename(dir) === `${topic}-0`).length
      expect(count, topic).toBeGreaterThan(0)
      expect(count, topic).toBeLessThanOrEqual(line.startsWith('read') ? 4 : 3)
    }
  })
})

it('reads an index that is trimmed meanwhile as it was', () => {
  const dir = asRunning(sizedLog({ batches: 4 }), 1200)
  const path = join(dir, offsetIndexFileName(0n))
  const before = readFileSync(path)
  const listing = new PartitionListing(diskFileSystem, dir)
  const file = listing.open(path, 'read')
  truncateSync(path, 16)
  const bytes = Buffer.alloc(1200, 1)
  expect(file.read(bytes, 0, 1200, 0)).toBe(1200)
  file.close()
  expect([bytes, listing.isOutdated]).toEqual([before, false])
})

it('gives up on a partition whose segments never stand still', () => {
  const dir = sizedLog({ batches: 1 })
  const path = join(dir, logFileName(0n))
  const work = ({ fs }: { fs: PartitionListing }): void => {
    fs.stat(path)
    writeFileSync(`${path}.cleaned`, readFileSync(path))
    renameSync(`${path}.cleaned`, path)
    fs.stat(path)
  }
  expect(() => onListing(partitionPath(diskFileSystem, dir, dir), work)).toThrow(
    'change faster than they can be read',
  )
})

it('believes a fault that is found twice, although the log keeps growing', () => {
  const dir = sizedLog({ batches: 1 })
  let attempts = 0
  const work = (): string => {
    writeFileSync(join(dir, logFileName(BigInt(100 + attempts++))), '')
    return 'damaged'
  }
  expect(onListing(partitionPath(diskFileSystem, dir, dir), work, (fault) => fault)).toBe('damaged')
  expect(attempts).toBe(2)
})

it('old entries behind the used ones are no fault while the writer of an index runs', async () => {
  const dir = sizedLog({ batches: 12 })
  const stale = ['.index', '.timeindex'].map((suffix) => {
    const path = join(dir, logFileName(0n).replace('.log', suffix))
    return { path, bytes: Buffer.concat([readFileSync(path)], 1200) }
  })
  const log = Log.open(dir)
  log.truncateTo(20n)
  for (const { path, bytes } of stale) writeFileSync(path, bytes)
  const verify = () => runLine(`verify ${shellQuoted(dir)} --fail-on warning`)
  const running = await verify()
  expect(running.exitStatus, running.output).toBe(0)
  log.abandon()
  expect((await verify()).stdout).toContain('I5-position')
})
