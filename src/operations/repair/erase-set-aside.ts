/**
 * Finds the retired directories in which the `erase` command may have to look for records. These
 * are directories of a partition that no broker serves: those with the suffix `-stray`, `-future`
 * or `-delete`, and the earlier copies that a mirror keeps of a topic that was replaced.
 */
import { basename, join, resolve } from 'node:path'
import { ifIntact } from '../../base/machine-failure.ts'
import { logDirectoryAt, mayBeOfOneNode } from '../../internal-topics/placement/directories.ts'
import { earlierTopics } from '../../internal-topics/placement/mirror-directory.ts'
import { type PartitionPath, resolvePath } from '../../sources/locate/resolve-path.ts'
import { partitionsAt, type Source } from '../../sources/locate/source.ts'
import {
  parsePartitionFolder,
  partitionFolderName,
  REPLACED_TOPICS_FOLDER,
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
  return source.chosen.flatMap((root) => {
    if (root.kind !== 'data-root' || topics === undefined) return []
    const chosen = byOffset ? root.partitions.filter(({ topic }) => topics.has(topic)) : []
    const ids = new Set(chosen.map(({ dir }) => topicIdIn(fs, dir)))
    return topics
      .chosenOf(ifIntact(() => fs.list(join(root.dir, REPLACED_TOPICS_FOLDER))) ?? [])
      .flatMap((topic) => earlierTopics(fs, root.dir, topic))
      .flatMap((dir) => ifIntact(() => partitionsAt(resolvePath(join(root.shown, dir), fs))) ?? [])
      .filter((each) => source.chooses(each) && (!byOffset || ids.has(topicIdIn(fs, each.dir))))
  })
}

/**
 * Finds the stray, future and deleted directories of the chosen topics whose partition is not among
 * the targets. Each is assigned to the target with which it is searched: the first target of its
 * topic, or otherwise the first of all.
 */
export function setAsideWithoutPartition(
  source: Source,
  targets: readonly PartitionPath[],
): Map<PartitionPath | undefined, string[]> {
  const names = new Set(targets.map(({ name }) => name))
  const found = source.named.flatMap((root) =>
    root.kind !== 'data-root'
      ? []
      : root.node.foldersIn(root.dir).flatMap((name) => {
          const folder = parsePartitionFolder(name)
          if (folder?.suffix === undefined || !source.chooses(folder)) return []
          if (names.has(partitionFolderName(folder.topic, folder.partition))) return []
          return { topic: folder.topic, path: join(root.shown, name) }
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
function earlierFolders({ fs, shown, root = '', topic, partition }: PartitionPath): string[] {
  const listed = (dir: string): string[] =>
    (ifIntact(() => fs.list(join(root, dir))) ?? []).sort().map((name) => join(dir, name))
  return listed(join(REPLACED_TOPICS_FOLDER, topic))
    .flatMap(listed)
    .filter((dir) => {
      const folder = parsePartitionFolder(basename(dir))
      if (folder?.topic !== topic) return false
      return (
        folder.partition === partition || (partition === 0 && !fs.exists(join(root, basename(dir))))
      )
    })
    .map((dir) => join(shown, '..', dir))
}

/**
 * Returns the display paths of a partition's stray, future and deleted directories, in those log
 * directories of its node that the user named or that are nearby. In a mirror, the partition's
 * earlier copies are included.
 */
export function setAsideFolders(target: PartitionPath): string[] {
  const { fs, shown, name, root, node, namedPaths } = target
  if (root === undefined || node === undefined) return []
  const own = logDirectoryAt(fs, root)
  const others = [...node.nearbyDirectories, ...namedPaths].filter((path) => {
    const other = logDirectoryAt(fs, resolve(path))
    return other.meta !== undefined && mayBeOfOneNode(own, other)
  })
  const roots = new Map(others.map((path) => [resolve(path), path])).set(root, join(shown, '..'))
  const isSetAside = (each: string): boolean => {
    const folder = parsePartitionFolder(each)
    return (
      folder?.suffix !== undefined && partitionFolderName(folder.topic, folder.partition) === name
    )
  }
  const strays = [...roots].flatMap(([dir, path]) =>
    (ifIntact(() => node.foldersIn(dir)) ?? []).filter(isSetAside).map((it) => join(path, it)),
  )
  return [...strays, ...earlierFolders(target)]
}
