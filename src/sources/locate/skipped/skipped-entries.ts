/**
 * Finds the skipped entries of a command: the files and directories inside the named directories
 * that look like logs, but are not read with them. Examples are a gzipped or renamed segment, an
 * archive, and a partition directory one level too deep. The user is told about them, so that their
 * records are not missed silently. No other code makes this search.
 */
import { basename, dirname, join, resolve } from 'node:path'
import { bestEffort } from '../../../base/machine-failure.ts'
import {
  BACKUP_MANIFEST_NAME,
  type FileSystem,
  isLogDir,
  isDirectory,
  isIgnoredInEmptyDir,
  isLivePartitionDir,
  isLogName,
  isOwnEntry,
  isSegmentFile,
  originOf,
  parseFileName,
} from '../../../storage/index.ts'
import { parseObjectName } from '../../tiered/object-names.ts'
import { mountsOf } from '../source-mounts.ts'
import { MAX_SEARCH_DEPTH } from '../nested-log-dirs.ts'
import { FIXED_NAMES } from '../files/dump-target.ts'
import { findLikeness, isNamedLikeSegment, type LogLikeness } from './log-likeness.ts'
import {
  type LogDirPath,
  followPath,
  type PartitionPath,
  type ResolvedPath,
} from '../resolve-path.ts'
import { isCopyOfSegment } from './segment-copies.ts'

/** A file or directory that may contain records, and that the command does not read. */
export interface SkippedEntry {
  /** The path as the user would write it, starting with the named directory. */
  readonly path: string
  /**
   * `logs` is a directory with segments or partitions, and `unreadable` is an entry that could not
   * be examined. The other kinds are files.
   */
  readonly kind: 'logs' | 'unreadable' | LogLikeness['kind']
  /** The program that decompresses a `packed` file. */
  readonly packer?: string | undefined
  /**
   * The partition in whose directory the file lies. Undefined for an entry outside partition
   * directories.
   */
  readonly parentPartition?: PartitionPath | undefined
  /** The base offset of the first batch that was found in a `segment`. */
  readonly firstOffset?: bigint | undefined
}

/** Whether a command could read the entry if the user named it directly. */
export function isReadableIfNamed({ kind }: SkippedEntry): boolean {
  return kind === 'logs' || kind === 'segment' || kind === 'archive'
}

/**
 * The maximum number of names that are examined below each entry of a named directory. The limit is
 * lower over a network, where each name takes a request.
 */
const MAX_NAMES = { disk: 2000, network: 100 }
const REMOTE_INDEX_CACHE_NAME = 'remote-log-index-cache'

/**
 * Returns the entries inside the paths of a command that look like logs, and that the resolved
 * paths in `named` do not cover.
 * @param partitions the partitions among them that the command reads as a whole
 */
export function findSkippedEntries(
  {
    fs,
    paths,
    named,
  }: {
    readonly fs: FileSystem
    readonly paths: readonly string[]
    readonly named: readonly ResolvedPath[]
  },
  partitions: readonly PartitionPath[],
): readonly SkippedEntry[] {
  const search = new SkippedEntrySearch(
    fs,
    named.map((found) => (found.kind === 'file' ? found.path : found.dir)),
  )
  const mounts = mountsOf(fs)
  const look = (): readonly SkippedEntry[] => {
    for (const found of named) if (found.kind === 'data-root') search.addResolved(found)
    for (const partition of partitions) search.addResolved(partition)
    for (const path of paths) search.addContainer(mounts?.containerOf(path) ?? path)
    return search.found
  }
  return mounts?.withoutFailure(look) ?? look()
}

/**
 * Collects the skipped entries of one command. Searching a healthy partition directory or log
 * directory takes no call of the file system, because it uses the names that were listed when the
 * path was resolved.
 */
export class SkippedEntrySearch {
  readonly #fs: FileSystem
  readonly #readPaths: ReadonlySet<string>
  /** The ancestor directories of the paths in `#readPaths`. */
  readonly #ancestors = new Set<string>()
  readonly #found = new Map<string, SkippedEntry>()
  #nameCount = 0

