/** Opens, checks and formats the log directories when a broker starts as a member of a cluster. */
import { join } from 'node:path'
import { StorageIoError } from '../../base/errors.ts'
import { messageOf } from '../../base/platform/system-errors.ts'
import { wallClockMs } from '../../base/platform/timers.ts'
import {
  backUpLosses,
  ensureRoomForLossBackups,
  lossText,
  shortenedText,
} from '../start/loss-backups.ts'
import { planRecovery } from '../start/start-plan.ts'
import {
  diskFileSystem,
  type FileSystem,
  isOutOfSpace,
  LogDirectories,
  type LogManagerOptions,
  META_PROPERTIES_NAME,
  permitFor,
  VerifiedLogs,
  writeMetaProperties,
} from '../../storage/index.ts'
import type { IdentifiedDirectory } from './identity.ts'

export interface OpenedLogs {
  readonly logs: LogDirectories
  /** Whether logs existed without a clean shutdown, so that they were recovered. */
  readonly recovered: boolean
  /**
   * One sentence for each partition that recovery has truncated, which says what was removed and
   * where a copy of it is.
   */
  readonly losses: readonly string[]
}

/**
 * Opens the log directories of a broker, and recovers what a crash left. Recovery is tried in memory
 * first, so that a copy of what it truncates can be kept. Unlike a single node, the broker starts
 * however much is truncated: it fetches those records from the leader again.
 *
 * @throws StorageIoError if a log cannot be opened, or the disk has no room for the copy
 */
export function openLogs(
  directories: readonly IdentifiedDirectory[],
  logOptions: LogManagerOptions,
  { brokerEpoch, backup }: { readonly brokerEpoch: bigint; readonly backup: boolean },
): OpenedLogs {
  const options = { ...logOptions, acceptLoss: true, verifiedLogs: new VerifiedLogs() }
  const plans = directories
    .filter(({ path }) => diskFileSystem.exists(path))
    .map(({ path }) => ({ path, ...planRecovery(path, options) }))
  const trial = {
    logs: plans.flatMap(({ logs }) => logs),
    plannedLosses: plans.flatMap(({ plannedLosses }) => plannedLosses),
  }
  const permit = permitFor(trial, options)
  const knownOffline = new Map(plans.flatMap(({ offline }) => [...offline]))
  if (backup) for (const { path, losses } of plans) ensureRoomForLossBackups(path, losses)
  const losses = plans.flatMap(({ path, losses, shortened }) => {
    const backups = backUpLosses(path, backup ? losses : [])
    return [
      ...losses.map((loss) => lossText(loss, backups.get(loss.name))),
      ...shortened.map(shortenedText),
    ]
  })
  const logs = LogDirectories.open(directories, { ...options, permit, knownOffline }, brokerEpoch)
  const recovered = !logs.wasClosedCleanly && logs.logs.size + logs.offline.size > 0
  return { logs, recovered, losses }
}

/**
 * Checks that all logs have opened. A directory that is too full for its recovery is taken offline,
 * as long as another one is left. Any other log that cannot be opened ends the start, as in Kafka:
 * the broker could be made its leader.
 * @throws StorageIoError
 */
export function refuseDamaged(logs: LogDirectories): void {
  // `logs.fail` marks the directory of a full disk as failed, and returns false if no other
  // directory is left.
  const damaged = [...logs.offline.values()].find(
    (log) => !(isOutOfSpace(log.error) && logs.fail(log.error)),
  )
  // Each call takes only some of the logs of the failed directories offline.
  while (logs.takeOffline().length > 0);
  if (damaged === undefined) return
  const { dir, error } = damaged
  throw new StorageIoError(`${dir} cannot be opened: ${messageOf(error)}`, {
    file: dir,
    cause: error,
    hint: isOutOfSpace(error)
      ? 'free some space on that disk, and start again'
      : 'move the directory out of the log directory: this broker then copies the partition from the other replicas',
  })
}

/** Writes `meta.properties` into the directories that have none, or one without a directory id. */
export function formatNewDirectories(
  fs: FileSystem,
  directories: readonly IdentifiedDirectory[],
): void {
  for (const directory of directories.filter(({ isNew }) => isNew)) {
    const path = join(directory.path, META_PROPERTIES_NAME)
    writeMetaProperties(fs, path, directory, wallClockMs())
  }
}
