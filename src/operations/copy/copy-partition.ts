import assert from 'node:assert/strict'
import { join } from 'node:path'
import { InvalidArgumentError } from '../../base/errors.ts'
import type { Batch } from '../../records/batch.ts'
import type { CompressionType } from '../../records/compression.ts'
import { RecordBatch } from '../../records/record-batch.ts'
import { rewriteBatch, withRecords } from '../../records/rewrite.ts'
import {
  batchFrom,
  type ConfigProperties,
  copyAndSync,
  DescriptorPool,
  type FileSystem,
  knownEpochs,
  Log,
  logFileName,
  offsetOfFileName,
  parseLogConfig,
  PARTITION_METADATA_NAME,
  permitWithoutCuts,
  segmentBases,
} from '../../storage/index.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { appendMarker, doubtText, type LostMarker } from '../../sources/outcomes/lost-marker.ts'
import { TransactionOutcomes } from '../../sources/outcomes/transaction-outcomes.ts'
import { undecidedText } from '../../read/transactions/committed-records.ts'
import { consume } from '../../read/consume.ts'
import type { SelectedBatch } from '../../read/partition/listing-pass.ts'
import type { PartitionSource } from '../../read/partition-source.ts'
import { withRightNames } from '../../sources/scan/misnamed-segments.ts'
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import type { CopyDestination } from './destination-dirs.ts'
import { GatheredBatches } from './gathered-batches.ts'
import { PARTITION_LEADER_EPOCH_POSITION } from '../../records/layout.ts'
import { PartitionListing } from '../../sources/scan/partition-listing.ts'
import { storedStartOf } from '../../sources/locate/partition/log-start.ts'
import { codecPool } from '../../records/codec-pool.ts'
import type { Reporting } from '../../sources/omission.ts'

/**
 * The limit of open files for the new log. It can be small, because a copy writes only to its last
 * segment, however many it has.
 */
const MAX_OPEN_FILES = 32

export interface CopyPartitionOptions extends Reporting {
  /**
   * The topic configs of the copy. If none of them concerns segments, the copy keeps the segment
   * boundaries of the source.
   */
  readonly config: ConfigProperties
  /** The codec of the copy; by default each batch keeps its own. */
  readonly compressionType?: CompressionType | undefined
  readonly now: () => bigint
  readonly signal?: AbortSignal | undefined
  readonly skipDamaged: boolean
  /** Called with the number of bytes of the source that have been copied. */
  readonly onProgress?: ((doneBytes: number) => void) | undefined
  readonly yieldToEventLoop: () => Promise<void> | undefined
}

/** A partition that was copied. */
export interface CopiedPartition {
  readonly partition: string
  readonly copy: string
  readonly logStartOffset: bigint
  readonly logEndOffset: bigint
  readonly batches: number
  readonly bytesBefore: number
  readonly bytes: number
  readonly segments: number
}

/**
 * Copies a partition directory batch by batch, as a follower does. Offsets, leader epochs,
 * timestamps, producers and transaction markers stay, and lost markers are replaced. The copy has
 * no checkpoint for its log start offset, so its first segment and its first batch begin there.
 *
 * Throws at the first damage, unless `skipDamaged` is set.
 */
