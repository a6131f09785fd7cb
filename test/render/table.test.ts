import Table from 'cli-table3'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { bar } from '../../src/render/bars.ts'
import {
  formatBytes,
  formatCount,
  formatDuration,
  formatTime,
  renderTable,
} from '../../src/render/table.ts'
import { forTerminal, paint } from '../../src/render/color.ts'

describe('renderTable', () => {
  test('underlines the head and puts numbers to the right', () => {
    expect(
      renderTable({
        head: ['file', 'records', 'bytes'],
        rows: [
          ['00000000000000000000.log', '12', '1,024'],
          ['00000000000000001234.log', '1,234', '9'],
        ],
        align: ['left', 'right', 'right'],
      }),
    ).toMatchInlineSnapshot(`
      "file                      records  bytes
      ────────────────────────  ───────  ─────
      00000000000000000000.log       12  1,024
      00000000000000001234.log    1,234      9"
    `)
  })

  test('breaks the widest text to fit, and loses nothing', () => {
    const long = 'abcdefghij'.repeat(12)
    const text = renderTable({
      head: ['code', 'message', 'position'],
      rows: [['L4', long, '8192']],
      align: ['left', 'left', 'right'],
    })
    const lines = text.split('\n')
    expect(Math.max(...lines.map((line) => line.length))).toBeLessThanOrEqual(80)
    expect(text.replaceAll(/[^a-j]/g, '')).toContain(long.slice(0, 40))
    expect(
      lines
        .slice(2)
        .join('')
        .replaceAll(/[^a-j]/g, ''),
    ).toBe(long)
  })

  test('breaks at blanks if it can', () => {
    const text = renderTable({
      head: ['code', 'what'],
      rows: [[paint('red', 'L4', true), 'the quick brown fox']],
      width: 16,
    })
    expect(forTerminal(text, true)).toBe(
      'code  what\n────  ──────────\n\u001b[31mL4\u001b[39m    the quick\n      brown fox',
    )
  })

  test('keeps names whole where other texts can wrap, and as many lines as it can', () => {
    const text = renderTable({
      head: ['partition', 'codecs', 'last time'],
      rows: [
        ['__cluster_metadata-0', 'none', '2026-01-01 00:00'],
        ['orders-0', 'none gzip lz4', '2026-01-01 00:00'],
      ],
      width: 50,
    })
    expect(text).toMatchInlineSnapshot(`
      "partition             codecs      last time
      ────────────────────  ──────────  ────────────────
      __cluster_metadata-0  none        2026-01-01 00:00
      orders-0              none gzip   2026-01-01 00:00
                            lz4"
    `)
  })

  test('cuts off no wide characters', () => {
    const rows = [
      ['漢字グループ', '1'],
      ['💧ab', '2'],
      ['e\u0301', '3'],
    ]
    expect(renderTable({ head: ['group', 'n'], rows })).toMatchInlineSnapshot(`
      "group         n
      ────────────  ─
      漢字グループ  1
      💧ab          2
      é             3"
    `)
    const name = '漢字'.repeat(9)
    const lines = renderTable({ head: ['group', 'n'], rows: [[name, '1']], width: 20 }).split('\n')
    expect(lines.slice(2).join('').replaceAll(/[ 1]/g, '')).toBe(name)
  })

  test('has one head, and the same columns, however long it is', () => {
    const rows = Array.from({ length: 250 }, (_, i) => [`orders-${i}`, String(i)])
    const lines = renderTable({ head: ['name', 'n'], rows, align: ['left', 'right'] }).split('\n')
    expect(lines).toEqual([
      'name          n',
      '──────────  ───',
      ...rows.map(([name = '', n = '']) => `${name.padEnd(10)}  ${n.padStart(3)}`),
    ])
  })

  test('lays out the later lines of a long table as the first', () => {
    const rows = [
      ['a b', '1', ''],
      ['', '', ''],
      [' c', '22', 'x\ny'],
    ]
    const linesOf = (times: number): string[] =>
      renderTable({
        head: ['name', 'count', 'note'],
        align: ['left', 'right'],
        rows: Array.from({ length: times }, () => rows).flat(),
      })
        .split('\n')
        .slice(2)
    expect(linesOf(30)).toEqual(Array.from({ length: 30 }, () => linesOf(1)).flat())
  })

  test('gives cli-table3 no more at once for more rows or a longer cell', () => {
    const drawn = vi.spyOn(Table.prototype, 'toString')
    onTestFinished(() => drawn.mockRestore())
    const largestPiece = (rows: string[][]): number => {
      drawn.mockClear()
      renderTable({ head: ['a'], rows })
      return Math.max(...drawn.mock.results.map(({ value }) => String(value).split('\n').length))
    }
    const rowsOf = (length: number): string[][] => Array.from({ length }, () => ['x'])
    const tables = [rowsOf(100), rowsOf(1000), [['x'.repeat(8000)]]]
    expect(tables.map(largestPiece)).toEqual([34, 34, 34])
  })

  test.each(['❤️', '1️⃣', '🇩🇪', '👍🏽', '☝', '🫠', '©', 'ｱ', '한', 'กำ', '𠀀'])(
    'loses no %s, whether the cell fits or not',
    (character) => {
      const name = character.repeat(9)
      for (const width of [8, 9, 80]) {
        const lines = renderTable({ head: ['a'], rows: [[name]], width }).split('\n')
        expect(lines.slice(2).join('')).toBe(name)
      }
    },
  )

  test('takes no escape sequence in a name for a style', () => {
    const rows = [
      ['\u001b[31mx', paint('dim', '1', true)],
      ['[31m', '2'],
    ]
    expect(
      forTerminal(renderTable({ head: ['a', 'b'], rows }), true)
        .split('\n')
        .slice(2),
    ).toEqual(['\\x1b[31mx  \u001b[2m1\u001b[22m', '[31m       2'])
  })

  test('leaves out a column with nothing in it, and keeps an empty row', () => {
    expect(renderTable({ head: ['a', ''], rows: [['1', ''], [], ['2']] })).toBe('a\n─\n1\n\n2')
  })

  test('never breaks a number', () => {
    const text = renderTable({
      head: ['a', 'b'],
      rows: [['9223372036854775807', '9223372036854775807']],
      align: ['right', 'right'],
      width: 20,
    })
    expect(text).toContain('9223372036854775807  9223372036854775807')
  })

  test('a head without rows', () => {
    expect(renderTable({ head: ['a', 'bb'], rows: [] })).toBe('a  bb')
  })

  test('has no colour unless given', () => {
    const input = { head: ['a'], rows: [['1']] }
    expect(forTerminal(renderTable(input), true)).not.toContain('\u001b')
    expect(forTerminal(renderTable({ ...input, color: true }), true)).toContain('\u001b[1ma')
  })
})

