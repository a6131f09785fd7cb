/**
 * Computes the sizes of logs as Kafka reports them, without preallocated space. With `preallocate`,
 * the file of an active segment has its full length from the start, and its unused space is a hole
 * that takes no room on the disk.
 */
import { bestEffort, ifIntact } from '../../../base/machine-failure.ts'
import {
  type FileSystem,
  isZero,
  LOG_SUFFIX,
  LogSegment,
  offsetOfFileName,
  pathIn,
  readingContext,
} from '../../../storage/index.ts'
import { uncheckedHeaders } from '../../scan/unchecked-headers.ts'
import { findSegmentEnd } from '../../scan/segment-end.ts'
import { isPreallocated, isPreallocatedSize } from '../../losses/preallocated.ts'
import { topicOfDir } from '../../losses/replica-facts.ts'
import type { PartitionDir } from '../log-place.ts'
import { nodeLayoutOf, type PartitionPath } from '../resolve-path.ts'

/**
 * The number of zeros after the last batch that identify unused space. Checking all of that space
 * would read a GiB for each log.
 */
const PROBED_BYTES = 4096
/** The smallest unused space that is detected. */
const MIN_UNUSED_BYTES = 16

/**
 * Returns the used bytes of the `.log` files that a partition had when it was first listed, and
 * that still exist.
 */
export function usedBytesOf(partition: PartitionPath): number {
  return usedSizesOf(partition, partition.logNames).reduce((sum, size) => sum + size, 0)
}

/**
 * Returns the used bytes of each file, in the order of `names`.
 * @param names the files with batches, of which the `.log` with the highest base offset is the
 * active segment
 */
export function usedSizesOf(log: PartitionDir, names: readonly string[]): number[] {
  const { fs, dir } = log
  const sizes = new Map(names.map((name) => [name, fileSizeOf(log, name)]))
  const [active = '', before = ''] = names
    .filter((name) => name.endsWith(LOG_SUFFIX))
    .sort()
    .reverse()
  const size = sizes.get(active) ?? 0
  if (size > 0) {
    // If the configs are unknown, a round size identifies a preallocated segment.
    const configs = bestEffort(() =>
      (log.node ?? nodeLayoutOf(fs, dir))?.effectiveConfigsOf(topicOfDir(log)),
    )
    if (isPreallocatedSize(size, configs, () => sizes.get(before) ?? 0))
      sizes.set(active, findZerosStart(log, active) ?? size)
  }
  return names.map((name) => sizes.get(name) ?? 0)
}

/** Returns the used bytes of one `.log` file, which need not be the active segment. */
export function usedSizeOf(log: PartitionDir, name: string): number {
  const start = findZerosStart(log, name)
  return start !== undefined && isPreallocated(log, name) ? start : fileSizeOf(log, name)
}

function fileSizeOf({ fs, dir }: PartitionDir, name: string): number {
  return fs.stat(pathIn(dir, name))?.size ?? 0
}

/**
 * Returns the byte position after the last batch of a segment that ends in zeros. Returns undefined
 * if it does not end in zeros, or if they have replaced a batch.
 */
function findZerosStart({ fs, dir }: PartitionDir, name: string): number | undefined {
  const base = offsetOfFileName(name)
  if (base === undefined) return undefined
  return ifIntact(() => {
    const segment = LogSegment.open(
      { ...readingContext(fs, dir), usesUntrimmedIndexes: true },
      base,
    )
    try {
      const { file, size } = segment
      if (!isZero(file, Math.max(0, size - MIN_UNUSED_BYTES), size)) return undefined
      const end = endOfBatches(fs, segment)
      const index = segment.offsetIndex
      // If a trimmed index names a batch within the zeros, they are damage and not unused space.
      const indexed = index.entries === 0 ? 0 : index.entry(index.entries - 1).position
      return indexed > 0 && indexed >= end ? undefined : end
    } finally {
      segment.closeHandles()
    }
  })
}

function endOfBatches(fs: FileSystem, segment: LogSegment): number {
  const { file, size } = segment
  let end = segment.untrimmedEnd?.position ?? 0
  for (const batch of uncheckedHeaders(fs, file.path, () => end)) end += batch.sizeInBytes
  if (isZero(file, end, Math.min(end + PROBED_BYTES, size))) return end
  // Other bytes follow, which are damage. Only a full walk, which reads all the zeros, finds the
  // batches after it.
  findSegmentEnd(segment, {
    read: 'headers',
    visit: (batch, position) => (end = position + batch.sizeInBytes),
  })
  return end
}
