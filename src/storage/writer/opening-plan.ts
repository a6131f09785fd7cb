/**
 * Plans how a `PartitionWriter` opens its log. The log is first loaded in a trial, which is a
 * rehearsal in memory (storage/opening/trial.ts). The plan has the permit for the truncations that
 * recovery needs, called cuts, a way to back up the bytes that they remove, and a way to undo the
 * opening if nothing is appended.
 */
import { basename, dirname, join } from 'node:path'
import { closeAfter } from '../../base/close-after.ts'
import { CorruptBatchError } from '../../base/errors.ts'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import { BackupFileSystem, backupDirIn } from './backup-file-system.ts'
import { offsetOfFileName, parseFileName, PARTITION_LOCK_NAME } from '../files/names.ts'
import type { FileSystem } from '../files/file-system.ts'
import { replaceFile, restoreModified } from '../files/file-operations.ts'
import { usedSlots } from '../files/zeros.ts'
import type { LoadFinding, Permit } from '../opening/permit.ts'
import type { LogOptions } from '../opening/options.ts'
import { Log } from '../log/log.ts'
import { type ConsentHint, permitFor } from '../opening/consent.ts'
import type { EndCheck } from '../opening/damaged-end.ts'
import { type ProvenLostOffsets, Trial, type TriedLog } from '../opening/trial.ts'
import type { FileChange, OverlayFileSystem } from '../files/overlay-file-system.ts'
import { hiddenRecordsError } from '../opening/hidden-records.ts'
import { advice, kafkats } from '../../base/text/advice.ts'

/** The result of the cuts that opening a log has made. */
export interface OpeningCut {
  /**
   * The backup with the removed bytes, which is `kafkats-cut-<time>` in the partition directory.
   */
  readonly backup: string
  readonly validRecords: number
}

export interface OpeningPlan {
  readonly permit: Permit
  /**
   * Backs up the bytes that opening will cut from the log. Returns undefined if there are none, or
   * no backup is wanted.
   */
  readonly keep: () => OpeningCut | undefined
  /**
   * Puts the directory back as it was, after the log was opened and closed and nothing was
   * appended. It is undefined if that would bring back what had to be repaired.
   */
  readonly restore: (() => void) | undefined
}

/** The offsets that a writer knows its log to have lost. */
export interface KnownLosses {
  /**
   * Returns the lost offsets that the user must agree to give up.
   * @param tried the log as the trial has left it, or undefined if the directory does not exist
   */
  needingConsent(tried: TriedLog | undefined): readonly ProvenLostOffsets[]
  /**
   * Removes the files that prove the loss. It is called when the log is locked, right before it is
   * loaded.
   */
  giveUp(fs: FileSystem): void
}

export interface OpeningOptions extends Omit<LogOptions, 'readOnly'> {
  /**
   * The name of the command, for the backup of the bytes that opening cuts. Without it, no backup
   * is kept.
   */
  readonly keepCutsFor?: string | undefined
  /** Whether a log whose very first batch is torn is emptied, instead of being refused. */
  readonly cutsTornFirstBatch?: boolean | undefined
  readonly losses?: KnownLosses | undefined
  /** How much of the last batch is checked. It is `whole` by default. */
  readonly endCheck?: EndCheck | undefined
  /** Makes the hint of a refusal, for a caller that has no `--accept-loss`. */
  readonly consentHint?: ConsentHint | undefined
}

/**
 * Opens a log in memory, to see whether it opens at all and what a real opening would change. It
 * also throws the errors of {@link Log.open}.
 *
 * @throws CorruptBatchError if recovery would leave nothing of segments that have bytes, because
 * those are hardly Kafka's files
 * @throws CorruptIndexError if appends would overwrite records that the index of a closed log hides
 * @throws LossNotAcceptedError if valid records or the proof of a loss would be removed
 */
