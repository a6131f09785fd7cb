import { join } from 'node:path'
import { InvalidArgumentError } from '../../base/errors.ts'
import {
  dataRootOf,
  DELETE_FOLDER_SUFFIX,
  diskFileSystem,
  ensureNoBroker,
  type FileSystem,
  parseFileName,
} from '../../storage/index.ts'
import type { Source } from '../../sources/locate/source.ts'
import type { RepairOptions } from './run.ts'
import type { RepairTarget } from './result.ts'
import {
  type FilePath,
  needLog,
  type PartitionPath,
  resolvePath,
} from '../../sources/locate/resolve-path.ts'

/**
 * The partition directories that a source names: themselves, or all in a log directory but those that a broker is about to remove. One that
 * has lost its logs but has other files of a partition is among them: a broker creates an empty log there.
 *
 * Throws InvalidArgumentError for a file, NotAPartitionError for a path that is neither a partition nor a log directory.
 * @param lost directories that are gone, which come first
 */
export function repairTargets(
  { fs, paths, chosen, clusters }: Source,
  lost: readonly PartitionPath[] = [],
): readonly PartitionPath[] {
  // A parent may also hold backups, so a repair changes only the log directories that are named.
  if (clusters.length > 0) for (const path of paths) if (fs.exists(path)) resolvePath(path, fs)
  const dirs = new Set(lost.map(({ dir }) => dir))
  const present = chosen
    .filter((found) => found.kind !== 'partition' || !dirs.has(found.dir))
    .flatMap((found) =>
      found.kind === 'data-root'
        ? found.partitions.filter(
            (each) => !each.name.endsWith(DELETE_FOLDER_SUFFIX) && canRepair(each),
          )
        : partitionOf(found),
    )
  return [...lost, ...present.filter(({ dir }) => !dirs.has(dir))]
}

/** Exactly one partition directory. Throws InvalidArgumentError for a log directory, and as {@link repairTargets}. */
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
 * The named partition directories, and those of the chosen topics in the named log directories, each once.
 *
 * Throws InvalidArgumentError for a log directory without a topic, and as {@link repairTargets}.
 */
export function topicTargets(source: Source): readonly PartitionPath[] {
  const root = source.named.find(({ kind }) => kind === 'data-root')
  if (root !== undefined && source.topics === undefined) {
    throw new InvalidArgumentError(
      `${root.shown} is a log directory; this command works on chosen topics of it`,
      { file: root.shown, hint: 'name the topics with --topic, or name partition directories' },
    )
  }
  return [...new Map(repairTargets(source).map((each) => [each.dir, each])).values()]
}

/**
 * Throws PartitionLockedError if a broker runs in a log directory of the partitions, once and before anything is done, instead
 * of once for each of them.
 */
export function refuseRunningBrokers(
  targets: readonly RepairTarget[],
  options: Pick<RepairOptions, 'fs' | 'brokerIsStopped' | 'lockProbe'>,
): void {
  const { fs, brokerIsStopped, lockProbe: probe } = options
  const roots = new Set(targets.map(({ dir }) => dataRootOf(fs, dir)))
  for (const root of roots) {
    if (root === undefined) continue
    ensureNoBroker(fs, root, { brokerIsStopped, ...(probe !== undefined && { probe }) })
  }
}

function partitionOf(found: PartitionPath | FilePath): PartitionPath {
  if (found.kind === 'partition') return canRepair(found) ? found : needLog(found)
  const path = found.shown
  throw new InvalidArgumentError(`${path} is a file; this command works on a whole partition`, {
    file: path,
    hint:
      parseFileName(found.name) === undefined
        ? 'a renamed segment must first get its name back, such as orders-0/00000000000000000450.log; then name that directory'
        : 'name the partition directory that it is in',
  })
}

/** Whether a directory has any file of a partition. */
export function canRepair({ fs, dir, hasLog, partition }: PartitionPath): boolean {
  return (
    hasLog ||
    (partition >= 0 &&
      fs.exists(dir) &&
      fs.list(dir).some((name) => parseFileName(name) !== undefined))
  )
}
