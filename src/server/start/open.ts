import { PartitionLockedError } from '../../base/errors.ts'
import {
  LogManager,
  type LogManagerOptions,
  type BeforeLockFileSystem,
} from '../../storage/index.ts'
import { ensureRoomFor, backUpLosses } from './keep.ts'
import type { StartPlan } from './plan.ts'

/** Another process wrote to the directory after the start was planned. */
export class FolderChangedError extends PartitionLockedError {}

export interface PlannedOpening {
  readonly logs: LogManager
  /** Where the logs' losses are kept, by the name of the partition. */
  readonly kept: ReadonlyMap<string, string>
}

/**
 * Locks a log directory and opens its logs as planned.
 * @param options.disk what the plan has read from
 * @throws FolderChangedError if the plan no longer fits: nothing was changed
 */
export function openPlanned(
  root: string,
  plan: StartPlan,
  options: {
    readonly logs: LogManagerOptions
    readonly disk: BeforeLockFileSystem
    readonly backup: boolean
  },
): PlannedOpening {
  const { disk, backup } = options
  const losses = backup ? plan.losses : []
  // While the directory is as it was: a refusal after the lock was taken could not leave it so.
  ensureRoomFor(root, losses)
  let kept: ReadonlyMap<string, string> = new Map()
  const onLocked = (): void => {
    const changed = disk.firstChange()
    if (changed !== undefined) {
      throw new FolderChangedError(`another process has just written to ${changed}`, {
        file: changed,
      })
    }
    kept = backUpLosses(root, losses)
  }
  const { verifiedLogs, offline: knownOffline, waiting: knownWaiting, opened, permit } = plan
  opened?.begin(onLocked)
  const known = { verifiedLogs, knownOffline, knownWaiting, permit }
  const logs = opened ?? LogManager.open(root, { ...options.logs, ...known, onLocked })
  return { logs, kept }
}
