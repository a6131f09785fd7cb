import { expect, it } from 'vitest'
import { nextPieceBytes, ResponsePace } from '../../../src/server/network/response-transfer.ts'

const FIRST = 256 * 1024

/** Bytes of each piece that a reader of a constant rate gets, in order. */
function piecesAt(bytesPerMs: number, count: number): number[] {
  const pieces: number[] = []
  for (
    let bytes = FIRST;
    pieces.length < count;
    bytes = nextPieceBytes(bytes, bytes / bytesPerMs)
  ) {
    pieces.push(bytes)
  }
  return pieces
}

it('a slow reader gets pieces that it can take within a minute', () => {
  expect(new Set(piecesAt(5, 10))).toEqual(new Set([FIRST]))
  expect(FIRST / 5).toBeLessThan(60_000)
})

it('a quick reader gets large pieces soon, and small ones again when it becomes slow', () => {
  expect(piecesAt(1_000_000, 6).at(-1)).toBe(4_194_304)
  expect(nextPieceBytes(4_194_304, 1000)).toBe(2_097_152)
})

it('answers that fill no piece do not show that a reader takes larger ones', () => {
  const pace = new ResponsePace()
  for (let i = 0; i < 20; i++) {
    pace.begin()
    pace.next(1000)
  }
  expect(pace.pieceBytes).toBe(FIRST)
})
