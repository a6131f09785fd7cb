/** Divides the work of `verify` among worker threads (operations/verify/threads.ts). */
import { basename, join } from 'node:path'
import { memoized } from '../../base/collections/memoized.ts'
import { type FileSystem, LOG_SUFFIX, offsetOfFileName } from '../../storage/index.ts'
import { FindingReporter } from '../../sources/finding.ts'
import { CHECKSUM_CHUNK_BYTES, planChunks, type ChunkPlan } from '../../sources/parallel/chunks.ts'
import type { PartitionInLogDir, PartitionTask } from './partition.ts'
import {
  type PartitionPath,
  type ResolvedPath,
  resolveEach,
} from '../../sources/locate/resolve-path.ts'
import { LogDirCheck } from './log-dir.ts'

interface PlannedLog {
  readonly path: string
  readonly baseOffset: bigint | undefined
  readonly size: number
}

interface PlannedPartition {
  /**
   * The path of the partition directory, or of the `.log` file if the user named that by itself.
   */
  readonly dir: string
  readonly name: string
  /** The log directory of the partition, or undefined if it is in none. */
  readonly logDir: string | undefined
  readonly logs: readonly PlannedLog[]
  readonly bytes: number
  readonly isFile: boolean
}

export interface VerifyPlanOptions {
  readonly deep: boolean
  readonly threads: number
  /** The size of the chunks in bytes. The default is {@link CHECKSUM_CHUNK_BYTES}. */
  readonly chunkBytes?: number | undefined
}

/**
 * The work that workers can do for the main walk: whole partitions, and chunks of large logs. Both
 * are in the order of the walk.
 */
export interface VerifyPlan {
  readonly partitions: readonly PartitionTask[]
  readonly chunks: ChunkPlan
}

/**
 * Plans the work of verifying `paths`. A worker normally takes a whole partition, because the
 * producer state and the epochs carry over from batch to batch. A partition that would keep one
 * thread busy after all others have finished is split into chunks instead. All threads then check
 * the batches in those chunks, and the main walk makes the remaining checks.
 */
export function planVerifyWork(
  fileSystem: FileSystem,
  paths: readonly (string | ResolvedPath)[],
  options: VerifyPlanOptions,
): VerifyPlan {
  const { deep, threads, chunkBytes = CHECKSUM_CHUNK_BYTES } = options
  const planned = new Map<string, PlannedPartition>()
  for (const target of resolveEach(paths, fileSystem)) {
    for (const each of partitionsOf(fileSystem, target)) planned.set(each.dir, each)
  }
  const filesOf = memoized((logDir: string) => new LogDirCheck(fileSystem, logDir, silent()))
  const inLogDir = (
    logDir: string | undefined,
    name: string,
    logs: readonly PlannedLog[],
  ): PartitionInLogDir | undefined =>
    logDir === undefined
      ? undefined
      : filesOf(logDir).stateOf({ name, logNames: logs.map(({ path }) => basename(path)) })
  const all = [...planned.values()]
  const share = all.reduce((sum, { bytes }) => sum + bytes, 0) / threads
  const isLarge = ({ bytes, isFile }: PlannedPartition): boolean =>
    isFile || bytes > share || threads === 1
  const largeLogs = all.filter(isLarge).flatMap(({ logs }) => logs)
  return {
    partitions: all
      .filter((each) => !isLarge(each))
      .map(({ dir, name, logDir, logs }) => ({
        dir,
        deep,
        isOfNewerKafka: logDir !== undefined && filesOf(logDir).newerKafka !== undefined,
        logDir: inLogDir(logDir, name, logs),
      })),
    chunks: planChunks(largeLogs, { deep, chunkBytes }),
  }
}

function partitionsOf(fileSystem: FileSystem, target: ResolvedPath): PlannedPartition[] {
  switch (target.kind) {
    case 'file': {
      if (!target.name.endsWith(LOG_SUFFIX)) return []
      const log = plannedLog(fileSystem, target.displayPath, offsetOfFileName(target.name))
      return [
        {
          dir: log.path,
          name: target.name,
          logDir: undefined,
          logs: [log],
          bytes: log.size,
          isFile: true,
        },
      ]
    }
    case 'data-root':
      // The tasks must be in name order, because the main walk follows the listing of the
      // directory, and drops the tasks that it skips.
      return target.partitions
        .toSorted((a, b) => (a.name < b.name ? -1 : 1))
        .map((each) => planned(fileSystem, each, target.dir))
    case 'partition':
      return [planned(fileSystem, target, target.logDir)]
  }
}

/** Returns the total size of the `.log` files that `verify` would read. */
export function bytesToVerify(
  fileSystem: FileSystem,
  paths: readonly (string | ResolvedPath)[],
): number {
  const partitions = resolveEach(paths, fileSystem).flatMap((each) =>
    partitionsOf(fileSystem, each),
  )
  return partitions.reduce((sum, { bytes }) => sum + bytes, 0)
}

function planned(
  fileSystem: FileSystem,
  { displayPath: dir, name, logNames }: PartitionPath,
  logDir: string | undefined,
): PlannedPartition {
  const logs = logNames.map((log) => plannedLog(fileSystem, join(dir, log), offsetOfFileName(log)))
  const bytes = logs.reduce((sum, { size }) => sum + size, 0)
  return { dir, name, logDir, logs, bytes, isFile: false }
}

function plannedLog(
  fileSystem: FileSystem,
  path: string,
  baseOffset: bigint | undefined,
): PlannedLog {
  return { path, baseOffset, size: fileSystem.stat(path)?.size ?? 0 }
}

/** Returns a reporter that discards findings, because the main walk reports the same ones. */
function silent(): FindingReporter {
  return new FindingReporter(() => undefined)
}
