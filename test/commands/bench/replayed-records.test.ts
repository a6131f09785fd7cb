import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Bench from '../../../src/commands/bench/index.ts'
import BenchWrite from '../../../src/commands/bench/write.ts'
import Copy from '../../../src/commands/copy.ts'
import Read from '../../../src/commands/read.ts'
import { readLogSample } from '../../../src/operations/bench/log-sample.ts'
import type { BenchResult } from '../../../src/operations/bench/run.ts'
import { Source } from '../../../src/sources/locate/source.ts'
import { diskFileSystem } from '../../../src/storage/index.ts'
import { copyFixture, FIXTURES } from '../../support/fixtures.ts'
import { dirBytes } from '../../support/dirs/repaired.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'

const ROOT = join(FIXTURES, 'broker-4.1.0')

async function measured(...argv: string[]): Promise<BenchResult[]> {
  const { stdout, exitStatus } = await runCommand(BenchWrite, [...argv, '--rounds=1', '--json'])
  expect(exitStatus, stdout).toBe(0)
  return [JSON.parse(stdout) as BenchResult | BenchResult[]].flat()
}

async function printed(log: string, template: string, last = 10_000): Promise<string[]> {
  const { stdout } = await runCommand(Read, [
    log,
    `--template=${template}<end>`,
    `--last=${last}`,
    '--isolation=read_uncommitted',
  ])
  return stdout.split('<end>').slice(0, -1)
}

describe.each(['--from=records', '--from=batches'])('%s', (from) => {
  it.each(['broker-4.1.0/payments-0', 'broker-4.1.0/compacted-0', 'legacy/v0-gzip-0'])(
    'replays the records of %s, and begins again',
    async (name) => {
      const [log, dir] = [join(FIXTURES, name), temporaryDir()]
      const template = '%K %k %S %s %h'
      const records = await printed(log, template)
      const expected = [...records, ...records.slice(0, 7)]
      await measured(log, from, `--records=${expected.length}`, `--dir=${dir}`)
      expect(await printed(join(dir, 'bench-0'), template, expected.length)).toEqual(expected)
    },
  )

  it('keeps the batches of a log', async () => {
    const [run] = await measured(join(ROOT, 'orders-none-0'), from, '--records=2000')
    expect(run).toMatchObject({ batches: 80, bytes: run?.log?.bytes })
  })

  it('writes all keys, and the headers', async () => {
    const dir = temporaryDir()
    const flags = '--keys=9000 --header=a=b --header=c --records=9001 --record-size=1'
    await measured(from, ...flags.split(' '), `--dir=${dir}`)
    const records = await printed(join(dir, 'bench-0'), '%k %h', 9001)
    expect([new Set(records).size, records[12]]).toEqual([9000, 'key-0012 a=b,c=NULL'])
  })
})

it.each(['orders-zstd-0', 'payments-0', 'appendtime-0', 'compacted-0'])(
  'predicts what a copy of %s takes',
  async (name) => {
    for (const { config, log } of await measured(
      join(ROOT, name),
      '--compression=all',
      '--records=1',
    )) {
      const argv = [
        join(ROOT, name),
        join(temporaryDir(), name),
        `--compression=${config.compression}`,
        '--json',
      ]
      const [copy] = [JSON.parse((await runCommand(Copy, argv)).stdout) as { bytes: number }].flat()
      expect(Math.abs((log?.predictedBytes ?? 0) / (copy?.bytes ?? 0) - 1)).toBeLessThan(0.1)
    }
  },
)

it('reads only the beginning of a large log', async () => {
  const nothing = (): undefined => undefined
  const source = new Source(diskFileSystem, [join(ROOT, 'orders-none-0')])
  const options = { onNote: nothing, yieldToEventLoop: nothing }
  const { storedBytes } = await readLogSample(source, options)
  expect(await readLogSample(source, { ...options, maxBytes: 5000 })).toMatchObject({
    counts: [25, 25],
    logBytes: storedBytes,
  })
})

it.each([
  ['none zstd zstd', ['zstd']],
  ['none none gzip none', ['gzip']],
  ['none lz4 none none zstd', ['lz4', 'zstd']],
  ['zstd none', ['none']],
  ['zstd zstd zstd', []],
])('notes the other codecs after the first batch of a log with %s', async (codecs, others) => {
  const dir = join(temporaryDir(), 't-0')
  for (const codec of codecs.split(' '))
    await runCommand(Append, [dir, `--compression=${codec}`, '--value=v'])
  for (const path of [dir, join(dir, `${'0'.repeat(20)}.log`)]) {
    const notes: string[] = []
    const source = new Source(diskFileSystem, [path], { onNote: (text) => notes.push(text) })
    const options = { onNote: () => undefined, yieldToEventLoop: () => undefined, maxBytes: 1 }
    expect((await readLogSample(source, options)).otherCodecs).toEqual(others)
    expect(notes.map((note) => /other codecs \((.*?)\)/.exec(note)?.[1])).toEqual(
      others.length === 0 ? [] : [others.join(', ')],
    )
  }
})

it('refuses what it cannot replay, and never changes the log', async () => {
  const log = copyFixture('broker-4.1.0/keyed-0')
  const before = dirBytes(log)
  const empty = join(temporaryDir(), `${'0'.repeat(20)}.log`)
  writeFileSync(empty, '')
  for (const [status, ...argv] of [
    [0, log],
    [0, join(log, `${'0'.repeat(20)}.log`)],
    [1, empty],
    [2, log, '--keys=2'],
    [2, log, `--dir=${join(log, 'a/b')}`],
    [2, ROOT],
    [3, join(FIXTURES, 'damaged/flip-mid-segment/before/ledger-0')],
  ] as const) {
    const run = await runCommand(BenchWrite, [...argv, '--records=1', '--rounds=1'])
    expect(run.exitStatus, run.stderr).toBe(status)
  }
  expect(dirBytes(log)).toEqual(before)
})

it('compares a run that has keys and headers with one that has none', async () => {
  const [a, b] = [join(temporaryDir(), 'a'), join(temporaryDir(), 'b')]
  writeFileSync(a, JSON.stringify(await measured('--records=9')))
  writeFileSync(b, JSON.stringify(await measured('--records=9', '--keys=3', '--header=a=b')))
  const { stdout } = await runCommand(Bench, ['--compare', a, b])
  expect(stdout).toMatch(/keys is not set in A, 3 in B\n.*headers is not set/)
})
