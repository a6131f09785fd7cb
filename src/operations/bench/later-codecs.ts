/**
 * Finds the codecs in the part of a log that follows the sample which `bench write LOG` replays
 * (operations/bench/log-sample.ts). If they differ from the sample's, the estimated size of the log
 * may be far off, and the user gets a note.
 */
import { ifIntact } from '../../base/machine-failure.ts'
import type { CompressionType } from '../../records/compression.ts'
import { replicaExtentOf } from '../../sources/locate/cluster/replica-extent.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { PartitionWalk, readOnlyContext } from '../../sources/scan/partition-walk.ts'
import { hasMounts, segmentBases } from '../../storage/index.ts'

/**
 * The number of equal stretches of offsets into which the rest of the log is divided. The start of
 * each is probed.
 */
const STRETCH_COUNT = 64n
/**
 * One probe walks the headers of this many bytes of batches. In a bucket or an archive it takes
 * only one batch, because all these bytes would have to be fetched.
 */
const MAX_BYTES_ON_DISK = 16 * 1024 * 1024

/**
 * Returns the codecs of a log's batches from offset `from` on, according to their headers. A long
 * log is only probed, at even distances and at its end. Parts that are damaged or missing are
 * skipped.
 *
 * @param segment the base offset of the only segment to look at, or undefined for the whole log
 */
export function codecsFrom(
  partition: PartitionPath,
  segment: bigint | undefined,
  from: bigint,
): ReadonlySet<CompressionType> {
  const context = readOnlyContext(partition.fs, partition.dir)
  const bases = segmentBases(context.fs, context.dir)
  const toSegment = segment === undefined ? undefined : bases.find((base) => base > segment)
  const lastOffset = (toSegment ?? replicaExtentOf(partition).logEndOffset) - 1n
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
