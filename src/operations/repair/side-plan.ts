/**
 * Plans a repair that changes only side files, which are the indexes, snapshots and checkpoints
 * beside the `.log` files. Most partitions need no more than that from `recover` and `reindex`. Any
 * thread can turn such a repair into plain data, a `SidePlan`, whose files the command then writes
 * without running the engine again (operations/repair/locked-log-dirs.ts). A partition that needs
 * more, such as a truncation or the user's consent, gets no plan and is repaired in the ordinary
 * way.
 */
import { basename, dirname, join } from 'node:path'
import { lastingCopy } from '../../base/bytes/lasting-copy.ts'
import type { Task } from '../../base/platform/work-ahead.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { topicSettings } from '../../sources/locate/partition/topic-settings.ts'
import {
  checkpointedName,
  CLEANED_SUFFIX,
  logDirOf,
  type FileChange,
  type FileSystem,
  findCheckpointed,
  isShared,
  LOG_SUFFIX,
  OWN_CHECKPOINT_NAME,
  parseFileName,
  PARTITION_LOCK_NAME,
  type RaisedRecoveryPoint,
  readLogDirState,
  RECOVERY_POINT_CHECKPOINT_NAME,
  FrozenLogDirFileSystem,
  type FrozenLogDirFiles,
  type LogDirState,
  type SideFileChange,
  type SideFile,
  CachedPartitionFileSystem,
  SWAP_SUFFIX,
  TMP_SUFFIX,
} from '../../storage/index.ts'
import type { NodeLayout } from '../../kafka/internal-topics/placement/node-layout.ts'
import type { BackupPlan } from './backup.ts'
import type { RepairResult, RepairTarget } from './result.ts'
import type { RepairOptions, RepairPlan } from './run-repair.ts'

/** A repair that can be planned ahead. */
export interface SideRepairKind<O extends RepairOptions> {
  /** The name by which a worker thread finds the repair. */
  readonly name: 'recover' | 'reindex'
  /**
   * Repairs one partition. It must change files only through `runRepair`, so that the plan can be
   * taken from there.
   */
  readonly repair: (target: RepairTarget, options: O) => RepairResult
  /**
   * Whether a quick look shows that planning is pointless, or that the partition is large enough to
   * keep all threads busy by itself.
   */
  readonly needsWholeRepair: (target: RepairTarget, options: O) => boolean
  /** Adds to the result the damage that the partition still shows after its repair. */
  readonly inspect?: (result: RepairResult, target: RepairTarget, options: O) => RepairResult
}

export interface SidePlan {
  readonly result: RepairResult
  /** The notes on lost offsets, which the command passes to `RepairOptions.onLoss`. */
  readonly notes: readonly string[]
  /** The new recovery point, or undefined if it does not change. */
  readonly recoveryPoint?: RaisedRecoveryPoint | undefined
  /** The files to write. It is undefined in a dry run, and if nothing changes. */
  readonly write?: SideWrite | undefined
}

export interface SideWrite {
  readonly change: SideFileChange
  readonly backup: BackupPlan | undefined
  /**
   * The fingerprint of the partition (the names, sizes and times of its files) when it was planned.
   * The plan is valid only while this and the next field are unchanged.
   */
  readonly fingerprint: string
  /**
   * The state that the log directory's checkpoints and markers gave the partition when it was
   * planned.
   */
  readonly logDirState: LogDirState | undefined
}

/** The partitions that a command repairs, as plain data that can be sent to a worker. */
export interface SideJob {
  /** The files of each log directory that the plans depend on, by the path of the directory. */
  readonly logDirs: ReadonlyMap<string, FrozenLogDirFiles>
  /** The partitions in the command's order. An entry is undefined if its partition gets no plan. */
  readonly targets: readonly (Pick<PartitionPath, 'dir' | 'displayPath' | 'logDir'> | undefined)[]
  /** The options of the command that are plain data. */
  readonly options: Readonly<Record<string, unknown>>
  /**
   * The names of the options that are functions. A partition whose repair calls one of them gets no
   * plan.
   */
  readonly callbacks: readonly string[]
}

/** A rough estimate of the memory that one entry of `filesChanged` and its finding take. */
const BYTES_PER_CHANGE = 1000

/**
 * Returns the task that plans the partition at an index. The task only reads, and its result is
 * undefined for a partition that gets no plan.
 */
export function sidePlanner<O extends RepairOptions>(
  kind: SideRepairKind<O>,
  { logDirs, targets, options, callbacks }: SideJob,
  { fs, nodes }: { readonly fs: FileSystem; readonly nodes: ReadonlyMap<string, NodeLayout> },
): Task<SidePlan> {
  const declining = Object.fromEntries(callbacks.map((name) => [name, decline]))
  const common = {
    ...options,
    ...declining,
    acceptLoss: false,
    acceptsCut: false,
    threads: 1,
  } as unknown as O
  const planOf = (target: SideJob['targets'][number]): SidePlan | undefined => {
    if (target === undefined) return undefined
    const { dir, displayPath, logDir } = target
    const [files, node] = logDir === undefined ? [] : [logDirs.get(logDir), nodes.get(logDir)]
    const cached = new CachedPartitionFileSystem(
      files ? new FrozenLogDirFileSystem(fs, files, dir) : fs,
      dir,
    )
    try {
      // The partition's log directory may have changed since the job was made, because `reindex`
      // can turn a plain directory of partitions into a log directory.
      if (logDirOf(cached, dir) !== logDir) return undefined
      const config = topicSettings(cached, node && (() => node))(dir, common.config).applied
      return planPartition(kind, { dir, displayPath, node }, { ...common, fs: cached, config })
    } catch {
      // The command then repairs the partition without a plan, and reports the error if it occurs
      // again.
      return undefined
    } finally {
      cached.close()
    }
  }
  return (index) => {
    const plan = planOf(targets[index])
    const files = plan?.write?.change.files ?? []
    const described = BYTES_PER_CHANGE * (1 + (plan?.result.filesChanged.length ?? 0))
    return {
      result: plan,
      bytes: files.reduce((sum, { bytes }) => sum + (bytes?.length ?? 0), described),
    }
  }
}

