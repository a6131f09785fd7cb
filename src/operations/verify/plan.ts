import {
  type FileSystem,
  isPermissionDenied,
  LOG_SUFFIX,
  offsetOfFileName,
  osErrorCode,
} from '../../storage/index.ts'
import { FindingReporter } from '../finding.ts'
import type { PartitionUnit } from './ahead.ts'
import { CHUNK_BYTES, planChunks, type ChunkPlan } from '../parallel/chunks.ts'
import { listPartition, type PartitionFiles } from './folder.ts'
import type { PartitionInRoot } from './partition.ts'
import { resolvePath } from '../locate/resolve-path.ts'
import { RootFiles } from './root.ts'

interface PlannedLog {
  readonly path: string
  readonly baseOffset: bigint | undefined
  readonly size: number
}

interface PlannedPartition {
  /** Of a log that was named by itself its path. */
  readonly dir: string
  readonly root: PartitionInRoot | undefined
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
  readonly partitions: readonly PartitionUnit[]
  readonly chunks: readonly ChunkPlan[]
}

/**
 * Plans the work of a walk over `paths`. One thread takes a whole partition, because producers and epochs follow from
 * batch to batch. One that would keep a thread busy after all others are done is split into chunks, of which each thread does
 * some; the walk then does the rest of it.
 */
export function planUnits(
  fileSystem: FileSystem,
  paths: readonly string[],
  options: PlanOptions,
): VerifyPlan {
  const { deep, threads, chunkBytes = CHUNK_BYTES } = options
  const planned = new Map<string, PlannedPartition>()
  for (const path of paths) {
    for (const each of partitionsOf(fileSystem, path)) planned.set(each.dir, each)
  }
  const all = [...planned.values()]
  const share = all.reduce((sum, { bytes }) => sum + bytes, 0) / threads
  const isLarge = ({ bytes, isFile }: PlannedPartition): boolean =>
    isFile || bytes > share || threads === 1
  return {
    partitions: all
      .filter((each) => !isLarge(each))
      .map(({ dir, root }) => ({ kind: 'partition', path: dir, task: { dir, deep, root } })),
    chunks: all.filter(isLarge).map(({ logs }) => planChunks(logs, { deep, chunkBytes })),
  }
}

function partitionsOf(fileSystem: FileSystem, path: string): PlannedPartition[] {
  const target = resolvePath(path, fileSystem)
  switch (target.kind) {
    case 'file': {
      if (!target.name.endsWith(LOG_SUFFIX)) return []
      const log = plannedLog(fileSystem, target.shown, offsetOfFileName(target.name))
      return [{ dir: log.path, root: undefined, logs: [log], bytes: log.size, isFile: true }]
    }
    case 'data-root': {
      const root = new RootFiles(fileSystem, target.dir, silent())
      return target.partitions.map(({ shown, name }) => planned(fileSystem, shown, root.of(name)))
    }
    case 'partition': {
      const { shown, name, root } = target
      const found =
        root === undefined ? undefined : new RootFiles(fileSystem, root, silent()).of(name)
      return [planned(fileSystem, shown, found)]
    }
  }
}

/** Bytes of the logs that `verify` would read. */
export function bytesToVerify(fileSystem: FileSystem, paths: readonly string[]): number {
  const partitions = paths.flatMap((path) => partitionsOf(fileSystem, path))
  return partitions.reduce((sum, { bytes }) => sum + bytes, 0)
}

function planned(
  fileSystem: FileSystem,
  dir: string,
  root: PartitionInRoot | undefined,
): PlannedPartition {
  const logs = segmentsOf(fileSystem, dir).map(({ log, baseOffset }) =>
    plannedLog(fileSystem, log, baseOffset),
  )
  const bytes = logs.reduce((sum, { size }) => sum + size, 0)
  return { dir, root, logs, bytes, isFile: false }
}

/** None if the partition was just deleted, or may not be read. */
function segmentsOf(fileSystem: FileSystem, dir: string): PartitionFiles['segments'] {
  try {
    return listPartition(fileSystem, dir, silent()).segments
  } catch (error) {
    if (osErrorCode(error) !== 'ENOENT' && !isPermissionDenied(error)) throw error
    return []
  }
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
