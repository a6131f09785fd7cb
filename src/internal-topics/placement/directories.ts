import { basename, dirname, join, relative, resolve } from 'node:path'
import { bestEffort, ifIntact } from '../../base/machine-failure.ts'
import {
  type FileSystem,
  isFolder,
  META_PROPERTIES_NAME,
  type MetaProperties,
  parsePartitionFolder,
  readMetaProperties,
} from '../../storage/index.ts'
import { editDistance } from '../../base/text/edit-distance.ts'

/** One log directory of a node. */
export interface LogDirectory {
  /** As it was named; absolute if it was found beside a named one. */
  readonly path: string
  /** Undefined if `meta.properties` is missing or damaged. */
  readonly meta: MetaProperties | undefined
}

/** Disks are mounted as `/data/1`, `/disk1/kafka` or `/mnt/disk1/kafka/data`, so one of the last three names of the path differs. */
const SEARCHED_LEVELS = 3

export function logDirectoryAt(fs: FileSystem, path: string): LogDirectory {
  const file = join(path, META_PROPERTIES_NAME)
  const meta = ifIntact(() => (fs.exists(file) ? readMetaProperties(fs, file) : undefined))
  return { path, meta }
}

/** The names of the partition directories in a directory, and of links to such. Where the listing tells what each is, none is examined. */
export function partitionFoldersIn(fs: FileSystem, root: string): string[] {
  const kinds = fs.entries?.(root)
  return Array.from(kinds?.keys() ?? fs.list(root)).filter(
    (name) =>
      parsePartitionFolder(name) !== undefined &&
      (kinds?.get(name) === 'folder' || isFolder(fs, join(root, name))),
  )
}

/** Whether nothing in the `meta.properties` of two log directories speaks against their being of one node. */
export function mayBeOfOneNode({ meta: a }: LogDirectory, { meta: b }: LogDirectory): boolean {
  return (
    a === undefined || b === undefined || (a.clusterId === b.clusterId && a.nodeId === b.nodeId)
  )
}

/**
 * Finds the other log directories of a node near those that were named: they have its cluster id and node id, and a directory id
 * of their own. If a directory and its copies are found, the one whose path is most like the named one counts.
 */
export function directoriesNear(fs: FileSystem, named: readonly LogDirectory[]): LogDirectory[] {
  const known = new Set(named.map(({ meta }) => meta?.directoryId))
  const found: LogDirectory[] = []
  for (const own of named) {
    if (own.meta?.directoryId === undefined) continue
    for (const paths of similarPaths(fs, resolve(own.path))) {
      const distance = ({ path }: LogDirectory): number => editDistance(path, resolve(own.path))
      const others = paths
        // Most neighbours are not Kafka's, and may belong to other users.
        .flatMap((path) => bestEffort(() => logDirectoryAt(fs, path)) ?? [])
        .filter((other) => other.meta?.directoryId !== undefined && mayBeOfOneNode(own, other))
        .filter(({ meta }) => !known.has(meta?.directoryId))
      for (const other of others.sort((a, b) => distance(a) - distance(b))) {
        if (!known.has(other.meta?.directoryId)) found.push(other)
        known.add(other.meta?.directoryId)
      }
    }
  }
  return found
}

/**
 * For each of the last names of a path, from the right: the paths that differ from it in that name only. Above the directory
 * itself the names must count disks, as `disk1` and `disk2` or `sdb` and `sdc` do, so that `/backup/kafka` is not taken for a part of `/live/kafka`.
 */
function* similarPaths(fs: FileSystem, path: string): Generator<readonly string[], void> {
  let varied = path
  for (let level = 0; level < SEARCHED_LEVELS && dirname(varied) !== varied; level++) {
    const parent = dirname(varied)
    const rest = relative(varied, path)
    const names = bestEffort(() => fs.list(parent)) ?? []
    const own = basename(varied)
    const others = names.filter(
      (name) => name !== own && (level === 0 || stemOf(name) === stemOf(own)),
    )
    yield others.map((name) => join(parent, name, rest))
    varied = parent
  }
}

/** A name without its numbers, or without its last letter if it has none. */
function stemOf(name: string): string {
  return /\d/.test(name) ? name.replace(/\d+/g, '') : name.slice(0, -1)
}
