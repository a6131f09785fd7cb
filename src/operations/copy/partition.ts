import { join, resolve } from 'node:path'
import { InvalidArgumentError } from '../../errors.ts'
import type { Batch } from '../../records/batch.ts'
import type { CompressionType } from '../../records/compression.ts'
import { RecordBatch } from '../../records/record-batch.ts'
import { rewriteBatch } from '../../records/rewrite.ts'
import {
  type ConfigProperties,
  dataRootOf,
  diskFileSystem,
  Log,
  LOG_SUFFIX,
  offsetOfFileName,
  parseLogConfig,
  PARTITION_METADATA_NAME,
} from '../../storage/index.ts'
import { refuseNewStranger } from '../locate/foreign-folder.ts'
import { isPartitionName } from '../locate/destination.ts'
import { consume } from '../read/consume.ts'
import type { SourcePass } from '../read/record-pass.ts'
import type { RecordSource } from '../read/record-source.ts'
import { knownEpochs } from '../scan/header-check.ts'

export interface CopyOptions {
  /** Topic settings of the copy; without a setting of segments it has those of the source. */
  readonly config: ConfigProperties
  /** As in the source by default. */
  readonly compressionType?: CompressionType | undefined
  readonly now: () => bigint
  readonly skipDamaged: boolean
  readonly onNote: (text: string, isDamage: boolean) => void
  /** Called with the bytes of the source that are done. */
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
 * Copies a partition batch by batch as a follower does: offsets, leader epochs, timestamps, producers and transaction markers
 * stay. What is copied before damage stays too.
 *
 * Throws InvalidArgumentError for a directory that is not empty or in a log directory, and the first damage unless it is to be skipped.
 *
 * @param dir absent or empty, named topic-partition
 */
export async function copyPartition(
  source: RecordSource,
  dir: string,
  options: CopyOptions,
): Promise<CopiedPartition> {
  const { config, compressionType, now } = options
  refuseDestination(dir)
  const pass = await source.open({ control: true, corrects: options.skipDamaged })
  const first = firstOffset(source)
  const log = Log.open(resolve(dir), {
    config: parseLogConfig(config),
    now,
    highWatermark: 'logEndOffset',
  })
  const epochs = source.dir === undefined ? [] : [...knownEpochs(diskFileSystem, source.dir)]
  /** A leader that wrote nothing has an epoch too, which no batch carries. */
  const assignEpochs = (toOffset: bigint): void => {
    for (let [next] = epochs; next !== undefined && next.startOffset <= toOffset; [next] = epochs) {
      log.assignEpochStartOffset(next.epoch, next.startOffset < first ? first : next.startOffset)
      epochs.shift()
    }
  }
  const keepsSegments = !Object.keys(config).some((name) => name.includes('segment'))
  let segment: string | undefined
  let bytesBefore = 0
  let batches = 0
  const take = ({ batch, segment: name }: { batch: Batch; segment: string }): boolean => {
    const bytes = Buffer.from(recompressed(batch, compressionType))
    if (segment !== undefined && segment !== name && keepsSegments) {
      const base = offsetOfFileName(name) ?? 0n
      log.roll(base > log.logEndOffset ? base : log.logEndOffset)
    }
    segment = name
    assignEpochs(batch.baseOffset)
    log.appendAsFollower(bytes)
    batches++
    options.onProgress?.((bytesBefore += batch.sizeInBytes))
    return true
  }
  try {
    if (first > 0n) log.truncateFullyAndStartAt(first)
    await readAll(pass, source, options, take)
    assignEpochs(log.logEndOffset)
  } finally {
    pass.close()
    log.flush()
    log.close()
  }
  if (source.dir !== undefined) copyTopicId(source.dir, resolve(dir))
  return {
    partition: source.name,
    copy: dir,
    logStartOffset: log.logStartOffset,
    logEndOffset: log.logEndOffset,
    batches,
    bytesBefore,
    bytes: log.sizeInBytes,
    segments: log.segments.length,
  }
}

async function readAll(
  pass: SourcePass,
  source: RecordSource,
  { skipDamaged, onNote, yieldToEventLoop }: CopyOptions,
  take: (selected: { readonly batch: Batch; readonly segment: string }) => boolean,
): Promise<void> {
  await consume(pass, source, { skipDamaged, onNote, yieldToEventLoop, take })
}

function firstOffset({ dir, segment }: RecordSource): bigint {
  if (segment !== undefined) return segment
  const name = diskFileSystem.list(dir ?? '.').find((each) => each.endsWith(LOG_SUFFIX))
  return offsetOfFileName(name ?? '') ?? 0n
}

function recompressed(batch: Batch, type: CompressionType | undefined): Buffer {
  const isSame = type === undefined || type === batch.compressionType || batch.isControl
  if (isSame || !(batch instanceof RecordBatch)) return batch.buffer
  return rewriteBatch(batch, batch.payload(), type)
}

function refuseDestination(dir: string): void {
  const fs = diskFileSystem
  const path = resolve(dir)
  if (fs.exists(path) && fs.list(path).length > 0) {
    throw new InvalidArgumentError(`${dir} is not empty`, {
      file: dir,
      hint: 'name a directory that does not exist yet, so that nothing is overwritten',
    })
  }
  const root = dataRootOf(fs, path)
  if (root === undefined) {
    refuseNewStranger(fs, dir)
    return
  }
  throw new InvalidArgumentError(`${dir} would be in the log directory ${root}`, {
    file: dir,
    hint: 'copy to a directory elsewhere, and move it there when the broker is stopped',
  })
}

/** So that a broker takes the directory for its own. */
function copyTopicId(from: string, to: string): void {
  const path = join(from, PARTITION_METADATA_NAME)
  if (diskFileSystem.exists(path)) diskFileSystem.copy(path, join(to, PARTITION_METADATA_NAME))
}

/**
 * The directory of each copy: the destination itself for one partition if it is named like one, else a directory in it.
 *
 * Throws InvalidArgumentError for several partitions and a destination that is named like one.
 */
export function copyFolders(sources: readonly RecordSource[], destination: string): string[] {
  if (!isPartitionName(destination)) return sources.map(({ name }) => join(destination, name))
  if (sources.length === 1) return [destination]
  throw new InvalidArgumentError(
    `${destination} is the name of one partition, and there are ${sources.length} to copy`,
    { file: destination, hint: 'name a directory for them' },
  )
}
