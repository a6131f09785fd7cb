/**
 * Identifies log directories by their `meta.properties`, and searches the file system for the other
 * log directories of a node with several disks (JBOD) when the user has named only some.
 */
import { basename, dirname, join, relative, resolve } from 'node:path'
import { bestEffort, ifIntact } from '../../../base/machine-failure.ts'
import {
  type FileSystem,
  isDirectory,
  META_PROPERTIES_NAME,
  type MetaProperties,
  parsePartitionDir,
  readMetaProperties,
} from '../../../storage/index.ts'
import { editDistance } from '../../../base/text/edit-distance.ts'

/** One log directory of a node. */
export interface LogDirectory {
  /** The path as the user gave it, or an absolute path if the directory was found by the search. */
  readonly path: string
  /** The contents of `meta.properties`, or undefined if that file is missing or damaged. */
  readonly meta: MetaProperties | undefined
}

/**
 * The number of trailing path components that the search varies. Disks are mounted as `/data/1`,
 * `/disk1/kafka` or `/mnt/disk1/kafka/data`, so one of the last three differs.
 */
const SEARCHED_LEVELS = 3

export function logDirectoryAt(fs: FileSystem, path: string): LogDirectory {
  const file = join(path, META_PROPERTIES_NAME)
  const meta = ifIntact(() => (fs.exists(file) ? readMetaProperties(fs, file) : undefined))
  return { path, meta }
}

/**
 * Returns the names of the partition directories in a directory, including links to such
 * directories. An entry is examined only if the listing does not already show that it is a
 * directory.
 */
export function partitionDirsIn(fs: FileSystem, logDir: string): string[] {
  const kinds = fs.entries?.(logDir)
  return Array.from(kinds?.keys() ?? fs.list(logDir)).filter(
    (name) =>
      parsePartitionDir(name) !== undefined &&
      (kinds?.get(name) === 'directory' || isDirectory(fs, join(logDir, name))),
  )
}

/**
 * Returns whether two log directories can belong to the same node: their cluster ids and node ids
 * agree, or one has no readable `meta.properties`.
 */
export function mayBelongToSameNode({ meta: a }: LogDirectory, { meta: b }: LogDirectory): boolean {
  return (
    a === undefined || b === undefined || (a.clusterId === b.clusterId && a.nodeId === b.nodeId)
  )
}

/**
 * Finds a node's other log directories near the named ones. They have the same cluster id and node
 * id, and a directory id of their own. If both a directory and copies of it are found, the one
 * whose path is most like the named path is taken.
 */
export function directoriesNear(fs: FileSystem, named: readonly LogDirectory[]): LogDirectory[] {
  const known = new Set(named.map(({ meta }) => meta?.directoryId))
  const found: LogDirectory[] = []
  for (const own of named) {
    if (own.meta?.directoryId === undefined) continue
    for (const paths of similarPaths(fs, resolve(own.path))) {
      const distance = ({ path }: LogDirectory): number => editDistance(path, resolve(own.path))
      const others = paths
        // Errors are ignored, because most neighbours are not Kafka's and may belong to other
        // users.
        .flatMap((path) => bestEffort(() => logDirectoryAt(fs, path)) ?? [])
        .filter((other) => other.meta?.directoryId !== undefined && mayBelongToSameNode(own, other))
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
 * Yields, for each of the last components of a path from the right, the paths that differ only in
 * that component. Above the directory itself, the names must differ as those of disks do (`disk1`
 * and `disk2`, `sdb` and `sdc`), so that `/backup/kafka` is not taken for a disk of the node at
 * `/live/kafka`.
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

/** Returns a name without its digits, or without its last letter if it has no digits. */
function stemOf(name: string): string {
  return /\d/.test(name) ? name.replace(/\d+/g, '') : name.slice(0, -1)
}
