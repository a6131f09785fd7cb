import { dirname } from 'node:path'
import { InvalidArgumentError, StorageIoError } from '../../base/errors.ts'
import {
  type FileSystem,
  hiddenRecords,
  type Log,
  PartitionWriter,
  type PartitionWriterOptions,
  type Permitted,
  readRootState,
  SyncError,
} from '../../storage/index.ts'
import type { RepairTarget } from './result.ts'
import type { RepairOptions } from './run.ts'
import { opensAsTiered } from './tiered.ts'

/**
 * Opens a partition for one piece of work, and closes it so that a broker continues from there. If the work fails, the
 * next opening recovers the log.
 *
 * @param own how this opening differs
 */
export function withWriter<T>(
  { fs, permit }: Permitted,
  target: RepairTarget,
  options: RepairOptions,
  work: (writer: PartitionWriter) => T,
  own: PartitionWriterOptions = {},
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
    ...own,
  })
  let result: T
  try {
    result = work(writer)
  } catch (error) {
    // A log whose index hides its last records cannot roll, which is no fault of the arguments.
    const cause = error instanceof InvalidArgumentError ? hiddenRecords(writer.log) : undefined
    writer.abandon()
    keepNames(fs, target.dir, error)
    throw cause ?? error
  }
  try {
    writer.close({ flush: true })
  } catch (error) {
    keepNames(fs, target.dir, error)
    throw error
  }
  return result
}

/** After a failed sync, a second run finds the removed segments gone, and may have no reason to sync their directory. */
function keepNames(fs: FileSystem, dir: string, failure: unknown): void {
  try {
    if (failure instanceof SyncError) fs.syncDirectory(dir)
  } catch (error) {
    // The caller is to see the first failure.
    if (!(error instanceof StorageIoError)) throw error
  }
}

/** Gives the log the high watermark of its log directory, or its end without one: above it nothing may be removed. */
export function restoreHighWatermark(fs: FileSystem, { dir }: RepairTarget, log: Log): void {
  log.updateHighWatermark(readRootState(fs, dir)?.highWatermark ?? log.logEndOffset)
}
