/**
 * Makes the backup of a repair: before a partition is changed, everything that the repair will
 * remove or overwrite is saved, so that the `restore` command can undo it.
 */
import { basename, dirname, join } from 'node:path'
import { StorageIoError } from '../../base/errors.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import { refuseForeignDir } from '../../sources/locate/destinations/foreign-dir.ts'
import {
  BackupFileSystem,
  backupDirIn,
  checkpointedName,
  type PreviousCheckpointOffsets,
  corruptionOf,
  type FileChange,
  type FileSystem,
  isOutOfSpace,
  rereadOffsetCheckpoint,
  SharedFileError,
} from '../../storage/index.ts'
import { logStartOf } from './backup-log-start.ts'
import type { RepairFinding, RepairTarget } from './result.ts'

/**
 * The description of the repair for which a backup is made. It is plain data, so that a worker
 * thread can send it.
 */
export interface BackupPlan {
  readonly command: string
  readonly changes: readonly FileChange[]
  /** The findings of the repair. The backup records them as the reasons why its files changed. */
  readonly findings: readonly RepairFinding[]
  /**
   * Whether the partition directory was created for the repair, so that undoing the repair removes
   * it.
   */
  readonly createsDirectory?: boolean | undefined
}

export interface OpenBackup {
  /**
   * The file system through which the repair must make its changes, so that the backup covers them.
   */
  readonly backupFs: BackupFileSystem
  /**
   * Marks the backup as finished, after the repair.
   *
   * @returns the display path of the backup directory, or undefined if nothing had to be saved
   */
  finish(): string | undefined
}

/**
 * Whether a path ends in `-checkpoint`. In a log directory, such a file has an offset for each
 * partition.
 */
export function isCheckpoint(path: string): boolean {
  return path.endsWith('-checkpoint')
}

/**
 * Writes the whole backup durably, and marks it as unfinished. If that fails, it throws
 * StorageIoError, and the partition is unchanged.
 */
export function beginBackup(
  target: RepairTarget,
  options: {
    readonly fs: FileSystem
    readonly now: bigint
    readonly backupDir?: string | undefined
  },
  { command, changes, findings, createsDirectory }: BackupPlan,
): OpenBackup {
  const { fs, now } = options
  const parent =
    options.backupDir === undefined ? target.dir : join(options.backupDir, basename(target.dir))
  if (options.backupDir !== undefined) {
    refuseForeignDir(fs, options.backupDir, '--backup-dir')
  }
  const backupDir = backupDirIn(fs, parent, now, target.dir)
  const backupFs = new BackupFileSystem(fs, {
    partitionDir: target.dir,
    backupDir,
    command,
    createdDirectory: createsDirectory === true || undefined,
    now,
    checkpoints: checkpointedBefore(fs, target, changes),
    logStartOffset: ifIntact(() => logStartOf(fs, target.dir)),
  })
  try {
    backupFs.keepAhead(changes, reasons(target, findings, command))
    backupFs.begin()
  } catch (error) {
    if (!(error instanceof StorageIoError) || error instanceof SharedFileError) throw error
    throw new StorageIoError(
      `nothing was changed, because no backup could be made: ${error.message}`,
      {
        file: error.file,
        hint: isOutOfSpace(error)
          ? 'free some space, name another place with --backup-dir, or give --no-backup'
          : error.hint,
        cause: error.cause,
      },
    )
  }
  const displayPath =
    options.backupDir === undefined ? join(target.displayPath, basename(backupDir)) : backupDir
  return { backupFs, finish: () => (backupFs.finish() === undefined ? undefined : displayPath) }
}

/**
 * Returns the partition's offset in each checkpoint of the log directory that is about to change,
 * or null where it has none. A damaged checkpoint is left out.
 */
function checkpointedBefore(
  fs: FileSystem,
  { dir }: RepairTarget,
  changes: readonly FileChange[],
): PreviousCheckpointOffsets {
  const name = checkpointedName(basename(dir))
  const paths = changes
    .map(({ path }) => path)
    .filter((path) => dirname(path) === dirname(dir) && isCheckpoint(path))
    .filter((path) => corruptionOf(fs, path, rereadOffsetCheckpoint) === undefined)
  return Object.fromEntries(
    paths.map((path) => {
      const offsets = fs.exists(path) ? rereadOffsetCheckpoint(fs, path) : undefined
      return [basename(path), offsets?.get(name)?.toString() ?? null]
    }),
  )
}

/**
 * Returns a function that gives the reason why a file changes: the first finding about that file,
 * or otherwise the name of the command.
 */
function reasons(
  target: RepairTarget,
  findings: readonly RepairFinding[],
  command: string,
): (name: string) => string {
  const byFile = new Map<string, string>()
  for (const { file, message } of findings) {
    if (!byFile.has(file)) byFile.set(file, message)
  }
  return (name) => byFile.get(join(target.displayPath, name)) ?? `kafkats ${command}`
}
