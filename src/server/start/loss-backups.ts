/**
 * Backs up the bytes that a broker's start is about to cut from logs, and words the operator's
 * messages about losses and stray partitions.
 */
import { statfsSync } from 'node:fs'
import { basename, join } from 'node:path'
import { StorageIoError } from '../../base/errors.ts'
import { wallClockMs } from '../../base/platform/timers.ts'
import { diskFileSystem, isOutOfSpace, backUpCuts } from '../../storage/index.ts'
import type { StrayDir } from '../topics/partition-dirs.ts'
import type { LogLoss, LogBehindCheckpoint } from './start-plan.ts'

/** The allowance per backup for its directory, its manifest, and the last block of each file. */
const BYTES_BESIDE_A_COPY = 16 * 1024

/**
 * Checks, before anything is changed, that the disk has room for the copies that
 * {@link backUpLosses} makes.
 * @throws StorageIoError if it does not
 */
export function ensureRoomForLossBackups(logDir: string, losses: readonly LogLoss[]): void {
  let needed = 0
  for (const { changes, onlyZeros } of losses) {
    if (onlyZeros) continue
    needed += BYTES_BESIDE_A_COPY
    for (const { sizeBefore = 0, keptBytes, inPlace } of changes) {
      // A file that is removed entirely needs no space, because its backup is a hard link.
      if (keptBytes > 0 || inPlace) needed += sizeBefore - keptBytes
    }
  }
  if (needed === 0) return
  const { bavail, bfree, bsize } = statfsSync(logDir)
  const free = (process.getuid?.() === 0 ? bfree : bavail) * bsize
  if (free < needed) throw noRoom(logDir, `${needed} bytes are needed, ${free} are free`)
}

function noRoom(file: string, why: string, failure?: StorageIoError): StorageIoError {
  const isFull = failure === undefined || isOutOfSpace(failure)
  const hint = isFull ? 'free some disk space, or start with --no-backup' : failure.hint
  return new StorageIoError(
    `nothing was changed, because no backup can be made of what recovery truncates: ${why}`,
    { file, hint, cause: failure?.cause },
  )
}

/**
 * Backs up the bytes that a start is about to remove from logs, as `recover` does, in
 * `kafkats-cut-<time>` in the partition directory. A loss of only zeros gets no backup.
 * @returns the backup directories, by `topic-partition`
 * @throws StorageIoError if a backup cannot be written
 */
export function backUpLosses(
  logDir: string,
  losses: readonly LogLoss[],
): ReadonlyMap<string, string> {
  const now = BigInt(wallClockMs())
  const backupDirs = new Map<string, string>()
  for (const { name, changes, cuts: findings, onlyZeros } of losses) {
    if (onlyZeros) continue
    const dir = join(logDir, name)
    try {
      const backupDir = backUpCuts(diskFileSystem, dir, changes, {
        findings,
        command: 'serve',
        now,
      })
      if (backupDir !== undefined) backupDirs.set(name, backupDir)
    } catch (error) {
      if (!(error instanceof StorageIoError)) throw error
      throw noRoom(error.file ?? dir, error.message, error)
    }
  }
  return backupDirs
}

/**
 * Describes a log's loss for the operator.
 * @param backup the directory of its backup, if there is one
 */
export function lossText(loss: LogLoss, backup: string | undefined): string {
  const { name, records, logEndOffset, endOffsetBefore, cuts } = loss
  const intact = `${records} intact ${records === 1 ? 'record' : 'records'}`
  const lost =
    endOffsetBefore > logEndOffset
      ? `lost offsets ${logEndOffset} to ${endOffsetBefore - 1n}, among them ${intact}`
      : `lost ${records === 0 ? 'no intact record' : intact}`
  const [first] = cuts
  const where = first === undefined ? '' : `: ${basename(first.file)} ${causeOf(first)}`
  const removed = cuts.length - 1
  const more =
    removed > 0 ? `, and ${removed} later ${removed === 1 ? 'segment' : 'segments'} removed` : ''
  return `${name} ${lost}${where}${more}${backup === undefined ? '' : `; a backup is in ${backup}`}`
}

function causeOf({ message, bytes }: LogLoss['cuts'][number]): string {
  return `${message}${bytes === undefined ? '' : ` (${bytes} bytes)`}`
}

/** Describes, for the operator, a log that had lost records before the start. */
export function shortenedText({
  name,
  logEndOffset,
  endOffsetBefore,
}: LogBehindCheckpoint): string {
  const before = `its checkpoint says that it ended at offset ${endOffsetBefore}`
  return logEndOffset === undefined
    ? `${name} begins empty: its directory was missing, and ${before}`
    : `${name} ends at offset ${logEndOffset}, but ${before}: a segment may be missing`
}

/** Tells the operator the new name of a partition directory that belongs to no topic. */
export function strayText({
  name,
  retiredName,
  reason,
  logStartOffset,
  logEndOffset,
}: StrayDir): string {
  const offsets =
    logEndOffset > logStartOffset ? `offsets ${logStartOffset} to ${logEndOffset - 1n}` : 'empty'
  return `${name} (${offsets}) was renamed to ${retiredName}: ${reason}`
}
