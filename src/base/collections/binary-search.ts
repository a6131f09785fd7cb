/** Binary search by a predicate, and lookups in sorted arrays of offsets that are built on it. */

/**
 * Returns how many of the indexes from 0 to `length` - 1 satisfy `isKept`, by binary search. All
 * indexes that satisfy it must come before those that do not.
 */
export function countWhile(length: number, isKept: (n: number) => boolean): number {
  let low = 0
  for (let high = length; low < high;) {
    const middle = (low + high) >>> 1
    if (isKept(middle)) low = middle + 1
    else high = middle
  }
  return low
}

/** Returns how many of the ascending `offsets` are at or below `offset`. */
export function countUpTo(offsets: readonly bigint[], offset: bigint): number {
  return countWhile(offsets.length, (n) => (offsets[n] ?? 0n) <= offset)
}

/** Returns the index of `offset` in the ascending `offsets`, or -1 if it is not there. */
export function positionAmong(offsets: readonly bigint[], offset: bigint): number {
  const at = countUpTo(offsets, offset) - 1
  return offsets[at] === offset ? at : -1
}

/**
 * Returns the first of the ascending `offsets` that is above `offset`, or undefined if there is
 * none.
 */
export function firstAbove(offsets: readonly bigint[], offset: bigint): bigint | undefined {
  return offsets[countUpTo(offsets, offset)]
}

/**
 * Returns the last of the ascending `offsets` that is at or below `offset`, or undefined if there
 * is none.
 */
export function lastUpTo(offsets: readonly bigint[], offset: bigint): bigint | undefined {
  return offsets[countUpTo(offsets, offset) - 1]
}
