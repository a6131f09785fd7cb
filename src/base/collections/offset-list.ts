import { countWhile } from './binary-search.ts'

const MAX_DELTA = 0xffffn

/**
 * A list of ascending offsets that takes about two bytes for each, as plain data in shared memory
 * that other threads can read. The offsets are divided into runs, and each is stored as a 16-bit
 * delta from the first offset of its run.
 */
export interface OffsetList {
  /** The first offset of each run. */
  readonly bases: BigInt64Array
  /** The index at which each run begins. */
  readonly starts: Uint32Array
  /** The distance of each offset from the first offset of its run. */
  readonly deltas: Uint16Array
  /**
   * The first index that belongs to the list. Together with the exclusive `to`, it lets a slice
   * share the arrays of a longer list.
   */
  readonly from: number
  readonly to: number
}

/** Builds a list from offsets, which must be in ascending order. */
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

/** Returns the number of the run that contains the offset at `index`. */
export function runAtIndex({ starts }: OffsetList, index: number): number {
  return countWhile(starts.length, (run) => (starts[run] ?? 0) <= index) - 1
}

/** Returns the offset at `index`, or undefined for an index outside the list. */
export function offsetAt(list: OffsetList, index: number): bigint | undefined {
  if (index < list.from || index >= list.to) return undefined
  return (list.bases[runAtIndex(list, index)] ?? 0n) + BigInt(list.deltas[index] ?? 0)
}

/** Returns the index of the first offset at or above `offset`, or `list.to` if there is none. */
export function indexFrom(list: OffsetList, offset: number | bigint): number {
  const { from, to } = list
  return from + countWhile(to - from, (n) => (offsetAt(list, from + n) ?? 0n) < offset)
}
