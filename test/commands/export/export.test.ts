import { deepStrictEqual } from 'node:assert'
import {
  existsSync,
  readdirSync,
  readFileSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { parquetReadObjects } from 'hyparquet'
import { ByteWriter, ParquetWriter } from 'hyparquet-writer'
import type { CompressionCodec } from 'hyparquet'
import { join } from 'node:path'
import { brotliCompressSync, gzipSync } from 'node:zlib'
import { afterEach, describe, expect, it } from 'vitest'
import { parseJsonExact } from '../../../src/render/json.ts'
import Append from '../../../src/commands/append.ts'
import Export from '../../../src/commands/export.ts'
import Import from '../../../src/commands/import.ts'
import Read from '../../../src/commands/read.ts'
import { compress } from '../../../src/records/compression.ts'
import { startBroker } from '../../../src/server/index.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { isTaken, skipUnlessTaken } from '../../support/part.ts'
import { runBin } from '../../support/run-bin.ts'
import { runCommand } from '../../support/run-command.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const ROOT = join(FIXTURES, 'broker-4.1.0')
const FORMATS = ['parquet', 'csv', 'tsv', 'json', 'ndjson'] as const
const PARTITIONS = ['orders-zstd-0', 'payments-0', 'compacted-0', 'keyed-1', 'appendtime-0']

/** Every property of records that a table may lose. */
const NASTY = [
  '{"timestamp":-1,"key":null,"value":null,"headers":[["a",null],["a",""],["a",{"base64":"/w=="}]]}',
  '{"timestamp":0,"key":"","value":"","headers":[]}',
  '{"timestamp":5,"key":{"base64":"gP8="},"value":"äöü, \\"quoted\\"\\r\\n\\u0000","headers":[["",""]]}',
  '{"timestamp":6,"key":"a,b","value":"line\\nline\\n","headers":[["k","\\n"],["k","\\""]]}',
  '{"timestamp":7,"key":" ","value":"\\r","headers":[[{"base64":"gA=="},"x"]]}',
  '{"timestamp":9223372036854775807,"key":"\\ufeff","value":"null","headers":[]}',
  '{"timestamp":9007199254740993,"key":"true","value":"[]","headers":[]}',
  '{"timestamp":-2,"key":null,"value":"before 1970","headers":[]}',
  '{"timestamp":-2208988800000,"key":null,"value":"1900","headers":[]}',
  '{"timestamp":-9007199254740993,"key":null,"value":"","headers":[]}',
]
const opened: (() => Promise<void>)[] = []
afterEach(async () => {
  for (const close of opened.splice(0).reverse()) await close()
})

async function nastyPartition(): Promise<string> {
  const dir = join(temporaryDir(), 'nasty-0')
  const config = ['--config', 'message.timestamp.after.max.ms=9223372036854775807']
  const argv = [dir, '--input', 'ndjson', ...config]
  const run = await runCommand(Append, argv, { stdin: NASTY.join('\n') })
  expect([run.exitStatus, run.stderr]).toEqual([0, ''])
  return dir
}

const FAR = ['--config', 'message.timestamp.after.max.ms=9223372036854775807']

/** Timestamps, keys, values and headers of a directory, with all digits. */
async function contents(dir: string): Promise<unknown[]> {
  const { stdout } = await runCommand(Read, [dir, '--format', 'ndjson'])
  return stdout
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => {
      const record = parseJsonExact(line) as Record<string, unknown>
      return [record['timestamp'], record['key'], record['value'], record['headers']]
    })
}

const ROWS = 3000

/** A table of values in a codec. */
async function parquetWith(codec: CompressionCodec): Promise<Buffer> {
  const writer = new ByteWriter()
  const schema = [
    { name: 'root', num_children: 1 },
    { name: 'value', type: 'BYTE_ARRAY' as const, repetition_type: 'REQUIRED' as const },
  ]
  const compressors = {
    GZIP: (bytes: Uint8Array) => gzipSync(bytes),
    ZSTD: (bytes: Uint8Array) => compress('zstd', Buffer.from(bytes)),
    BROTLI: (bytes: Uint8Array) => brotliCompressSync(bytes),
    LZO: (bytes: Uint8Array) => bytes,
  }
  const parquet = new ParquetWriter({ writer, schema, codec, compressors })
  const data = Array.from({ length: ROWS }, (_, row) => Buffer.from(`value ${row}`))
  await parquet.write({ columnData: [{ name: 'value', data }] })
  await parquet.finish()
  return Buffer.from(writer.getBytes())
}

