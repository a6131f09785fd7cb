import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import {
  COMMAND_PAGES,
  type CommandResults,
  renderCommandsPage,
} from '../../benchmarks/commands/results.ts'
import { twoDigits } from '../../benchmarks/peers/statistics.ts'
import { ROOT } from '../support/shown-commands.ts'

const textOf = (path: string): string => readFileSync(join(ROOT, path), 'utf8')

function rowsOf(text: string): string[][] {
  const lines = text.split('\n').filter((line) => line.startsWith('|'))
  return lines.map((line) =>
    line
      .split('|')
      .slice(1, -1)
      .map((cell) => cell.trim()),
  )
}

/** The figures in one row of the page about performance. */
function figuresOf(work: string): number[] {
  const rows = rowsOf(textOf('docs/performance.md')).filter(([first]) => first === work)
  expect(rows, work).toHaveLength(1)
  return rows
    .flat()
    .slice(1)
    .map((cell) => parseFloat(cell.replaceAll(',', '')))
    .filter(Number.isFinite)
}

/** For each row of the README: the page's row, and how its figures give the speed and the ratio. */
const QUOTED: Record<string, (...figures: number[]) => number[]> = {
  'one writer that awaits each record': (own, _lmdb, _levelDb, ratio) => [own, ratio],
  'arrays of 1,000 records': (own, lmdb) => [own, own / lmdb],
  '100 such writers': (own, lmdb) => [own, own / lmdb],
  'append, 1 KB': (own, ratio) => [own, ratio],
  '`read --template`, batches of 16 KB': (own, _, ratio) => [own, ratio],
  '`verify`, 1 GiB for a million rows': (own, _, ratio) => [own, ratio],
  '`recover` after a kill of `serve`': (own, _, ratio) => [own, ratio],
  'acks 1': (own, ratio) => [own, ratio],
  'start on an empty directory': (ownMs, kafkaMs) => [ownMs / 1000, kafkaMs / ownMs],
}

it("the README's speeds are those of the page about performance, rounded", () => {
  const section = textOf('README.md')
    .split('\n## ')
    .find((each) => each.startsWith('Speed'))
  const shown = rowsOf(section ?? '')
    .slice(2)
    .map((row) => row.slice(1).map((cell) => /\d[\d,.]*/.exec(cell)?.[0]))
  const measured = Object.entries(QUOTED).map(([work, pick], row) =>
    pick(...figuresOf(work)).map((figure, column) => {
      if (column === 1) return twoDigits(figure)
      const digits = shown[row]?.[column]?.split('.')[1]?.length ?? 0
      return figure.toLocaleString('en-US', {
        minimumFractionDigits: digits,
        maximumFractionDigits: digits,
      })
    }),
  )
  expect(shown).toEqual(measured)
})

it.each(COMMAND_PAGES)('%s shows the recorded times of the commands', async (page) => {
  const results = JSON.parse(textOf('benchmarks/commands/results.json')) as CommandResults
  expect(await renderCommandsPage(textOf(page), results)).toBe(textOf(page))
})
