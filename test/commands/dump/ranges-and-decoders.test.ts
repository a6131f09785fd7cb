import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, test } from 'vitest'
import Dump from '../../../src/commands/dump.ts'
import Read from '../../../src/commands/read.ts'
import { dumpSource } from '../../../src/operations/dump/run.ts'
import { ndjsonFormat } from '../../../src/render/dump/ndjson.ts'
import { Source } from '../../../src/sources/locate/source.ts'
import { CountingFileSystem } from '../../support/counting-file-system.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { sizedLog } from '../../support/dirs/sized-log.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { flip, logsOf, nth, storedBatches } from '../../support/dirs/written-replicas.ts'
import { runCommand } from '../../support/run-command.ts'

interface Line {
  readonly baseOffset: number
  readonly lastOffset: number
  readonly records: readonly { readonly timestamp: number }[]
}

/** Of the first batch of a {@link sizedLog}. */
const START = 1_700_000_000_000

function linesOf<T>(stdout: string): T[] {
  return stdout
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line) as T)
}

async function batchesOf(...argv: readonly string[]): Promise<Line[]> {
  const run = await runCommand(Dump, [...argv, '--format=ndjson', '--deep-iteration'])
  expect(run.exitStatus, run.stderr).toBe(0)
  return linesOf(run.stdout)
}

test.each([
  'broker-4.1.0/compacted-0',
  'broker-4.1.0/disorder-0',
  'broker-4.1.0/payments-0/00000000000000000020.log',
  'legacy/v1-gzip-0',
])('a range in %s gives the batches of the whole dump that overlap it', async (name) => {
  const path = join(FIXTURES, name)
  const all = (await batchesOf(path)).filter((line) => 'records' in line)
  for (const share of [0, 0.3, 0.6, 0.999]) {
    const { baseOffset, lastOffset, records } = nth(all, Math.floor(share * all.length))
    for (const [from, to] of [
      [baseOffset, baseOffset + 1],
      [lastOffset, lastOffset + 40],
      [lastOffset + 1, lastOffset + 2],
    ] as const) {
      expect(await batchesOf(path, `--offset=${from}`, `--until-offset=${to}`)).toEqual(
        all.filter((each) => each.lastOffset >= from && each.baseOffset < to),
      )
    }
    const time = records[0]?.timestamp ?? START
    expect(
      await batchesOf(path, `--timestamp=${time}`, `--until-timestamp=${time + 2000}`),
    ).toEqual(
      all.filter(
        (each) =>
          each.records.some(({ timestamp }) => timestamp >= time) &&
          each.records.some(({ timestamp }) => timestamp < time + 2000),
      ),
    )
  }
})

test.each([{ startAt: 9000n }, { startTimestamp: BigInt(START + 1800) }])(
  'one batch is found by a seek: %o',
  (start) => {
    const counting = new CountingFileSystem()
    const source = new Source(counting.fs, [sizedLog({ batches: 2000 })])
    const pieces = dumpSource(source, ndjsonFormat, {
      ...{ deep: false, printData: false, asKafka: false, skipDamaged: false, checkIndexes: false },
      encodings: { key: 'utf8', value: 'utf8' },
      decoder: 'none',
      separator: '',
      range: { ...start, endOffset: 9001n },
    })
    const text = Array.from(pieces, (piece) =>
      piece.kind === 'text' ? piece.text : piece.kind,
    ).join('')
    expect(linesOf(text)).toMatchObject([{ baseOffset: 9000 }])
    expect(counting.bytesRead).toBeLessThan(400_000)
  },
)

const HARMS: Readonly<Record<string, (dir: string) => void>> = {
  'a wrong checksum': (dir) => flip(nth(storedBatches(dir), 15)),
  'too high an offset': (dir) => flip(nth(storedBatches(dir), 15), 5),
  'too low an offset': (dir) => flip(nth(storedBatches(dir), 15), 7, 6),
  'a false size': (dir) => flip(nth(storedBatches(dir), 15), 9),
  'a lost segment': (dir) => rmSync(nth(logsOf(dir), 1)),
}

test.each(Object.entries(HARMS))('%s counts only inside the range', async (_, harm) => {
  const dir = sizedLog({ segments: 3, batches: 10 })
  harm(dir)
  const statusOf = async (...flags: readonly string[]): Promise<number> =>
    (await runCommand(Dump, [dir, ...flags])).exitStatus
  expect(await statusOf('--offset=76', '--until-offset=77')).toBe(3)
  expect(await statusOf(`--timestamp=${START + 15}`)).toBe(3)
  expect(await statusOf('--until-offset=50')).toBe(0)
  expect(await statusOf('--offset=100')).toBe(0)
})

test.each(['--offset=99', '--offset=latest', '--timestamp=2100-01-01'])(
  '%s prints only a note',
  async (flag) => {
    expect(await runCommand(Dump, [sizedLog({ batches: 2 }), flag])).toMatchObject({
      output: 'Note: no batch is in this range\n',
      exitStatus: 0,
    })
  },
)

test('the hint for an unknown flag names the range', async () => {
  const { stderr } = await runCommand(Dump, [FIXTURES, '-n', '1'])
  expect(stderr).toContain('--offset, --until-offset')
})

describe('decoders', () => {
  const log = join(FIXTURES, 'broker-4.1.0/payments-0/00000000000000000020.log')

  it('give the records that read gives', async () => {
    const argv = [log, '--value-decoder=json', '--key-decoder=hex']
    const { stdout } = await runCommand(Read, [...argv, '--format=ndjson', '--control'])
    expect((await batchesOf(...argv)).flatMap(({ records }) => records)).toEqual(linesOf(stdout))
  })

  it.each([
    ['text', /value 400 B\n.*\n +value +400 bytes\n/g],
    ['kafka', /valueSize: 400 .* payload: 400 bytes\n/g],
  ])('are awaited, and --format %s keeps the stored sizes', async (format, expected) => {
    const module = join(temporaryDir(), 'decoder.mjs')
    writeFileSync(module, 'export default async (bytes) => `${bytes.length} bytes`')
    const { stdout } = await runCommand(Dump, [
      sizedLog({ batches: 2 }),
      `--value-decoder=${module}`,
      `--format=${format}`,
    ])
    expect(stdout.match(expected)).toHaveLength(10)
  })

  it('leave what they cannot decode, with one note', async () => {
    const run = await runCommand(Dump, [
      sizedLog({ segments: 2, batches: 1 }),
      '--value-decoder=json',
    ])
    expect(run.stdout).toContain('v'.repeat(400))
    expect(run.stderr.match(/cannot be decoded/g)).toHaveLength(1)
  })
})