/** Bytes of the first page, which begins after the magic and its header. */
function withHarm(bytes: Buffer): Buffer {
  return bytes.fill(0, 100, 400)
}

const UNCOMMITTED = /^Note: .* of aborted or open transactions; --isolation .*\n/m

/** What it notes of transactions has tests of its own. */
async function exported(argv: readonly string[]): Promise<string> {
  const run = await runCommand(Export, argv)
  expect([run.exitStatus, run.stderr.replace(UNCOMMITTED, '')]).toEqual([0, ''])
  return run.stdout
}

describe.each(FORMATS)('%s', (format) => {
  it('restores exactly what was there', async () => {
    const dir = await nastyPartition()
    const file = join(temporaryDir(), `out.${format}`)
    await exported([dir, '--output', file])
    expect(existsSync(`${file}.partial`)).toBe(false)
    const copy = join(temporaryDir(), 'copy-0')
    const run = await runCommand(Import, [copy, file, '--json', ...FAR])
    expect([run.exitStatus, run.stderr]).toEqual([0, ''])
    expect(JSON.parse(run.stdout)).toMatchObject({ records: NASTY.length, firstOffset: 0 })
    deepStrictEqual(await contents(copy), await contents(dir))
    expect(await contents(copy)).toHaveLength(NASTY.length)
  })

  // Each format takes others, so that every run has all of them.
  const taken = PARTITIONS.filter((_, i) => isTaken(i + FORMATS.indexOf(format), PARTITIONS.length))
  it.each(taken)('of %s comes back', async (name) => {
    const file = join(temporaryDir(), `out.${format}`)
    await exported([join(ROOT, name), '--output', file])
    const copy = join(temporaryDir(), 'copy-0')
    const run = await runCommand(Import, [copy, file, '--compression', 'lz4'])
    expect([run.exitStatus, run.stderr]).toEqual([0, ''])
    // A tenth of the time of `toEqual`.
    deepStrictEqual(await contents(copy), await contents(join(ROOT, name)))
  })

  it('is refused if the file exists, and replaces it with --force', async () => {
    const file = join(temporaryDir(), `out.${format}`)
    writeFileSync(file, 'mine')
    const run = await runCommand(Export, [join(ROOT, 'keyed-0'), '--output', file])
    expect(run.exitStatus).toBe(2)
    expect(run.stderr).toContain('exists already')
    const canResume = !['parquet', 'json'].includes(format)
    expect(run.stderr).toContain(canResume ? '--resume continues' : '--force overwrites it')
    expect(readFileSync(file, 'utf8')).toBe('mine')
    await exported([join(ROOT, 'keyed-0'), '--output', file, '--force'])
    expect(statSync(file).size).toBeGreaterThan(100)
  })

  it('of a partition of a cluster is that of its directory', async () => {
    skipUnlessTaken(2)
    const broker = await startBroker({ dir: ROOT, port: 0, readOnly: true })
    opened.push(() => broker.close())
    const [local, remote] = [1, 2].map((i) => join(temporaryDir(), `${i}.${format}`))
    const range = ['--offset', '3', '--until-offset', '20']
    await exported([join(ROOT, 'orders-lz4-0'), '--output', local ?? '', ...range])
    const address = `127.0.0.1:${broker.address.port}`
    const cluster = ['--bootstrap-server', address, '--topic', 'orders-lz4', '--partition', '0']
    await exported([...cluster, '--output', remote ?? '', ...range])
    expect(readFileSync(remote ?? '')).toEqual(readFileSync(local ?? ''))
  })
})

