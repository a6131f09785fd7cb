import { countWhile } from './count-while.ts'

const MAX_DELTA = 0xffffn

/**
 * Rising offsets in about two bytes each, as plain data in memory that other threads can read.
 * They lie in runs, in which each one is stored as its distance from the first.
 */
export interface OffsetList {
  /** The first offset of each run. */
  readonly bases: BigInt64Array
  /** The index at which each run begins. */
  readonly starts: Uint32Array
  readonly deltas: Uint16Array
  /** The list has the indexes from this one on, and below the next. */
  readonly from: number
  readonly to: number
}

/** @param offsets in rising order */
export function offsetListOf(offsets: BigInt64Array = new BigInt64Array()): OffsetList {
  const { length } = offsets
  const runs: number[] = []
  for (let at = 0; at < length;) {
    runs.push(at)
    const limit = (offsets[at] ?? 0n) + MAX_DELTA
    at = countWhile(length, (index) => (offsets[index] ?? 0n) <= limit)
  }
  const memory = new SharedArrayBuffer(12 * runs.length + 2 * length)
  const bases = new BigInt64Array(memory, 0, runs.length)
  const starts = new Uint32Array(memory, bases.byteLength, runs.length)
  const deltas = new Uint16Array(memory, bases.byteLength + starts.byteLength, length)
  starts.set(runs)
  runs.forEach((start, run) => {
    const base = (bases[run] = offsets[start] ?? 0n)
    for (let at = start, end = runs[run + 1] ?? length; at < end; at++)
      deltas[at] = Number((offsets[at] ?? 0n) - base)
  })
  return { bases, starts, deltas, from: 0, to: length }
}

/** The run that has an index. */
export function runOf({ starts }: OffsetList, index: number): number {
  return countWhile(starts.length, (run) => (starts[run] ?? 0) <= index) - 1
}

/** Undefined for an index outside the list. */
export function offsetAt(list: OffsetList, index: number): bigint | undefined {
  if (index < list.from || index >= list.to) return undefined
  return (list.bases[runOf(list, index)] ?? 0n) + BigInt(list.deltas[index] ?? 0)
}

/** The index of the first offset that is not below one, or else the end of the list. */
export function indexFrom(list: OffsetList, offset: number | bigint): number {
  const { from, to } = list
  return from + countWhile(to - from, (n) => (offsetAt(list, from + n) ?? 0n) < offset)
}