  /** @param taken the absolute paths of the files and directories that the command reads */
  constructor(fs: FileSystem, taken: readonly string[]) {
    this.#fs = fs
    this.#readPaths = new Set(taken)
    for (let path of taken)
      while (!this.#ancestors.has((path = dirname(path)))) this.#ancestors.add(path)
  }

  get found(): readonly SkippedEntry[] {
    return [...this.#found.values()]
  }

  /**
   * Searches the entries of a log directory or partition directory that were not recognized as
   * partitions or segments when it was resolved.
   */
  addResolved(found: LogDirPath | PartitionPath): void {
    const { dir, displayPath } = found
    for (const link of mountsOf(this.#fs)?.links ?? []) {
      if (resolve(link, '..') !== dir) continue
      const name = basename(link)
      if (found.kind === 'data-root' ? isLivePartitionDir(name) : isLogName(name))
        this.#add(link, 'unreadable', found.kind === 'data-root' ? {} : { parentPartition: found })
    }
    const names = found.otherNames.filter((name) => !isSideFile(name))
    if (names.length === 0) return
    if (found.kind === 'data-root') this.addEntries(displayPath, names)
    // A volume such as `broker-1` is named like a partition, but is a log directory.
    else if (!found.hasLog && !this.#readPaths.has(dir) && isLogDir(this.#fs, dir))
      this.addDir(displayPath)
    else this.#search(displayPath, names, 0, found)
  }

  /** Searches the given entries of a directory that is not a partition directory. */
  addEntries(dir: string, names: readonly string[]): void {
    this.#search(dir, names, 0)
  }

  /**
   * Searches a named directory or archive if the command reads only directories below it, as with
   * the parent of a cluster's log directories.
   */
  addContainer(dir: string): void {
    const path = resolve(dir)
    if (this.#ancestors.has(path) && !this.#readPaths.has(path) && isDirectory(this.#fs, path))
      this.addDir(dir)
  }

  /** Searches a directory of which a command reads only a part, or nothing. */
  addDir(dir: string, depth = 0): void {
    const fs = this.#fs
    const names = bestEffort(() => fs.list(dir))
    if (names === undefined && depth <= 1 && fs.exists(dir)) this.#add(dir, 'unreadable')
    if (names === undefined || names.includes(BACKUP_MANIFEST_NAME)) return
    if (!this.#ancestors.has(resolve(dir)) && this.#holdsLogs(dir, names))
      return this.#add(dir, 'logs')
    // Each entry of a named directory gets its own allowance of names, which all levels below it
    // share.
    if (depth === 1) this.#nameCount = 0
    const limit = MAX_NAMES[originOf(fs, dir).isOverNetwork ? 'network' : 'disk']
    const searched = depth === 0 ? names : names.slice(0, Math.max(0, limit - this.#nameCount))
    if (depth > 0) this.#nameCount += searched.length
    this.#search(dir, searched, depth)
  }

  #search(
    dir: string,
    names: readonly string[],
    depth: number,
    parentPartition?: PartitionPath,
  ): void {
    const fs = this.#fs
    for (const name of names) {
      const path = join(dir, name)
      if (isSideFile(name) || this.#isRead(path)) continue
      const found = bestEffort(() => followPath(fs, path))
      // A dangling link may lead to a disk that is not mounted, and is reported. An entry that a
      // broker has just deleted is not.
      if (
        found === undefined &&
        isLivePartitionDir(name) &&
        bestEffort(() => fs.stat(path))?.isSymbolicLink === true
      )
        this.#add(path, 'unreadable')
      if (found === undefined || this.#readPaths.has(found.absolute)) continue
      if (found.isFile) this.#addFile(path, found.absolute, parentPartition)
      // Links are followed only at the top level, because a link may lead to a directory above it
      // and form a cycle.
      else if (depth <= MAX_SEARCH_DEPTH && (depth === 0 || fs.stat(path)?.isSymbolicLink !== true))
        this.addDir(path, depth + 1)
    }
  }

  #addFile(path: string, real: string, parentPartition: PartitionPath | undefined): void {
    const name = basename(path)
    const place = { name, isInPartition: parentPartition !== undefined }
    const looked = bestEffort(() => ({ likeness: findLikeness(this.#fs, real, place) }))
    if (looked === undefined && isNamedLikeSegment(name))
      this.#add(path, 'unreadable', { parentPartition })
    const likeness = looked?.likeness
    if (likeness === undefined) return
    if (
      parentPartition !== undefined &&
      bestEffort(() => isCopyOfSegment(parentPartition, name, likeness))
    )
      return
    this.#add(path, likeness.kind, {
      parentPartition,
      packer: likeness.kind === 'packed' ? likeness.packer : undefined,
      firstOffset: likeness.kind === 'segment' ? likeness.firstOffset : undefined,
    })
  }

  #add(path: string, kind: SkippedEntry['kind'], facts: Partial<SkippedEntry> = {}): void {
    this.#found.set(resolve(path), { path, kind, ...facts })
  }

  #isRead(path: string): boolean {
    return this.#readPaths.has(resolve(path)) || mountsOf(this.#fs)?.isMounted(path) === true
  }

  /**
   * Whether a command would accept a directory as a partition, as a directory of partitions, or as
   * tiered storage.
   */
  #holdsLogs(dir: string, names: readonly string[]): boolean {
    const fs = this.#fs
    const holdsSegments = (partitionDir: string, all: readonly string[] = []): boolean =>
      all.some(
        (name) => isSegmentFile(fs, partitionDir, name) || parseObjectName(name)?.suffix === '.log',
      )
    return (
      holdsSegments(dir, names) ||
      names.filter(isLivePartitionDir).some((name) =>
        holdsSegments(
          join(dir, name),
          bestEffort(() => fs.list(join(dir, name))),
        ),
      )
    )
  }
}

/**
 * Whether a name is that of a file which Kafka or kafkats keeps beside the logs, and which is
 * therefore not examined. A lock file in particular must not be opened, because closing it releases
 * the locks of this process.
 */
function isSideFile(name: string): boolean {
  return (
    (parseFileName(name) !== undefined && !isLogName(name)) ||
    FIXED_NAMES.includes(name) ||
    name === REMOTE_INDEX_CACHE_NAME ||
    isIgnoredInEmptyDir(name) ||
    isOwnEntry(name)
  )
}
