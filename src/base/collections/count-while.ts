/** How many of the numbers from 0 to `length` - 1 are kept, by binary search. Those that are kept must come first. */
export function countWhile(length: number, isKept: (n: number) => boolean): number {
  let low = 0
  for (let high = length; low < high;) {
    const middle = (low + high) >>> 1
    if (isKept(middle)) low = middle + 1
    else high = middle
  }
  return low
}

/** How many of some rising offsets are not above one. */
export function countUpTo(offsets: readonly bigint[], offset: bigint): number {
  return countWhile(offsets.length, (n) => (offsets[n] ?? 0n) <= offset)
}

/** The position of an offset among rising ones; -1 if it is not there. */
export function positionAmong(offsets: readonly bigint[], offset: bigint): number {
  const at = countUpTo(offsets, offset) - 1
  return offsets[at] === offset ? at : -1
}

/** The first of some rising offsets that is above one. */
export function firstAbove(offsets: readonly bigint[], offset: bigint): bigint | undefined {
  return offsets[countUpTo(offsets, offset)]
}

/** The last of some rising offsets that is not above one. */
export function lastUpTo(offsets: readonly bigint[], offset: bigint): bigint | undefined {
  return offsets[countUpTo(offsets, offset) - 1]
}
