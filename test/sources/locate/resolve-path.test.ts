import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { describe, expect, it, test } from 'vitest'
import { NotAPartitionError } from '../../../src/base/errors.ts'
import { destinationOf } from '../../../src/sources/locate/destinations/append-destination.ts'
import { dumpTargetsIn, requireDumpTarget } from '../../../src/sources/locate/files/dump-target.ts'
import {
  type FilePath,
  resolvePath,
  logDirStateOf,
} from '../../../src/sources/locate/resolve-path.ts'
import { findSegments } from '../../../src/sources/locate/files/segment-paths.ts'
import { partitionSourcesOf } from '../../../src/read/partition-source.ts'
import { repairTarget, repairTargets } from '../../../src/operations/repair/target.ts'
import { bytesToVerify } from '../../../src/operations/verify/thread-plan.ts'
import { diskFileSystem } from '../../../src/storage/files/disk.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { sourceAt } from '../../support/dirs/on-disk.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { needLinux } from '../../support/linux.ts'

const ROOT = join(FIXTURES, 'broker-4.1.0')

test('a partition, and the log directory that it is in', () => {
  const found = resolvePath(join(ROOT, 'trimmed-0/'), diskFileSystem)
  expect(found).toMatchObject({
    kind: 'partition',
    dir: join(ROOT, 'trimmed-0'),
    displayPath: join(ROOT, 'trimmed-0/'),
    name: 'trimmed-0',
    topic: 'trimmed',
    partition: 0,
    logDir: ROOT,
    hasLog: true,
  })
  expect(found.kind === 'partition' && logDirStateOf(found)).toEqual({
    logDir: ROOT,
    recoveryPoint: 400n,
    logStartOffset: 137n,
    highWatermark: 400n,
    cleanShutdown: true,
  })
})

test('a partition outside of a log directory', () => {
  expect(resolvePath(join(FIXTURES, 'crash/ledger-0'), diskFileSystem)).toMatchObject({
    kind: 'partition',
    logDir: undefined,
  })
})

test('a file of a partition', () => {
  const path = join(ROOT, 'keyed-1/00000000000000000000.log')
  expect(resolvePath(path, diskFileSystem)).toMatchObject({
    kind: 'file',
    path,
    name: '00000000000000000000.log',
    partition: { name: 'keyed-1', topic: 'keyed', partition: 1 },
  })
})

test('a log directory, and any directory of partitions', () => {
  const resolved = resolvePath(ROOT, diskFileSystem)
  expect(resolved.kind === 'data-root' && resolved.partitions.map(({ name }) => name)).toContain(
    'keyed-3',
  )
  expect(resolvePath(join(FIXTURES, 'legacy'), diskFileSystem)).toMatchObject({ kind: 'data-root' })
  const empty = temporaryDir()
  writeFileSync(join(empty, 'meta.properties'), '')
  expect(resolvePath(empty, diskFileSystem)).toMatchObject({ kind: 'data-root', partitions: [] })
})

test('a link to a partition outside of a log directory has its own name', () => {
  const link = join(temporaryDir(), 'link-0')
  symlinkSync(join(FIXTURES, 'crash/ledger-0'), link)
  expect(resolvePath(link, diskFileSystem)).toMatchObject({
    kind: 'partition',
    topic: 'link',
    dir: link,
  })
  const unnamed = join(temporaryDir(), 'current')
  symlinkSync(join(FIXTURES, 'crash/ledger-0'), unnamed)
  expect(resolvePath(unnamed, diskFileSystem)).toMatchObject({ kind: 'partition', topic: 'ledger' })
})

test('a link from elsewhere to a partition of a log directory is that partition', () => {
  const link = join(temporaryDir(), 'link-0')
  symlinkSync(join(ROOT, 'trimmed-0'), link)
  const partition = {
    kind: 'partition',
    name: 'trimmed-0',
    logDir: ROOT,
    dir: join(ROOT, 'trimmed-0'),
  }
  expect(resolvePath(link, diskFileSystem)).toMatchObject(partition)
  expect(destinationOf(link, { followLinks: false })).toBe(join(ROOT, 'trimmed-0'))
})

test('a link in a log directory is the partition of that name; a write out of the root is asked for', () => {
  const logDir = temporaryDir()
  writeFileSync(join(logDir, 'meta.properties'), '')
  const link = join(logDir, 'orders-3')
  symlinkSync(join(FIXTURES, 'crash/ledger-0'), link)
  expect(resolvePath(link, diskFileSystem)).toMatchObject({ name: 'orders-3', dir: link, logDir })
  expect(resolvePath(logDir, diskFileSystem)).toMatchObject({
    partitions: [{ name: 'orders-3', hasLog: true }],
  })
  expect(() => destinationOf(link, { followLinks: false })).toThrow('a symbolic link out of')
  expect(destinationOf(link, { followLinks: true })).toBe(link)
  const within = join(logDir, 'orders-4')
  mkdirSync(join(logDir, 'orders-5'))
  symlinkSync(join(logDir, 'orders-5'), within)
  expect(destinationOf(within, { followLinks: false })).toBe(within)
})

