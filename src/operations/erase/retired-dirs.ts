/**
 * Finds the retired directories in which the `erase` command may have to look for records. These
 * are directories of a partition that no broker serves: those with the suffix `-stray`, `-future`
 * or `-delete`, and the earlier copies that a mirror keeps of a topic that was replaced.
 */
import { basename, join, resolve } from 'node:path'
import { ifIntact } from '../../base/machine-failure.ts'
import {
  logDirectoryAt,
  mayBelongToSameNode,
} from '../../kafka/internal-topics/placement/node-log-dirs.ts'
import { earlierTopics } from '../../kafka/internal-topics/placement/mirror-retired-records.ts'
import { type PartitionPath, resolvePath } from '../../sources/locate/resolve-path.ts'
import { partitionsAt, type Source } from '../../sources/locate/source.ts'
import {
  parsePartitionDir,
  partitionDirName,
  REPLACED_TOPICS_DIR,
  topicIdIn,
} from '../../storage/index.ts'

/**
 * Returns the partitions in the earlier copies that the named mirrors keep of the chosen topics. A
 * restore would bring their records back.
 * @param byOffset whether the records are selected by offset. Copies with another topic id are then
 * left out, because the same offsets mean other records there.
 */
export function earlierPartitions(source: Source, byOffset: boolean): PartitionPath[] {
  const { fs, topics } = source
  return source.chosen.flatMap((logDir) => {
    if (logDir.kind !== 'data-root' || topics === undefined) return []
    const chosen = byOffset ? logDir.partitions.filter(({ topic }) => topics.has(topic)) : []
    const ids = new Set(chosen.map(({ dir }) => topicIdIn(fs, dir)))
    return topics
      .chosenOf(ifIntact(() => fs.list(join(logDir.dir, REPLACED_TOPICS_DIR))) ?? [])
      .flatMap((topic) => earlierTopics(fs, logDir.dir, topic))
      .flatMap(
        (dir) => ifIntact(() => partitionsAt(resolvePath(join(logDir.displayPath, dir), fs))) ?? [],
      )
      .filter((each) => source.chooses(each) && (!byOffset || ids.has(topicIdIn(fs, each.dir))))
  })
}

/**
 * Finds the stray, future and deleted directories of the chosen topics whose partition is not among
 * the targets. Each is assigned to the target with which it is searched: the first target of its
 * topic, or otherwise the first of all.
 */
export function retiredDirsWithoutTarget(
  source: Source,
  targets: readonly PartitionPath[],
): Map<PartitionPath | undefined, string[]> {
  const names = new Set(targets.map(({ name }) => name))
  const found = source.named.flatMap((logDir) =>
    logDir.kind !== 'data-root'
      ? []
      : logDir.node.partitionDirNamesIn(logDir.dir).flatMap((name) => {
          const parsedName = parsePartitionDir(name)
          if (parsedName?.suffix === undefined || !source.chooses(parsedName)) return []
          if (names.has(partitionDirName(parsedName.topic, parsedName.partition))) return []
          return { topic: parsedName.topic, path: join(logDir.displayPath, name) }
        }),
  )
  const byTarget = Map.groupBy(
    found,
    ({ topic }) => targets.find((each) => each.topic === topic) ?? targets[0],
  )
  return new Map([...byTarget].map(([target, own]) => [target, own.map(({ path }) => path)]))
}

/**
 * Returns the directories of a partition in a mirror's earlier copies of its topic, including an
 * unfinished copy. Partition 0 also gets the partitions that the present topic does not have.
 */
function earlierDirs({ fs, displayPath, logDir = '', topic, partition }: PartitionPath): string[] {
  const listed = (dir: string): string[] =>
    (ifIntact(() => fs.list(join(logDir, dir))) ?? []).sort().map((name) => join(dir, name))
  return listed(join(REPLACED_TOPICS_DIR, topic))
    .flatMap(listed)
    .filter((dir) => {
      const parsedName = parsePartitionDir(basename(dir))
      if (parsedName?.topic !== topic) return false
      return (
        parsedName.partition === partition ||
        (partition === 0 && !fs.exists(join(logDir, basename(dir))))
      )
    })
    .map((dir) => join(displayPath, '..', dir))
}

/**
 * Returns the display paths of a partition's stray, future and deleted directories, in those log
 * directories of its node that the user named or that are nearby. In a mirror, the partition's
 * earlier copies are included.
 */
export function retiredDirsOf(target: PartitionPath): string[] {
  const { fs, displayPath, name, logDir, node, namedPaths } = target
  if (logDir === undefined || node === undefined) return []
  const own = logDirectoryAt(fs, logDir)
  const others = [...node.nearbyDirectories, ...namedPaths].filter((path) => {
    const other = logDirectoryAt(fs, resolve(path))
    return other.meta !== undefined && mayBelongToSameNode(own, other)
  })
  const logDirs = new Map(others.map((path) => [resolve(path), path])).set(
    logDir,
    join(displayPath, '..'),
  )
  const isRetired = (each: string): boolean => {
    const parsedName = parsePartitionDir(each)
    return (
      parsedName?.suffix !== undefined &&
      partitionDirName(parsedName.topic, parsedName.partition) === name
    )
  }
  const strays = [...logDirs].flatMap(([dir, path]) =>
    (ifIntact(() => node.partitionDirNamesIn(dir)) ?? [])
      .filter(isRetired)
      .map((it) => join(path, it)),
  )
  return [...strays, ...earlierDirs(target)]
}