export async function copyPartition(
  source: PartitionSource,
  { dir, displayPath, fs: disk, isLocked }: CopyDestination,
  options: CopyPartitionOptions,
): Promise<CopiedPartition> {
  const { config, compressionType, now, signal } = options
  const { partitionDir } = source
  assert(partitionDir !== undefined, `${source.name} is no directory`)
  // The bounds are read before the source is opened. The log start offset only rises, so the read
  // cannot begin below it.
  const { first, end, next } = boundsOf(partitionDir, source)
  const pass = await source.open({ control: true, corrects: options.skipDamaged })
  /**
   * Whether the source has changed under the listing of its files. The caller then copies the
   * partition again.
   */
  const isOutdated = (): boolean =>
    partitionDir.fs instanceof PartitionListing && partitionDir.fs.isOutdated
  const keepsSegments = !Object.keys(config).some((name) => name.includes('segment'))
  const log = Log.load(dir, {
    fs: new DescriptorPool(disk, MAX_OPEN_FILES),
    permit: permitWithoutCuts(),
    isLogDirLocked: isLocked,
    config: parseLogConfig(keepsSegments ? { ...config, 'segment.ms': String(MAX_INT64) } : config),
    now,
    highWatermark: 'logEndOffset',
  })
  log.leaderEpochs.assignAllLater()
  const gathered = new GatheredBatches(log)
  const epochs = knownEpochs(partitionDir.fs, partitionDir.dir).toReversed()
  /**
   * Records the source's leader epochs that start up to an offset. A leader that wrote nothing has
   * an epoch too, which no batch carries.
   */
  const assignEpochs = (toOffset: bigint): void => {
    for (let next = epochs.at(-1); next && next.startOffset <= toOffset; next = epochs.at(-1)) {
      gathered.write()
      log.assignEpochStartOffset(next.epoch, next.startOffset < first ? first : next.startOffset)
      epochs.pop()
    }
  }
  const fs = options.skipDamaged
    ? withRightNames(partitionDir.fs, partitionDir.dir)
    : partitionDir.fs
  // `outcomes` follows the transactions of the source, and names the markers that are lost, so that
  // the copy can get new ones in their place.
  const outcomes = new TransactionOutcomes({ ...partitionDir, fs })
  const replaceMarkers = (markers: readonly LostMarker[]): void => {
    for (const marker of markers) {
      // In the copy, a guessed marker would decide the transaction for good.
      if (outcomes.isGuessed(marker) && !options.skipDamaged) {
        throw new InvalidArgumentError(
          undecidedText(partitionDir.displayPath, marker.firstOffset),
          {
            hint: `name all segments, or their partition; with --skip-damaged the copy has a marker that ${marker.outcome}s it`,
          },
        )
      }
      gathered.write()
      assignEpochs(marker.lastOffset)
      appendMarker(log, marker)
    }
  }
  const onNote = (text: string): void => (isOutdated() ? undefined : options.onNote(text))
  const onOmission: Reporting['onOmission'] = (omission) => {
    if (isOutdated()) return
    outcomes.damaged()
    options.onOmission(omission)
  }
  let segment: string | undefined
  let bytesBefore = 0
  let batches = 0
  const take = ({ batch: whole, segment: name }: SelectedBatch): boolean => {
    if (isOutdated()) return false
    const batch = batches === 0 && whole.baseOffset < first ? batchFrom(whole, first) : whole
    let bytes = recompressed(batch, compressionType)
    replaceMarkers(outcomes.lostBefore(batch))
    // The source begins a new segment here, so the copy rolls too, at the same base offset if it
    // can.
    if (segment !== undefined && segment !== name && keepsSegments) {
      gathered.write()
      const base = offsetOfFileName(name) ?? 0n
      log.roll(base > log.logEndOffset ? base : log.logEndOffset)
    }
    // A first batch that the log start offset has emptied does not get a segment of its own. Kafka
    // would date that segment by its file, and end lookups by time there.
    if (batch === whole || batch.count !== 0) segment = name
    assignEpochs(batch.baseOffset)
    // A batch that was rebuilt from a message of format 0 or 1 has no leader epoch, and a follower needs one.
    if (batch.magic >= 2 && batch.partitionLeaderEpoch < 0) {
      gathered.write()
      bytes = Buffer.from(bytes)
      bytes.writeInt32BE(log.leaderEpochs.latestEpoch ?? 0, PARTITION_LEADER_EPOCH_POSITION)
    }
    gathered.add(bytes)
    // The batch is written at once, so that if the log rejects it, it is this batch that is
    // skipped.
    if (options.skipDamaged) gathered.write()
    outcomes.observe(batch)
    batches++
    options.onProgress?.((bytesBefore += whole.sizeInBytes))
    return true
  }
  try {
    if (first > 0n) log.truncateFullyAndStartAt(first)
    try {
      await consume(pass, source, { ...options, take, onNote, onOmission })
    } finally {
      // The buffered batches are written even after an error, so that the rejection of an earlier
      // batch is reported instead of the damage of a later one.
      gathered.write()
    }
    signal?.throwIfAborted()
    replaceMarkers(outcomes.lostBefore({ baseOffset: next }))
    for (const doubt of outcomes.doubts)
      if (doubt.firstOffset < next) onNote(doubtText(doubt, partitionDir.displayPath))
    // The source ends with an empty segment beyond its last batch. The copy gets one too, and so
    // has the same log end offset.
    if (end > log.logEndOffset) log.roll(end)
    assignEpochs(log.logEndOffset)
    log.flush()
    log.close()
  } finally {
    gathered.close()
    pass.close()
    log.abandon()
  }
  copyTopicId(partitionDir, dir, disk)
  return {
    partition: source.name,
    copy: displayPath,
    logStartOffset: log.logStartOffset,
    logEndOffset: log.logEndOffset,
    batches,
    bytesBefore,
    bytes: log.sizeInBytes,
    segments: log.segments.length,
  }
}

/**
 * Returns the bounds of the copy. `first` is its log start offset. `end` is the base offset of an
 * empty last segment, which may lie beyond the last batch, and otherwise 0.
 */
function boundsOf(
  partition: PartitionPath,
  { segment }: PartitionSource,
): {
  first: bigint
  end: bigint
  /** The base offset of the first segment that is not copied. */
  next: bigint
} {
  const { fs, dir, origin } = partition
  const logStartOffset = storedStartOf(partition) ?? origin.remotePart?.logStartOffset ?? 0n
  const all = segmentBases(fs, dir)
  const bases = segment === undefined ? all : [segment]
  const [base = 0n] = bases
  const last = bases.at(-1) ?? 0n
  const isEmpty = fs.stat(join(dir, logFileName(last)))?.size === 0
  return {
    first: logStartOffset > base ? logStartOffset : base,
    end: isEmpty ? last : 0n,
    next: all.find((each) => each > last) ?? MAX_INT64,
  }
}

function recompressed(batch: Batch, type: CompressionType | undefined): Buffer {
  const isSame = type === undefined || type === batch.compressionType || batch.isControl
  if (isSame || !(batch instanceof RecordBatch)) return batch.buffer
  const records = codecPool.recordsOf(batch, type)
  return records ? withRecords(batch, records, type) : rewriteBatch(batch, batch.payload(), type)
}

/**
 * Copies `partition.metadata` with the topic id, so that a broker accepts the directory as its own.
 */
function copyTopicId({ fs, dir }: PartitionPath, to: string, disk: FileSystem): void {
  const path = join(dir, PARTITION_METADATA_NAME)
  if (!fs.exists(path)) return
  copyAndSync(fs, path, join(to, PARTITION_METADATA_NAME), disk)
  disk.syncDirectory(to)
}
