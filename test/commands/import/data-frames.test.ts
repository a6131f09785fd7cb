import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import Import from '../../../src/commands/import.ts'
import Read from '../../../src/commands/read.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'

const FRAMES = join(FIXTURES, 'frames')
const filesOf = (table: string): string[] =>
  readdirSync(FRAMES).filter((name) => name.startsWith(table))

interface Imported {
  readonly timestamp: number
  readonly key: string | null
  readonly value: string | null
}

/** The records of a file, which must be those that it gives through a pipe. */
async function imported(name: string): Promise<Imported[]> {
  const path = join(FRAMES, name)
  const read = async (argv: readonly string[], stdin?: Buffer): Promise<string> => {
    const dir = join(temporaryDir(), 'new-0')
    const run = await runCommand(
      Import,
      [dir, ...argv, '--now', '1800000000000'],
      stdin && { stdin },
    )
    expect(run.exitStatus, run.stderr).toBe(0)
    return (await runCommand(Read, [dir, '--format', 'ndjson'])).stdout
  }
  const lines = await read([path])
  expect(await read([], readFileSync(path))).toBe(lines)
  return lines
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as Imported)
}

test.each(filesOf('people'))('each row of %s becomes a value', async (name) => {
  const id = (number: number): unknown => (name.endsWith('.csv') ? String(number) : number)
  expect((await imported(name)).map(({ value }): unknown => JSON.parse(value ?? ''))).toMatchObject(
    [
      { id: id(101), name: 'Zoë' },
      { id: id(102), name: 'Bo, "jr"\n/' },
      { id: id(103), name: null },
    ],
  )
})

test.each(filesOf('records'))('each row of %s becomes a record', async (name) => {
  const time = Date.parse('2026-01-05T10:00Z')
  expect(await imported(name)).toMatchObject([
    { timestamp: time, key: '1', value: 'x' },
    { timestamp: time + 1000, key: '2', value: null },
    { timestamp: time + 2000, key: '3', value: 'z' },
  ])
})
