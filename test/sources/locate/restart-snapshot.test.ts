/** A restart leaves a snapshot inside a segment, whose end the cleaner may remove before it moves its checkpoint. */
import { readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import Read from '../../../src/commands/read.ts'
import Verify from '../../../src/commands/verify.ts'
import { MissingOffsets } from '../../../src/sources/losses/missing-offsets.ts'
import { diskFileSystem, logFileName, offsetInFileName } from '../../../src/storage/index.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { unpackedFixture } from '../../support/dirs/unpacked.ts'
import { runCommand } from '../../support/run-command.ts'

/** Kafka was restarted at offset 1750. Its cleaner has shortened the segment 1665, emptied 1770 and 1875, and begun 1980. */
const inPass = () => join(unpackedFixture('directories/restarted-in-pass'), 'data', 'tomb-0')

function remove(dir: string, pattern: RegExp): void {
  for (const name of readdirSync(dir)) if (pattern.test(name)) rmSync(join(dir, name))
}

const verdictAt = (dir: string, offset: bigint) =>
  new MissingOffsets({ fs: diskFileSystem, dir })
    .within()
    .filter(({ from }) => from === offset)
    .map(({ fate, evidence }) => `${fate} ${evidence}`)
    .join()

/** Leaves the gap from 1750 to 1980 without any sign of the cleaner. */
function withoutSigns(dir: string): void {
  remove(dir, /\.(cleaned|deleted)$|0(1770|1875)\./)
}

const file = (name: string, bytes: number) => (dir: string) => {
  withoutSigns(dir)
  writeFileSync(join(dir, name), Buffer.alloc(bytes))
}

it('gives no status 3, and reads all keys', async () => {
  const dir = inPass()
  expect(await runCommand(Verify, [dir])).toMatchObject({ exitStatus: 0 })
  const read = await runCommand(Read, [dir, '--latest-per-key', '--count'])
  expect(read).toMatchObject({ exitStatus: 0, stdout: '750\n' })
})

it.each<[string, (dir: string) => void, string]>([
  ['later empty segments', (dir) => remove(dir, /\.(cleaned|deleted)$/), 'unknown cleaning'],
  ['a later .cleaned file', file(logFileName(1980n, '.cleaned'), 0), 'unknown cleaning'],
  ['the larger old segment', file(logFileName(1665n, '.deleted'), 16_000), 'unknown cleaning'],
  ['an old segment in the gap', file(logFileName(1770n, '.deleted'), 100), 'unknown cleaning'],
  [
    'the unfinished swap of the segment',
    (dir) => {
      withoutSigns(dir)
      renameSync(join(dir, logFileName(1665n)), join(dir, logFileName(1665n, '.swap')))
    },
    'unknown cleaning',
  ],
  ['no sign', withoutSigns, 'lost snapshot'],
  ['a cleaner that has not got so far', file(logFileName(1665n, '.cleaned'), 0), 'lost snapshot'],
  ['an earlier old segment', file(logFileName(1560n, '.deleted'), 20_000), 'lost snapshot'],
  [
    'an old segment of the same size',
    file(logFileName(1665n, '.deleted'), 13_242),
    'lost snapshot',
  ],
])('with %s, in a log directory or alone', (_, change, verdict) => {
  const dir = inPass()
  change(dir)
  expect([verdictAt(dir, 1750n), verdictAt(copyFixture(dir), 1750n)]).toEqual([verdict, verdict])
})

it('still finds a lost segment that the cleaner has not reached', () => {
  const dir = inPass()
  remove(dir, /2285\.(log|index|timeindex)$/)
  expect(verdictAt(dir, 2285n)).toBe('lost snapshot')
})

it('takes an empty segment for the work of the cleaner while its indexes are being renamed', () => {
  const dir = inPass()
  for (const suffix of ['.timeindex', '.index']) {
    const path = join(dir, offsetInFileName(1875n) + suffix)
    renameSync(path, `${path}.swap`)
    expect(verdictAt(dir, 1875n)).toBe('unknown cleaning')
  }
})

it('reads the checkpoint again, because the pass may have ended since', () => {
  const dir = inPass()
  withoutSigns(dir)
  const missing = new MissingOffsets({ fs: diskFileSystem, dir })
  writeFileSync(join(dir, '..', 'cleaner-offset-checkpoint'), '0\n1\ntomb 0 2445\n')
  expect(missing.within()).toEqual([])
})
