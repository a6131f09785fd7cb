import { readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { beforeEach, describe, expect, test, vi } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Copy from '../../../src/commands/copy.ts'
import Import from '../../../src/commands/import.ts'
import Read from '../../../src/commands/read.ts'
import { partitionByHash } from '../../../src/operations/append/key-hashes.ts'
import { partitionForKey } from '../../../src/records/murmur2.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { addressOf } from '../../support/mirrored.ts'
import { skipUnlessTaken } from '../../support/part.ts'
import { type CommandRun, runCommand } from '../../support/run-command.ts'
import { served } from '../../support/server/served.ts'
import { succeeds } from '../../support/succeeds.ts'

const KEYS = Array.from({ length: 24 }, (_, n) => `sku-${n}`)
type Place = (key: string) => number
const crc32: Place = (key) => partitionByHash('crc32', Buffer.from(key), 4)
const murmur2 =
  (partitions: number): Place =>
  (key) =>
    partitionForKey(Buffer.from(key), partitions)
const placesOf = (place: Place, keys = KEYS) => keys.map((key) => `${key} ${place(key)}`).sort()

/** An export of the topic prices, which has four partitions. */
function exportOf(place: Place, keys = KEYS, timestamp?: number): string {
  const rows = keys.map((key) => ({
    topic: 'prices',
    partition: place(key),
    offset: 0,
    timestamp,
    key,
    value: 'new',
  }))
  return rows
    .sort((a, b) => a.partition - b.partition)
    .map((row) => `${JSON.stringify(row)}\n`)
    .join('')
}

function fileOf(text: string): string {
  const path = join(temporaryDir(), 'rows.ndjson')
  writeFileSync(path, text)
  return path
}

describe.each(['a directory', 'a cluster'])('in %s', (where) => {
  /** The arguments that name a topic, which has one old record if it is used, and old keys if its state is a partitioner. */
  async function topicOf(topic: string, partitions: number, state: string): Promise<string[]> {
    const to =
      where === 'a cluster'
        ? ['-b', addressOf(await served({ topics: { [topic]: { partitions } } })), '--topic', topic]
        : [temporaryDir(), '--topic', topic]
    const count = where === 'a cluster' ? [] : ['--partitions', String(partitions)]
    if (state === 'used' || state === 'empty')
      await runCommand(Append, [...to, ...count], { stdin: state === 'used' ? 'old\n' : '' })
    else {
      const stdin = KEYS.map((key) => `${key}:old\n`).join('')
      await runCommand(Append, [...to, ...count, '-K:', `--partitioner=${state}`], { stdin })
    }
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
    beforeEach(() => skipUnlessTaken(4))

    const imported = (to: string[], rows: string): Promise<CommandRun> => {
      const argv = how === 'a file' ? [...to, fileOf(rows)] : to
      const options = how === 'a file' ? {} : { stdin: rows }
      return command === 'import'
        ? runCommand(Import, argv, options)
        : runCommand(Append, [...argv, '--input', 'ndjson'], options)
    }
    // On a disk, append keeps the rows of a file that came before the refused one.
    const keepsEarlier = how === 'a file' && command === 'append' && where === 'a directory'

    test.each([
      ['prices', 4, 'used', crc32],
      ['prices', 4, 'empty', crc32],
      ['prices', 4, 'crc32', crc32],
      ['prices', 4, 'round-robin', crc32],
      ['prices', 4, 'murmur2', murmur2(4)],
      ['prices', 3, 'used', murmur2(3)],
      ['prices', 6, 'murmur2', murmur2(6)],
      ['prices', 6, 'empty', murmur2(6)],
      ['other', 4, 'crc32', crc32],
      ['other', 4, 'empty', murmur2(4)],
      ['other', 6, 'used', murmur2(6)],
    ])('are placed in %s with %d partitions, %s', async (topic, partitions, state, place) => {
      const to = await topicOf(topic, partitions, state)
      expect((await imported(to, exportOf(crc32))).exitStatus).toBe(0)
      expect(await placesIn(to)).toEqual(placesOf(place))
    })

    test.each(['empty', 'crc32', 'round-robin'])(
      'of a day without the last partitions return to a topic that is %s',
      async (state) => {
        const to = await topicOf('prices', 4, state)
        const keys = KEYS.filter((key) => crc32(key) < 2)
        expect((await imported(to, exportOf(crc32, keys))).exitStatus).toBe(0)
        expect(await placesIn(to)).toEqual(placesOf(crc32, keys))
      },
    )

    /** The topic has grown, and the export has the new row of each key before its old one. */
    const grown = (): string =>
      exportOf(murmur2(4), KEYS, Date.now()) + exportOf(murmur2(3), KEYS, Date.now() - 60_000)

    test.each([
      ['other', 4, []],
      ['prices', 1, []],
      ['prices', 4, ['--partitioner=crc32']],
    ])(
      'are refused by %s with %d partitions if an old value would come last',
      async (topic, partitions, flags) => {
        const to = await topicOf(topic, partitions, 'empty')
        const { exitStatus, stderr } = await imported([...to, ...flags], grown())
        expect([exitStatus, stderr]).toEqual([
          1,
          expect.stringContaining('would hide a newer value'),
        ])
        if (!keepsEarlier) expect(await placesIn(to)).toEqual([])
      },
    )

    test('go into one partition only if no old value would come last', async () => {
      const topic = await topicOf('other', 2, 'empty')
      const to = [...topic, '--partition=1', ...(command === 'import' ? ['--merge'] : [])]
      const { exitStatus, stderr } = await imported(to, grown())
      expect([exitStatus, stderr]).toEqual([1, expect.stringContaining('would hide a newer value')])
      expect(await placesIn(topic)).toEqual([])
      const rising = `${grown().trim().split('\n').reverse().join('\n')}\n`
      for (const rows of [rising, exportOf(crc32)])
        expect((await imported(to, rows)).exitStatus).toBe(0)
      expect(await placesIn(topic)).toEqual(placesOf(() => 1, [...KEYS, ...KEYS, ...KEYS]))
    })

    test('of a topic that has grown return, and are placed by key if their times rise', async () => {
      const [same, other] = [
        await topicOf('prices', 4, 'empty'),
        await topicOf('other', 4, 'empty'),
      ]
      expect((await imported(same, grown())).exitStatus).toBe(0)
      expect(await placesIn(same)).toEqual(
        [...placesOf(murmur2(4)), ...placesOf(murmur2(3))].sort(),
      )
      const rising = `${grown().trim().split('\n').reverse().join('\n')}\n`
      expect((await imported(other, rising)).exitStatus).toBe(0)
      expect([...new Set(await placesIn(other))]).toEqual(placesOf(murmur2(4)))
    })

    test('of a topic that has grown return also if the first one has no key', async () => {
      const to = await topicOf('prices', 4, 'empty')
      const keyless = '{"topic":"prices","partition":0,"offset":0,"key":null,"value":"first"}\n'
      expect((await imported(to, keyless + grown())).stderr).toBe('')
    })

    test('without keys return', async () => {
      const to = await topicOf('prices', 4, 'empty')
      await imported(
        to,
        exportOf(crc32).replaceAll(/"key":"(.*?)","value":"new"/g, '"key":null,"value":"new$1"'),
      )
      expect(await placesIn(to)).toEqual(placesOf(crc32))
    })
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

  test('--partitioner exported writes nothing if a later row names no partition', async () => {
    const to = await topicOf('prices', 4, 'used')
    const rows = `${exportOf(crc32)}{"offset":0,"key":"a","value":"new"}\n`
    const { stderr } = await runCommand(Import, [...to, fileOf(rows), '--partitioner=exported'])
    expect([stderr, await placesIn(to)]).toEqual([
      expect.stringContaining('names no partition'),
      [],
    ])
  })

  test.each([
    [4, 'crc32', crc32],
    [4, 'round-robin', crc32],
    [4, 'murmur2', murmur2(4)],
    [4, 'empty', murmur2(4)],
    [6, 'used', murmur2(6)],
  ])(
    'copy places some partitions in their topic with %d partitions, %s',
    async (partitions, state, place) => {
      skipUnlessTaken(2)
      const from = temporaryDir()
      await succeeds(Import, from, fileOf(exportOf(crc32)))
      const to = await topicOf('prices', partitions, state)
      const sources = readdirSync(from)
        .slice(0, 2)
        .map((name) => join(from, name))
      await succeeds(Copy, ...sources, ...to)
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
  const [grown, copy] = [temporaryDir(), temporaryDir()]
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

describe('a long pipe', () => {
  const rowOf = (topic: string, partition: number, key: string): string =>
    `${JSON.stringify({ topic, partition, offset: 0, key, value: 'x'.repeat(100_000) })}\n`
  /** Its first 20 MB are more than is held in memory. */
  function pipeOf(last: string): PassThrough {
    const pipe = new PassThrough()
    for (let row = 0; row < 200; row++) pipe.write(rowOf('orders', 0, `k${row}`))
    return pipe.end(last)
  }
  const linesIn = async (dir: string): Promise<string[]> =>
    (await succeeds(Read, dir, '--template', '%k %p\\n')).trim().split('\n').sort()

  test('gives a topic only its own rows', async () => {
    const dir = temporaryDir()
    const stdin = pipeOf(rowOf('payments', 1, 'paid'))
    await runCommand(Import, [dir, '--topic=payments', '--partitions=2'], { stdin })
    expect(await linesIn(dir)).toEqual(['paid 1'])
  })

  test('is placed by key if its last row names a partition that the topic lacks', async () => {
    const dir = temporaryDir()
    const stdin = pipeOf(rowOf('orders', 2, 'k200'))
    await runCommand(Import, [dir, '--topic=orders', '--partitions=2'], { stdin })
    const keys = Array.from({ length: 201 }, (_, row) => `k${row}`)
    expect(await linesIn(dir)).toEqual(placesOf(murmur2(2), keys))
  })

  test('of one partition goes into a partition', async () => {
    const dir = join(temporaryDir(), 'orders-0')
    expect((await runCommand(Import, [dir], { stdin: pipeOf('') })).stdout).toContain('200 records')
  })

  test('writes nothing if it cannot be held', async () => {
    const dir = temporaryDir()
    for (const name of ['TMPDIR', 'TEMP']) vi.stubEnv(name, join(dir, 'missing'))
    const stdin = pipeOf(rowOf('payments', 0, 'paid'))
    const argv = [dir, '--topic=payments', '--partitions=1']
    const { stderr } = await runCommand(Import, argv, { stdin }).finally(() => vi.unstubAllEnvs())
    expect([stderr, readdirSync(dir)]).toEqual([expect.stringContaining('a temporary file'), []])
  })
})

test('append sends the exported rows of a pipe that does not end', async () => {
  const broker = await served({ topics: { prices: { partitions: 4 } } })
  const stdin = new PassThrough()
  stdin.write(exportOf(crc32))
  const argv = ['-b', addressOf(broker), '--topic=prices', '--input=ndjson']
  const run = runCommand(Append, argv, { stdin })
  const places = async (): Promise<string[]> =>
    (await broker.records('prices')).map((it) => `${String(it.key)} ${it.partition}`).sort()
  await expect.poll(places, { timeout: 20_000 }).toEqual(placesOf(crc32))
  stdin.end()
  expect((await run).exitStatus).toBe(0)
})
