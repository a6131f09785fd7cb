import { execFileSync } from 'node:child_process'
import { cpSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, expect, it } from 'vitest'
import Diff from '../../../src/commands/diff.ts'
import Read from '../../../src/commands/read.ts'
import Recover from '../../../src/commands/recover.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'
import { verified } from '../../support/verified.ts'

const SUFFIXES = ['log', 'index', 'timeindex']
const BASES = [0, 142, 283]
const named = (base: number): string => String(base).padStart(20, '0')

/** A log of three segments with 400 records. */
let whole: string
beforeAll(() => {
  const dir = temporaryDir()
  execFileSync('tar', ['-xzf', join(FIXTURES, 'versions/4.3.1.tar.gz'), '-C', dir])
  whole = join(dir, '4.3.1/clean/t-none-0')
})

/** @param names what the three segments are called afterwards */
function renamed(names: readonly number[]): string {
  const dir = join(temporaryDir(), 't-none-0')
  cpSync(whole, dir, { recursive: true })
  const move = (from: string, to: string): void => {
    for (const suffix of SUFFIXES)
      renameSync(join(dir, `${from}.${suffix}`), join(dir, to + suffix))
  }
  for (const [i, base] of BASES.entries()) move(named(base), `${i}.`)
  for (const [i, name] of names.entries()) move(String(i), `${named(name)}.`)
  return dir
}

it.each([
  ['one with an offset too many', [0, 143, 283], 1],
  ['one far behind its place', [0, 250, 283], 1],
  ['the last one after its end', [0, 142, 5000], 1],
  ['two in each other’s place', [0, 283, 142], 2],
  ['the first one in the place of the last', [283, 142, 0], 2],
  ['all of them', [142, 283, 0], 3],
  ['the first one after the end', [5000, 142, 283], 1],
])('segments that were renamed are read in their order: %s', async (_, names, count) => {
  const dir = renamed(names)
  const found = verified([dir]).findings.filter(({ code }) => code === 'N7-segment-name')
  expect(found.map(({ message }) => message)).toHaveLength(count)
  const directory = join(temporaryDir(), 'saved')
  expect((await runCommand(Recover, [dir, '--salvage', directory])).exitStatus).toBe(0)
  expect((await runCommand(Diff, [whole, join(directory, 't-none-0')])).exitStatus).toBe(0)
  expect((await runCommand(Read, [dir, '--skip-damaged', '--count'])).stdout.trim()).toBe('400')
})

it('segments that compaction has left start where they are named, or later', () => {
  const dir = join(FIXTURES, 'broker-4.1.0/compacted-0')
  expect(verified([dir]).findings.filter(({ code }) => code === 'N7-segment-name')).toEqual([])
})
