import { join, resolve } from 'node:path'
import { ifReadable } from '../../base/machine-failure.ts'
import { logDirectoryAt, mayBeOfOneNode } from '../../internal-topics/placement/directories.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { parsePartitionFolder, partitionFolderName } from '../../storage/index.ts'

/** The stray, future and deleted directories of a partition, in those log directories of its node that are named or nearby. */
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
  return [...roots].flatMap(([dir, path]) =>
    (ifReadable(() => node.foldersIn(dir)) ?? []).filter(isSetAside).map((it) => join(path, it)),
  )
}