function decline(): never {
  throw new Error('only the command can do this')
}

function planPartition<O extends RepairOptions>(
  kind: SideRepairKind<O>,
  target: RepairTarget,
  options: O,
): SidePlan | undefined {
  const { fs, dryRun } = options
  if (!hasPlainFiles(fs, target.dir) || kind.needsWholeRepair(target, options)) return undefined
  const notes: string[] = []
  const plans: RepairPlan[] = []
  const repaired = kind.repair(target, {
    ...options,
    onLoss: (text: string) => void notes.push(text),
    takePlan: (plan: RepairPlan) => void plans.push(plan),
  })
  const [plan] = plans
  if (plan?.isSideOnly() !== true) return undefined
  // A recovery point in the partition's own checkpoint must be written after the other files, which
  // a plan cannot express.
  if (plan.changes.some(({ path }) => basename(path) === OWN_CHECKPOINT_NAME)) return undefined
  const writes = !dryRun && plan.changes.length > 0
  const result =
    kind.inspect?.(repaired, target, writes ? { ...options, fs: plan.overlay } : options) ??
    repaired
  return {
    result,
    notes,
    recoveryPoint: raisedPointOf(fs, target.dir, plan),
    write: writes ? sideWriteOf(fs, target.dir, plan) : undefined,
  }
}

/**
 * Whether the directory has segments, and no leftover lock or compaction files. Only the engine
 * knows the order in which those must be removed.
 */
function hasPlainFiles(fs: FileSystem, dir: string): boolean {
  if (fs.stat(dir)?.isDirectory !== true) return false
  const isLeftOver = (name: string): boolean =>
    name.startsWith(PARTITION_LOCK_NAME) ||
    name.endsWith(SWAP_SUFFIX) ||
    name.endsWith(CLEANED_SUFFIX)
  const names = fs.list(dir)
  return names.some((name) => name.endsWith(LOG_SUFFIX)) && !names.some(isLeftOver)
}

function raisedPointOf(
  fs: FileSystem,
  dir: string,
  { changes, overlay }: RepairPlan,
): RaisedRecoveryPoint | undefined {
  const path = join(dirname(dir), RECOVERY_POINT_CHECKPOINT_NAME)
  if (!changes.some((change) => change.path === path)) return undefined
  const [from, to] = [fs, overlay].map((each) => findCheckpointed(each, path, basename(dir)))
  return to === undefined ? undefined : { name: checkpointedName(basename(dir)), from, to }
}

function sideWriteOf(fs: FileSystem, dir: string, plan: RepairPlan): SideWrite {
  const { work, overlay, backup, fingerprintBefore } = plan
  const changes = plan.changes.filter(({ path }) => dirname(path) === dir)
  const logDirState = readLogDirState(fs, dir)
  const isRepeatedAfterCrash =
    logDirState !== undefined && work.isRecovery === true && plan.deferral(false) === 'syncs'
  const fileOf = (change: FileChange): SideFile => {
    const { path, sizeAfter } = change
    if (sizeAfter === undefined) return { path, bytes: undefined }
    const bytes = lastingCopy(overlay.readFile(path, sizeAfter))
    return { path, bytes, inPlaceFrom: isRepeatedAfterCrash ? inPlaceFrom(fs, change) : undefined }
  }
  const changed = new Set(changes.map(({ path }) => path))
  // A leftover `.tmp` file needs no change of its own, because writing the file under that
  // temporary name replaces it.
  const isOldDraft = ({ path }: FileChange): boolean =>
    path.endsWith(TMP_SUFFIX) && changed.has(path.slice(0, -TMP_SUFFIX.length))
  const files = changes.filter((change) => !isOldDraft(change)).map(fileOf)
  const flushed = work.isRecovery === true ? overlay.synced() : []
  return {
    change: {
      dir,
      files,
      flushed: flushed.filter((path) => dirname(path) === dir && !changed.has(path)),
    },
    // New files take nothing away, so they alone need no backup.
    backup: changes.some(({ sizeBefore }) => sizeBefore !== undefined) ? backup : undefined,
    fingerprint: fingerprintBefore,
    logDirState,
  }
}

/**
 * Returns the byte position from which a file can be overwritten in place, or `new` for a new file.
 * Returns undefined if it must be written under a temporary name and renamed.
 */
function inPlaceFrom(
  fs: FileSystem,
  { path, sizeBefore, keptBytes, inPlace }: FileChange,
): SideFile['inPlaceFrom'] {
  const isOfSegment = parseFileName(basename(path))?.baseOffset !== undefined
  if (!isOfSegment || fs.exists(path + TMP_SUFFIX)) return undefined
  if (sizeBefore === undefined) return 'new'
  return inPlace && !isShared(fs, path) ? keptBytes : undefined
}
