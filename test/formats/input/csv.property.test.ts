import * as fc from 'fast-check'
import { gzipSync } from 'node:zlib'
import { expect, test } from 'vitest'
import { readText } from '../../support/input.ts'

const NAMES = ['timestamp', 'key', 'value']

/** Characters that Windows-1252 has, with every delimiter, quotes and line ends among them. */
const text = fc.string({ unit: fc.constantFrom(...'abZ09 üö€,;|\t"\\\n'), maxLength: 12 })
const cell = fc.option(text, { freq: 8 })
const table = fc.array(fc.tuple(fc.integer({ min: 10 ** 10, max: 2 ** 41 }), cell, cell), {
  minLength: 1,
  maxLength: 12,
})

const utf16 = (all: string): Buffer => Buffer.from(`\ufeff${all}`, 'utf16le')
const CHARSETS: Readonly<Record<string, (all: string) => Buffer>> = {
  'UTF-8': (all) => Buffer.from(all),
  'UTF-8 with a mark': (all) => Buffer.from(`\ufeff${all}`),
  'UTF-16LE': utf16,
  'UTF-16BE': (all) => utf16(all).swap16(),
  'Windows-1252': (all) => Buffer.from(all.replaceAll('€', '\x80'), 'latin1'),
}
const CASES: Readonly<Record<string, (name: string) => string>> = {
  lower: (name) => name,
  upper: (name) => name.toUpperCase(),
  capital: (name) => name.charAt(0).toUpperCase() + name.slice(1),
}
const TITLES = ['Orders', 'Orders, as of today', '#TYPE System.Object', 'Orders{d}{d}', '']

const form = fc.record({
  charset: fc.constantFrom(...Object.keys(CHARSETS)),
  lineEnd: fc.constantFrom('\n', '\r\n', '\r', '\r\r\n'),
  delimiter: fc.constantFrom(',', ';', '\t', '|'),
  quoting: fc.constantFrom('all', 'where needed', 'bare quotes'),
  titles: fc.subarray(TITLES),
  letterCase: fc.constantFrom(...Object.keys(CASES)),
  emptyColumns: fc.nat(2),
  hasBlankLines: fc.boolean(),
  hasLastLineEnd: fc.boolean(),
  isZipped: fc.boolean(),
  chunkBytes: fc.integer({ min: 1, max: 200 }),
})

test('a table gives the same records however it was saved', async () => {
  await fc.assert(
    fc.property(table, form, async (rows, how) => {
      const { delimiter, lineEnd, quoting } = how
      const field = (value: string | number | null): string => {
        if (value === null) return ''
        const plain = String(value)
        const needsQuotes =
          plain.includes(delimiter) ||
          (quoting === 'bare quotes' ? /^$|^"|\n/ : /^$|["\n]/).test(plain)
        return needsQuotes || quoting === 'all' ? `"${plain.replaceAll('"', '""')}"` : plain
      }
      const lines = [
        ...how.titles.map((title) => title.replaceAll('{d}', delimiter)),
        ...[NAMES.map((name) => CASES[how.letterCase]?.(name) ?? ''), ...rows].map(
          (row) => row.map(field).join(delimiter) + delimiter.repeat(how.emptyColumns),
        ),
      ]
      const all =
        lines.join(lineEnd.repeat(how.hasBlankLines ? 2 : 1)) + (how.hasLastLineEnd ? lineEnd : '')
      const bytes = CHARSETS[how.charset]?.(all) ?? Buffer.alloc(0)
      const { records } = await readText(how.isZipped ? gzipSync(bytes) : bytes, 'csv', {
        charset: how.charset === 'Windows-1252' ? 'windows-1252' : undefined,
        ...(how.chunkBytes <= 100 && { chunkBytes: how.chunkBytes }),
      })
      const bytesOf = (value: string | null): Buffer | null =>
        value === null ? null : Buffer.from(value)
      expect(records).toEqual(
        rows.map(([time, key, value]) => ({
          timestamp: BigInt(time),
          key: bytesOf(key),
          value: bytesOf(value),
          headers: [],
        })),
      )
    }),
    { numRuns: 200 },
  )
})

test('the rows after the first ones are the same wherever a chunk ends', async () => {
  const start = `key,value\r\n${`k,${'v'.repeat(100_000)}\r\n`.repeat(3)}`
  const rows = 'a,"1\r\n""2"""\r\n"b" ,ü\r\r\n\r\n"c"d,\r\n,""'
  for (let cut = 0; cut <= rows.length; cut++) {
    const { records } = await readText(start + rows, 'csv', { chunkBytes: start.length + cut })
    expect(records.slice(3).map(({ key, value }) => [key?.toString(), value?.toString()])).toEqual([
      ['a', '1\r\n"2"'],
      ['b', 'ü'],
      ['"c"d', undefined],
      [undefined, ''],
    ])
  }
})