test('a link to a file is that file', () => {
  const link = join(temporaryDir(), 'copy.log')
  const path = join(ROOT, 'keyed-1/00000000000000000000.log')
  symlinkSync(path, link)
  expect(resolvePath(link, diskFileSystem)).toMatchObject({
    kind: 'file',
    path,
    partition: { name: 'keyed-1' },
  })
})

test('a directory without a log is a partition by its files or by its place, and a root by its own files', () => {
  const dir = temporaryDir()
  const empty = join(dir, 'empty-0')
  mkdirSync(empty)
  expect(() => resolvePath(empty, diskFileSystem)).toThrow(
    'neither a partition nor a log directory',
  )
  const lost = join(dir, 'lost-0')
  mkdirSync(join(lost, 'kafkats-cut-20260101'), { recursive: true })
  writeFileSync(join(lost, '00000000000000000000.index'), '')
  writeFileSync(join(lost, 'kafkats-cut-20260101', '00000000000000000000.log'), '')
  expect(resolvePath(lost, diskFileSystem)).toMatchObject({
    kind: 'partition',
    name: 'lost-0',
    hasLog: false,
  })
  const logDir = temporaryDir()
  writeFileSync(join(logDir, 'cleaner-offset-checkpoint'), '0\n0\n')
  writeFileSync(join(logDir, 'partition.metadata'), '')
  const other = temporaryDir()
  writeFileSync(join(other, 'cleaner-offset-checkpoint'), '0\n0\n')
  mkdirSync(join(other, 'empty-0'))
  expect(resolvePath(join(other, 'empty-0'), diskFileSystem)).toMatchObject({
    kind: 'partition',
    hasLog: false,
  })
  expect(() => sourceAt([join(other, 'empty-0')]).partitions()).toThrow('empty-0 holds no segment')
  expect(resolvePath(logDir, diskFileSystem)).toMatchObject({ kind: 'data-root', partitions: [] })
})

test('a segment may be named by its base offset', () => {
  const dir = join(FIXTURES, 'broker-4.1.0/orders-none-0')
  const name = '00000000000000000450.log'
  expect(resolvePath(join(dir, '450'), diskFileSystem)).toMatchObject({ kind: 'file', name })
  expect(partitionSourcesOf(sourceAt([join(dir, '450')]))).toHaveLength(1)
  expect(() => resolvePath(join(dir, '451'), diskFileSystem)).toThrow(
    '451: no such file or directory',
  )
})

test('blanks in names are not separators', () => {
  const dir = join(temporaryDir(), 'my data')
  const partition = join(dir, 'my orders-0')
  mkdirSync(partition, { recursive: true })
  writeFileSync(join(partition, '00000000000000000000.log'), '')
  writeFileSync(join(partition, '00000000000000000000 (copy).log'), '')
  expect(resolvePath(partition, diskFileSystem)).toMatchObject({
    kind: 'partition',
    topic: 'my orders',
  })
  expect(resolvePath(dir, diskFileSystem)).toMatchObject({
    partitions: [{ name: 'my orders-0' }],
  })
  expect(findSegments(diskFileSystem, partition)).toHaveLength(1)
  expect(dumpTargetsIn(diskFileSystem, partition).map(({ name, kind }) => [name, kind])).toEqual([
    ['00000000000000000000 (copy).log', 'log'],
    ['00000000000000000000.log', 'log'],
  ])
  const copy = join(partition, '00000000000000000000 (copy).log')
  expect(() => partitionSourcesOf(sourceAt([copy]))).toThrow(
    'its name does not begin with a base offset',
  )
})

describe('what is none of them', () => {
  const dir = temporaryDir()
  writeFileSync(join(dir, 'notes.txt'), '')
  mkdirSync(join(dir, 'empty-0'))
  symlinkSync(join(dir, 'nowhere'), join(dir, 'broken-0'))

  it.each([
    ['gone', 'gone: no such file or directory'],
    ['broken-0', 'broken-0: a symbolic link whose target does not exist'],
    ['.', 'is neither a partition nor a log directory'],
    ['/dev/null', '/dev/null: neither a directory nor a regular file'],
  ])('%s has the same error from every resolver', (name, message) => {
    if (name === '/dev/null') needLinux()
    const path = resolve(dir, name)
    for (const ask of [
      () => resolvePath(path, diskFileSystem),
      () => sourceAt([path]).partitions(),
      () => partitionSourcesOf(sourceAt([path])),
      () => findSegments(diskFileSystem, path),
      () => repairTargets(sourceAt([path])),
      () => repairTarget(path),
      () => bytesToVerify(diskFileSystem, [path]),
    ]) {
      expect(ask).toThrow(NotAPartitionError)
      expect(ask).toThrow(message)
    }
  })

  it('a file that no log consists of', () => {
    const path = join(dir, 'notes.txt')
    for (const ask of [
      () => sourceAt([path]).partitions(),
      () => partitionSourcesOf(sourceAt([path])),
      () => findSegments(diskFileSystem, path),
      () => requireDumpTarget(resolvePath(path, diskFileSystem) as FilePath),
    ]) {
      expect(ask).toThrow(NotAPartitionError)
      expect(ask).toThrow(/notes\.txt is not a (file|segment)/)
    }
  })
})
