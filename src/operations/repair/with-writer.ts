/** Opens and closes a partition for writing in the way that all repair commands share. */
import { dirname } from 'node:path'
import { InvalidArgumentError, StorageIoError } from '../../base/errors.ts'
import {
  type FileSystem,
  hiddenRecordsError,
  type Log,
  PartitionWriter,
  type PartitionWriterOptions,
  type Permitted,
  readLogDirState,
  SyncError,
} from '../../storage/index.ts'
import type { RepairTarget } from './result.ts'
import type { RepairOptions } from './run-repair.ts'
import { opensAsTiered } from './tiered.ts'

/**
 * Opens a partition for writing, runs `work`, and closes the log so that a broker can continue from
 * there. If the work fails, the log is abandoned, and the next opening recovers it.
 *
 * @param overrides the options of the writer in which this opening differs from the usual one
 */
export function withWriter<T>(
  { fs, permit }: Permitted,
  target: RepairTarget,
  options: RepairOptions,
  work: (writer: PartitionWriter) => T,
  overrides: PartitionWriterOptions = {},
): T {
  const writer = PartitionWriter.open(target.dir, {
    fs,
    permit,
    config: options.config,
    now: () => options.now,
    kafkaVersion: options.kafkaVersion,
    create: false,
    alwaysRebuilds: true,
    isTiered: opensAsTiered(target, options),
    highWatermark: 'manual',
    brokerIsStopped: options.brokerIsStopped,
    lockProbe: options.lockProbe,
    lockLeftovers: target.node?.lockLeftoversIn(dirname(target.dir)),
    ...overrides,
  })
  let result: T
  try {
    result = work(writer)
  } catch (error) {
    // A log whose offset index hides its last records cannot roll. That is damage and no fault of
    // the arguments, so it is reported as such.
    const cause = error instanceof InvalidArgumentError ? hiddenRecordsError(writer.log) : undefined
    writer.abandon()
    syncDirAfterFailedSync(fs, target.dir, error)
    throw cause ?? error
  }
  try {
    writer.close({ flush: true })
  } catch (error) {
    syncDirAfterFailedSync(fs, target.dir, error)
    throw error
  }
  return result
}

/**
 * Syncs the partition directory after a failed sync. A second run would find the removed segments
 * gone, and may have no reason to sync the directory itself.
 */
function syncDirAfterFailedSync(fs: FileSystem, dir: string, failure: unknown): void {
  try {
    if (failure instanceof SyncError) fs.syncDirectory(dir)
  } catch (error) {
    // A second I/O error is ignored, so that the caller sees the first failure.
    if (!(error instanceof StorageIoError)) throw error
  }
}

/**
 * Sets the high watermark of the log to the one in its log directory's checkpoint, or to the log
 * end if there is none. Retention and compaction remove nothing above it.
 */
export function restoreHighWatermark(fs: FileSystem, { dir }: RepairTarget, log: Log): void {
  log.updateHighWatermark(readLogDirState(fs, dir)?.highWatermark ?? log.logEndOffset)
}
