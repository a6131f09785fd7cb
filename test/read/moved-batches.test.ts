import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { shellQuoted } from '../../src/base/text/shell-quoted.ts'
import { exitStatusFor } from '../../src/cli/errors.ts'
import { openLog } from '../../src/index.ts'
import { batchesIn } from '../../src/records/batches.ts'
import { Source } from '../../src/sources/locate/source.ts'
import { consume } from '../../src/read/consume.ts'
import { NO_FILTER, RecordFilter } from '../../src/read/filter/record-filter.ts'
import { openSelected } from '../../src/read/last/last-matches.ts'
import { mergedSource } from '../../src/read/merged-source.ts'
import { type SourceSelection, partitionSourcesOf } from '../../src/read/partition-source.ts'
import { diskFileSystem, logFileName } from '../../src/storage/index.ts'
import { copyFixture } from '../support/fixtures.ts'
import {
  GAPPED_SEGMENTS,
  overlappingMoves,
  type PlacedBatch,
  placedBatches,
} from '../support/dirs/gapped-log.ts'
import { FIRST_TIME, type NumberedBatch, writeNumberedLog } from '../support/dirs/numbered-log.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { part } from '../support/part.ts'
import { withPieces } from '../support/pieces.ts'
import { runLine } from '../support/readers.ts'

/** An answer, or the status with which a command would end. */
type Answer = string | number
type Way = readonly [name: string, read: () => Promise<Answer>]

interface Reading extends SourceSelection {
  readonly maxRecords?: number
  readonly isMerged?: boolean
}

/** What `read` would print. With `corrects` it skips damage, and a note on that follows the records. */
async function recordsIn(dir: string, reading: Reading): Promise<string[]> {
  const { maxRecords = Infinity, isMerged, ...selection } = reading
  const sources = partitionSourcesOf(new Source(diskFileSystem, [dir]))
  const rows: string[] = []
  const notes: string[] = []
  for (const source of isMerged ? [mergedSource(sources, 'offset')] : sources) {
    const pass = await openSelected(source, selection)
    await consume(pass, source, {
      skipDamaged: selection.corrects === true,
      yieldToEventLoop: () => undefined,
      onNote: () => undefined,
      onOmission: ({ text }) => void notes.push(`damage: ${text}`),
      take: ({ records }) => {
        for (const { offset, value } of records()) rows.push(`${offset}=${String(value)}`)
        return rows.length < maxRecords
      },
    }).finally(() => pass.close())
  }
  return [...rows.slice(0, maxRecords), ...notes]
}

async function read(dir: string, reading: Reading): Promise<Answer> {
  const rows = await recordsIn(dir, reading).catch(exitStatusFor)
  if (typeof rows === 'number') return rows
  return rows.at(-1)?.startsWith('damage') === true ? 3 : rows.join(' ')
}

/** Reads that begin and end around a batch. */
function passesAround(dir: string, { baseOffset }: PlacedBatch): Way[] {
  const near = [-3n, -1n, 0n, 1n, 2n, 3n, 5n]
    .map((distance) => baseOffset + distance)
    .filter((offset) => offset >= 0n && offset <= 47n)
  const { times = [] } = GAPPED_SEGMENTS.flat().find(({ at }) => BigInt(at) === baseOffset) ?? {}
  const time = BigInt(FIRST_TIME + Math.max(...times))
  const after = GAPPED_SEGMENTS.flat()
    .filter(({ at, transaction = 'open' }) => at >= baseOffset && transaction === 'open')
    .reduce((sum, batch) => sum + batch.times.length, 0)
  const filterFor = (...offsets: bigint[]): RecordFilter | undefined =>
    RecordFilter.from({ ...NO_FILTER, keys: offsets.map((offset) => Buffer.from(`k${offset}`)) })
  const readings: Record<string, Reading> = {
    all: {},
    time: { startTimestamp: time },
    'first of a time': { startTimestamp: time, maxRecords: 1 },
    'until a time': { endTimestamp: time + 1n },
    search: { filter: filterFor(baseOffset), maxRecords: 1 },
    'search until': { filter: filterFor(baseOffset), endOffset: baseOffset + 1n },
    'last match': { filter: filterFor(baseOffset), last: 1 },
    'last of two matches': { filter: filterFor(0n, baseOffset), last: 1 },
    'last matches': { filter: filterFor(baseOffset, 46n), last: 2 },
  }
  for (const last of [after - 1, after, after + 1].filter((count) => count > 0)) {
    readings[`last ${last}`] = { last }
    readings[`last ${last}, merged`] = { last, isMerged: true }
  }
  for (const offset of near) {
    readings[`from ${offset}`] = { startAt: offset }
    readings[`first from ${offset}`] = { startAt: offset, maxRecords: 1 }
    readings[`only ${offset}`] = { startAt: offset, endOffset: offset + 1n }
    readings[`until ${offset}`] = { endOffset: offset }
    readings[`until ${offset}, skipping damage`] = { endOffset: offset, corrects: true }
  }
  return Object.entries(readings).flatMap(([name, reading]): Way[] => [
    [name, () => read(dir, reading)],
    [`${name}, committed`, () => read(dir, { ...reading, isolation: 'read_committed' })],
  ])
}

