/** As many small records take as long to read as a KiB of a large one. */
const RECORDS_A_KIB = 16

/** How many records one counts for when a coordinator reads its log in slices: it may list thousands of partitions. */
export function weightOf({
  key,
  value,
}: {
  readonly key: Buffer | null
  readonly value: Buffer | null
}): number {
  return 1 + RECORDS_A_KIB * Math.floor(((key?.length ?? 0) + (value?.length ?? 0)) / 1024)
}

/** Partitions that one request begins to read, even empty ones: a client can create the topic with 10,000, whose logs may have to be opened. */
export const PARTITIONS_A_SLICE = 64
