import { rmSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { shellQuoted } from '../../../src/base/text/shell-quoted.ts'
import { WriterLosses } from '../../../src/sources/losses/writer-losses.ts'
import { findUnserved, unservedNote } from '../../../src/sources/losses/log-dir-losses.ts'
import {
  diskFileSystem as fs,
  logFileName,
  offsetIndexFileName,
  timeIndexFileName,
} from '../../../src/storage/index.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { runLine } from '../../support/readers.ts'

const LOSS = /offsets 1800 to 1999 are lost/g

function withLostEnd(): string {
  const logDir = copyFixture('broker-4.1.0')
  rmSync(join(logDir, 'orders-none-0', logFileName(1800n)))
  return logDir
}

it.each([
  'append ROOT/orders-none-0 --value v --accept-loss',
  'append ROOT --topic orders-none --value v --accept-loss',
  'truncate ROOT/orders-none-0 --to-offset 1000',
  'retain ROOT/orders-none-0 --config retention.bytes=100000 --accept-loss',
  'retain ROOT --config retention.bytes=100000 --no-backup --accept-loss',
  'erase ROOT/orders-none-0 --offset 5 --accept-loss',
  'recover ROOT/orders-none-0 --accept-loss',
])('%s names a loss once, and succeeds', async (line) => {
  const { output, exitStatus } = await runLine(
    line.replace(/ROOT(\S*)/, (_, rest: string) => shellQuoted(withLostEnd() + rest)),
  )
  expect(output.replace(/\s+/g, ' ').match(LOSS), output).toHaveLength(1)
  expect(exitStatus).toBe(0)
})

it('names the lost segments of a log directory that is to be served', () => {
  const notes = findUnserved(withLostEnd()).absences.map(unservedNote)
  expect(notes).toEqual([expect.stringMatching(LOSS)])
})

it.each([
  [0n, 449],
  [900n, 1349],
])('names the segment %s before serving, although its indexes are lost too', (base, last) => {
  const logDir = copyFixture('broker-4.1.0')
  for (const nameOf of [logFileName, offsetIndexFileName, timeIndexFileName])
    rmSync(join(logDir, 'orders-none-0', nameOf(base)))
  const notes = findUnserved(logDir).absences.map(unservedNote)
  expect(notes).toEqual([expect.stringContaining(`offsets ${base} to ${last} are lost`)])
})

it('names the loss of the only segment, and nothing of a new partition', () => {
  const logDir = copyFixture('broker-4.1.0')
  rmSync(join(logDir, 'keyed-0', logFileName(0n)))
  const notes = ['keyed-0', 'keyed-1', 'new-0'].flatMap(
    (name) => new WriterLosses({ fs, dir: join(logDir, name), displayPath: name }).notes,
  )
  expect(notes).toEqual([expect.stringMatching(/^offsets 0 to \d+ are lost from keyed-0/)])
})

it('refuses a reset of offsets that would write to a partition with a loss', async () => {
  const logDir = copyFixture('broker-4.1.0')
  truncateSync(join(logDir, '__consumer_offsets-0', logFileName(0n)))
  const reset = '--group new --topic keyed --reset-offsets --to-earliest --execute'
  const { output, exitStatus } = await runLine(`groups ${shellQuoted(logDir)} ${reset}`)
  expect(output).toContain('offsets 0 to 25 are lost')
  expect(exitStatus).toBe(3)
  const [, accept = ''] = /"kafkats ([^"]+ --accept-loss)"/.exec(output) ?? []
  expect((await runLine(accept)).exitStatus).toBe(0)
  expect((await runLine(`groups ${shellQuoted(logDir)} ${reset}`)).exitStatus).toBe(0)
})
