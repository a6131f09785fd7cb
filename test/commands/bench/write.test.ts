import { existsSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { describe, expect, it } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Bench from '../../../src/commands/bench/index.ts'
import BenchWrite from '../../../src/commands/bench/write.ts'
import Read from '../../../src/commands/read.ts'
import { readPayload } from '../../../src/operations/bench/payload.ts'
import type { BenchResult } from '../../../src/operations/bench/run.ts'
import { compress, COMPRESSION_TYPES, usesLevel } from '../../../src/records/compression.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'

const TEXT = 'a\nZürich\nthe third \n'

function fileOf(content: string | Buffer): string {
  const path = join(temporaryDir(), 'file')
  writeFileSync(path, content)
  return path
}

/** Runs one round, with {@link TEXT} on stdin. */
async function measured(
  flags: string,
  ...more: string[]
): Promise<BenchResult & { notes: string }> {
  const argv = [...flags.split(' '), ...more, '--rounds=1', '--json']
  const { stdout, stderr, exitStatus } = await runCommand(BenchWrite, argv, { stdin: TEXT })
  expect(exitStatus, stdout).toBe(0)
  return { ...(JSON.parse(stdout) as BenchResult), notes: stderr }
}

async function lastValues(dir: string, count: number): Promise<string> {
  return (await runCommand(Read, [dir, `--last=${count}`, '--template=%s|'])).stdout
}

it('prints three lines', async () => {
  const { output } = await runCommand(BenchWrite, ['--records=20'])
  expect(output).toMatch(
    /^\S+ records\/s, \S+ MiB\/s: 20 records of 1\.0 KiB, no fsync\nBatch latency .*\nDirectory: .*\n$/,
  )
})

describe('--compression-level', () => {
  const squares = Array.from({ length: 5000 }, (_, i) => i * i).join()
  const run = (codecs: string, levels: string, ...more: string[]): ReturnType<typeof runCommand> =>
    runCommand(BenchWrite, [
      ...`--compression ${codecs} --compression-level ${levels} --records 16 --rounds 1`.split(' '),
      ...more,
    ])

  it.each([
    ['gzip', '1,9', 'records'],
    ['zstd', '-5,9', 'records'],
    ['zstd', '-5,9', 'batches'],
  ])('compresses with %s at %s, from %s', async (codec, levels, from) => {
    const { stdout, stderr } = await run(codec, levels, '--from', from, '--json')
    const results = JSON.parse(stdout) as [BenchResult, BenchResult]
    expect(results.map(({ config }) => config.compressionLevel).join()).toBe(levels)
    expect(results[1].bytes).toBeLessThan(results[0].bytes)
    expect(stderr.includes('leaves compressing out')).toBe(from === 'batches')
  })

  it('names the levels, and compares them by the values', async () => {
    expect((await run('gzip', '1,9')).stdout).toMatch(/before compression.*level 1 .*level 9 /s)
    expect((await run('gzip', '9')).stdout).toContain(':1 at level 9,')
  })

  it.each([
    ['zstd,gzip', '1,10', 'gzip has no compression level 10'],
    ['gzip', '0', 'gzip has no compression level 0'],
    ['zstd', '23', 'zstd has no compression level 23'],
    ['lz4', '18', 'lz4 has no compression level 18'],
    ['zstd', '1.5', '1.5'],
  ])('refuses %s at %s before it writes', async (codecs, levels, message) => {
    const dir = join(temporaryDir(), 'new')
    const { exitStatus, stderr } = await run(codecs, levels, '--dir', dir)
    expect([exitStatus, existsSync(dir)]).toEqual([2, false])
    expect(stderr).toContain(message)
  })

  it.each(['none', 'snappy', 'lz4'])('measures %s once, with a note', async (codec) => {
    const flags = `--compression ${codec} --records 16`
    const { config, notes } = await measured(flags, '--compression-level=1,9')
    expect(config).toEqual((await measured(flags)).config)
    expect(notes).toContain(`no effect with --compression ${codec}`)
  })

  it.each(COMPRESSION_TYPES)('knows whether a level changes the bytes of %s', (codec) => {
    const at = (level: number): Buffer => compress(codec, Buffer.from(squares), { level })
    expect(usesLevel(codec)).toBe(!at(1).equals(at(9)))
  })

  it('is absent from a result without the flag', async () => {
    const { config } = await measured('--compression zstd --records 16')
    expect(config).not.toHaveProperty('compressionLevel')
  })

  it('lets --compare pair only equal levels', async () => {
    const a = fileOf((await run('gzip', '1,9', '--json')).stdout)
    const b = fileOf((await run('gzip', '9,5', '--json')).stdout)
    const { stdout, stderr } = await runCommand(Bench, ['--compare', a, b, '--json'])
    expect(JSON.parse(stdout)).toMatchObject([{ config: { compressionLevel: 9 }, differences: [] }])
    expect(stderr).toMatch(/level 1, .* only in A\n.*level 5, .* only in B/)
  })

  it('has flags in its help with which append writes the measured size', async () => {
    const flags = /--compression zstd --config \S+=6/.exec(BenchWrite.description)?.[0] ?? ''
    const dir = join(temporaryDir(), 't-0')
    await runCommand(Append, [dir, ...flags.split(' ')], { stdin: squares })
    const load = ['--records=1', '--payload-file', fileOf(squares)]
    const { bytes } = await measured('--compression zstd --compression-level 6', ...load)
    expect(statSync(join(dir, `${'0'.repeat(20)}.log`)).size).toBe(bytes)
    expect((await measured('--compression zstd', ...load)).bytes).not.toBe(bytes)
  })
})

describe('--payload-file', () => {
  it.each(['records', 'batches'])('is written in order, from %s', async (from) => {
    const dir = temporaryDir()
    const result = await measured(
      `--payload-file - --records 5 --records-per-batch 2 --from ${from} --dir`,
      dir,
    )
    expect(result).toMatchObject({
      records: 5,
      payloadBytes: 26,
      config: { recordSize: 6 },
      notes: '',
    })
    expect(await lastValues(join(dir, 'bench-0'), 5)).toBe('a|Zürich|the third |a|Zürich|')
  })

  it.each([
    ['a BOM and CRLF', `\uFEFF${TEXT.replaceAll('\n', '\r\n')}`],
    ['CR', TEXT.replaceAll('\n', '\r')],
    ['empty lines', `\n${TEXT}\n\n`],
    ['no last line end', TEXT.slice(0, -1)],
    ['UTF-16', Buffer.from(`\uFEFF${TEXT}`, 'utf16le')],
    ['gzip', gzipSync(TEXT)],
  ])('has the same values with %s', async (_, content) => {
    const [clean, saved] = await Promise.all(
      [TEXT, content].map((each) => readPayload(fileOf(each), () => undefined)),
    )
    expect(saved).toEqual(clean)
  })

  it('must be UTF-8', async () => {
    const file = fileOf(Buffer.from(TEXT, 'latin1'))
    await expect(readPayload(file, () => undefined)).rejects.toThrow('it is not UTF-8')
  })

  it.each([
    ['is empty', () => ''],
    ['only empty lines', () => '\n\r\n'],
    ['is not text', () => 'PK\x03\x04 and more\0'],
    ['no complete value in its first 64 MiB', () => Buffer.alloc(2 ** 26 + 1, 'a')],
  ])('is refused with "%s"', async (reason, content) => {
    const run = await runCommand(BenchWrite, ['--payload-file', fileOf(content())])
    expect(run).toMatchObject({ exitStatus: 1, stdout: '' })
    expect(run.stderr).toContain(reason)
  })

  it('is used in part if it is large', async () => {
    const { notes } = await measured('--records 1 --payload-file', fileOf('a\n'.repeat(100_001)))
    expect(notes).toContain('only its first 100000 values')
  })

  it('ends a round by its own size if it compresses well, with lines above the size of a batch in Kafka', async () => {
    const flags = '--size 4MiB --compression lz4 --records-per-batch 1 --payload-file'
    expect(await measured(flags, fileOf('a'.repeat(2 ** 21)))).toMatchObject({ records: 2 })
  })
})

it.each([
  ['--payload-file - --compression lz4', true],
  ['--payload-file - --compression lz4 --records-per-batch 3', false],
  ['--payload-file -', false],
  ['--record-size 10 --compression lz4 --records-per-batch 600', true],
])('values that repeat in a compressed batch get a note: %s', async (flags, isNoted) => {
  const { notes } = await measured(`${flags} --records 600`)
  expect(notes.includes('values repeat within a batch')).toBe(isNoted)
})

describe('--throughput', () => {
  it('holds a low rate for two seconds, and its result can be compared', async () => {
    const result = await measured('--throughput 1.5')
    expect(result.records).toBe(3)
    expect(result.seconds).toBeGreaterThanOrEqual(2)
    expect(result.recordsPerSecond).toBeLessThanOrEqual(1.5)
    // The time in which the batch fills is no latency.
    expect(result.latencyMs.max).toBeLessThan(result.seconds * 1000 - 1999)
    const file = fileOf(JSON.stringify(result))
    expect((await runCommand(Bench, ['--compare', file, file])).stdout).toContain('1.00 ×')
  })

  it('counts the backlog as latency if the rate cannot be reached', async () => {
    const { notes, latencyMs, seconds, batches } = await measured(
      '--throughput 1e12 --records 5000 --records-per-batch 1',
    )
    expect(notes).toContain('was not reached')
    // Half of the batches take at least the median, so without their waits this would exceed the round.
    expect((latencyMs.p50 * batches) / 2).toBeGreaterThan(seconds * 1000)
  })

  it('of -1 and one partition are the defaults', async () => {
    const { config } = await measured('--records 16 --throughput -1 --partitions 1')
    expect(config).toEqual((await measured('--records 16')).config)
  })
})

describe('--partitions', () => {
  it('take the batches in turn', async () => {
    const dir = temporaryDir()
    await measured('--payload-file - --partitions 2 --records 4 --records-per-batch 1 --dir', dir)
    expect(await lastValues(join(dir, 'bench-0'), 2)).toBe('a|the third |')
    expect(await lastValues(join(dir, 'bench-1'), 2)).toBe('Zürich|a|')
  })

  it('that get no batch are noted', async () => {
    expect((await measured('--partitions 3 --records 32')).notes).toContain(
      'only 2 batches for 3 partitions',
    )
  })
})

it.each([
  ['--payload-file - --partitions 2', 'partitions is 1 in A, 2 in B'],
  ['--payload-file - --throughput 9000', 'throughput is not set in A, 9000 in B'],
  ['--record-size 6', 'payloadDigest is "'],
])('a comparison names the other load of %s', async (flags, difference) => {
  const a = fileOf(JSON.stringify(await measured('--records 32 --payload-file -')))
  const b = fileOf(JSON.stringify(await measured(`--records 32 ${flags}`)))
  expect((await runCommand(Bench, ['--compare', a, b])).stdout).toContain(difference)
  expect((await runCommand(Bench, ['--compare', a, b, '--json'])).stderr).toContain(difference)
})
