/** A file that an old release never wrote is not missing. */
import { readdirSync, rmSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import Recover from '../../../src/commands/recover.ts'
import Reindex from '../../../src/commands/reindex.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { runCommand } from '../../support/run-command.ts'

const FIRST = 't-gzip-0/00000000000000000000'

function without(logDir: string, pattern: RegExp): string {
  for (const name of readdirSync(logDir, { recursive: true, encoding: 'utf8' }))
    if (pattern.test(name)) rmSync(join(logDir, name))
  return logDir
}

const old = (): string => copyFixture('releases/0.10.2.2')

function changed(logDir: string, file: string, size: number): string {
  truncateSync(join(logDir, file), size)
  return logDir
}

describe.each([Recover, Reindex])('a dry run of $name', (command) => {
  test.each<[number, string, () => string]>([
    [0, 'Kafka 0.10.2', old],
    [0, 'Kafka 0.10.0, which had no time indexes', () => without(old(), /\.timeindex$/)],
    [3, 'Kafka 0.10.2 without an offset index', () => without(old(), /178\.index$/)],
    [3, 'Kafka 0.10.2 without one time index', () => without(old(), /178\.timeindex$/)],
    [3, 'Kafka 0.10.2 after a crash', () => changed(old(), `${FIRST}.timeindex`, 1200)],
    [
      3,
      'Kafka 0.10.0 after a crash',
      () => changed(without(old(), /\.timeindex$/), `${FIRST}.index`, 1200),
    ],
    [
      3,
      'Kafka 1.1 without snapshots and leader epochs',
      () => without(copyFixture('releases/1.1.1'), /\.snapshot$|epoch-checkpoint$/),
    ],
  ])('exits with %i for %s', async (status, _, logDir) => {
    const { exitStatus, output } = await runCommand(command, [logDir(), '--dry-run'])
    expect(exitStatus, output).toBe(status)
  })
})
