import type { Command } from '@oclif/core'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import Info from '../../../src/commands/info.ts'
import Read from '../../../src/commands/read.ts'
import Segments from '../../../src/commands/segments.ts'
import Stats from '../../../src/commands/stats.ts'
import Topics from '../../../src/commands/topics.ts'
import Verify from '../../../src/commands/verify.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { part } from '../../support/part.ts'
import { runCommand } from '../../support/run-command.ts'

const RELEASES = readdirSync(join(FIXTURES, 'releases')).map((name) => `releases/${name}`)
const ROOTS = [
  'broker-4.1.0',
  'cleaner-mid',
  'crash',
  'legacy',
  'share-groups',
  ...part(RELEASES, 3),
]

type Counts = Readonly<Record<string, number>>

/** The sum of a field over a list. */
const sum = (list: readonly Counts[], field: string): number =>
  list.reduce((total, each) => total + (each[field] ?? Number.NaN), 0)

test.each(ROOTS)('all commands count the same in %s', async (name) => {
  const logDir = join(FIXTURES, name)
  const json = async (
    command: abstract new (...args: never[]) => Command,
    ...argv: string[]
  ): Promise<unknown> => JSON.parse((await runCommand(command, [logDir, '--json', ...argv])).stdout)
  const verified = (await json(Verify)) as Counts
  const { partitions, segments, bytes, batches, records } = verified
  const stats = (await json(Stats)) as readonly Counts[]
  expect({
    partitions: stats.length,
    segments: sum(stats, 'segments'),
    bytes: sum(stats, 'bytes'),
    batches: sum(stats, 'batches'),
    records: sum(stats, 'records'),
  }).toEqual({ partitions, segments, bytes, batches, records })
  const topics = (await json(Topics, '--internal')) as readonly (Counts & { topic: string })[]
  // The log start of trimmed-0 is inside a segment: topics has the records that can be read, others those in the files.
  const readable = (records ?? 0) - (name === 'broker-4.1.0' ? 137 : 0)
  expect({
    partitions: sum(topics, 'partitions'),
    segments: sum(topics, 'segments'),
    bytes: sum(topics, 'bytes'),
    records: sum(topics, 'records'),
  }).toEqual({ partitions, segments, bytes, records: readable })
  const { facts } = (await json(Info)) as { readonly facts: Counts }
  expect(facts).toMatchObject({ partitions, bytes })
  const listed = (await json(Segments)) as readonly { readonly segments: readonly Counts[] }[]
  const files = listed.flatMap((each) => each.segments)
  expect({
    segments: files.length,
    bytes: sum(files, 'size'),
    batches: sum(files, 'batches'),
    records: sum(files, 'records'),
  }).toEqual({ segments, bytes, batches, records })
  const all = [...topics.map(({ topic }) => `--topic=${topic}`), '--isolation=read_uncommitted']
  const read = await runCommand(Read, [logDir, '--count', ...all])
  expect(Number(read.stdout)).toBe(readable)
})
