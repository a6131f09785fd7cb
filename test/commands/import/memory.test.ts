import { parquetWriteBuffer } from 'hyparquet-writer'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { MAX_ROW_BYTES } from '../../../src/formats/input/limits.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { readText } from '../../support/input.ts'
import { runBin } from '../../support/run-bin.ts'
import { part } from '../../support/part.ts'

const FILES = {
  'integer-names.json': () => `{"a":[${'{"999":0},'.repeat(50_000)}0]}`,
  'dictionaries.parquet': () => {
    const data = Array.from({ length: 10_000 }, (_, row) => String(row))
    const columnData = data
      .slice(0, 100)
      .map((name) => ({ name, data, encoding: 'RLE_DICTIONARY' as const }))
    return new Uint8Array(parquetWriteBuffer({ columnData, rowGroupSize: data.length }))
  },
}

test.each(Object.entries(FILES))('%s is imported under a heap of 80 MB', async (name, contents) => {
  const cwd = temporaryDir()
  writeFileSync(join(cwd, name), contents())
  const env = { NODE_OPTIONS: '--max-old-space-size=80' }
  const run = await runBin(['import', join(cwd, 'new-0'), join(cwd, name)], { env })
  expect(run).toMatchObject({ stderr: '', exitStatus: 0 })
})

const LARGE_ROWS = [
  ['ndjson', '{"offset":0,"timestamp":5,"timestampType":"CreateTime","value":{"base64":"', '"}}\n'],
  ['csv', 'timestampType,value,valueEncoding\nCreateTime,', ',base64\n'],
] as const

test.each(part(LARGE_ROWS, 2))(
  'a row of an export in %s may be larger than others',
  async (format, start, end) => {
    const base64 = Buffer.alloc(MAX_ROW_BYTES + 2 ** 20, '/')
    const { records } = await readText(
      Buffer.concat([Buffer.from(start), base64, Buffer.from(end)]),
      format,
    )
    expect(records[0]?.value?.equals(Buffer.alloc(base64.length * 0.75, 0xff))).toBe(true)
  },
)
