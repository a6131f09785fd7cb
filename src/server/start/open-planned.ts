/**
 * Carries out the plan for a single node's start (server/start/start-plan.ts), which was made without a
 * lock and without changing anything.
 */
import { PartitionLockedError } from '../../base/errors.ts'
import {
  LogManager,
  type LogManagerOptions,
  type BeforeLockFileSystem,
} from '../../storage/index.ts'
import { ensureRoomForLossBackups, backUpLosses } from './loss-backups.ts'
import type { StartPlan } from './start-plan.ts'

/**
 * Thrown if another process wrote to the log directory after the start was planned. The caller may
 * plan again.
 */
export class LogDirChangedError extends PartitionLockedError {}

export interface PlannedOpening {
  readonly logs: LogManager
  /** The directories with the backups of what recovery cut, by `topic-partition`. */
  readonly backupDirs: ReadonlyMap<string, string>
}

/**
 * Locks a log directory, backs up the bytes that recovery will cut, and opens the logs as planned.
 * @param options.disk the file system through which the plan has read, which can tell whether the
 * directory has changed since
 * @throws LogDirChangedError if the directory has changed; this call has then changed nothing
 */
export function openPlanned(
  logDir: string,
  plan: StartPlan,
  options: {
    readonly logs: LogManagerOptions
    readonly disk: BeforeLockFileSystem
    readonly backup: boolean
  },
): PlannedOpening {
  const { disk, backup } = options
  const losses = backup ? plan.losses : []
  // Check the space first: after the lock is taken, a refusal could not leave the directory
  // unchanged.
  ensureRoomForLossBackups(logDir, losses)
  let backupDirs: ReadonlyMap<string, string> = new Map()
  const onLocked = (): void => {
    const changed = disk.firstChange()
    if (changed !== undefined) {
      throw new LogDirChangedError(`another process has just written to ${changed}`, {
        file: changed,
      })
    }
    backupDirs = backUpLosses(logDir, losses)
  }
  const { verifiedLogs, offline: knownOffline, waiting: knownWaiting, opened, permit } = plan
  // After a clean shutdown the plan may have opened the logs already, and they only need the lock.
  // Otherwise they are opened here, with what the trial has learned about them.
  opened?.begin(onLocked)
  const known = { verifiedLogs, knownOffline, knownWaiting, permit }
  const logs = opened ?? LogManager.open(logDir, { ...options.logs, ...known, onLocked })
  return { logs, backupDirs }
}
