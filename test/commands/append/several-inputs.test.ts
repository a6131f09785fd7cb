import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { gzipSync } from 'node:zlib'
import { describe, expect, it, onTestFinished } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Read from '../../../src/commands/read.ts'
import { lineRecords } from '../../../src/formats/input/text-formats.ts'
import { Input } from '../../../src/formats/input/input.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { startBroker } from '../../../src/server/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { kept } from '../../support/input.ts'
import { runCommand } from '../../support/run-command.ts'

function fileOf(content: string | Buffer, name = 'file'): string {
  const path = join(temporaryDir(), name)
  writeFileSync(path, content)
  return path
}

interface Appended {
  readonly dir: string
  readonly exitStatus: number
  /** All of stderr, on one line. */
  readonly said: string
  readonly keys: unknown[]
  readonly values: unknown[]
}

async function append(argv: readonly string[], stdin = ''): Promise<Appended> {
  const dir = join(temporaryDir(), 't-0')
  const { exitStatus, stderr } = await runCommand(Append, [dir, ...argv], { stdin })
  const lines = (await runCommand(Read, [dir, '--json'])).stdout.split('\n').slice(0, -1)
  const records = lines.map((line) => JSON.parse(line) as { key: unknown; value: unknown })
  const said = stderr.replaceAll(/\s+/g, ' ')
  return {
    dir,
    exitStatus,
    said,
    keys: records.map(({ key }) => key),
    values: records.map(({ value }) => value),
  }
}

describe('-D', () => {
  it.each([
    ['-D ;', 'a\nb;c\r;d', ['a\nb', 'c\r', 'd'], /^$/],
    ['-D \\0', 'a\0b\0', ['a', 'b'], /^$/],
    ['-D \\0 --input text', 'a\0b\0', ['a', 'b'], /^$/],
    ['-D \\\\0', 'a\\0b', ['a', 'b'], /^$/],
    ['-D \\x1e -K \\0', 'k\0a\x1eb', ['a', 'b'], /^$/],
    ['-D ;', ';a;;b', ['a', 'b'], /empty records are left out/],
    ['-D ;', 'a;\n', ['a', '\n'], /line feed at the end/],
    ['-D ;', 'a\r\nb;c', ['a\r\nb', 'c'], /^$/],
    ['-D \\n\\n', 'a\r\nb\r\n\r\nc\n\r\nd', ['a\nb', 'c', 'd'], /^$/],
    ['-D \\n\\n --input lines', 'a\r\n\r\nb', ['a\r\n\r\nb'], /no delimiter/],
    ['-D \\r\\n', 'a\r\nb\nc\r\n', ['a', 'b\nc'], /^$/],
    ['-D \\n\\n --input text', 'a\n\nb\r\n\r\nc\n\r\nd', ['a', 'b', 'c', 'd'], /^$/],
    ['-D \\n\\n --input text', '\ufeffa\r\n\r\nb', ['a', 'b'], /^$/],
    ['--input lines', 'a\rb\r', ['a\rb\r'], /^$/],
    ['--input text', 'a\rb', [], /-D '\\r'/],
    ['-D \\r', 'a\rb\r', ['a', 'b'], /^$/],
    ['-D ; --encoding hex', '61;zz', ['a'], /record 2: the value is not hex/],
    ['-D ; --config max.message.bytes=70', 'a;large', ['a'], /stdin, record 2: .* too large/],
    ['-D ; --input whole', 'a', [], /--input lines only/],
  ])('%s takes %j', async (flags, stdin, values, said) => {
    const run = await append(flags.split(' '), stdin)
    expect(run.values).toEqual(values)
    expect(run.said).toMatch(said)
  })

  it.each([';', ';;', ';a;', '→', '\n\n'])('finds %j wherever a read ends', async (delimiter) => {
    for (const start of ['', 'x'.repeat(5000)]) {
      const text = `${start}b;;;a;a;→c\n\n\nd→;;e`
      for (const isText of [false, true]) {
        const bytes = Buffer.from(isText ? text.replaceAll('\n', '\r\n') : text)
        for (let cut = start.length + 1; cut < bytes.length - 1; cut++) {
          const chunks = [
            bytes.subarray(0, cut),
            bytes.subarray(cut, cut + 1),
            bytes.subarray(cut + 1),
          ]
          const groups = lineRecords(new Input('input', Readable.from(chunks)), {
            form: isText ? 'text' : 'clean',
            ...{ delimiter, charset: undefined, separator: undefined },
            encodings: { key: 'utf8', value: 'utf8' },
            onNote: () => undefined,
          })
          expect((await kept(groups)).map(({ value }) => String(value))).toEqual(
            text.split(delimiter),
          )
        }
      }
    }
  })
})

it('notes once that -Z makes a tombstone of an empty file', async () => {
  const files = [fileOf('a'), fileOf('', 'first'), fileOf('')]
  const { said, values } = await append(['--input=whole', '-Z', '--key=k', ...files])
  expect(values).toEqual(['a', null, null])
  expect(said).toMatch(/^Note: .*first is empty, and -Z makes a tombstone [^:]*$/)
  expect((await append(['--input=whole', '-Z'])).said).toContain('stdin is empty')
  expect(await append(['--input=whole', ...files])).toMatchObject({
    said: '',
    values: ['a', '', ''],
  })
})

