/**
 * Makes and checks the recovery point in `kafkats-checkpoint`
 * (storage/checkpoints/own-checkpoint.ts). Kafka's recovery point is only an offset, and recovery
 * always rereads the whole segment that holds it. This one also has a byte position and the state
 * of the indexes, so recovery can begin inside a segment.
 */
import { crc32c } from '../../base/bytes/checksum.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import type { FileSystem } from '../files/file-system.ts'
import { acquireIoBuffer, releaseIoBuffer } from '../files/io-buffer.ts'
import { offsetIndexFileName, timeIndexFileName } from '../files/names.ts'
import { pathIn } from '../files/path-in.ts'
import { segmentBases } from '../files/segment-bases.ts'
import { endsInZeroSlot } from '../files/zeros.ts'
import type { CheckpointedLog } from './checkpointed-log.ts'
import { OFFSET_INDEX_ENTRY_BYTES } from '../segments/offset-index.ts'
import type { LogSegment } from '../segments/segment.ts'
import { TIME_INDEX_ENTRY_BYTES } from '../segments/time-index.ts'
import { endPositionOf } from './confirmed-offsets.ts'
import type { BatchIdentity, IndexState, RecoveryPoint } from './own-checkpoint.ts'
import type { SyncedPart } from '../segments/recovery.ts'

const INDEXES = [
  { nameOf: offsetIndexFileName, entryBytes: OFFSET_INDEX_ENTRY_BYTES, count: 'offsetEntries' },
  { nameOf: timeIndexFileName, entryBytes: TIME_INDEX_ENTRY_BYTES, count: 'timeEntries' },
] as const

/**
 * Identifies the first batch that ends at or above an offset. Returns undefined if there is none,
 * or damage hides it.
 */
export function identifyBatch(
  { segments }: CheckpointedLog,
  offset: bigint,
): BatchIdentity | undefined {
  const first = segments.findLastIndex(({ baseOffset }) => baseOffset <= offset)
  for (const segment of segments.slice(Math.max(first, 0))) {
    const batch = ifIntact(() => identifyIn(segment, offset))
    if (batch !== undefined) return batch
  }
  return undefined
}

function identifyIn(segment: LogSegment, offset: bigint): BatchIdentity | undefined {
  const position = segment.translateOffset(offset)?.position
  if (position === undefined) return undefined
  using scanner = segment.scanner({ start: position, read: 'headers' })
  const batch = scanner.nextLazy()
  return (
    batch && {
      segment: segment.baseOffset,
      position,
      lastOffset: batch.lastOffset,
      crc: batch.crc,
    }
  )
}

/**
 * Returns the log end as a recovery point, which is valid once the log and its indexes are synced.
 * Returns undefined if the last batch cannot be found, as in an empty log.
 */
export function recoveryPointAtEnd(log: CheckpointedLog): RecoveryPoint | undefined {
  const batch = identifyBatch(log, log.logEndOffset - 1n)
  const segment = log.segments.findLast(({ baseOffset }) => baseOffset === batch?.segment)
  if (batch === undefined || segment === undefined) return undefined
  // A log with producers or aborted transactions is recovered from the start of the segment,
  // because only the snapshot there is sure to give the producer state.
  if (!log.producerState.isEmpty || segment.txnIndex.entries > 0)
    return { batch, indexes: undefined }
  // This call writes the entries that the indexes have buffered in memory.
  segment.filesToFlush()
  const counts = {
    offsetEntries: segment.offsetIndex.entries,
    timeEntries: segment.timeIndex.entries,
  }
  const crc = checksumOfIndexes(log.fs, log.dir, batch.segment, counts)
  return { batch, indexes: { ...counts, crc, maxTimestamp: segment.maxTimestampSoFar } }
}

/**
 * Returns the `LogOptions` that make recovery begin at a stored recovery point, or undefined unless
 * the files confirm that point. The result lacks `syncedPart` if the indexes are not as they were
 * stored, so that the whole segment is recovered.
 */
export function recoveryOptionsFrom(
  fs: FileSystem,
  dir: string,
  { batch, indexes }: RecoveryPoint,
): { readonly recoveryPoint: bigint; readonly syncedPart?: SyncedPart } | undefined {
  const { segment, lastOffset: recoveryPoint } = batch
  const endPosition = endPositionOf(fs, dir, batch)
  if (endPosition === undefined) return undefined
  // An earlier index that still ends in preallocated zeros is incomplete: a recovery of the whole
  // log was interrupted.
  const isTrimmed = (base: bigint): boolean =>
    INDEXES.every(
      ({ nameOf, entryBytes }) => !endsInZeroSlot(fs, pathIn(dir, nameOf(base)), entryBytes),
    )
  return ifIntact(() => {
    if (!segmentBases(fs, dir).every((base) => base >= segment || isTrimmed(base))) return undefined
    if (indexes === undefined || indexes.crc !== checksumOfIndexes(fs, dir, segment, indexes))
      return { recoveryPoint }
    return {
      recoveryPoint,
      syncedPart: { ...indexes, segment, endPosition, endOffset: recoveryPoint + 1n },
    }
  })
}

/** Returns the CRC-32C of the first `counts` entries of a segment's offset index and time index. */
function checksumOfIndexes(
  fs: FileSystem,
  dir: string,
  segment: bigint,
  counts: Pick<IndexState, 'offsetEntries' | 'timeEntries'>,
): number {
  let crc = 0
  for (const { nameOf, entryBytes, count } of INDEXES) {
    const end = counts[count] * entryBytes
    const file = fs.open(pathIn(dir, nameOf(segment)), 'read')
    const buffer = acquireIoBuffer()
    try {
      for (let at = 0, read = -1; at < end && read !== 0; at += read) {
        read = file.read(buffer, 0, Math.min(buffer.length, end - at), at)
        crc = crc32c(buffer.subarray(0, read), crc)
      }
    } finally {
      releaseIoBuffer(buffer)
      file.close()
    }
  }
  return crc
}
