import { copyFileSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { DryRunDisk } from '../../../src/sources/dry-run/disk.ts'
import { logPlace } from '../../../src/sources/locate/log-place.ts'
import { partitionPath } from '../../../src/sources/locate/resolve-path.ts'
import { openSource } from '../../../src/sources/mount/open-source.ts'
import { walkToEndSync } from '../../../src/sources/operation.ts'
import { decidedBatches } from '../../../src/sources/outcomes/decided-batches.ts'
import {
  diskFileSystem,
  dryRunOf,
  type FileSystem,
  ForwardingFileSystem,
  hasMounts,
  logFileName,
  OverlayFileSystem,
} from '../../../src/storage/index.ts'
import { copyFixture, FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const PAYMENTS = 'broker-4.1.0/payments-0'
const WRITER_FILES = /leader-epoch-checkpoint|partition\.metadata/

const wrapped = (fs: FileSystem) => new OverlayFileSystem(new ForwardingFileSystem(fs))

function paymentsWithout(...patterns: RegExp[]): string {
  const dir = copyFixture(PAYMENTS)
  for (const name of readdirSync(dir))
    if (patterns.some((pattern) => pattern.test(name))) rmSync(join(dir, name))
  return dir
}

test('a log is whole only with the files of its writer, unless a repair says so', () => {
  const fs = diskFileSystem
  const [full, bare] = [join(FIXTURES, PAYMENTS), paymentsWithout(WRITER_FILES)]
  expect(logPlace({ fs, dir: full }).completeness()).toBe('whole')
  expect(logPlace({ fs, dir: full, isChosen: true }).completeness()).toBe('collected')
  expect(logPlace({ fs, dir: bare }).completeness()).toBe('uncertain')
  expect(logPlace({ fs, dir: bare }, 'whole').completeness()).toBe('whole')
})

test('the origin of a renamed file is known through any wrappers', async () => {
  const file = join(temporaryDir(), 'saved.bin')
  copyFileSync(join(FIXTURES, PAYMENTS, logFileName(20n)), file)
  const source = await openSource([file], {
    runWalk: (walk) => Promise.resolve(walkToEndSync(walk)),
  })
  onTestFinished(() => void source.close())
  const { partition } = source.logs()[0] ?? expect.fail('no log')
  const log = logPlace({ fs: wrapped(source.fs), dir: partition.dir })
  expect(log.origin.standaloneFile?.displayPath).toBe(file)
  expect(log.completeness()).toBe('uncertain')
  expect([hasMounts(log.fs), hasMounts(wrapped(diskFileSystem))]).toEqual([true, false])
})

test('the disk of a dry run is found through any wrappers', () => {
  const disk = new DryRunDisk({ isRepair: true })
  expect(dryRunOf(wrapped(disk))).toBe(disk)
  expect(dryRunOf(wrapped(diskFileSystem))).toBeUndefined()
})

test('a replay guesses no commit at a gap in a copy that may lack segments', () => {
  const notesOf = (dir: string): string => {
    const notes: string[] = []
    const partition = partitionPath(diskFileSystem, dir, dir)
    Array.from(decidedBatches(partition, [], (text) => notes.push(text)))
    return notes.join('\n')
  }
  const gap = /0172\.|snapshot$/
  expect(notesOf(paymentsWithout(gap))).toMatch(/as committed/)
  expect(notesOf(paymentsWithout(gap, WRITER_FILES))).toMatch(/as aborted/)
  expect(notesOf(paymentsWithout(gap, WRITER_FILES))).not.toMatch(/as committed/)
})