test.each([
  [0, '0 B'],
  [1023, '1023 B'],
  [1024, '1.0 KiB'],
  [1_258_291, '1.2 MiB'],
  [2 ** 20 - 1, '1.0 MiB'],
  [2n ** 40n, '1.0 TiB'],
])('formatBytes(%d)', (bytes, text) => {
  expect(formatBytes(bytes)).toBe(text)
})

test('formatCount', () => {
  expect(formatCount(1234)).toBe('1,234')
  expect(formatCount(2n ** 63n - 1n)).toBe('9,223,372,036,854,775,807')
})

test('formatTime', () => {
  expect(formatTime(1767225600123n)).toBe('2026-01-01T00:00:00.123Z')
  expect(formatTime(-1n)).toBe('none')
  expect(formatTime(0n)).toBe('1970-01-01T00:00:00.000Z')
  expect(formatTime(2n ** 63n - 1n)).toBe('9223372036854775807 ms')
})

test.each([
  [0.4, '0 ms'],
  [350, '350 ms'],
  [999.7, '1.0 s'],
  [1_250, '1.3 s'],
  [59_960, '1 min 00 s'],
  [125_000, '2 min 05 s'],
  [3_600_000, '1 h 00 min'],
  [90_000_000, '1 d 01 h'],
])('formatDuration(%d)', (ms, text) => {
  expect(formatDuration(ms)).toBe(text)
})

test('bar', () => {
  expect(bar(10, 10, 4)).toBe('████')
  expect(bar(5, 10, 3)).toBe('█▌')
  expect(bar(1, 1000, 4)).toBe('▏')
  expect(bar(0, 10, 4)).toBe('')
  expect(bar(20, 10, 2)).toBe('██')
})

test('a title is never broken inside a word', () => {
  const rows = [['x'.repeat(70), 'y'.repeat(70)]]
  const [titles] = renderTable({
    head: ['transactional id', 'coordinator'],
    rows,
    width: 20,
  }).split('\n')
  expect(titles).toBe('transactional  coordinator')
})

describe('names in a table', () => {
  const name = 'payment-approval-requests-retry'
  const head = ['topic', 'last\ntime']

  test('without a width, each row is one line and has its name', () => {
    const rows = [
      [name, 'a\nb'],
      [name, '日本'],
    ]
    expect(renderTable({ head, rows, omitsRepeats: true, width: Infinity }).split('\n')).toEqual([
      `${'topic'.padEnd(name.length)}  last time`,
      `${'─'.repeat(name.length)}  ─────────`,
      `${name}  a, b`,
      `${name}  日本`,
    ])
  })

  test('a huge cell does not pad the other rows', () => {
    const rows = [
      ['x'.repeat(30_000), 'a'],
      ['y', 'b'],
    ]
    expect(renderTable({ head, rows, width: Infinity }).length).toBeLessThan(31_000)
  })

  test('a name that does not fit beside its row stands above it', () => {
    const rows = Array.from({ length: 40 }, (_, n) => [n % 2 === 0 ? 'a' : name, '2026-01-01'])
    const pair = [`${'a'.padEnd(26)}2026-01-01`, name, `${''.padEnd(26)}2026-01-01`]
    expect(renderTable({ head, rows, width: 36 }).split('\n').slice(3)).toEqual(
      Array.from({ length: 20 }, () => pair).flat(),
    )
  })

  test('other texts are wrapped before a name with blanks', () => {
    const rows = [
      ['the billing group', 'one two three'],
      ['a', 'one two three'],
    ]
    expect(renderTable({ head, rows, width: 27 })).toContain('the billing group  one two\n')
  })
})
