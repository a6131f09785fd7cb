import { expect, test } from 'vitest'
import { RowGroupPieceSizer } from '../../../src/formats/export/parquet-groups.ts'
import { pieceSize } from '../../../src/read/pieces/piece-cut.ts'

/** Reads pieces whose rows fill such a share of a group at the usual size, and returns their fills. */
function read(pieces: RowGroupPieceSizer, usualFill: number, length: number): number[] {
  return Array.from({ length }, () => {
    const fill = usualFill * pieces.scale
    pieces.addRecords(pieces.scale * pieceSize.bytes)
    pieces.addRows(fill)
    pieces.adjust()
    return fill
  })
}

const FILLS = [0.045, 0.07, 0.3, 0.69, 0.9, 1.01, 6]

test.each(FILLS)('pieces come to fill one group each, whatever followed %d', (first) => {
  for (const second of FILLS) {
    const pieces = new RowGroupPieceSizer()
    const fills = [...read(pieces, first, 8).slice(2), ...read(pieces, second, 40).slice(-8)]
    expect(fills.filter((fill) => fill < 0.7 || fill > 1)).toEqual([])
    expect(pieces.fillsGroups).toBe(true)
  }
})

test('pieces with hardly any rows keep the usual size, for workers that only search', () => {
  const pieces = new RowGroupPieceSizer()
  read(pieces, 0.07, 4)
  for (const fill of [0, 0.001]) {
    read(pieces, fill, 20)
    expect(pieces).toMatchObject({ scale: 1, fillsGroups: false })
  }
})

test('pieces shrink at once when the rows become dense', () => {
  const pieces = new RowGroupPieceSizer()
  read(pieces, 0.05, 2)
  expect(read(pieces, 0.8, 4).filter((fill) => fill > 1)).toHaveLength(1)
})
