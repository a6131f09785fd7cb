import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { Cells } from '../../../src/formats/encode/cells.ts'
import { JsonNodes, ROOT } from '../../../src/formats/encode/json-nodes.ts'
import { findPlainTime } from '../../../src/formats/encode/plain-times.ts'
import { binaryEncoder } from '../../../src/formats/encode/avro/binary.ts'
import { AvroWriter } from '../../../src/formats/encode/avro/writer.ts'
import { AS_PRINTED, GivenValue } from '../../../src/formats/encode/given-value.ts'
import { Mismatch } from '../../../src/formats/encode/mismatch.ts'
import type { Serializer, TextKind } from '../../../src/formats/encode/serializer.ts'
import { TableRows } from '../../../src/formats/encode/table-rows.ts'
import { dateOf, localTimestampOf } from '../../../src/formats/encode/times.ts'
import { layoutOf } from '../../../src/formats/input/column-layout.ts'
import { YearLastDates } from '../../../src/formats/input/dates.ts'
import { RowBuffer } from '../../../src/formats/input/row-buffer.ts'
import { fuzz } from '../../support/fuzz.ts'
import { RANDOM_CELLS } from '../../support/random-cells.ts'

const { integer, number, date, time, boolean, word, text } = RANDOM_CELLS
const ANY_CELL = fc.oneof(...Object.values(RANDOM_CELLS))
const CELLS_BY_KIND: Readonly<Record<TextKind, fc.Arbitrary<string>>> = {
  ...{ integer, decimal: number, float: number, boolean, word, date },
  ...{ time, millis: time, micros: time, nanos: time },
  ...{ null: ANY_CELL, string: ANY_CELL, bytes: text, nested: text },
}

/** The results up to the first refusal, and then its reason. */
function outcomesOf<T>(inputs: readonly T[], convert: (input: T) => unknown): unknown[] {
  const outcomes: unknown[] = []
  try {
    for (const input of inputs) outcomes.push(convert(input))
  } catch (error) {
    if (!(error instanceof Mismatch)) throw error
    outcomes.push(error.message)
  }
  return outcomes
}

function nodesOf(json: JsonNodes): unknown {
  return Array.from({ length: json.after(ROOT) }, (_, node) => [
    json.kindOf(node),
    json.jsonOf(node),
    json.after(node),
  ])
}

test('a row has the nodes that it would have if every cell were converted', async () => {
  const kind = fc.constantFrom(...(Object.keys(CELLS_BY_KIND) as TextKind[]))
  const column = fc.array(kind, { maxLength: 2 }).chain((kinds) => {
    const cell = fc.oneof(
      ANY_CELL,
      ...kinds.map((each) => ({ arbitrary: CELLS_BY_KIND[each], weight: 5 })),
    )
    const cells = fc.array(
      cell.filter((each) => each.trim() !== ''),
      { minLength: 6, maxLength: 6 },
    )
    return fc.record({ kinds: fc.constant(kinds), cells })
  })
  await fuzz(
    fc.property(
      fc.array(column, { minLength: 1, maxLength: 3 }),
      fc.constantFrom(',', ';'),
      (columns, delimiter) => {
        const names = columns.map((_, at) => `Field ${at}`)
        const fields = columns.map(
          ({ kinds }, at) => [`field${at}`, { kinds, isOptional: false }] as const,
        )
        const serializer: Serializer = {
          type: 'JSON',
          kinds: ['nested'],
          fields: new Map(fields),
          allowsOtherMembers: false,
          write: () => undefined,
        }
        const origin = {
          names,
          layout: layoutOf(names, {}, undefined),
          dates: new YearLastDates(),
          text: { delimiter, sample: [] },
        }
        const table = new TableRows(origin, serializer, expect.unreachable)
        const alone = new Cells(undefined, delimiter)
        const json = new JsonNodes()
        const rows = [0, 1, 2, 3, 4, 5]
        const converted = outcomesOf(rows, (row) => {
          const members = columns.map(
            ({ cells }, at) => `"${names[at]}":${JSON.stringify(cells[row])}`,
          )
          table.convert(json.scanText(`{${members.join()}}`), new RowBuffer(0))
          return nodesOf(json)
        })
        const expected = outcomesOf(rows, (row) => {
          const members = columns.map(
            ({ kinds, cells }, at) => `"field${at}":${alone.jsonOf(cells[row] ?? '', kinds)}`,
          )
          return nodesOf(json.scanText(`{${members.join()}}`))
        })
        expect(converted).toEqual(expected)
      },
    ),
    1000,
  )
})

test('a plain time has the count that its text has', async () => {
  const unit = fc.constantFrom('millis', 'micros', 'nanos')
  const given = fc.oneof(fc.tuple(date, fc.constant('date')), fc.tuple(time, unit))
  await fuzz(
    fc.property(given, ([cell, kind]) => {
      const json = new JsonNodes().scanText(JSON.stringify(cell))
      const count = findPlainTime(json, ROOT, kind)
      fc.pre(count !== undefined)
      const expected = kind === 'date' ? dateOf(json, ROOT) : localTimestampOf(json, ROOT, kind)
      expect(BigInt(count)).toBe(BigInt(expected))
    }),
    3000,
  )
})

test('a decimal has the same bytes, or the same refusal, with an exponent of zero', async () => {
  const plain = number.filter((cell) => /^-?(?:0|[1-9]\d*)(?:\.\d+)?$/.test(cell))
  await fuzz(
    fc.property(
      plain,
      fc.nat(4),
      fc.integer({ min: 1, max: 18 }),
      fc.nat(9),
      (cell, scale, digits, size) => {
        const type = binaryEncoder('price', {
          ...(size === 0 ? { type: 'bytes' } : { type: 'fixed', size }),
          ...{ logicalType: 'decimal', precision: scale + digits, scale },
        })
        const outcomeOf = (written: string): string => {
          const given = new GivenValue(new JsonNodes().scanText(written), AS_PRINTED, 'user')
          const [outcome] = outcomesOf([new AvroWriter(given, new RowBuffer(0))], (to) => {
            type.write(ROOT, to)
            return [to.conversions, ...to.out.since(0)]
          })
          return String(outcome).replace('e0', '')
        }
        expect(outcomeOf(cell)).toBe(outcomeOf(`${cell}e0`))
      },
    ),
    3000,
  )
})
