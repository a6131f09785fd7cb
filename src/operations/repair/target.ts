/**
 * Turns the paths that the user gave to a repair command into the partition directories to repair,
 * and refuses paths that cannot be repaired.
 */
import { join } from 'node:path'
import { InvalidArgumentError } from '../../base/errors.ts'
import {
  logDirOf,
  DELETE_DIR_SUFFIX,
  diskFileSystem,
  ensureNoBroker,
  type FileSystem,
  parseFileName,
} from '../../storage/index.ts'
import type { Source } from '../../sources/locate/source.ts'
import type { RepairOptions } from './run-repair.ts'
import type { RepairTarget } from './result.ts'
import {
  type FilePath,
  requireLog,
  type PartitionPath,
  resolvePath,
} from '../../sources/locate/resolve-path.ts'

/**
 * Returns the partition directories of a source: those that were named, and all in a named log
 * directory except those with the suffix `-delete`. A directory that has lost its segments but has
 * other files of a partition is included, because a broker creates an empty log there.
 *
 * Throws InvalidArgumentError for a file, and NotAPartitionError for a path that is neither a
 * partition nor a log directory.
 * @param lost the partition directories that are gone, which come first in the result
 */
export function repairTargets(
  { fs, paths, chosen, clusters }: Source,
  lost: readonly PartitionPath[] = [],
): readonly PartitionPath[] {
  // A directory above several log directories may also hold backups, so a repair changes only log
  // directories that are named themselves. Resolving such a parent as a single path throws.
  if (clusters.length > 0) for (const path of paths) if (fs.exists(path)) resolvePath(path, fs)
  const dirs = new Set(lost.map(({ dir }) => dir))
  const present = chosen
    .filter((found) => found.kind !== 'partition' || !dirs.has(found.dir))
    .flatMap((found) =>
      found.kind === 'data-root'
        ? found.partitions.filter(
            (each) => !each.name.endsWith(DELETE_DIR_SUFFIX) && canRepair(each),
          )
        : partitionOf(found),
    )
  return [...lost, ...present.filter(({ dir }) => !dirs.has(dir))]
}

/**
 * Resolves a path that must be exactly one partition directory. Throws InvalidArgumentError for a
 * log directory, and otherwise as {@link repairTargets} does.
 */
export function repairTarget(path: string, fs: FileSystem = diskFileSystem): PartitionPath {
  const found = resolvePath(path, fs)
  if (found.kind !== 'data-root') return partitionOf(found)
  throw new InvalidArgumentError(
    `${path} is a log directory; this command works on one partition`,
    {
      file: path,
      hint: `name one of its directories, such as ${join(path, 'orders-0')}`,
    },
  )
}

/**
 * Returns the named partition directories, and those of the chosen topics in the named log
 * directories, each once.
 *
 * Throws InvalidArgumentError if a log directory is named without a topic, and otherwise as
 * {@link repairTargets} does.
 */
export function topicTargets(source: Source): readonly PartitionPath[] {
  const logDir = source.named.find(({ kind }) => kind === 'data-root')
  if (logDir !== undefined && source.topics === undefined) {
    throw new InvalidArgumentError(
      `${logDir.displayPath} is a log directory; this command works on chosen topics of it`,
      {
        file: logDir.displayPath,
        hint: 'name the topics with --topic, or name partition directories',
      },
    )
  }
  return [...new Map(repairTargets(source).map((each) => [each.dir, each])).values()]
}

/**
 * Throws PartitionLockedError if a broker is running in the log directory of any of the partitions.
 * This reports the problem once and before anything is done, instead of for each partition.
 */
export function refuseRunningBrokers(
  targets: readonly RepairTarget[],
  options: Pick<RepairOptions, 'fs' | 'brokerIsStopped' | 'lockProbe'>,
): void {
  const { fs, brokerIsStopped, lockProbe: probe } = options
  const logDirs = new Set(targets.map(({ dir }) => logDirOf(fs, dir)))
  for (const logDir of logDirs) {
    if (logDir === undefined) continue
    ensureNoBroker(fs, logDir, { brokerIsStopped, ...(probe !== undefined && { probe }) })
  }
}

function partitionOf(found: PartitionPath | FilePath): PartitionPath {
  if (found.kind === 'partition') return canRepair(found) ? found : requireLog(found)
  const path = found.displayPath
  throw new InvalidArgumentError(`${path} is a file; this command works on a whole partition`, {
    file: path,
    hint:
      parseFileName(found.name) === undefined
        ? 'a renamed segment must first get its name back, such as orders-0/00000000000000000450.log; then name that directory'
        : 'name the partition directory that it is in',
  })
}

/**
 * Whether a directory can be repaired, because it has a segment, or is named like a partition and
 * has any other file of one.
 */
export function canRepair({ fs, dir, hasLog, partition }: PartitionPath): boolean {
  return (
    hasLog ||
    (partition >= 0 &&
      fs.exists(dir) &&
      fs.list(dir).some((name) => parseFileName(name) !== undefined))
  )
}
