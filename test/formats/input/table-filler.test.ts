import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { expect, test } from 'vitest'
import { textRecords } from '../../../src/formats/input/text-formats.ts'
import { Input } from '../../../src/formats/input/input.ts'
import { TableFiller } from '../../../src/formats/input/table-filler.ts'
import type { InputRecord } from '../../../src/records/input-table.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { kept } from '../../support/input.ts'

test('a note and an error come after the rows before them', () => {
  let used = 0
  const notes: string[] = []
  const filler = new TableFiller((text) => notes.push(`${text} after ${used}`))
  function* records(): Generator<InputRecord> {
    for (let row = 0; row < 5000; row++) {
      if (row % 3000 === 0) filler.onNote(`row ${row}`)
      yield { key: null, value: null }
    }
    throw new Error('bad row')
  }
  expect(() => {
    for (const { start, end } of filler.rowsOf(records())) used += end - start
  }).toThrow('bad row')
  expect({ used, notes }).toEqual({ used: 5000, notes: ['row 0 after 0', 'row 3000 after 3000'] })
})

const VALUES = Array.from(
  { length: 6000 },
  (_, row) => `${row}"${'€'.repeat(row % 2500 === 7 ? 100_000 : row % 40)}`,
)

test.each([
  ['csv', 'value\n', (value: string) => `"${value.replace('"', '""')}"`],
  ['ndjson', '', (value: string) => JSON.stringify({ value })],
  ['console', '', (value: string) => `CreateTime:1\t${value}`],
] as const)(
  'the records of %s stay whole across windows and tables',
  async (format, header, lineOf) => {
    const text = header + VALUES.map(lineOf).join('\n')
    for (const contents of [text, gzipSync(text, { level: 0 })]) {
      const path = join(temporaryDir(), 'input')
      writeFileSync(path, contents)
      const input = Input.open(path)
      const groups = textRecords(input, format, {
        charset: undefined,
        columns: {},
        encodings: { key: 'utf8', value: 'utf8' },
        onNote: () => undefined,
      })
      const records = await kept(groups).finally(() => input.close())
      expect(records.map(({ value }) => String(value))).toEqual(VALUES)
    }
  },
)
