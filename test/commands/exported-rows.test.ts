import { readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import Append from '../../src/commands/append.ts'
import Copy from '../../src/commands/copy.ts'
import Import from '../../src/commands/import.ts'
import Read from '../../src/commands/read.ts'
import { crc32PartitionForKey } from '../../src/operations/append/partitioner.ts'
import { partitionForKey } from '../../src/records/murmur2.ts'
import { temporaryFolder } from '../support/folders/temporary.ts'
import { addressOf } from '../support/mirrored.ts'
import { type CommandRun, runCommand } from '../support/run-command.ts'
import { served } from '../support/server/served.ts'
import { succeeds } from '../support/succeeds.ts'

const KEYS = Array.from({ length: 24 }, (_, n) => `sku-${n}`)
type Place = (key: string) => number
const crc32: Place = (key) => crc32PartitionForKey(Buffer.from(key), 4)
const murmur2 =
  (partitions: number): Place =>
  (key) =>
    partitionForKey(Buffer.from(key), partitions)
const placesOf = (place: Place, keys = KEYS) => keys.map((key) => `${key} ${place(key)}`).sort()

/** An export of the topic prices, which has four partitions. */
function exportOf(place: Place, keys = KEYS): string {
  const rows = keys.map((key) => ({
    topic: 'prices',
    partition: place(key),
    offset: 0,
    key,
    value: 'new',
  }))
  return rows
    .sort((a, b) => a.partition - b.partition)
    .map((row) => `${JSON.stringify(row)}\n`)
    .join('')
}

function fileOf(text: string): string {
  const path = join(temporaryFolder(), 'rows.ndjson')
  writeFileSync(path, text)
  return path
}

describe.each(['a directory', 'a cluster'])('in %s', (where) => {
  /** The arguments that name a topic, which has one old record if it is used. */
  async function topicOf(topic: string, partitions: number, state: string): Promise<string[]> {
    const to =
      where === 'a cluster'
        ? ['-b', addressOf(await served({ topics: { [topic]: { partitions } } })), '--topic', topic]
        : [temporaryFolder(), '--topic', topic]
    const count = where === 'a cluster' ? [] : ['--partitions', String(partitions)]
    await runCommand(Append, [...to, ...count], { stdin: state === 'used' ? 'old\n' : '' })
    return to
  }

  async function placesIn(to: string[]): Promise<string[]> {
    const { stdout } = await runCommand(Read, [...to, '--template', '%s%k %p\\n'])
    return stdout
      .split('\n')
      .filter((line) => line.startsWith('new'))
      .map((line) => line.slice(3))
      .sort()
  }

  describe.each([
    ['a file', 'import'],
    ['a pipe', 'import'],
    ['a file', 'append'],
    ['a pipe', 'append'],
  ])('the rows of %s in %s', (how, command) => {
    const imported = (to: string[], rows: string): Promise<CommandRun> => {
      const argv = how === 'a file' ? [...to, fileOf(rows)] : to
      const options = how === 'a file' ? {} : { stdin: rows }
      return command === 'import'
        ? runCommand(Import, argv, options)
        : runCommand(Append, [...argv, '--input', 'ndjson'], options)
    }
    const isAllOrNothing = how === 'a file' && command === 'import'

    test.each([
      ['prices', 4, 'used', crc32],
      ['prices', 4, 'empty', crc32],
      ['prices', 3, 'used', murmur2(3)],
      ['other', 4, 'empty', murmur2(4)],
      ['other', 6, 'used', murmur2(6)],
    ])('are placed in %s with %d partitions, %s', async (topic, partitions, state, place) => {
      const to = await topicOf(topic, partitions, state)
      expect((await imported(to, exportOf(crc32))).exitStatus).toBe(0)
      expect(await placesIn(to)).toEqual(placesOf(place))
    })

    test('of some partitions return if their keys agree', async () => {
      const to = await topicOf('prices', 4, 'used')
      const keys = KEYS.filter((key) => murmur2(4)(key) === 1)
      expect((await imported(to, exportOf(murmur2(4), keys))).exitStatus).toBe(0)
      expect(await placesIn(to)).toEqual(placesOf(() => 1, keys))
    })

    test('are spread over more partitions of an empty topic, unless a key may be in several', async () => {
      const [to, other] = [await topicOf('prices', 6, 'empty'), await topicOf('prices', 6, 'empty')]
      expect((await imported(to, exportOf(murmur2(4)))).exitStatus).toBe(0)
      expect(await placesIn(to)).toEqual(placesOf(murmur2(6)))
      const grown = exportOf(murmur2(4)) + exportOf(murmur2(3))
      expect((await imported(other, grown)).stderr).toContain('--partitioner exported')
      if (isAllOrNothing) expect(await placesIn(other)).toEqual([])
    })

    test('without keys return', async () => {
      const to = await topicOf('prices', 4, 'empty')
      await imported(
        to,
        exportOf(crc32).replaceAll(/"key":"(.*?)","value":"new"/g, '"key":null,"value":"new$1"'),
      )
      expect(await placesIn(to)).toEqual(placesOf(crc32))
    })

    test.each([
      ['prices', 6, 'exported', crc32],
      ['prices', 6, 'murmur2', murmur2(6)],
      ['other', 4, 'exported', crc32],
    ])(
      'are refused by a used %s with %d partitions, until --partitioner %s',
      async (topic, partitions, name, place) => {
        const to = await topicOf(topic, partitions, 'used')
        const { exitStatus, stderr } = await imported(to, exportOf(crc32))
        expect([exitStatus, stderr]).toEqual([1, expect.stringContaining(`--partitioner ${name}`)])
        if (isAllOrNothing) expect(await placesIn(to)).toEqual([])
        expect((await imported([...to, '--partitioner', name], exportOf(crc32))).exitStatus).toBe(0)
        expect([...new Set(await placesIn(to))]).toEqual(placesOf(place))
      },
    )
  })

  test.each(['a file', 'a pipe'])('append returns the rows before a bad one of %s', async (how) => {
    const to = await topicOf('prices', 4, 'used')
    const stdin = `${exportOf(crc32)}no JSON\n`
    const argv = [...to, '--input', 'ndjson', ...(how === 'a file' ? [fileOf(stdin)] : [])]
    expect((await runCommand(Append, argv, { stdin })).exitStatus).toBe(1)
    expect(await placesIn(to)).toEqual(placesOf(crc32))
  })

  test('--partitioner exported writes nothing if a partition is missing', async () => {
    const to = await topicOf('prices', 3, 'used')
    const argv = [...to, fileOf(exportOf(crc32)), '--partitioner', 'exported']
    const { exitStatus, stderr } = await runCommand(Import, argv)
    expect([exitStatus, stderr]).toEqual([1, expect.stringContaining('comes from prices-3')])
    expect(await placesIn(to)).toEqual([])
  })

  test.each([
    [4, 'used', crc32],
    [4, 'empty', murmur2(4)],
    [6, 'used', murmur2(6)],
  ])(
    'copy places some partitions in their topic with %d partitions, %s',
    async (partitions, state, place) => {
      const from = temporaryFolder()
      await succeeds(Import, from, fileOf(exportOf(crc32)))
      const to = await topicOf('prices', partitions, state)
      const sources = readdirSync(from)
        .slice(0, 2)
        .map((name) => join(from, name))
      const before = await placesIn(to)
      const { exitStatus } = await runCommand(Copy, [...sources, ...to])
      // Only the user knows how the keys of a used topic with the source's layout were placed.
      expect(exitStatus).toBe(place === crc32 ? 1 : 0)
      if (place === crc32) {
        expect(await placesIn(to)).toEqual(before)
        await succeeds(Copy, ...sources, ...to, '--partitioner=exported')
      }
      expect(await placesIn(to)).toEqual(
        placesOf(
          place,
          KEYS.filter((key) => crc32(key) < 2),
        ),
      )
    },
  )
})

test('a copy of a topic that has grown ends with the new value of each key', async () => {
  const [grown, copy] = [temporaryFolder(), temporaryFolder()]
  for (const [value, partitions] of [
    ['old', '2'],
    ['new', '3'],
  ] as const) {
    const argv = [
      grown,
      '--topic',
      't',
      '--partitions',
      partitions,
      '--timestamp',
      `2026-01-0${partitions}`,
    ]
    await runCommand(Append, [...argv, '-K', ':'], {
      stdin: KEYS.map((key) => `${key}:${value}\n`).join(''),
    })
  }
  await succeeds(Copy, grown, copy, '--topic', 't', '--partitions', '3')
  const { stdout } = await runCommand(Read, [copy, '--latest-per-key', '--template', '%s'])
  expect(stdout).toBe('new'.repeat(KEYS.length))
})
