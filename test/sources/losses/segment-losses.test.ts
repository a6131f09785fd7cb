/**
 * Holds the rules for lost offsets in both directions: a loss keeps its recorded verdict, and the
 * unharmed log has none. `healthy-histories.test.ts` has the logs with gaps that are no loss.
 * WRITE_FIXTURES=1 records the table again, and an `L` that disappears from it is a regression.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import * as operations from '../../../src/operations/index.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { threeNodes } from '../../support/dirs/three-nodes.ts'
import { part, partOfRow } from '../../support/part.ts'
import { cellOf, COLUMNS, stemsIn, verdictsOn } from '../../support/segment-losses.ts'

const TABLE = new URL('segment-losses.txt', import.meta.url)

const partitionsIn = (logDir: string): string[] =>
  readdirSync(logDir)
    .filter((name) => /-\d+$/.test(name))
    .sort()

const [single, replica] = [copyFixture('broker-4.1.0'), join(threeNodes(), 'node-1')]
const PARTITIONS = [
  ...partitionsIn(single).map((name) => ({ label: `single/${name}`, dir: join(single, name) })),
  ...partitionsIn(single).map((name) => ({
    label: `alone/${name}`,
    dir: copyFixture(join(single, name)),
  })),
  ...partitionsIn(replica).map((name) => ({ label: `replica/${name}`, dir: join(replica, name) })),
]
const SEGMENTS = PARTITIONS.flatMap(({ label, dir }) =>
  stemsIn(dir).map((stem) => ({ label: `${label}/${BigInt(stem)}`, dir, stem })),
)

type Segment = (typeof SEGMENTS)[number]

async function rowOf({ label, dir, stem }: Segment, columns = COLUMNS): Promise<string> {
  return `${await verdictsOn(dir, stem, operations, columns)}  ${label}`
}

if (process.env['WRITE_FIXTURES'] === '1') {
  const rows: string[] = []
  for (const segment of SEGMENTS) rows.push(await rowOf(segment))
  writeFileSync(TABLE, `${rows.join('\n')}\n`)
}

const RECORDED = readFileSync(TABLE, 'utf8').trimEnd().split(/\r?\n/)

const TAKEN = part(SEGMENTS, 11)

test.each(TAKEN)('the losses of $label have their recorded verdicts', async (each) => {
  const columns = partOfRow(TAKEN.indexOf(each), COLUMNS, 4)
  const [cells = '', label] = RECORDED[SEGMENTS.indexOf(each)]?.split('  ') ?? []
  const recorded = cells.split(' ').filter((_, column) => columns.includes(column))
  expect(await rowOf(each, columns)).toBe(`${recorded.join(' ')}  ${label}`)
})

test('no unharmed log has a loss', async () => {
  for (const { label, dir } of PARTITIONS) expect(await cellOf(dir, operations), label).toBe('..')
})

test('verify is never silent where read calls offsets possibly lost', () => {
  expect(RECORDED.filter((row) => row.includes('.?'))).toEqual([])
})
