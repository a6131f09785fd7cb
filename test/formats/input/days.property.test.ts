import * as fc from 'fast-check'
import { parquetWriteBuffer } from 'hyparquet-writer'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { KafkatsError } from '../../../src/base/errors.ts'
import type { ColumnChoice } from '../../../src/formats/input/column-layout.ts'
import { openImport } from '../../../src/operations/import/open-input.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { kept, type KeptRecord } from '../../support/input.ts'
import { EXHAUSTIVE } from '../../support/part.ts'

/** Undefined is a field that an object of JSON leaves out, and a null in the other formats. */
type Cell = string | number | null | undefined
type Row = readonly Cell[]

const word = fc.constantFrom(
  ...['shoes', 'total', 'Sum', 'term', 'user', 'name', 'failed', 'n/a', 'Ada Lovelace', '7'],
  ...['a, b', 'a;b', 'a|b', 'say "hi"', ' padded', '# note', 'Sales 2026', '2026-01-05', '{"n":1}'],
)
const number = fc.constantFrom(0, 1, 2, 3, 2026, -1.5)
const time = fc.integer({ min: 0, max: 10 ** 9 }).map((ms) => 1_767_225_600_000 + ms)
const CELLS: Readonly<Record<string, fc.Arbitrary<Cell>>> = {
  ...{ key: word, value: word, user: word, term: word, valve: word },
  ...{ searches: number, amount: number, offset: fc.nat(9), timestamp: time, created: time },
}

const csvCell = (cell: Cell, delimiter: string): string =>
  String(cell).includes(delimiter) || String(cell).includes('"')
    ? `"${String(cell).replaceAll('"', '""')}"`
    : String(cell ?? '')
const table = (names: Row, rows: readonly Row[], delimiter: string): string =>
  [names, ...rows]
    .map((row) => `${row.map((cell) => csvCell(cell, delimiter)).join(delimiter)}\n`)
    .join('')
const objects = (names: readonly string[], rows: readonly Row[]): string[] =>
  rows.map((row) => JSON.stringify(Object.fromEntries(names.map((name, at) => [name, row[at]]))))

/** The contents of a file by its name. One that is named `.txt` is read as a pipe is. */
const WRITERS: Readonly<
  Record<string, (names: readonly string[], rows: readonly Row[]) => string | Uint8Array>
> = {
  'a.csv': (names, rows) => table(names, rows, ','),
  'a.tsv': (names, rows) => table(names, rows, '\t'),
  'commas.txt': (names, rows) => table(names, rows, ','),
  'semicolons.txt': (names, rows) => table(names, rows, ';'),
  'a.ndjson': (names, rows) => objects(names, rows).join('\n'),
  'a.json': (names, rows) => `[${objects(names, rows).join()}]`,
  'a.parquet': (names, rows) => {
    const columnData = names.map((name, at) => ({
      name,
      data: rows.map((row) => row[at] ?? null),
      type: CELLS[name] === word ? ('STRING' as const) : ('DOUBLE' as const),
    }))
    return new Uint8Array(parquetWriteBuffer({ columnData }))
  },
}

const input = fc
  .shuffledSubarray(Object.keys(CELLS), { minLength: 2, maxLength: 4 })
  .chain((names) => {
    const missing = fc.constantFrom(null, undefined)
    const cells = names.map((name) =>
      fc.oneof({ arbitrary: CELLS[name] ?? word, weight: 5 }, { arbitrary: missing, weight: 1 }),
    )
    const named = (...among: string[]): fc.Arbitrary<string | undefined> =>
      fc.constantFrom(undefined, undefined, ...names.filter((name) => among.includes(name)))
    return fc.record({
      file: fc.constantFrom(...Object.keys(WRITERS)),
      names: fc.constant(names),
      days: fc.array(fc.array(fc.tuple(...cells), { maxLength: 3 }), {
        minLength: 2,
        maxLength: 4,
      }),
      columns: fc.record({
        key: named('user', 'term'),
        value: named('value', 'amount'),
        timestamp: named('created'),
      }),
    })
  })

async function recordsOf(path: string, columns: ColumnChoice): Promise<KeptRecord[] | string> {
  try {
    const { groups, close } = await openImport([path], {
      ...{ format: undefined, charset: undefined, dateOrder: undefined, columns },
      ...{ encodings: { key: 'utf8', value: 'utf8' }, partitions: { take: 'all' } },
      onNote: () => undefined,
    })
    return await kept(groups).finally(close)
  } catch (error) {
    if (error instanceof KafkatsError) return error.message
    throw error
  }
}

test('a file that is imported as a whole gives the same records day by day', async () => {
  const dir = temporaryDir()
  const numRuns = EXHAUSTIVE ? 6000 : 200
  let accepted = 0
  await fc.assert(
    fc.asyncProperty(input, async ({ file, names, days, columns }) => {
      const read = (rows: readonly Row[]): ReturnType<typeof recordsOf> => {
        writeFileSync(join(dir, file), WRITERS[file]?.(names, rows) ?? '')
        return recordsOf(join(dir, file), columns)
      }
      const whole = await read(days.flat())
      if (typeof whole === 'string') return
      const together: KeptRecord[] = []
      for (const rows of days) {
        const day = await read(rows)
        if (typeof day === 'string') {
          expect(day).toMatch(allowedRefusal(names, rows, columns))
          return
        }
        together.push(...day)
      }
      accepted++
      expect(together).toEqual(whole)
    }),
    { numRuns },
  )
  expect(accepted).toBeGreaterThan(numRuns / 3)
})

/** A day may be refused only if no object has a named field, or if it ends with the sums of its rows. */
function allowedRefusal(
  names: readonly string[],
  rows: readonly Row[],
  columns: ColumnChoice,
): RegExp {
  const isAbsent = (name: unknown): boolean =>
    names.some((each, at) => each === name && rows.every((row) => row[at] === undefined))
  if (Object.values(columns).some(isAbsent)) return /there is no column|row of totals/
  return /row of totals/
}
