/** How many partitions a new topic in a directory gets without `--partitions`. */
import { KafkatsError } from '../../base/errors.ts'
import { MAX_NEW_PARTITIONS } from '../../base/partition-limit.ts'
import { originFinder } from './exported-rows.ts'
import { type FeedPreview, walkFeed } from './sink.ts'

/** As many as the source has. A count beyond the limit comes from a name such as `log-20260104`, which is one log. */
export function partitionCountLike(sourceCount: number): number {
  return sourceCount >= 1 && sourceCount <= MAX_NEW_PARTITIONS ? sourceCount : 1
}

/** One above the highest partition that the rows of a file were exported from. */
export async function exportedPartitionCount(preview: FeedPreview): Promise<number> {
  const originOf = originFinder()
  let count = 1
  try {
    await walkFeed(await preview(), ({ table, start, end }) => {
      for (let row = start; row < end; row++)
        count = Math.max(count, (originOf(table, row)?.partition ?? 0) + 1)
    })
  } catch (error) {
    // The append reports that row itself.
    if (!(error instanceof KafkatsError)) throw error
  }
  return partitionCountLike(count)
}
