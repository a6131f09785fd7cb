/**
 * Most repairs leave the segments alone, and change only the side files. Any thread can plan such a
 * repair into plain data, and its files are then written without a second run of the engine. A
 * partition that needs more, such as a cut or a consent, gets no such plan.
 */
import { basename, dirname, join } from 'node:path'
import { lastingCopy } from '../../base/bytes/lasting-copy.ts'
import type { Task } from '../../base/platform/work-ahead.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { topicSettings } from '../../sources/locate/topic-settings.ts'
import {
  checkpointedName,
  CLEANED_SUFFIX,
  dataRootOf,
  type FileChange,
  type FileSystem,
  findCheckpointed,
  isShared,
  LOG_SUFFIX,
  OWN_CHECKPOINT_NAME,
  parseFileName,
  PARTITION_LOCK_NAME,
  type RaisedPoint,
  readRootState,
  RECOVERY_POINT_CHECKPOINT_NAME,
  FixedRootFileSystem,
  type RootFiles,
  type RootState,
  type SideChange,
  type SideFile,
  CachedPartitionFileSystem,
  SWAP_SUFFIX,
  TMP_SUFFIX,
} from '../../storage/index.ts'
import type { NodeLayout } from '../../internal-topics/placement/node-layout.ts'
import type { BackupPlan } from './backup.ts'
import type { RepairResult, RepairTarget } from './result.ts'
import type { RepairOptions, RepairPlan } from './run.ts'

/** A repair that can be planned ahead. */
export interface SideRepairKind<O extends RepairOptions> {
  /** Tells a worker which one it is. */
  readonly name: 'recover' | 'reindex'
  /** Changes files only through `runRepair`. */
  readonly repair: (target: RepairTarget, options: O) => RepairResult
  /** Whether a quick look shows that a plan would be in vain, or that the partition keeps all threads busy by itself. */
  readonly needsWholeRepair: (target: RepairTarget, options: O) => boolean
  /** Adds what the partition shows after its repair. */
  readonly inspect?: (result: RepairResult, target: RepairTarget, options: O) => RepairResult
}

export interface SidePlan {
  readonly result: RepairResult
  /** For `onLoss`. */
  readonly notes: readonly string[]
  /** Undefined if the recovery point stays. */
  readonly point?: RaisedPoint | undefined
  /** Undefined in a dry run, and if nothing changes. */
  readonly write?: SideWrite | undefined
}

export interface SideWrite {
  readonly change: SideChange
  readonly backup: BackupPlan | undefined
  /** The plan holds only while the partition has this fingerprint, and its log directory says this of it. */
  readonly fingerprint: string
  readonly rootState: RootState | undefined
}

/** The partitions that a command repairs, as plain data. */
export interface SideJob {
  /** By their directories. */
  readonly roots: ReadonlyMap<string, RootFiles>
  /** Undefined for a partition that gets no plan. */
  readonly targets: readonly (Pick<PartitionPath, 'dir' | 'shown' | 'root'> | undefined)[]
  /** Those of the command that are plain data. */
  readonly options: Readonly<Record<string, unknown>>
  /** The names of its other options. A partition that calls one gets no plan. */
  readonly callbacks: readonly string[]
}

/** What an entry of `filesChanged` and its finding take in memory, roughly. */
const BYTES_PER_CHANGE = 1000

/** Returns what plans the nth partition. It only reads, and its result is undefined for a partition that gets no plan. */
export function sidePlanner<O extends RepairOptions>(
  kind: SideRepairKind<O>,
  { roots, targets, options, callbacks }: SideJob,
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
    const { dir, shown, root } = target
    const [files, node] = root === undefined ? [] : [roots.get(root), nodes.get(root)]
    const cached = new CachedPartitionFileSystem(
      files ? new FixedRootFileSystem(fs, files, dir) : fs,
      dir,
    )
    try {
      // `reindex` can turn a directory of partitions into a log directory.
      if (dataRootOf(cached, dir) !== root) return undefined
      const config = topicSettings(cached, node && (() => node))(dir, common.config).applied
      return planPartition(kind, { dir, shown, node }, { ...common, fs: cached, config })
    } catch {
      // The command repairs the partition as a whole, and reports what it then meets.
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
  // A recovery point in the partition's own checkpoint would have to follow the other files.
  if (plan.changes.some(({ path }) => basename(path) === OWN_CHECKPOINT_NAME)) return undefined
  const writes = !dryRun && plan.changes.length > 0
  const result =
    kind.inspect?.(repaired, target, writes ? { ...options, fs: plan.overlay } : options) ??
    repaired
  return {
    result,
    notes,
    point: raisedPointOf(fs, target.dir, plan),
    write: writes ? sideWriteOf(fs, target.dir, plan) : undefined,
  }
}

/** Only the engine knows the order in which a writer's lock and the files of a compaction must go. */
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
): RaisedPoint | undefined {
  const path = join(dirname(dir), RECOVERY_POINT_CHECKPOINT_NAME)
  if (!changes.some((change) => change.path === path)) return undefined
  const [from, to] = [fs, overlay].map((each) => findCheckpointed(each, path, basename(dir)))
  return to === undefined ? undefined : { name: checkpointedName(basename(dir)), from, to }
}

function sideWriteOf(fs: FileSystem, dir: string, plan: RepairPlan): SideWrite {
  const { work, overlay, backup, planned } = plan
  const changes = plan.changes.filter(({ path }) => dirname(path) === dir)
  const rootState = readRootState(fs, dir)
  const isRepeatedAfterCrash =
    rootState !== undefined && work.isRecovery === true && plan.deferral(false) === 'syncs'
  const fileOf = (change: FileChange): SideFile => {
    const { path, sizeAfter } = change
    if (sizeAfter === undefined) return { path, bytes: undefined }
    const bytes = lastingCopy(overlay.readFile(path, sizeAfter))
    return { path, bytes, inPlaceFrom: isRepeatedAfterCrash ? inPlaceFrom(fs, change) : undefined }
  }
  const changed = new Set(changes.map(({ path }) => path))
  // Writing a draft removes the one that an interrupted writer has left.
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
    // New files take nothing away.
    backup: changes.some(({ sizeBefore }) => sizeBefore !== undefined) ? backup : undefined,
    fingerprint: planned,
    rootState,
  }
}

/** Undefined for a file that needs a draft. */
function inPlaceFrom(
  fs: FileSystem,
  { path, sizeBefore, keptBytes, inPlace }: FileChange,
): SideFile['inPlaceFrom'] {
  const isOfSegment = parseFileName(basename(path))?.baseOffset !== undefined
  if (!isOfSegment || fs.exists(path + TMP_SUFFIX)) return undefined
  if (sizeBefore === undefined) return 'new'
  return inPlace && !isShared(fs, path) ? keptBytes : undefined
}
