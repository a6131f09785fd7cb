/**
 * Chooses the number of partitions for a topic that `copy` or `import` creates in a log directory,
 * if `--partitions` is not given.
 */
import { KafkatsError } from '../../base/errors.ts'
import { MAX_NEW_PARTITIONS } from '../../base/partition-limit.ts'
import { originFinder } from './row-origins.ts'
import { type FeedPreview, walkFeed } from './sink.ts'

/**
 * Returns the source's number of partitions, or 1 if that is out of range. A number beyond the
 * limit comes from a directory name such as `log-20260104`, which is really a single log.
 */
export function partitionCountLike(sourceCount: number): number {
  return sourceCount >= 1 && sourceCount <= MAX_NEW_PARTITIONS ? sourceCount : 1
}

/**
 * Reads an exported file once, and returns one more than the highest partition number that its rows
 * come from.
 */
export async function exportedPartitionCount(preview: FeedPreview): Promise<number> {
  const originOf = originFinder()
  let count = 1
  try {
    await walkFeed(await preview(), ({ table, start, end }) => {
      for (let row = start; row < end; row++)
        count = Math.max(count, (originOf(table, row)?.partition ?? 0) + 1)
    })
  } catch (error) {
    // An invalid row only ends the count. The append reaches the same row later, and reports it.
    if (!(error instanceof KafkatsError)) throw error
  }
  return partitionCountLike(count)
}
