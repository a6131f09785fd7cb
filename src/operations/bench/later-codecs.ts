import { ifIntact } from '../../base/machine-failure.ts'
import type { CompressionType } from '../../records/compression.ts'
import { extentOf } from '../../sources/locate/replica-extent.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { PartitionWalk, readOnlyContext } from '../../sources/scan/partition-walk.ts'
import { hasMounts, segmentBases } from '../../storage/index.ts'

const STRETCH_COUNT = 64n
/** Of each stretch. A bucket would have to send all these bytes, so there one batch must do. */
const MAX_BYTES_ON_DISK = 16 * 1024 * 1024

/**
 * The codecs of a log's records from an offset on, by the headers of its batches. A long log is
 * only probed, at even distances and at its end. What cannot be read is left out.
 *
 * @param segment base offset of the one segment that counts
 */
export function codecsFrom(
  partition: PartitionPath,
  segment: bigint | undefined,
  from: bigint,
): ReadonlySet<CompressionType> {
  const context = readOnlyContext(partition.fs, partition.dir)
  const bases = segmentBases(context.fs, context.dir)
  const toSegment = segment === undefined ? undefined : bases.find((base) => base > segment)
  const lastOffset = (toSegment ?? extentOf(partition).logEndOffset) - 1n
  const maxBytes = hasMounts(partition.fs) ? 1 : MAX_BYTES_ON_DISK
  const codecs = new Set<CompressionType>()
  let next = from
  const probe = (startOffset: bigint): void => {
    let bytes = 0
    const options = { read: 'headers', startOffset, bases, toSegment } as const
    for (const event of new PartitionWalk(context, options)) {
      if (event.kind !== 'batch') continue
      const { batch } = event
      next = batch.lastOffset + 1n
      if (batch.isControl || batch.count === 0) continue
      codecs.add(batch.compressionType)
      if ((bytes += batch.sizeInBytes) >= maxBytes) return
    }
  }
  for (let i = 0n; i <= STRETCH_COUNT && next <= lastOffset; i++) {
    const start = from + ((lastOffset - from) * i) / STRETCH_COUNT
    ifIntact(() => probe(start > next ? start : next))
  }
  return codecs
}
