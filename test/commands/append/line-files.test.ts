import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Export from '../../../src/commands/export.ts'
import Import from '../../../src/commands/import.ts'
import Read from '../../../src/commands/read.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'

const newLog = (): string => join(temporaryDir(), 'stock-0')

function fileOf(contents: string | Buffer, name = 'input'): string {
  const path = join(temporaryDir(), name)
  writeFileSync(path, contents)
  return path
}

/** Keys, values and headers, in hex. */
async function recordsOf(dir: string): Promise<unknown[]> {
  const { stdout } = await runCommand(Read, [dir, '--json', '--encoding', 'hex'])
  return stdout
    .split('\n')
    .slice(0, -1)
    .map((line) => {
      const { key, value, headers } = JSON.parse(line) as Record<string, unknown>
      return { key, value, headers }
    })
}

async function appended(contents: string | Buffer, ...flags: string[]): Promise<unknown[]> {
  const dir = newLog()
  const { stderr } = await runCommand(Append, [dir, fileOf(contents), ...flags])
  expect(stderr).toBe('')
  return recordsOf(dir)
}

const hex = (bytes: string | Buffer): string => Buffer.from(bytes).toString('hex')
const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le')

describe('lines of keys and values', () => {
  const CLEAN = 'lamp:grün\ndesk:2\ngone:\n'
  const WINDOWS = `\ufeff${CLEAN.replaceAll('\n', '\r\n')}`
  const RECORDS = [
    { key: hex('lamp'), value: hex('grün'), headers: [] },
    { key: hex('desk'), value: hex('2'), headers: [] },
    { key: hex('gone'), value: null, headers: [] },
  ]

  test.each([
    ['a mark and CR LF', WINDOWS],
    ['a last line that has lost its line feed', WINDOWS.slice(0, -1)],
    ['UTF-16LE', utf16(WINDOWS)],
    ['UTF-16BE', utf16(WINDOWS).swap16()],
    ['blank lines', `\n${CLEAN.replace('\n', '\n \t\n')}\r\n\n`],
  ])('with %s give the records of the clean file', async (_, contents) => {
    expect(await appended(contents, '-K:', '-Z')).toEqual(RECORDS)
  })

  test('do so in a long file, and in each of several', async () => {
    const long = WINDOWS + `${WINDOWS.slice(1)}\r\n`.repeat(499)
    expect(await appended(long, fileOf(WINDOWS), '-K:', '-Z')).toEqual(
      Array<unknown>(501).fill(RECORDS).flat(),
    )
  })

  test('keep every byte with --input lines', async () => {
    expect(await appended('\ufeffa:1\r\n\n', '-K:', '--input', 'lines')).toMatchObject([
      { key: hex('\ufeffa'), value: hex('1\r') },
      { key: null, value: '' },
    ])
  })

  test('may have a NUL between them', async () => {
    expect(await appended('a\0b\n', '-K', '\\0')).toMatchObject([{ key: '61', value: '62' }])
  })
})

test.each(['61ff0062', 'fffe6162', '0000000001080d', '610d62ff', '2061efbbbf20'])(
  'the bytes %s stay as they are',
  async (value) => {
    expect(await appended(Buffer.from(value, 'hex'))).toMatchObject([{ value }])
  },
)

describe('a file that is not lines', async () => {
  const source = newLog()
  await runCommand(Append, [source, '--value', 'a', '--value', 'b'])
  async function exported(format: string): Promise<Buffer> {
    const path = join(temporaryDir(), `out.${format}`)
    await runCommand(Export, [source, '-o', path])
    return readFileSync(path)
  }

  test.each([
    ['--input batches', readFileSync(join(source, '00000000000000000000.log'))],
    ['--input ndjson', await exported('ndjson')],
    ['--input ndjson', utf16(`\ufeff${String(await exported('ndjson'))}`)],
    ['kafkats import', await exported('json')],
    ['kafkats import', await exported('csv')],
    ['kafkats import', await exported('tsv')],
    ['kafkats import', await exported('parquet')],
    ['--input whole', JSON.stringify({ id: 7 }, null, 2)],
    ['--input whole', '[{"id":7},\r\n {"id":8}]'],
    ['--charset utf-16le', utf16('lamp:1\n')],
  ])('is refused with a hint at %s (%#)', async (hint, contents) => {
    const [dir, file] = [newLog(), fileOf(contents)]
    for (const files of [[file], [fileOf('a\n'), file]]) {
      const { stderr, exitStatus } = await runCommand(Append, [dir, ...files])
      expect([exitStatus, existsSync(dir)]).toEqual([1, false])
      expect(stderr.replaceAll('\n', ' ')).toContain(hint)
    }
    const piped = await runCommand(Append, [dir], { stdin: contents })
    expect(piped.exitStatus).toBe(1)
    expect((await runCommand(Append, [dir, file, '--input', 'lines'])).exitStatus).toBe(0)
  })

  test.each(['{"id":7}\n{"id":8}\n', '[INFO] begin {\n[INFO] end }\n', '[1]\n[2]\n', '{\nx\n'])(
    'is not %j',
    async (contents) => {
      expect(await appended(contents)).toHaveLength(2)
    },
  )
})

test.each([
  ['--encoding', 'base64'],
  ['--key-encoding', 'hex'],
  ['--value-encoding', 'base64'],
])('JSON that was written with %s %s is read back without a flag', async (...flags) => {
  const source = newLog()
  const stdin = 'test:abcd\n'.repeat(100)
  await runCommand(Append, [source, '-K:', '-H', 'by=cafe'], { stdin })
  const [file, imported, piped] = [join(temporaryDir(), 'out.json'), newLog(), newLog()]
  expect((await runCommand(Export, [source, '-o', file, ...flags])).stderr).not.toContain('import')
  expect((await runCommand(Import, [imported, file])).stderr).toBe('')
  const { stdout } = await runCommand(Read, [source, '--json', ...flags])
  expect((await runCommand(Append, [piped, '--input=ndjson'], { stdin: stdout })).stderr).toBe('')
  const records = await recordsOf(source)
  expect([await recordsOf(imported), await recordsOf(piped)]).toEqual([records, records])
})

test('import refuses files of which only some have times', async () => {
  const dir = newLog()
  const files = [
    fileOf('value,timestamp\na,5\n', 'a.csv'),
    fileOf('value,timestamp\nb,\n', 'b.csv'),
  ]
  const { stderr, exitStatus } = await runCommand(Import, [dir, ...files])
  expect([exitStatus, existsSync(dir)]).toEqual([1, false])
  expect(stderr).toContain('has none')
  expect((await runCommand(Import, [dir, ...files, '--timestamp-column', ''])).exitStatus).toBe(0)
})
