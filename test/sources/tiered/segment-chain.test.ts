import { expect, it } from 'vitest'
import {
  type ChainCandidate,
  chainOf,
  newestOf,
} from '../../../src/sources/tiered/segment-chain.ts'

type Epochs = Readonly<Record<number, number>>

const entries = (epochs: Epochs): ChainCandidate['epochs'] =>
  Object.entries(epochs).map(([epoch, start]) => ({
    epoch: Number(epoch),
    startOffset: BigInt(start),
  }))

const segment = (first: number, last: number, epochs: Epochs = { 0: first }): ChainCandidate => ({
  baseOffset: BigInt(first),
  lastOffset: BigInt(last),
  epochs: entries(epochs),
})

/** Each link as `first..end of the segment's last offset`. */
function chain(
  candidates: readonly ChainCandidate[],
  start: number,
  end: number,
  history: Epochs = { 0: 0 },
): string[] {
  const bounds = {
    history: entries(history),
    logStartOffset: BigInt(start),
    endOffset: BigInt(end),
  }
  return chainOf(candidates, bounds).map(
    (link) => `${link.baseOffset}..${link.endOffset} of ${link.segment?.lastOffset ?? 'none'}`,
  )
}

it('begins with the segment that holds the log start, and cuts the last at the local log', () => {
  expect(chain([segment(0, 9), segment(10, 19), segment(20, 29)], 15, 25)).toEqual([
    '10..20 of 19',
    '20..25 of 29',
  ])
})

it('takes one of two copies, cuts a tail that overlaps, and drops what is covered whole', () => {
  const candidates = [
    segment(0, 9),
    segment(0, 9),
    segment(10, 14),
    segment(7, 12),
    segment(12, 29),
  ]
  expect(chain(candidates, 0, 30)).toEqual(['0..10 of 9', '10..12 of 14', '12..30 of 29'])
})

it('leaves a dead branch, however far it reaches', () => {
  const living = segment(12, 24, { 0: 12, 1: 15 })
  const candidates = [segment(0, 9), segment(10, 19), segment(20, 39), living]
  expect(chain(candidates, 0, 25, { 0: 0, 1: 15 })).toEqual([
    '0..10 of 9',
    '10..12 of 19',
    '12..25 of 24',
  ])
  expect(newestOf(candidates)).toBe(living)
})

it('has one gap where only a dead branch is', () => {
  const candidates = [segment(0, 19), segment(20, 29), segment(40, 49, { 1: 40 })]
  expect(chain(candidates, 0, 60, { 0: 0, 1: 15 })).toEqual([
    '0..15 of 19',
    '15..40 of none',
    '40..50 of 49',
    '50..60 of none',
  ])
})

it('has no links where the local log begins at the log start', () => {
  expect(chain([segment(0, 9)], 10, 10)).toEqual([])
})
