/**
 * Plans the repairs of many partitions in parallel, for the commands `recover` and `reindex`.
 * Worker threads (operations/recover/plan-worker.ts) try each repair in memory, and the command then
 * applies the plans in order. Only a repair that changes nothing but indexes, snapshots and the
 * recovery point gets such a plan (operations/repair/side-plan.ts).
 */
import { dirname, join } from 'node:path'
import { KafkatsError } from '../../base/errors.ts'
import { bestEffort } from '../../base/machine-failure.ts'
import { allowedThreads, THREAD_JOBS } from '../../base/platform/thread-budget.ts'
import { type Task, type TaskList, WorkAhead } from '../../base/platform/work-ahead.ts'
import type { NodeLayout } from '../../kafka/internal-topics/placement/node-layout.ts'
import { DryRunDisk } from '../../sources/dry-run/disk.ts'
import { logBytesOf, type PartitionPath } from '../../sources/locate/resolve-path.ts'
import type { Source } from '../../sources/locate/source.ts'
import {
  checkpointedName,
  diskFileSystem,
  isDryRunBesideWriter,
  lockLogDir,
  OverlayFileSystem,
  freezeLogDirFiles,
  type FrozenLogDirFiles,
} from '../../storage/index.ts'
import type { RepairOptions } from './run-repair.ts'
import { type SideJob, type SidePlan, sidePlanner, type SideRepairKind } from './side-plan.ts'

/**
 * The largest number of metadata records for which workers are used. Each worker reads the metadata
 * logs itself, and with more records it would exceed its share of the memory.
 */
const MAX_METADATA_RECORDS = 200_000

/**
 * The amount of work that justifies one more worker, in partitions or in bytes of logs. A worker
 * has to load and compile the engine again.
 */
export const WORK_PER_WORKER = { partitions: 200, bytes: 256 * 1024 * 1024 }

/** The input that a worker needs to plan exactly as the command would. */
export interface WorkerJob extends SideJob {
  readonly kind: SideRepairKind<RepairOptions>['name']
  readonly paths: readonly string[]
  /** The result of {@link metadataRecordsOf} in the command's thread, for each log directory. */
  readonly metadataRecords: ReadonlyMap<string, number | undefined>
}

/**
 * Plans the partitions of a command before their turn comes, in workers and in the calling thread.
 * The owner must await {@link close}.
 */
export class PlansAhead<O extends RepairOptions> extends WorkAhead {
  readonly #planner: Task<SidePlan>
  readonly #tasks: TaskList<SidePlan>

  constructor(
    kind: SideRepairKind<O>,
    source: Source,
    targets: readonly PartitionPath[],
    options: O,
  ) {
    super('plan')
    const { fs, threads } = options
    const nodes = new Map(
      targets.flatMap(({ logDir, node }) => (logDir && node ? [[logDir, node] as const] : [])),
    )
    const logDirs = new Map(
      [...nodes].flatMap(([dir, node]) => {
        const files = plannableLogDir(dir, node, options)
        return files === undefined ? [] : [[dir, files] as const]
      }),
    )
    const plannable = withoutRepeats(targets).map((each) =>
      each?.logDir === undefined || logDirs.has(each.logDir) ? each : undefined,
    )
    const job: WorkerJob = {
      kind: kind.name,
      paths: source.paths,
      metadataRecords: new Map([...nodes].map(([dir, node]) => [dir, metadataRecordsOf(node)])),
      logDirs,
      targets: plannable.map(
        (each) => each && { dir: each.dir, displayPath: each.displayPath, logDir: each.logDir },
      ),
      ...plainOptions(options),
    }
    const records = [...job.metadataRecords.values()].reduce(
      (sum: number, each) => sum + (each ?? 0),
      0,
    )
    const isOnDisk = fs === diskFileSystem || fs instanceof DryRunDisk
    const hasWorkers = isOnDisk && records <= MAX_METADATA_RECORDS
    const count = targets.length
    const wanted = hasWorkers
      ? Math.min(
          count - 1,
          threads ?? usefulWorkerCount(plannable.filter((each) => each !== undefined)),
        )
      : 0
    this.#planner = sidePlanner(kind, job, { fs, nodes })
    if (wanted > 0) this.start(Math.min(wanted, allowedThreads('plan', threads) - 1))
    this.#tasks = this.submit(job, count)
    this.end()
  }

  /**
   * Returns the plan of the partition at `index`, or undefined if the command must repair it
   * without one. Call it for each partition in order.
   */
  planAt(index: number): Promise<SidePlan | undefined> {
    return this.#tasks.take(index, this.#planner)
  }
}

/** Returns the number of workers that these partitions justify. */
function usefulWorkerCount(targets: readonly PartitionPath[]): number {
  let worth = targets.length / WORK_PER_WORKER.partitions
  for (const target of targets) {
    if (worth >= THREAD_JOBS.plan.maxWorkers) break
    worth += (bestEffort(() => logBytesOf(target)) ?? 0) / WORK_PER_WORKER.bytes
  }
  return Math.floor(worth)
}

/**
 * Returns the number of records that a node's metadata was built from. It shows whether two threads
 * have read the same metadata log, which the command may truncate meanwhile.
 */
export function metadataRecordsOf(node: NodeLayout): number | undefined {
  return node.metadata.found?.state.changes
}

/**
 * Reads the files of a log directory that the plans depend on. Returns undefined if the directory
 * itself needs a repair or must be refused. Its partitions then get no plans, and the ordinary
 * repair of each deals with that.
 */
function plannableLogDir(
  dir: string,
  node: NodeLayout,
  options: RepairOptions,
): FrozenLogDirFiles | undefined {
  // Workers read the disk directly, so they would see a running writer's later changes, which the
  // dry run does not.
  if (node.metadata.error !== undefined || isDryRunBesideWriter(options.fs, dir)) return undefined
  try {
    // The plans do not take the lock, so it is tried here in memory, as the first run of a repair
    // does.
    lockLogDir(new OverlayFileSystem(options.fs), dir, options).release()
    return freezeLogDirFiles(options.fs, dir)
  } catch (error) {
    if (error instanceof KafkatsError) return undefined
    throw error
  }
}

/**
 * Replaces a partition by undefined, so that it gets no plan, if an earlier one has the same line
 * in the checkpoints. That happens when it is named twice.
 */
function withoutRepeats(targets: readonly PartitionPath[]): (PartitionPath | undefined)[] {
  const seen = new Set<string>()
  return targets.map((target) => {
    const line = join(dirname(target.dir), checkpointedName(target.name))
    if (seen.has(line)) return undefined
    seen.add(line)
    return target
  })
}

/**
 * Splits the options into the data that can be sent to a worker, and the names of the callbacks,
 * which cannot.
 */
function plainOptions(options: RepairOptions): Pick<SideJob, 'options' | 'callbacks'> {
  const entries = Object.entries(options).filter(([name]) => name !== 'fs' && name !== 'lockProbe')
  return {
    options: Object.fromEntries(entries.filter(([, value]) => typeof value !== 'function')),
    callbacks: entries.filter(([, value]) => typeof value === 'function').map(([name]) => name),
  }
}