export function planOpening(fs: FileSystem, dir: string, options: OpeningOptions): OpeningPlan {
  const { losses, keepCutsFor: command } = options
  const trial = new Trial(fs, { endCheck: options.endCheck ?? 'whole' })
  const tried = fs.exists(dir) ? loadIn(trial, dir, options) : undefined
  const result = trial.judge({
    lostOffsets: ([log]) => [{ dir, lost: losses?.needingConsent(log) }],
  })
  const cuts = trial.changesOf(result.logs)
  const [first] = cuts
  if (
    first !== undefined &&
    tried?.sizeInBytes === 0 &&
    !(options.cutsTornFirstBatch === true && beginsLikeLog(fs, first.path))
  ) {
    throw new CorruptBatchError('no batch of Kafka was found in the log', {
      file: first.path,
      position: 0,
      ...advice`nothing was changed; ${kafkats('recover')} would empty the log and keep a backup of it`,
    })
  }
  const plannedLosses = result.plannedLosses.map((loss) => ({ ...loss, dir }))
  const permit = permitFor({ ...result, plannedLosses }, options, options.consentHint)
  const findings = tried?.loadFindings ?? []
  const keep = (): OpeningCut | undefined => {
    if (first === undefined || command === undefined) return undefined
    const now = options.now?.() ?? BigInt(Date.now())
    const backup = backUpCuts(fs, dir, cuts, { findings, command, now })
    return backup === undefined ? undefined : { backup, validRecords: result.logs[0]?.records ?? 0 }
  }
  // The opening can be undone only if the log existed, the loader has repaired nothing, and no dead
  // writer's lock is there.
  const isAsItWas =
    tried !== undefined && findings.length === 0 && !fs.exists(join(dir, PARTITION_LOCK_NAME))
  return { permit, keep, restore: isAsItWas ? prepareRestore(fs, dir, trial.fs) : undefined }
}

/**
 * Loads and closes the log in the trial, whose overlay then has the directory as it is after a
 * close.
 */
function loadIn(
  trial: Trial,
  dir: string,
  options: OpeningOptions,
): Pick<Log, 'loadFindings' | 'sizeInBytes'> {
  options.losses?.giveUp(trial.fs)
  const log = Log.load(dir, { ...options, ...trial })
  const { loadFindings, sizeInBytes } = log
  const hidden = hiddenRecordsError(log)
  log.close()
  if (hidden !== undefined) throw hidden
  return { loadFindings, sizeInBytes }
}

/**
 * Whether a segment begins with the base offset in its name. Zero bytes match too, because they may
 * not have reached the disk.
 */
export function beginsLikeLog(fs: FileSystem, path: string): boolean {
  const [found, expected] = [zeroedBuffer(8), zeroedBuffer(8)]
  expected.writeBigInt64BE(offsetOfFileName(basename(path)) ?? 0n)
  closeAfter(fs.open(path, 'read'), (file) => file.read(found, 0, found.length, 0))
  return found.every((byte, at) => byte === 0 || byte === expected[at])
}

/**
 * Saves in memory the side files that the opening will change, with their modification times, and
 * returns the function that restores them.
 */
function prepareRestore(fs: FileSystem, dir: string, plan: OverlayFileSystem): () => void {
  const names = new Set(fs.list(dir))
  const isHere = (path: string): boolean => dirname(path) === dir && names.has(basename(path))
  const kept = plan
    .changes()
    .filter(({ path, sizeBefore }) => sizeBefore !== undefined && isHere(path))
    .map(({ path, sizeBefore = 0 }) => ({ path, sizeBefore, bytes: readUsedBytes(fs, path) }))
  const times = [...kept.map(({ path }) => path), ...plan.rewritten().filter(isHere)].map(
    (path) => ({ path, mtimeMs: fs.stat(path)?.mtimeMs ?? 0 }),
  )
  return () => {
    for (const name of fs.list(dir)) {
      if (!names.has(name) && parseFileName(name) !== undefined) fs.remove(join(dir, name))
    }
    for (const { path, bytes, sizeBefore } of kept) replaceFile(fs, path, bytes, sizeBefore)
    for (const { path, mtimeMs } of times) restoreModified(fs, path, mtimeMs)
  }
}

/** Reads a file without the zeros at its end, of which a preallocated index has megabytes. */
function readUsedBytes(fs: FileSystem, path: string): Buffer {
  return closeAfter(fs.open(path, 'read'), (file) => {
    const bytes = zeroedBuffer(usedSlots(file, file.size(), 1))
    file.read(bytes, 0, bytes.length, 0)
    return bytes
  })
}

/**
 * Backs up the bytes that the segments of a partition are about to lose, under `kafkats-cut-<time>`
 * in its directory.
 * @returns the backup directory, or undefined if there is nothing to keep
 */
export function backUpCuts(
  fs: FileSystem,
  dir: string,
  cuts: readonly FileChange[],
  options: {
    /** The loader's findings, which give the manifest the reason for each cut. */
    readonly findings: readonly LoadFinding[]
    readonly command: string
    /** The time of the backup, in milliseconds since 1970. */
    readonly now: bigint
  },
): string | undefined {
  const { findings, command, now } = options
  const backup = new BackupFileSystem(fs, {
    partitionDir: dir,
    backupDir: backupDirIn(fs, dir, now),
    command,
    now,
  })
  backup.keepAhead(cuts, (name) => {
    const finding = findings.find(({ file }) => basename(file) === name)
    return finding?.message ?? command
  })
  return backup.finish()
}