describe('a Parquet file', () => {
  it('has the columns that it is said to have', async () => {
    const file = join(temporaryDir(), 'out.parquet')
    await exported([join(ROOT, 'payments-0'), '--output', file, '--control', '-n', '40'])
    const bytes = readFileSync(file)
    const rows = await parquetReadObjects({
      file: bytes.buffer.slice(bytes.byteOffset, bytes.byteOffset + bytes.length),
      utf8: false,
      parsers: { timestampFromMilliseconds: (ms) => ms },
    })
    const { stdout } = await runCommand(Read, [
      join(ROOT, 'payments-0'),
      ...['--format', 'ndjson', '--control', '-n', '40'],
    ])
    const lines = stdout
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line) as Record<string, unknown>)
    const columnsOf = ({
      offset,
      timestamp,
      producerId,
      sequence,
      controlType,
    }: (typeof rows)[0]) => [
      Number(offset),
      Number(timestamp),
      Number(producerId),
      sequence as number,
      (controlType as string | null) ?? undefined,
    ]
    expect(rows.map(columnsOf)).toEqual(lines.map(columnsOf))
    expect(rows.some(({ isControl }) => isControl === true)).toBe(true)
  })
})

describe.each(['csv', 'tsv', 'ndjson'] as const)('--resume of %s', (format) => {
  const dir = join(ROOT, 'orders-none-0')

  it('continues after the last whole record, wherever it was cut', async () => {
    const source = await nastyPartition()
    const whole = join(temporaryDir(), `whole.${format}`)
    await exported([source, '--output', whole])
    const bytes = readFileSync(whole)
    for (let size = 0; size < bytes.length; size++) {
      if (!isTaken(size, 41)) continue
      const file = join(temporaryDir(), `cut.${format}`)
      writeFileSync(`${file}.partial`, bytes.subarray(0, size))
      await exported([source, '--output', file, '--resume'])
      expect(readFileSync(file), `cut at ${size}`).toEqual(bytes)
      expect(existsSync(`${file}.partial`)).toBe(false)
    }
  })

  it('adds what was appended since, and nothing if there is nothing', async () => {
    const source = await nastyPartition()
    const file = join(temporaryDir(), `out.${format}`)
    await exported([source, '--output', file])
    const before = readFileSync(file)
    await runCommand(Append, [source, '--now', '5'], { stdin: 'later\n' })
    await exported([source, '--output', file, '--resume'])
    const after = readFileSync(file)
    expect(after.subarray(0, before.length)).toEqual(before)
    expect(after.toString('utf8', before.length)).toMatch(/later[^\n]*\n$/)
    await exported([source, '--output', file, '--resume'])
    expect(readFileSync(file)).toEqual(after)
  })

  it('continues in the partition at which it stopped', async () => {
    skipUnlessTaken(3)
    const logDir = join(FIXTURES, 'broker-4.1.0')
    const whole = join(temporaryDir(), `whole.${format}`)
    await exported([logDir, '--output', whole])
    const cut = join(temporaryDir(), `cut.${format}`)
    writeFileSync(`${cut}.partial`, readFileSync(whole))
    truncateSync(`${cut}.partial`, Math.floor(statSync(whole).size * 0.6))
    await exported([logDir, '--output', cut, '--resume'])
    expect(readFileSync(cut).equals(readFileSync(whole))).toBe(true)
  })

  it('refuses what is not an export, and leaves no copy of it', async () => {
    const file = join(temporaryDir(), `out.${format}`)
    writeFileSync(file, `${'something else '.repeat(40)}\nand more\n`)
    const run = await runCommand(Export, [dir, '--output', file, '--resume'])
    expect(run.exitStatus).toBe(2)
    expect(run.stderr).toContain('is not an export of these partitions')
    expect(run.stderr).not.toContain('.partial')
    expect(readFileSync(file, 'utf8')).toContain('and more')
    expect(existsSync(`${file}.partial`)).toBe(false)
  })
})