function commandsAround(dir: string, { baseOffset, path }: PlacedBatch): Way[] {
  const [partition, segment] = [shellQuoted(dir), shellQuoted(path)]
  const batches = placedBatches(dir)
  const files = [...new Set(batches.map((batch) => shellQuoted(batch.path)))].join(' ')
  const range = `--offset ${baseOffset} --until-offset ${baseOffset + 1n}`
  const lines = [
    `read ${partition} --count`,
    `read ${partition} --latest-per-key --template %o=%s`,
    `read ${segment} --template %o=%s`,
    `read ${files} --isolation read_committed --template %o=%s`,
    `export ${partition} --format ndjson -o -`,
    `read ${files} ${range} --template %o=%s`,
    `read ${files} --latest-per-key --template %o=%s`,
    `dump ${partition} ${range}`,
    ...[13, 32, 51, 71].map(
      (time) => `offsets ${partition} --timestamp ${FIRST_TIME + time} --json`,
    ),
  ]
  const run = async (line: string): Promise<Answer> => {
    const { exitStatus, stdout } = await runLine(line)
    if (exitStatus !== 0) return exitStatus
    return line.startsWith('offsets')
      ? JSON.stringify((JSON.parse(stdout) as { found: unknown }).found)
      : stdout
  }
  const copy = async (): Promise<Answer> => {
    const target = join(temporaryDir(), 'orders-0')
    const { exitStatus } = await runLine(`copy ${partition} ${shellQuoted(target)}`)
    return exitStatus === 0 ? read(target, {}) : exitStatus
  }
  const get = async (): Promise<Answer> => {
    const log = await openLog(dir, { readOnly: true })
    try {
      return String((await log.get(baseOffset))?.value)
    } finally {
      await log.close()
    }
  }
  return [
    ...lines.map((line): Way => [line, () => run(line)]),
    ...[
      `--key k${baseOffset} -n 1`,
      `--key k${baseOffset} --until-offset ${baseOffset + 1n}`,
      '--count',
    ].map((flags): Way => [
      `${flags}, in pieces`,
      async () => (await withPieces(1000, 'ahead', () => run(`read ${partition} ${flags}`))).result,
    ]),
    ['copy', copy],
    ['get', () => get().catch(exitStatusFor)],
  ]
}

function newLog(segments: readonly (readonly NumberedBatch[])[], indexInterval?: number): string {
  return writeNumberedLog(join(temporaryDir(), 'orders-0'), segments, indexInterval)
}

/** Makes a log directory of the folder around a partition. */
function withHighWatermark(dir: string, offset: number): string {
  for (const name of ['replication', 'recovery-point'])
    writeFileSync(join(dirname(dir), `${name}-offset-checkpoint`), `0\n1\norders 0 ${offset}\n`)
  return dir
}

describe.each([
  ['an index entry for each batch', () => newLog(GAPPED_SEGMENTS, 1)],
  ['few index entries', () => newLog(GAPPED_SEGMENTS, 200)],
  ['a high watermark', () => withHighWatermark(newLog(GAPPED_SEGMENTS), 47)],
])('a batch overlaps a neighbour in a log with gaps and %s', (_, create) => {
  it.each([
    ['pass', passesAround, 157],
    ['command', commandsAround, 163],
  ])('each %s gives the undamaged answer or status 3', async (_, waysAround, step) => {
    const dir = create()
    const known = new Map<PlacedBatch, readonly (readonly [Way, Answer])[]>()
    const wrong: string[] = []
    for (const [batch, to] of part(overlappingMoves(dir), step)) {
      if (!known.has(batch)) {
        const answers: [Way, Answer][] = []
        for (const way of waysAround(dir, batch)) answers.push([way, await way[1]()])
        expect(answers.filter(([, answer]) => typeof answer === 'number')).toEqual([])
        known.set(batch, answers)
      }
      batch.moveTo(to)
      for (const [[name, run], right] of known.get(batch) ?? []) {
        const found = await run()
        if (found !== 3 && found !== right)
          wrong.push(`${batch.baseOffset} to ${to}, ${name}: ${found}`)
      }
      batch.moveTo(batch.baseOffset)
    }
    expect(wrong).toEqual([])
  })
})

/** A log in which the batch with one base offset has another. */
function moved(
  segments: Parameters<typeof newLog>[0],
  from: bigint,
  to: bigint,
  indexInterval = 4096,
): string {
  const dir = newLog(segments, indexInterval)
  placedBatches(dir)
    .find(({ baseOffset }) => baseOffset === from)
    ?.moveTo(to)
  return dir
}

