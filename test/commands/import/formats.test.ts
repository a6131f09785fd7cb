import { copyFileSync, existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { describe, expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Import from '../../../src/commands/import.ts'
import Read from '../../../src/commands/read.ts'
import { MAX_JSON_DEPTH } from '../../../src/formats/input/limits.ts'
import { copyFixture, FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'

const NOW = 1_800_000_000_000
const parquet = (name: string): string => join(FIXTURES, 'parquet', `${name}.parquet`)

/** Runs a command into a new partition, and returns each record as its timestamp, key, value and headers. */
async function written(
  command: typeof Import | typeof Append,
  argv: readonly string[],
  stdin: string | Buffer = '',
): Promise<{ readonly records: unknown[][]; readonly stderr: string }> {
  const dir = join(temporaryDir(), 'new-0')
  const { stderr } = await runCommand(command, [dir, ...argv, '--now', String(NOW)], { stdin })
  const { stdout } = await runCommand(Read, [dir, '--format', 'ndjson'])
  const lines = stdout.split('\n').filter((line) => line !== '')
  const records = lines.map((line) => JSON.parse(line) as Record<string, unknown>)
  return {
    records: records.map((each) =>
      ['timestamp', 'key', 'value', 'headers'].map((name) => each[name]),
    ),
    stderr,
  }
}

describe('Parquet', () => {
  test.each(['duckdb-lz4', 'duckdb-v2'])('keeps every digit of %s', async (name) => {
    const value =
      '{"small":-19.99,"large":12345678901234567890.0123456789,"day":"2026-01-02",' +
      '"us":"1969-12-31T23:59:59.999999","utc":"2026-01-02T03:04:05.678901Z",' +
      '"ns":"2026-01-02T03:04:05.678901234","ms":1767323045678,"doc":{"n":12345678901234567890.10},' +
      '"uint":4294967295,"doubles":[0.1,1.25,-3,0.001],"text":"\ufefftext","bytes":{"base64":"/w=="},' +
      '"nested":{"1":[1.50,null]}}'
    const argv = [parquet(name), '--key-column', 'large', '--timestamp-column', 'utc']
    expect(await written(Import, argv)).toEqual({
      records: [[1767323045678, '12345678901234567890.0123456789', value, []]],
      stderr: '',
    })
  })

  test.each(['ms', 'utc'])('has the unit of its own column of times %s', async (column) => {
    const argv = [parquet('duckdb-v2'), '--timestamp-column', column, '--timestamp-unit', 's']
    expect((await written(Import, argv)).records[0]?.[0]).toBe(1767323045678)
  })

  test('has the values of a VARIANT, however it is shredded and whatever its fields are called', async () => {
    const { records, stderr } = await written(Import, [parquet('duckdb-variant-shapes')])
    expect([records.length, stderr]).toEqual([84, ''])
    for (const [, , row] of records) {
      const { text, ...columns } = JSON.parse(String(row)) as { text: string }
      const value: unknown = JSON.parse(text)
      expect(columns).toEqual({ objects: value, lists: value, encoded: value })
    }
  })

  test.each([
    [[], '47100250000'],
    [['--time-of-day', 'text'], '"13:05:00.250000"'],
  ])('has each type of a VARIANT, shredded or not, with %j', async (flags, clock) => {
    const fields =
      '"small":19.99,"round":100,"large":-12345678901234567890.0123456789,"day":"2026-01-02",' +
      `"clock":${clock},"us":"1969-12-31T23:59:59.999999","utc":"2026-01-02T03:04:05.678901Z",` +
      '"ns":"2026-01-02T03:04:05.678901234","id":"00112233-4455-6677-8899-aabbccddeeff",' +
      '"tiny":-5,"short":-300,"float":0.5,"bytes":{"base64":"/w=="},"value":"abc","__proto__":1'
    for (const column of ['shredded', 'encoded']) {
      const argv = [parquet('duckdb-variant-types'), '--value-column', column, ...flags]
      const value = String((await written(Import, argv)).records[0]?.[2])
      expect(value.slice(1, -1).split(',').sort()).toEqual(fields.split(',').sort())
    }
  })

  test.each(['spark-4.0-variant', 'spark-4.0-variant-legacy'])(
    "has each VARIANT that only Spark's schema names in %s",
    async (name) => {
      const v = { price: 19.99, tags: ['a'] }
      const { records, stderr } = await written(Import, [parquet(name)])
      expect(stderr).toBe('')
      expect(JSON.parse(String(records[0]?.[2]))).toEqual({
        top: v,
        in_struct: { 'a.b': v, n: 1 },
        in_list: [v],
        with_null: [v, null],
        in_map: { k: v },
        in_items: [{ only: v }],
        deep: { k: [[v]] },
        absent: null,
        lookalike: { value: 'abc', metadata: 'm' },
        times: { utc: '2026-03-01T01:00:00.000000Z', local: '2026-03-01T01:00:00.000000' },
      })
    },
  )

  test('is recognised without its name, and may have a map of headers and encoded text', async () => {
    const file = join(temporaryDir(), 'part-00000')
    copyFileSync(parquet('pyarrow-records'), file)
    const headers = [
      ['a', '1'],
      ['a', { base64: '/w==' }],
      ['b', null],
    ]
    expect(await written(Import, [file, '--value-encoding', 'hex'])).toEqual({
      records: [[1767323045678, 'k', 'hi', headers]],
      stderr: '',
    })
  })

  test('has nested values that go on over pages and row groups', async () => {
    const item = (j: number): unknown => (j === 2 ? null : { n: Array<number>(j % 3).fill(j) })
    const rows = Array.from({ length: 40 }, (_, id) => ({
      id,
      list: id % 5 === 0 ? null : Array.from({ length: id % 4 }, (_, j) => item(j)),
    }))
    const { records } = await written(Import, [parquet('pyarrow-pages')])
    expect(records.map(([, , value]) => value)).toEqual(rows.map((row) => JSON.stringify(row)))
  })
})

describe('what other tools print', () => {
  test('kcat -J, with bytes that are not text', async () => {
    const start = (offset: number): string =>
      `{"topic":"t","partition":0,"offset":${offset},"tstype":"create","ts":5,"broker":1`
    const lines = `${start(0)},"headers":["a","1","b",null],"key":"k","payload":"\xff\\u0000"}\n${start(1)},"key":"k","payload":null}\n`
    expect(await written(Import, [], Buffer.from(lines, 'latin1'))).toEqual({
      records: [
        [
          5,
          'k',
          { base64: '/wA=' },
          [
            ['a', '1'],
            ['b', null],
          ],
        ],
        [5, 'k', null, []],
      ],
      stderr: '',
    })
  })

  test.each([
    ['import', Import, []],
    ['import', Import, ['--value-column', 'value']],
    ['append', Append, ['--input', 'ndjson']],
  ] as const)('kcl, with bytes that are not text, for %s (%#)', async (_, command, flags) => {
    const lines = [
      { key: 'k', value_base64: '/wA=', headers: [{ key: 'a', value_base64: '/w==' }] },
      { key_base64: '/w==', value: 'v' },
      { key_base64: '/w==', value: null, delivery_count: 1 },
      { key: null, key_base64: '/w==', value: null, value_base64: '/wA=' },
    ].map((fields, offset) =>
      JSON.stringify({
        topic: 't',
        partition: 0,
        offset,
        timestamp: 5,
        leader_epoch: 0,
        ...fields,
      }),
    )
    const [short, long] = [{ base64: '/w==' }, { base64: '/wA=' }]
    expect(await written(command, flags, lines.join('\n'))).toEqual({
      records: [
        [5, 'k', long, [['a', short]]],
        [5, short, 'v', []],
        [5, short, null, []],
        [5, short, long, []],
      ],
      stderr: '',
    })
  })

  test('rpk topic consume, indented', async () => {
    const record = {
      topic: 't',
      key: 'k',
      value: 'v',
      headers: [{ key: 'a', value: '1' }],
      timestamp: 5,
      partition: 0,
      offset: 0,
    }
    expect(await written(Import, [], `${JSON.stringify(record, null, 2)}\n`)).toEqual({
      records: [[5, 'k', 'v', [['a', '1']]]],
      stderr: '',
    })
  })

  test.each([
    [
      'CreateTime:5\tk\tv\tw\nCreateTime:6\tnull\t{\n}\nProcessed a total of 2 messages\n',
      [
        [5, 'k', 'v\tw', []],
        [6, null, '{\n}', []],
      ],
    ],
    [
      'LogAppendTime:5\tv\r\nNO_TIMESTAMP\tw\r\n',
      [
        [5, null, 'v', []],
        [NOW, null, 'w', []],
      ],
    ],
    [
      'CreateTime:5\tPartition:0\tOffset:9\ta:1,b:x,y\tk\tv\nCreateTime:6\tPartition:0\tOffset:10\tNO_HEADERS\tk\tnull\n',
      [
        [
          5,
          'k',
          'v',
          [
            ['a', '1'],
            ['b', 'x,y'],
          ],
        ],
        [6, 'k', null, []],
      ],
    ],
  ])('kafka-console-consumer: %j', async (text, records) => {
    expect((await written(Import, [], text)).records).toEqual(records)
    expect(
      (await written(Import, ['--format', 'tsv'], Buffer.from(`\ufeff${text}`, 'utf16le'))).records,
    ).toEqual(records)
  })

  test.each([
    'e:Boom\n\tat a.B.c(B.java:1)\n\tk\tv',
    'e:Boom\r\n\tat a.B.c(B.java:1)\tv',
    'e:Boom\n\tline two\tk\tv',
    'e:a\tb,next:1\tk\tv',
    'offset:\0\0\0\t\tk\tv',
    'error:a\tb\tk\t{"id":1}',
  ])('kafka-console-consumer: the header in %j refuses the whole file', async (record) => {
    const dir = join(temporaryDir(), 't-0')
    const stdin = `CreateTime:5\ta:1\tk\tv\nCreateTime:6\t${record}\n`
    const { exitStatus, stderr } = await runCommand(Import, [dir], { stdin })
    expect(stderr).toContain('line 2: a header or the key seems to hold')
    expect([exitStatus === 0, existsSync(dir)]).toEqual([false, false])
    expect(stderr).toContain('add --tabs-in-values')
    const { records } = await written(Import, ['--tabs-in-values'], stdin)
    expect(records[1]?.[2]).toBe(record.split('\t').slice(2).join('\t'))
  })

  test.each([
    ['trace:a\tbob\tINFO\t{}', 'INFO\t{}'],
    ['error:a\to22\tINFO\t{}', 'INFO\t{}'],
    ['error:a,retry:1\tbob\tINFO\t{}', 'INFO\t{}'],
    ['trace:a\t{"to":"a,b:c"}\tx\ty', 'x\ty'],
    ['trace:a\tb\to22\t{}', undefined],
  ])('kafka-console-consumer: among JSON values, %j has the value %j', async (record, value) => {
    const stdin = `CreateTime:5\ta:1\to1\t{}\nCreateTime:6\t${record}\n`
    expect((await written(Import, [], stdin)).records[1]?.[2]).toBe(value)
  })

  test.each([
    ['a\nb', 'v', false],
    ['a\n', 'v', true],
    ['a', 'INFO\t{}', true],
    ['a', '{\n\t"id": 1\n}', false],
    ['a', 'Boom\n\tat a.B.c(B.java:1)', true],
  ])(
    'kafka-console-consumer: the header %j and the value %j stay',
    async (header, value, isNoted) => {
      const { records, stderr } = await written(
        Import,
        [],
        `CreateTime:5\te:${header}\tk\t${value}\n`,
      )
      expect(records).toEqual([[5, 'k', value, [['e', header]]]])
      expect(stderr.includes('its first tabs')).toBe(isNoted)
    },
  )
})

test.each([
  ['PK\x03\x04', 'a ZIP archive or a workbook'],
  [gzipSync('key,value\n').subarray(0, 15), 'gzip and cannot be decompressed'],
  [`{"a":${'['.repeat(MAX_JSON_DEPTH)}`, 'line 1: its JSON is nested more than 1000 levels'],
])('import names why it does not read %j', async (stdin, cause) => {
  expect(await written(Import, [], stdin)).toEqual({
    records: [],
    stderr: expect.stringContaining(cause) as string,
  })
})

describe('lines', () => {
  const WINDOWS = '\ufeffada:ä\r\nbob:2\r\n'
  const CLEAN = [
    [NOW, 'ada', 'ä', []],
    [NOW, 'bob', '2', []],
  ]

  test.each([
    [['--input', 'text'], Buffer.from(WINDOWS)],
    [['--input', 'text'], gzipSync(Buffer.from(WINDOWS, 'utf16le'))],
    [['--charset', 'utf-16le'], Buffer.from(WINDOWS.slice(1), 'utf16le')],
    [['--charset', 'macintosh'], Buffer.from('ada:\x8a\nbob:2', 'latin1')],
  ])('are text with %j', async (argv, stdin) => {
    expect(await written(Append, ['-K', ':', ...argv], stdin)).toEqual({
      records: CLEAN,
      stderr: '',
    })
  })

  test.each([
    ['\\t', '\t'],
    ['\\x1f', '\x1f'],
    ['\\\\t', '\\t'],
    ['\\', '\\'],
    ['→', '→'],
  ])('are split by -K %s', async (typed, separator) => {
    expect(await written(Append, ['-K', typed], `ada${separator}ä\nbob${separator}2\n`)).toEqual({
      records: CLEAN,
      stderr: '',
    })
  })

  test.each([[[]], [['--input', 'text']], [['--input', 'lines']]])(
    'are refused if none has the separator, with %j',
    async (flags) => {
      expect(await written(Append, ['-K', ':', ...flags], 'a\t1\nb\t2\n')).toEqual({
        records: [],
        stderr: expect.stringContaining('no line of stdin has the key separator ":"') as string,
      })
    },
  )

  test('of no file are appended if a later one lacks the separator', async () => {
    const files = ['a:1\n', 'b\t2\n'].map((text, index) => {
      const path = join(temporaryDir(), `${index}.txt`)
      writeFileSync(path, text)
      return path
    })
    const { records, stderr } = await written(Append, ['-K', ':', ...files])
    expect([records, stderr]).toEqual([[], expect.stringContaining('1.txt has the key separator')])
  })

  test.each([
    [[], 'a\nb::2\n', [null, 'b']],
    [[], Buffer.from('\ufeffa\nb::2\n', 'utf16le'), [null, 'b']],
    [[], ' \n\n', []],
    [['-P'], 'a\nb\n', [null, null]],
  ])('may lack the separator with %j in %j', async (flags, stdin, keys) => {
    const { records, stderr } = await written(Append, ['-K', '::', ...flags], stdin)
    expect(records.map(([, key]) => key)).toEqual(keys)
    expect(stderr).not.toContain('Error')
  })
})

describe('import --dry-run', () => {
  test('shows what was decided, and the first records', async () => {
    const argv = [join(temporaryDir(), 'a-0'), '--format', 'csv', '--key-column', 'id', '--dry-run']
    const stdin = 'id;name\n\x1b7;Ada\n;Bob\n9;Cy\n10;Di\n'
    expect((await runCommand(Import, argv, { stdin })).stderr).toMatchInlineSnapshot(`
      "format     csv
      delimiter  semicolon
      names      line 1
      key        column "id"
      value      the whole row as JSON
      timestamp  the time of the import
      headers    none

      timestamp  key     value
      ─────────  ──────  ─────────────────────────────
      (now)      \\x1b7   {"id":"\\u001b7","name":"Ada"}
      (now)      (null)  {"id":null,"name":"Bob"}
      (now)      9       {"id":"9","name":"Cy"}

      "
    `)
    expect(
      JSON.parse((await runCommand(Import, [...argv, '--json'], { stdin })).stdout),
    ).toMatchObject({
      records: 4,
      layout: { delimiter: 'semicolon', isWholeRow: true, keyColumn: 'id' },
      firstRecords: [{ key: '\x1b7' }, { key: null }, { key: '9' }],
    })
  })

  test.each([
    ['a-0', ['--config', 'segment.bytes=oops'], 'value\n1\n'],
    ['a-0', ['--config', 'max.message.bytes=100'], `value\n${'x'.repeat(200)}\n`],
    ['a-0', ['--config', 'cleanup.policy=compact'], 'value\n1\n'],
    ['a-0', [], 'value,timestamp\n1,1767225600000000\n'],
    ['a-0.0123-delete', [], 'value\n1\n'],
    ['data', ['--topic', 'a/b'], 'value\n1\n'],
  ])('refuses what the import refuses: %s %j', async (name, flags, stdin) => {
    const base = temporaryDir()
    const argv = [join(base, name), '--format', 'csv', '--now', String(NOW), ...flags]
    const dry = await runCommand(Import, [...argv, '--dry-run'], { stdin })
    expect(readdirSync(base)).toEqual([])
    const real = await runCommand(Import, argv, { stdin })
    expect(real.exitStatus).not.toBe(0)
    expect([dry.exitStatus, dry.stderr]).toEqual([real.exitStatus, real.stderr])
  })

  test('changes nothing in a log directory, although segments would roll', async () => {
    const logDir = copyFixture('broker-4.1.0')
    const contents = (): unknown =>
      readdirSync(logDir, { recursive: true, withFileTypes: true }).map((entry) => [
        entry.name,
        entry.isFile() && readFileSync(join(entry.parentPath, entry.name)).toString('base64'),
      ])
    const before = contents()
    const file = join(temporaryDir(), 'rows.csv')
    writeFileSync(file, `value\n${`${'x'.repeat(1000)}\n`.repeat(5000)}`)
    const empty = temporaryDir()
    for (const target of [
      [join(logDir, 'keyed-0')],
      [logDir, '--topic', 'keyed'],
      [empty, '--topic', 'fresh', '--partitions', '2'],
    ]) {
      const config = ['--config', 'segment.bytes=1048576', '--config', 'cleanup.policy=delete']
      const run = await runCommand(Import, [
        target[0] ?? '',
        file,
        ...target.slice(1),
        ...config,
        '--dry-run',
      ])
      expect(run).toMatchObject({ exitStatus: 0, stdout: '5,000 records would be appended\n' })
    }
    expect(contents()).toEqual(before)
    expect(readdirSync(empty)).toEqual([])
  })
})