describe('damage', () => {
  const dir = join(FIXTURES, 'damaged/flip-mid-segment/before/ledger-0')

  it('leaves what comes before it as .partial, exit 3', async () => {
    const file = join(temporaryDir(), 'out.ndjson')
    const run = await runCommand(Export, [dir, '--output', file])
    const read = await runCommand(Read, [dir, '--format', 'ndjson'])
    expect([run.exitStatus, existsSync(file)]).toEqual([3, false])
    expect(readFileSync(`${file}.partial`, 'utf8')).toBe(read.stdout)
    expect(run.stderr).toContain('out.ndjson.partial holds what was exported; --resume continues')
    const parquet = join(temporaryDir(), 'out.parquet')
    const other = await runCommand(Export, [dir, '--output', parquet])
    expect([other.exitStatus, existsSync(`${parquet}.partial`)]).toEqual([3, false])
  })

  it('is passed with --skip-damaged', async () => {
    const file = join(temporaryDir(), 'out.ndjson')
    const run = await runCommand(Export, [dir, '--output', file, '--skip-damaged'])
    const read = await runCommand(Read, [dir, '--format', 'ndjson', '--skip-damaged'])
    expect([run.exitStatus, readFileSync(file, 'utf8')]).toEqual([3, read.stdout])
  })
})

it.each(FORMATS)('a failure before the first record leaves no %s file', async (format) => {
  const dir = temporaryDir()
  const argv = [join(ROOT, 'keyed-0'), '--output', join(dir, `out.${format}`)]
  const run = await runCommand(Export, [...argv, '--offset', '999999'])
  expect(run.exitStatus).toBe(1)
  expect(run.stderr).not.toContain('.partial')
  expect(readdirSync(dir)).toEqual([])
})

it('stdout has what a file would have', async () => {
  const file = join(temporaryDir(), 'out.csv')
  await exported([join(ROOT, 'keyed-0'), '--output', file])
  const { stdout } = await runBin(['export', join(ROOT, 'keyed-0'), '--format', 'csv'])
  expect(stdout).toBe(readFileSync(file, 'utf8'))
})

describe('records of aborted or open transactions', () => {
  const leaveOut = 'of aborted or open transactions; --isolation read_committed leaves them out'

  async function append(dir: string, producer: number, ...flags: string[]): Promise<void> {
    const argv = [dir, '--now', '5', '--transactional', '--producer-id', String(producer), ...flags]
    const run = await runCommand(Append, argv, { stdin: 'a\nb\n' })
    expect(run.exitStatus).toBe(0)
  }

  const ALL = ['--isolation', 'read_uncommitted']

  async function mixed(): Promise<string> {
    const dir = join(temporaryDir(), 'mixed-0')
    await runCommand(Append, [dir, '--now', '5'], { stdin: 'of no transaction\n' })
    await append(dir, 1, '--abort')
    await append(dir, 2, '--commit')
    await append(dir, 3)
    return dir
  }

  it.each(FORMATS)('are counted at the end, for %s', async (format) => {
    const dir = await mixed()
    const file = join(temporaryDir(), `out.${format}`)
    const run = await runCommand(Export, [dir, '--output', file, ...ALL])
    expect([run.exitStatus, run.stderr]).toEqual([0, `Note: 4 records are ${leaveOut}\n`])
    const committed = ['--isolation', 'read_committed', '--force']
    const clean = await runCommand(Export, [dir, '--output', file, ...committed])
    expect([clean.exitStatus, clean.stderr]).toEqual([0, ''])
    expect(clean.stdout).toContain('3 records to')
  })

  it('are counted if the range ends before the marker, and only those that were written', async () => {
    const dir = await mixed()
    const one = await runCommand(Export, [dir, '--until-offset', '2', ...ALL])
    expect(one.stderr).toBe(`Note: 1 record is ${leaveOut}\n`)
    const none = await runCommand(Export, [dir, '-n', '1', '--control'])
    expect(none.stderr).toBe('')
  })

  it('are those that readers of committed records do not get', async () => {
    const dir = join(ROOT, 'payments-0')
    const records = async (...flags: string[]): Promise<number> => {
      const file = join(temporaryDir(), 'out.csv')
      const run = await runCommand(Export, [dir, '--output', file, '--json', ...flags])
      const result = JSON.parse(run.stdout) as { records: number; uncommittedRecords: number }
      return result.records - result.uncommittedRecords
    }
    expect(await records(...ALL)).toBe(await records('--isolation', 'read_committed'))
  })

  it('cannot be counted in a cluster, which is said', async () => {
    const broker = await startBroker({ dir: ROOT, port: 0, readOnly: true })
    opened.push(() => broker.close())
    const address = `127.0.0.1:${broker.address.port}`
    const argv = ['--bootstrap-server', address, '--topic', 'payments']
    const run = await runCommand(Export, [...argv, ...ALL])
    expect(run.stderr).toBe(`Note: some of the records may be ${leaveOut}\n`)
    const committed = await runCommand(Export, [...argv, '--isolation', 'read_committed'])
    expect([committed.stderr, committed.exitStatus]).toEqual(['', 0])
  })
})