it.each([
  ['trace-id:abc', 'trace-id=VALUE'],
  ['Accept: text/plain', 'Accept=VALUE'],
  ['sig:YQ==', 'sig=VALUE'],
  ['url:http://shop/?id=1', 'url=VALUE'],
])('refuses to write the header %s, and names %s', async (header, meant) => {
  const { dir, said, exitStatus } = await append(['--value=a', '-H', header])
  expect([exitStatus, existsSync(dir)]).toEqual([2, false])
  expect(said).toContain(meant)
  const other = await append(['--value=a'])
  expect((await runCommand(Read, [other.dir, '--header', header])).stderr).toContain(meant)
})

it.each(['flag', 'url=http://shop/1', 'ns:name=a b', 'ns:name='])(
  'keeps the header %s',
  async (header) => {
    const { dir, said } = await append(['--value=a', '-H', header])
    const found = await runCommand(Read, [dir, '--header', header, '--count'])
    expect([found.stdout, said, found.stderr]).toEqual(['1\n', '', ''])
  },
)

describe('several files', () => {
  const batchOf = (value: string): Buffer => {
    const builder = new BatchBuilder()
    builder.append(1n, { value: Buffer.from(value) })
    return builder.build() ?? Buffer.alloc(0)
  }

  it.each<[string, (value: string) => string | Buffer]>([
    ['lines', (value) => gzipSync(value)],
    ['text', (value) => Buffer.from(`\ufeff${value}`, 'utf16le')],
    ['ndjson', (value) => JSON.stringify({ value })],
    ['batches', batchOf],
    ['whole', (value) => value],
  ])('of %s are appended in order, once all can be read', async (input, contentOf) => {
    const argv = [`--input=${input}`, ...['b', 'a', 'c'].map((value) => fileOf(contentOf(value)))]
    expect((await append(argv)).values).toEqual(['b', 'a', 'c'])
    const cut = input === 'whole' ? [] : [fileOf(gzipSync('x'.repeat(1e6)).subarray(0, -4))]
    for (const bad of [temporaryDir(), join(temporaryDir(), 'missing'), ...cut]) {
      const { exitStatus, dir } = await append([...argv, bad])
      expect([exitStatus > 0, existsSync(dir)]).toEqual([true, false])
    }
    const large = fileOf(contentOf('x'.repeat(200)), 'big')
    const refused = await append([...argv, large, '--config=max.message.bytes=200'])
    expect(refused).toMatchObject({ exitStatus: 1, values: ['b', 'a', 'c'] })
    expect(refused.said).toMatch(/big[,:]/)
  })

  it('may have stdin among them once', async () => {
    expect((await append([fileOf('a'), '-', fileOf('c')], 'b')).values).toEqual(['a', 'b', 'c'])
    expect((await append(['-', '-'], 'b')).exitStatus).toBe(2)
  })

  it('are named in errors', async () => {
    const files = [fileOf('61:61'), fileOf('62:62', 'second'), fileOf('63:63\nzz', 'third')]
    const { said } = await append([...files, '--encoding=hex', '-K:'])
    expect(said).toMatch(/third, line 2: the value is not/)
  })

  it('must not include the active segment', async () => {
    const { dir } = await append([], 'a')
    const argv = [dir, fileOf('b'), join(dir, `${'0'.repeat(20)}.log`)]
    expect((await runCommand(Append, argv)).exitStatus).toBe(2)
  })

  it('go to a cluster', async () => {
    const broker = await startBroker({ dir: temporaryDir(), port: 0 })
    onTestFinished(() => broker.close())
    const topic = [`--bootstrap-server=127.0.0.1:${broker.address.port}`, '--topic=t']
    await runCommand(Append, [...topic, fileOf('a', 'part-0'), fileOf('b', 'part-1')])
    expect((await runCommand(Read, [...topic, '--template=%s,'])).stdout).toBe('a,b,')
  })
})

describe('--null-marker', () => {
  it.each([
    ['-K :', '\\N:a\nk:\\N\n:\\Nx', [null, 'k', ''], ['a', null, '\\Nx']],
    ['-K : -D ; --encoding hex', '\\N:;5c4e:\\N', [null, '\\N'], ['', null]],
    ['--key \\N --value \\N --value a', '', [null, null], [null, 'a']],
    ['--input whole --key k', '\\N', ['k'], [null]],
    ['--input ndjson', '{"key":"k","value":"\\\\N"}', ['k'], [null]],
  ])('works with %s', async (flags, stdin, keys, values) => {
    const run = await append(['--null-marker', '\\N', ...flags.split(' ')], stdin)
    expect(run).toMatchObject({ exitStatus: 0, keys, values })
  })

  it.each(['utf8', 'hex'] as const)('works on many lines in %s', async (encoding) => {
    const values = Array.from({ length: 5000 }, (_, i) => (i % 3 === 0 ? null : `${i}`))
    const lines = values.map((value) =>
      value === null ? 'NULL' : Buffer.from(value).toString(encoding),
    )
    const run = await append([
      fileOf(lines.join('\n')),
      '--null-marker=NULL',
      `--encoding=${encoding}`,
    ])
    expect(run.values).toEqual(values)
  })
})

it.each([
  ['max.decompressed.message.bytes', true],
  ['min.insync.replicas', true],
  ['retention.ms', true],
  ['segment.ms', false],
])('the config %s gets a note that it has no effect: %s', async (name, isNoted) => {
  const { values, said } = await append([`--config=${name}=2`], 'abc')
  expect([values, said.includes(`${name} has no effect`)]).toEqual([['abc'], isNoted])
})
