/**
 * Finds the log directories whose disk is full, so that `verify` reports that first. Nothing else
 * can be repaired until there is room.
 */
import { basename, dirname, join, resolve, sep } from 'node:path'
import { bestEffort } from '../../base/machine-failure.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { namesText } from '../../kafka/internal-topics/placement/notes.ts'
import type { Cure, Finding } from '../../sources/finding.ts'
import { usedBytesOf } from '../../sources/locate/partition/used-sizes.ts'
import type { ResolvedPath } from '../../sources/locate/resolve-path.ts'
import type { Source } from '../../sources/locate/source.ts'
import { isLogDir, looksFull } from '../../storage/index.ts'
import { logDirsByNode } from './nodes.ts'

/** The log directories of one node whose disks are full. */
export interface FullDisk {
  /** The display paths of the log directories, as the user would write them. */
  readonly logDirs: readonly string[]
  readonly message: string
  /**
   * The arguments of the `retain` dry run that shows what can be freed. They name all log
   * directories of the node, because `retain` needs them.
   */
  readonly retainArguments: readonly string[]
}

/**
 * Returns an entry for each node that has a full disk, among the named log directories and those
 * that contain the named partitions.
 */
export function findFullDisks(source: Source): readonly FullDisk[] {
  if (source.mounts !== undefined) return []
  const all = [...new Set(source.named.flatMap((found) => logDirectoryOf(source, found) ?? []))]
  const full = new Set(all.filter((dir) => looksFull(dir)))
  if (full.size === 0) return []
  return (logDirsByNode(source) ?? [all]).flatMap((disks) => {
    const logDirs = disks.filter((dir) => full.has(dir))
    if (logDirs.length === 0) return []
    const message = `the disk of ${namesText(logDirs)} is full, so a broker fails there, and a repair has no room for its backup${largestTopicText(source, logDirs)}`
    return { logDirs, message, retainArguments: ['retain', ...disks, '--dry-run'] }
  })
}

/** Names the topic that takes the most space, if whole log directories were named. */
function largestTopicText({ named }: Source, logDirs: readonly string[]): string {
  const partitions = named.flatMap((found) =>
    found.kind === 'data-root' && logDirs.includes(found.displayPath) ? found.partitions : [],
  )
  const [largest] = Array.from(
    Map.groupBy(partitions, ({ topic }) => topic),
    ([topic, own]) => ({
      topic,
      bytes: own.reduce((sum, each) => sum + (bestEffort(() => usedBytesOf(each)) ?? 0), 0),
    }),
  ).sort((a, b) => b.bytes - a.bytes)
  return largest === undefined ? '' : `; the largest topic is ${largest.topic}`
}

/** The hint that replaces a command which would fail on a full disk. */
export const FREE_SPACE_HINT = 'free space on the disk, and then verify again'

/** The words that explain the dry run of {@link FullDisk.retainArguments} in a hint. */
export const RETAIN_PURPOSE =
  "shows what the topics' limits free, or a limit that you give with --config"

export function fullDiskHint({ retainArguments }: FullDisk): string {
  return `"kafkats ${retainArguments.map(shellQuoted).join(' ')}" ${RETAIN_PURPOSE}`
}

/**
 * Returns the remedy (`cure`) of a finding, unless it runs a command on a full disk, which would
 * fail. It is then replaced by the advice to free space.
 */
export function cureWithRoom(
  full: readonly FullDisk[],
  { file }: Finding,
  cure: Cure | undefined,
): Cure | undefined {
  const hasCommand =
    cure?.by !== undefined || cure?.hintParts?.some((part) => typeof part !== 'string') === true
  const isOnDisk = (logDir: string): boolean =>
    join(resolve(file), sep).startsWith(join(resolve(logDir), sep))
  return hasCommand && full.some(({ logDirs }) => logDirs.some(isOnDisk))
    ? { hint: FREE_SPACE_HINT }
    : cure
}

function logDirectoryOf({ fs }: Source, found: ResolvedPath): string | undefined {
  if (found.kind === 'data-root') return isLogDir(fs, found.dir) ? found.displayPath : undefined
  const { logDir, displayPath, name } = found.kind === 'file' ? found.partition : found
  return logDir !== undefined && basename(displayPath) === name ? dirname(displayPath) : logDir
}
