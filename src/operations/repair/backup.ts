/** Keeps what a repair is about to take from a partition. */
import { basename, dirname, join } from 'node:path'
import { StorageIoError } from '../../base/errors.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import { refuseStrangerInDataRoot } from '../../sources/locate/foreign-folder.ts'
import {
  BackupFileSystem,
  backupFolderIn,
  checkpointedName,
  type CheckpointedOffsets,
  corruptionOf,
  type FileChange,
  type FileSystem,
  isOutOfSpace,
  rereadOffsetCheckpoint,
  SharedFileError,
} from '../../storage/index.ts'
import { logStartOf } from './log-start.ts'
import type { RepairFinding, RepairTarget } from './result.ts'

/** What a backup is made for, as plain data. */
export interface BackupPlan {
  readonly command: string
  readonly changes: readonly FileChange[]
  /** They tell why a file changes. */
  readonly findings: readonly RepairFinding[]
  /** The partition directory was created for the repair, so undoing it removes the directory. */
  readonly createsDirectory?: boolean | undefined
}

export interface BegunBackup {
  readonly keeping: BackupFileSystem
  /** Ends it after the repair. @returns its directory as it is shown; undefined if nothing had to be kept */
  finish(): string | undefined
}

/** Whether a path is that of a log directory's file with an offset for each partition. */
export function isCheckpoint(path: string): boolean {
  return path.endsWith('-checkpoint')
}

/** Writes the whole backup durably, and marks it as unfinished. Throws StorageIoError with nothing changed. */
export function beginBackup(
  target: RepairTarget,
  options: {
    readonly fs: FileSystem
    readonly now: bigint
    readonly backupDir?: string | undefined
  },
  { command, changes, findings, createsDirectory }: BackupPlan,
): BegunBackup {
  const { fs, now } = options
  const parent =
    options.backupDir === undefined ? target.dir : join(options.backupDir, basename(target.dir))
  if (options.backupDir !== undefined) {
    refuseStrangerInDataRoot(fs, options.backupDir, '--backup-dir')
  }
  const backupDir = backupFolderIn(fs, parent, now, target.dir)
  const keeping = new BackupFileSystem(fs, {
    partitionDir: target.dir,
    backupDir,
    command,
    createdDirectory: createsDirectory === true || undefined,
    now,
    checkpoints: checkpointedBefore(fs, target, changes),
    logStartOffset: ifIntact(() => logStartOf(fs, target.dir)),
  })
  try {
    keeping.keepAhead(changes, reasons(target, findings, command))
    keeping.begin()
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
  const shown =
    options.backupDir === undefined ? join(target.shown, basename(backupDir)) : backupDir
  return { keeping, finish: () => (keeping.finish() === undefined ? undefined : shown) }
}

/** What the checkpoints that are about to change say of the partition. A damaged one says nothing. */
function checkpointedBefore(
  fs: FileSystem,
  { dir }: RepairTarget,
  changes: readonly FileChange[],
): CheckpointedOffsets {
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

/** Why a file changes: what was found about it, or the command itself. */
function reasons(
  target: RepairTarget,
  findings: readonly RepairFinding[],
  command: string,
): (name: string) => string {
  const byFile = new Map<string, string>()
  for (const { file, message } of findings) {
    if (!byFile.has(file)) byFile.set(file, message)
  }
  return (name) => byFile.get(join(target.shown, name)) ?? `kafkats ${command}`
}
