import type { Steps } from '../../concurrency/steps.ts'

/** Records that a coordinator reads at a time: 5 to 10 ms, and four times as long in code that has not run before. */
export const RECORDS_PER_SLICE = 500
/** Partitions that it begins to read at a time, even empty ones: their logs may have to be opened and recovered. */
export const PARTITIONS_PER_SLICE = 8
/** Enough for the 50 partitions of a new topic. A client can create it with 10,000. */
const SLICES_PER_REQUEST = 8
/** As many small records take as long to read as a KiB of a large one. */
const RECORDS_PER_KIB = 16

/** How many records one counts for when a coordinator reads its log in slices: it may list thousands of partitions. */
export function weightOf({
  key,
  value,
}: {
  readonly key: Buffer | null
  readonly value: Buffer | null
}): number {
  return 1 + RECORDS_PER_KIB * Math.floor(((key?.length ?? 0) + (value?.length ?? 0)) / 1024)
}

/**
 * Loads the rest of a coordinator's topic if that is little, a slice in each step.
 * @param loadSlice returns whether all is loaded
 * @returns whether all is loaded in the last step
 */
export function* loadIfSmall(loadSlice: () => boolean): Steps<boolean> {
  for (let slices = 1; !loadSlice(); slices++) {
    if (slices === SLICES_PER_REQUEST) return false
    yield
  }
  return true
}
