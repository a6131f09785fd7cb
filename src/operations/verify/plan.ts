import { basename, join } from 'node:path'
import { memoized } from '../../base/collections/memoized.ts'
import { type FileSystem, LOG_SUFFIX, offsetOfFileName } from '../../storage/index.ts'
import { FindingReporter } from '../../sources/finding.ts'
import { CHUNK_BYTES, planChunks, type ChunkPlan } from '../../sources/parallel/chunks.ts'
import type { PartitionInRoot, PartitionTask } from './partition.ts'
import {
  type PartitionPath,
  type ResolvedPath,
  resolveEach,
} from '../../sources/locate/resolve-path.ts'
import { RootFiles } from './root.ts'

interface PlannedLog {
  readonly path: string
  readonly baseOffset: bigint | undefined
  readonly size: number
}

interface PlannedPartition {
  /** Of a log that was named by itself its path. */
  readonly dir: string
  readonly name: string
  /** The log directory. */
  readonly root: string | undefined
  readonly logs: readonly PlannedLog[]
  readonly bytes: number
  readonly isFile: boolean
}

export interface PlanOptions {
  readonly deep: boolean
  readonly threads: number
  /** Size of the chunks; {@link CHUNK_BYTES} by default. */
  readonly chunkBytes?: number | undefined
}

/** The work that other threads can take off a walk, both in its order. */
export interface VerifyPlan {
  readonly partitions: readonly PartitionTask[]
  readonly chunks: ChunkPlan
}

/**
 * Plans the work of a walk over `paths`. One thread takes a whole partition, because producers and epochs follow from
 * batch to batch. One that would keep a thread busy after all others are done is split into chunks, of which each thread does
 * some; the walk then does the rest of it.
 */
export function planUnits(
  fileSystem: FileSystem,
  paths: readonly (string | ResolvedPath)[],
  options: PlanOptions,
): VerifyPlan {
  const { deep, threads, chunkBytes = CHUNK_BYTES } = options
  const planned = new Map<string, PlannedPartition>()
  for (const target of resolveEach(paths, fileSystem)) {
    for (const each of partitionsOf(fileSystem, target)) planned.set(each.dir, each)
  }
  const filesOf = memoized((root: string) => new RootFiles(fileSystem, root, silent()))
  const inRoot = (
    root: string | undefined,
    name: string,
    logs: readonly PlannedLog[],
  ): PartitionInRoot | undefined =>
    root === undefined
      ? undefined
      : filesOf(root).of({ name, logNames: logs.map(({ path }) => basename(path)) })
  const all = [...planned.values()]
  const share = all.reduce((sum, { bytes }) => sum + bytes, 0) / threads
  const isLarge = ({ bytes, isFile }: PlannedPartition): boolean =>
    isFile || bytes > share || threads === 1
  const largeLogs = all.filter(isLarge).flatMap(({ logs }) => logs)
  return {
    partitions: all
      .filter((each) => !isLarge(each))
      .map(({ dir, name, root, logs }) => ({
        dir,
        deep,
        isOfNewerKafka: root !== undefined && filesOf(root).newerKafka !== undefined,
        root: inRoot(root, name, logs),
      })),
    chunks: planChunks(largeLogs, { deep, chunkBytes }),
  }
}

function partitionsOf(fileSystem: FileSystem, target: ResolvedPath): PlannedPartition[] {
  switch (target.kind) {
    case 'file': {
      if (!target.name.endsWith(LOG_SUFFIX)) return []
      const log = plannedLog(fileSystem, target.shown, offsetOfFileName(target.name))
      return [
        {
          dir: log.path,
          name: target.name,
          root: undefined,
          logs: [log],
          bytes: log.size,
          isFile: true,
        },
      ]
    }
    case 'data-root':
      // The walk follows the listing of the directory, and gives up the tasks that it skips.
      return target.partitions
        .toSorted((a, b) => (a.name < b.name ? -1 : 1))
        .map((each) => planned(fileSystem, each, target.dir))
    case 'partition':
      return [planned(fileSystem, target, target.root)]
  }
}

/** Bytes of the logs that `verify` would read. */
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
  { shown: dir, name, logNames }: PartitionPath,
  root: string | undefined,
): PlannedPartition {
  const logs = logNames.map((log) => plannedLog(fileSystem, join(dir, log), offsetOfFileName(log)))
  const bytes = logs.reduce((sum, { size }) => sum + size, 0)
  return { dir, name, root, logs, bytes, isFile: false }
}

function plannedLog(
  fileSystem: FileSystem,
  path: string,
  baseOffset: bigint | undefined,
): PlannedLog {
  return { path, baseOffset, size: fileSystem.stat(path)?.size ?? 0 }
}

/** What is wrong is said by the walk itself. */
function silent(): FindingReporter {
  return new FindingReporter(() => undefined)
}