describe('import', () => {
  it('takes any table with values, and names the invalid record', async () => {
    const dir = join(temporaryDir(), 'plain-0')
    const argv = [dir, '--format', 'csv', '--now', '77']
    const run = await runCommand(Import, argv, { stdin: 'key,value\na,1\n,""\n' })
    expect([run.exitStatus, run.stderr]).toEqual([0, ''])
    expect(await contents(dir)).toEqual([
      [77, 'a', '1', []],
      [77, null, '', []],
    ])
    const stdin = 'value,timestamp\nx,1\ny,soon\n'
    const wrong = await runCommand(Import, [...argv, '--json'], { stdin })
    expect(wrong.exitStatus).toBe(1)
    const { error, result } = JSON.parse(wrong.stdout) as Record<string, Record<string, unknown>>
    expect(error?.['message']).toContain('line 3: timestamp')
    expect(result?.['records']).toBe(1)
  })

  it.each([
    ['csv', 'a,b\n1,"2\n3"\n4,5,6\n', 'line 4: it has 3 fields, but the table has 2 columns'],
    ['csv', 'value,timestamp\n"1\n2",3\n4,soon\n', 'line 4: timestamp'],
    ['tsv', 'a\tb\n1\t"2\n', 'line 2: a field begins with a quote that is never closed'],
    [undefined, '{a},b\n1,2\n', 'line 1: this is not JSON'],
  ])('names the line that is wrong, as %s: %j', async (format, stdin, message) => {
    const dir = join(temporaryDir(), 'wrong-0')
    const flags = format === undefined ? [] : ['--format', format]
    const run = await runCommand(Import, [dir, ...flags], { stdin })
    expect(run.exitStatus).toBe(1)
    expect(run.stderr).toContain(`Error: ${message}`)
    expect(run.stderr.includes('--format csv')).toBe(format === undefined)
    expect(run.stderr).not.toContain('This is unexpected')
  })

  it('changes nothing with --dry-run', async () => {
    const dir = join(temporaryDir(), 'dry-0')
    const argv = [dir, '--format', 'csv', '--dry-run', '--json']
    const run = await runCommand(Import, argv, { stdin: 'value\na\nb\n' })
    expect(JSON.parse(run.stdout)).toEqual({
      dryRun: true,
      records: 2,
      layout: expect.objectContaining({ valueColumn: 'value' }) as unknown,
      firstRecords: ['a', 'b'].map((value): unknown => expect.objectContaining({ value })),
    })
    expect(existsSync(dir)).toBe(false)
  })

  it('reads a table that begins with a byte order mark', async () => {
    const dir = join(temporaryDir(), 'bom-0')
    const argv = [dir, '--format', 'csv', '--now', '5']
    const run = await runCommand(Import, argv, { stdin: '\ufeffkey,value\na,1\n' })
    expect([run.exitStatus, run.stderr]).toEqual([0, ''])
    expect(await contents(dir)).toEqual([[5, 'a', '1', []]])
  })

  it.each(['GZIP', 'ZSTD', 'BROTLI', 'SNAPPY'] as const)('reads Parquet with %s', async (codec) => {
    const file = join(temporaryDir(), 'other.parquet')
    writeFileSync(file, await parquetWith(codec))
    const dir = join(temporaryDir(), 'codec-0')
    const run = await runCommand(Import, [dir, file, '--now', '5'])
    expect([run.exitStatus, run.stderr]).toEqual([0, ''])
    const made = await contents(dir)
    expect(made).toHaveLength(ROWS)
    expect(made.at(-1)).toEqual([5, null, `value ${ROWS - 1}`, []])
  })

  it.each([
    ['is not a Parquet file', () => Promise.resolve(Buffer.from('key,value\na,1\n'))],
    ['is not a Parquet file', () => Promise.resolve(Buffer.alloc(0))],
    [
      'cannot be read as Parquet',
      () => Promise.resolve(Buffer.from('PAR1....\xff\xff\xff\x7fPAR1')),
    ],
    ['compressed with LZO, which is not supported', () => parquetWith('LZO')],
    ['cannot be read as Parquet', async () => withHarm(await parquetWith('ZSTD'))],
  ] as const)('reports that a file %s', async (talk, bytes) => {
    const dir = temporaryDir()
    const file = join(temporaryDir(), 'other.parquet')
    writeFileSync(file, await bytes())
    for (const more of [[], ['--dry-run']]) {
      const run = await runCommand(Import, [join(dir, 'a-0'), file, '--json', ...more])
      expect(run.exitStatus).toBe(1)
      const { error } = JSON.parse(run.stdout) as { error: Record<string, unknown> }
      expect(error).toMatchObject({ code: 'KAFKATS_INVALID_INPUT', file })
      expect(error['message']).toContain(talk)
    }
    expect(readdirSync(dir)).toEqual([])
  })

  it.each(FORMATS)('asks before it merges the %s of a log directory', async (format) => {
    const logDir = temporaryDir()
    for (const name of ['a-0', 'a-1', 'b-0']) {
      await runCommand(Append, [join(logDir, name)], { stdin: `of ${name}` })
    }
    const file = join(temporaryDir(), `out.${format}`)
    await exported([logDir, '--output', file])
    const directory = temporaryDir()
    const dir = join(directory, 'copy-0')
    const values = async (): Promise<unknown[]> =>
      (await contents(dir)).map((r) => (r as unknown[])[2])
    const refused = await runCommand(Import, [dir, file])
    expect(refused.exitStatus).toBe(1)
    expect(refused.stderr).toContain('is an export of several partitions, a-0 among them')
    expect(refused.stderr).toContain('--from-partition a-0')
    expect(readdirSync(directory)).toEqual([])
    const absent = await runCommand(Import, [dir, file, '--from-partition', 'c-0'])
    expect(absent.exitStatus).toBe(1)
    expect(absent.stderr).toContain('it has records of a-0, a-1, b-0')
    expect(readdirSync(directory)).toEqual([])
    expect((await runCommand(Import, [dir, file, '--from-partition', 'a-1'])).exitStatus).toBe(0)
    expect(await values()).toEqual(['of a-1'])
    expect((await runCommand(Import, [dir, file, '--merge'])).exitStatus).toBe(0)
    expect(await values()).toEqual(['of a-1', 'of a-0', 'of a-1', 'of b-0'])
  })

  it('refuses control records', async () => {
    const file = join(temporaryDir(), 'out.csv')
    await exported([join(ROOT, 'payments-0'), '--output', file, '--control'])
    const run = await runCommand(Import, [join(temporaryDir(), 'copy-0'), file])
    expect(run.exitStatus).toBe(1)
    expect(run.stderr).toContain('control record')
  })
})

it.each([
  [Export, [join(ROOT, 'keyed-0'), '--format', 'parquet'], 'needs --output'],
  [Export, [join(ROOT, 'keyed-0'), '--output', 'x.parquet', '--resume'], 'Parquet'],
  [Export, [join(ROOT, 'keyed-0'), '--output', 'x.json', '--resume'], 'needs its end'],
  [Export, [join(ROOT, 'keyed-0'), '--output', 'x.txt'], 'give --format'],
  [Export, [], 'give the directory of a partition, or'],
  [Import, [], 'give the directory of a partition, or'],
] as const)('%o %j is wrong usage', async (command, argv, talk) => {
  const run = await runCommand(command, argv)
  expect([run.exitStatus, run.stdout]).toEqual([2, ''])
  expect(run.stderr).toContain(talk)
})