const single = (...offsets: number[]): NumberedBatch[] => offsets.map((at) => ({ at, times: [at] }))

describe('if either of two batches may be the false one', () => {
  it('reading stops before the first', async () => {
    const dir = moved([single(0, 1, 4, 5)], 4n, 260n)
    await expect(recordsIn(dir, {})).rejects.toThrow(
      "a batch's offsets 260 to 260 overlap the next batch, which begins at 5",
    )
  })

  it('a range that ends before the gap is whole', async () => {
    const dir = moved([single(0, 1, 4, 5)], 4n, 260n)
    expect(await read(dir, { endOffset: 2n })).toBe('0=v0 1=v1')
  })

  it('a range that begins after both is whole', async () => {
    const dir = moved([single(0, 3, 8, 12, 13)], 8n, 2n)
    expect(await read(dir, { startAt: 12n })).toBe('12=v12 13=v13')
  })

  it('skipping damage loses only one of them, and names both', async () => {
    const dir = moved([single(0, 3, 8, 12, 13)], 8n, 3n)
    expect(await recordsIn(dir, { corrects: true })).toEqual([
      ...['0=v0', '3=v3', '12=v12', '13=v13'],
      expect.stringMatching(
        /^damage: kept the batch at byte \d+ .* offsets 3 to 3 overlap the next/,
      ),
      expect.stringMatching(/^damage: skipped \d+ bytes .* offsets 3 to 3 do not follow 3/),
    ])
  })

  it('a marker among them still ends its transaction', async () => {
    const dir = moved(GAPPED_SEGMENTS, 40n, 43n, 1)
    const reading = { startAt: 36n, endOffset: 37n, isolation: 'read_committed' } as const
    expect(await read(dir, reading)).toBe('36=v36')
  })
})

it('a corrected batch raises no doubt about the next one', async () => {
  const offsets = [0, 1, 2, 3, 4, 5]
  const records = offsets.map((offset) => `${offset}=v${offset}`)
  for (const from of [1n, 2n, 3n, 4n]) {
    for (const bit of [8n, 64n, 2n ** 20n]) {
      const dir = moved([single(...offsets)], from, from + bit)
      // A broker that has crashed leaves no snapshot that vouches for the last batch.
      rmSync(join(dir, '00000000000000000006.snapshot'))
      expect(await recordsIn(dir, { corrects: true })).toEqual([
        ...records,
        expect.stringContaining(`damage: corrected baseOffset ${from + bit} to ${from},`),
      ])
    }
  }
})

it('a batch is trusted if it has no room below the next one', async () => {
  const dir = moved([single(0, 3, 8, 9)], 8n, 0n)
  expect(await read(dir, { startAt: 3n, maxRecords: 1 })).toBe('3=v3')
  expect(await read(dir, { startAt: 8n })).toBe(3)
})

it('without gaps, a read passes a grown batch that lies before its start', async () => {
  const batches = [0, 3, 6, 9].map((at) => ({ at, times: [at, at, at] }))
  const dir = moved([batches], 3n, 4n)
  expect(await read(dir, { startAt: 8n, endOffset: 10n })).toBe('8=v8 9=v9')
})

it.each(['v0-gzip-0', 'v1-gzip-0'])('a read reports a shrunk message of %s', async (name) => {
  const dir = copyFixture(`legacy/${name}`)
  const path = join(dir, logFileName(0n))
  const bytes = readFileSync(path)
  // The second message has the offsets 5 to 9.
  bytes.writeBigInt64BE(0n, [...batchesIn(bytes)][1]?.place.position)
  writeFileSync(path, bytes)
  expect(await read(dir, { startAt: 9n })).toBe(3)
  expect(await read(dir, { startAt: 11n, maxRecords: 1 })).toMatch(/^11=/)
})

it('get of a writer gives the undamaged record or rejects', async () => {
  const dir = newLog(GAPPED_SEGMENTS, 1)
  const log = await openLog(dir)
  const valueAt = async (offset: bigint): Promise<Answer> => String((await log.get(offset))?.value)
  const right: Answer[] = []
  for (let offset = 0n; offset < 47n; offset++) right.push(await valueAt(offset))
  const wrong: string[] = []
  for (const [batch, to] of part(overlappingMoves(dir), 7)) {
    batch.moveTo(to)
    for (const offset of [batch.baseOffset, to, to + 1n].filter((at) => at >= 0n && at < 47n)) {
      const found = await valueAt(offset).catch(exitStatusFor)
      if (found !== 3 && found !== right[Number(offset)])
        wrong.push(`${batch.baseOffset} to ${to}, at ${offset}: ${found}`)
    }
    batch.moveTo(batch.baseOffset)
  }
  await log.close()
  expect(wrong).toEqual([])
})
