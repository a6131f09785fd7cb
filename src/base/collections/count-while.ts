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
