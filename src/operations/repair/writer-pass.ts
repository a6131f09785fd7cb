import { dirname, join } from 'node:path'
import { InvalidArgumentError } from '../../base/errors.ts'
import { proofToKeep } from '../../sources/locate/losses/kept-proof.ts'
import { nodeAround } from '../../sources/locate/resolve-path.ts'
import {
  dataRootOf,
  type FileSystem,
  hiddenRecords,
  lockDataRoot,
  type Log,
  offsetIndexFileName,
  PartitionLock,
  PartitionWriter,
  type PartitionWriterOptions,
  readRootState,
  timeIndexFileName,
  txnIndexFileName,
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
  fs: FileSystem,
  target: RepairTarget,
  options: RepairOptions,
  work: (writer: PartitionWriter) => T,
  own: PartitionWriterOptions = {},
): T {
  const writer = PartitionWriter.open(target.dir, {
    fs,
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
    throw cause ?? error
  }
  writer.close({ flush: true })
  return result
}

/** {@link withWriter} that keeps the proof of a lost segment, unless the work moves the log start past it. */
export function withWriterKeepingProof<T>(
  fs: FileSystem,
  target: RepairTarget,
  options: RepairOptions,
  work: (writer: PartitionWriter) => T,
  own: PartitionWriterOptions = {},
): T {
  const { keepsProof = options.acceptLoss !== true } = options
  const { dir, node = nodeAround(fs, dir) } = target
  // In a log directory a broker deletes the proof at its start.
  const keptProof = keepsProof && node === undefined ? proofToKeep({ fs, dir }) : undefined
  const workAndTidy = (writer: PartitionWriter): T => {
    const { logStartOffset } = writer.log
    const result = work(writer)
    if (writer.log.logStartOffset > logStartOffset) removePassedProof(writer.log, keptProof)
    return result
  }
  return withWriter(fs, target, options, workAndTidy, { ...own, keptProof })
}

/** Removes the kept files that now lie before the first segment. */
function removePassedProof(log: Log, kept: readonly bigint[] = []): void {
  const firstBase = log.segments[0]?.baseOffset ?? 0n
  for (const offset of kept.filter((each) => each < firstBase)) {
    log.producerState.removeSnapshotOf(offset)
    for (const nameOf of [txnIndexFileName, timeIndexFileName, offsetIndexFileName]) {
      const path = join(log.dir, nameOf(offset))
      if (log.fs.exists(path)) log.fs.remove(path)
    }
  }
}

/** Keeps brokers and other writers out while whole files are replaced one by one, which leaves nothing half done for the next opening. */
export function withLocks(
  fs: FileSystem,
  { dir, node }: RepairTarget,
  options: RepairOptions,
  work: () => void,
): void {
  const root = dataRootOf(fs, dir)
  const locking = { ...options, lockLeftovers: node?.lockLeftoversIn(dirname(dir)) }
  const rootLock = root === undefined ? undefined : lockDataRoot(fs, root, locking)
  let lock: PartitionLock | undefined
  try {
    lock = PartitionLock.acquire(fs, dir)
    work()
  } finally {
    try {
      lock?.release()
    } finally {
      rootLock?.release()
    }
  }
}

/** Gives the log the high watermark of its log directory, or its end without one: above it nothing may be removed. */
export function restoreHighWatermark(fs: FileSystem, { dir }: RepairTarget, log: Log): void {
  log.updateHighWatermark(readRootState(fs, dir)?.highWatermark ?? log.logEndOffset)
}
