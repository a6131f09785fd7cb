import type { FetchRange } from '../../kafka/client/batch-fetcher.ts'
import type { PartitionPass } from '../../read/partition/listing-pass.ts'

/**
 * Returns the offset at which the last `last` records of a range begin, in a partition of a running
 * cluster. Offsets can have gaps, so the records are counted in windows that move back from the end
 * and double in size.
 * @param read opens a read of a range
 */
export async function startOfLast(
  { startOffset: logStartOffset, endOffset = logStartOffset }: FetchRange,
  last: number,
  read: (range: FetchRange) => PartitionPass,
): Promise<bigint> {
  if (last === 0) return endOffset
  let size = BigInt(last)
  let missing = last
  for (let end = endOffset; end > logStartOffset; size *= 2n) {
    const start = end - size > logStartOffset ? end - size : logStartOffset
    const range = { startOffset: start, endOffset: end, mayStartLater: true }
    const offsets = offsetsIn(read(range))
    while ((await offsets.next()).done !== true) missing--
    if (missing === 0) return start
    // The window has more records than are needed, so it is read again to skip the surplus.
    if (missing < 0) {
      for await (const offset of offsetsIn(read(range))) if (missing++ === 0) return offset
      return start
    }
    end = start
  }
  return logStartOffset
}

async function* offsetsIn(pass: PartitionPass): AsyncGenerator<bigint, void, void> {
  try {
    for (let event = await pass.next(); event !== undefined; event = await pass.next()) {
      if (event.kind !== 'batch') continue
      for (const { offset } of event.records()) yield offset
    }
  } finally {
    pass.close()
  }
}
