/**
 * Decides what a path on the command line is: a file, a partition directory or a log directory. It
 * defines the types for these three, with which all commands work. Each has an absolute path for
 * opening it, and a `displayPath` for messages.
 */
import { realpathSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { byTopicAndNumber } from '../../kafka/internal-topics/internal-topics.ts'
import { NotAPartitionError, StorageIoError } from '../../base/errors.ts'
import {
  belongsToLogDir,
  logDirOf,
  type FileSystem,
  inStoredCase,
  isLogDir,
  isDirectory,
  isSegmentFile,
  LOG_SUFFIX,
  logFileName,
  offsetOfFileName,
  osErrorCode,
  type UnrelatedJournalTest,
  parseFileName,
  parsePartitionDir,
  pathIn,
  readSideFiles,
  refuseUnfinished,
  refuseUnfinishedAmong,
  type LogDirState,
  type SideFiles,
} from '../../storage/index.ts'
import {
  NodeLayout,
  type NodeLookup,
  nodeLookup,
} from '../../kafka/internal-topics/placement/node-layout.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { isFailedRead } from '../../base/machine-failure.ts'
import { mountsOf } from './source-mounts.ts'
import { type LogPlace, logPlace } from './log-place.ts'
import { refuseRedpanda, refuseVolume } from './nested-log-dirs.ts'
import { logNamesIn, unlisted } from '../scan/partition-listing.ts'

/** Thrown if nothing exists at the path in `file`. */
export class MissingPathError extends NotAPartitionError {
  override readonly name = 'NotAPartitionError'
}

/** A partition directory. */
export interface PartitionPath extends LogPlace {
  readonly kind: 'partition'
  /** The absolute path of the directory. */
  readonly dir: string
  /** The path for messages: as the user gave it, or continued from the path that the user gave. */
  readonly displayPath: string
  /** The name of the directory, which is `topic-partition` unless it was renamed. */
  readonly name: string
  readonly topic: string
  /** The partition number, or -1 if the directory is not named like a partition. */
  readonly partition: number
  /**
   * The absolute path of the log directory that contains the partition. Undefined for a directory
   * outside any log directory.
   */
  readonly logDir: string | undefined
  /**
   * The layout of that log directory, which gives access to its metadata log and checkpoints.
   * Undefined if `logDir` is.
   */
  readonly node: NodeLayout | undefined
  /**
   * Whether the directory has a `.log` file. It is also true if the directory cannot be listed, or
   * was just moved or deleted. A broker creates an empty log in a directory without one.
   */
  readonly hasLog: boolean
  /**
   * The names of the files with batches when the directory was first listed. Readers list it again.
   */
  readonly logNames: readonly string[]
  /**
   * The entries of that first listing other than the files of segments. They are searched for
   * skipped logs (sources/locate/skipped/skipped-entries.ts).
   */
  readonly otherNames: readonly string[]
  /**
   * All paths that the command was given. A broker may move the partition to another log directory
   * among them.
   */
  readonly namedPaths: readonly string[]
  /** The error from listing the directory, such as EACCES or EIO. Undefined if it can be listed. */
  readonly listingError: StorageIoError | undefined
  /** @internal See {@link withTopicId}. */
  readonly topicId?: string | undefined
}

/** A file in a partition directory or a log directory. It may have any name. */
export interface FilePath {
  readonly kind: 'file'
  /** The absolute path of the file. */
  readonly path: string
  /** The path as the user gave it, for messages. */
  readonly displayPath: string
  readonly name: string
  /** The directory that contains the file, treated as a partition. */
  readonly partition: PartitionPath
}

/** A log directory, or any directory of partition directories. */
export interface LogDirPath {
  /** `data-root` is the tag of a log directory. */
  readonly kind: 'data-root'
  readonly dir: string
  readonly displayPath: string
  /**
   * The partition directories, including links to directories, sorted by {@link byTopicAndNumber}.
   */
  readonly partitions: readonly PartitionPath[]
  /**
   * The entries that are not partition directories. They are searched for skipped logs
   * (sources/locate/skipped/skipped-entries.ts).
   */
  readonly otherNames: readonly string[]
  /**
   * The layout according to the metadata log, as if this were the only log directory that was
   * named.
   */
  readonly node: NodeLayout
}

export type ResolvedPath = PartitionPath | FilePath | LogDirPath

const SEGMENT_FILE_NAME = /^[+-]?\d+\.(?:log|index|timeindex|txnindex|snapshot)$/

const HINT =
  'name a partition directory, such as data/orders-0, a file in it, or the directory that holds such directories'

/**
 * Decides what a path on the command line refers to, without opening a log. No other code makes
 * this decision.
 *
 * A directory with a segment is a partition, whatever its name. Otherwise a directory with the
 * files of a log directory, or with partition directories, is a log directory. Otherwise a
 * directory with any file of a partition is a partition. The name `topic-partition` alone makes a
 * partition only inside a log directory, because volumes are named like that too.
 *
 * Symbolic links are followed. A link in a log directory is the partition with the link's name, as
 * it is for a broker. Any other link to a directory in a log directory stands for its target, so
 * that the checkpoints and the lock of that log directory apply.
 *
 * Throws NotAPartitionError for a path that does not exist or is none of the three kinds.
 *
 * @param nodes the cache of node layouts that all paths of a command share
 * @param namedPaths all paths of the command
 * @param isUnrelatedJournal says whether an unfinished write, which a journal in the directory
 * records, concerns only topics that the command does not read. By default, a directory with any
 * unfinished write is refused.
 */
export function resolvePath(
  path: string,
  fs: FileSystem,
  nodes: NodeLookup = nodeLookup(fs),
  namedPaths: readonly string[] = [],
  isUnrelatedJournal?: UnrelatedJournalTest,
): ResolvedPath {
  const refusal = mountsOf(fs)?.refusalOf(path)
  if (refusal !== undefined) throw refusal
  const found = followPath(fs, path)
  if (found.isFile) {
    refuseRedpanda(path, [basename(found.absolute)])
    refuseUnfinished(fs, dirname(found.displayPath), dirname(found.absolute))
    return filePath(fs, found, nodes)
  }
  const { absolute, displayPath } = found
  const names = fs.list(absolute)
  refuseUnfinished(fs, displayPath, absolute, isUnrelatedJournal)
  const partition = (): PartitionPath =>
    partitionPath(fs, absolute, displayPath, nodes(dirname(absolute)), { names, namedPaths })
  if (names.some((name) => isSegmentFile(fs, absolute, name))) return partition()
  const looksLikePartition = parsePartitionDir(basename(absolute)) !== undefined
  const hasFiles = names.some((name) => parseFileName(name) !== undefined)
  // The directory has neither a segment nor a broker's files, such as `meta.properties`. It is a
  // log directory only if one of its partition directories has files.
  if (!isLogDir(fs, absolute)) {
    if (looksLikePartition && hasFiles) return partition()
    refuseUnfinishedAmong(fs, { dir: absolute, displayPath }, names, isUnrelatedJournal)
    if (!names.some((name) => holdsFiles(fs, absolute, name))) {
      const isInLogDir = looksLikePartition && logDirOf(fs, absolute) !== undefined
      if (hasFiles || isInLogDir) return partition()
      refuseVolume(fs, absolute, displayPath)
      throw new NotAPartitionError(
        `${path} is neither a partition nor a log directory: it holds no segment and no partition directory`,
        { file: path, hint: HINT },
      )
    }
  }
  const node = nodes(absolute)
  const partitions = node
    .partitionDirNamesIn(absolute)
    .map((name) =>
      partitionPath(fs, pathIn(absolute, name), pathIn(displayPath, name), node, {
        wasListed: true,
        namedPaths,
      }),
    )
    .sort(byTopicAndNumber)
  const partitionNames = new Set(node.partitionDirNamesIn(absolute))
  const otherNames = names.filter((name) => !partitionNames.has(name))
  return { kind: 'data-root', dir: absolute, displayPath, partitions, otherNames, node }
}

/**
 * Applies {@link resolvePath} to the paths that are not resolved yet. Paths in the same log
 * directory share its layout.
 */
export function resolveEach(
  paths: readonly (string | ResolvedPath)[],
  fs: FileSystem,
): ResolvedPath[] {
  const nodes = nodeLookup(fs)
  return paths.map((path) => (typeof path === 'string' ? resolvePath(path, fs, nodes) : path))
}

/**
 * Converts a path, or a sentence that contains paths, to the form that the user would write. The
 * internal paths of buckets, archives and renamed files are replaced.
 */
export function toDisplayText(fs: FileSystem, text: string): string {
  return mountsOf(fs)?.toDisplayText(text) ?? text
}

/**
 * Returns the partitions of a log directory without those whose names end in `-delete`, `-stray` or
 * `-future`.
 */
export function currentPartitions({ partitions }: LogDirPath): readonly PartitionPath[] {
  return partitions.filter(({ name }) => parsePartitionDir(name)?.suffix === undefined)
}

/**
 * Returns a partition's entries in the checkpoints of its log directory, or undefined outside a log
 * directory. A damaged checkpoint counts as missing. If a checkpoint cannot be read, accessing its
 * offset throws.
 * @param checkpoints with `last-read`, the files are not checked for changes, which suits a summary
 * of thousands of partitions
 */
export function logDirStateOf(
  { fs, name, logDir, node, keptStartOffset }: PartitionPath,
  checkpoints: 'current' | 'last-read' = 'current',
): LogDirState | undefined {
  if (logDir === undefined) return undefined
  const view =
    checkpoints === 'current' ? node?.currentViewOf(logDir, unlisted(fs)) : node?.viewOf(logDir)
  const state = view?.stateOf(name)
  return state && keptStartOffset !== undefined
    ? { ...state, logStartOffset: keptStartOffset }
    : state
}

/**
 * Returns the total size in bytes of the `.log` files that a partition had when it was first
 * listed, and that still exist.
 */
export function logBytesOf({ fs, dir, logNames }: PartitionPath): number {
  return logNames.reduce((sum, name) => sum + (fs.stat(pathIn(dir, name))?.size ?? 0), 0)
}

/**
 * Reads the leader epochs and the topic id of a partition. In a log directory, they are read only
 * once.
 */
export function sideFilesOf({ fs, dir, node }: PartitionPath): SideFiles {
  return node?.sideFilesOf(dir) ?? readSideFiles(fs, dir)
}

/**
 * Returns the partition with its present topic id recorded. Listing the result fails once another
 * topic has taken the name, so that a reader never delivers records of both topics.
 */
export function withTopicId(partition: PartitionPath): PartitionPath {
  if (partition.listingError !== undefined || partition.origin.isOverNetwork) return partition
  return { ...partition, topicId: sideFilesOf(partition).topicId }
}

/**
 * Returns the layout of the log directory that a partition directory is in, or would be created in.
 * Returns undefined outside a log directory.
 */
export function nodeLayoutOf(
  fs: FileSystem,
  partitionDir: string,
  nodes: NodeLookup = nodeLookup(fs),
): NodeLayout | undefined {
  const logDir = logDirOf(fs, partitionDir)
  return logDir === undefined ? undefined : nodes(logDir)
}

/**
 * Returns the base offset of the `.log` file that a path names. Throws NotAPartitionError for any
 * other file.
 */
export function segmentOf({ name, displayPath }: FilePath): bigint {
  const segment = offsetOfFileName(name)
  if (name.endsWith(LOG_SUFFIX) && segment !== undefined) return segment
  const reason = name.endsWith(LOG_SUFFIX)
    ? 'its name does not begin with a base offset'
    : name.includes(`${LOG_SUFFIX}.`)
      ? 'its name is neither OFFSET.log nor OFFSET.log.deleted'
      : 'it holds no records'
  throw new NotAPartitionError(`${displayPath} is not a segment: ${reason}`, {
    file: displayPath,
    hint: '"kafkats dump" prints such files',
  })
}

/** Returns the partition unchanged. Throws NotAPartitionError if it has no `.log` file. */
export function requireLog(partition: PartitionPath): PartitionPath {
  if (partition.hasLog) return partition
  const { displayPath } = partition
  throw new NotAPartitionError(`${displayPath} holds no segment`, {
    file: displayPath,
    hint: findGzipHint(partition) ?? HINT,
  })
}

/**
 * Words a hint on how to read a partition whose segments are all gzipped, in a place where files
 * are recognized only by name. Returns undefined for any other partition.
 */
function findGzipHint({ fs, dir, displayPath, hasLog }: PartitionPath): string | undefined {
  if (hasLog || !mayHold(namesIn(fs, dir), (name) => name.endsWith(`${LOG_SUFFIX}.gz`)))
    return undefined
  const pattern = `${shellQuoted(displayPath)}/*.log.gz`
  return `to read its gzipped segments, name them: ${pattern}; "gunzip ${pattern}" unpacks them in place`
}

/** A file or a directory that exists, after its symbolic links were followed. */
interface FollowedPath {
  readonly absolute: string
  readonly displayPath: string
  readonly isFile: boolean
}

/**
 * Finds the file or directory at a path. Symbolic links are followed, and names get the letter case
 * in which they are stored. Throws NotAPartitionError.
 */
export function followPath(fs: FileSystem, typed: string): FollowedPath {
  const path = inStoredCase(typed)
  const absolute = resolve(path)
  const stat = fs.stat(absolute)
  if (stat === undefined) {
    const log = namedLog(fs, path)
    if (log !== undefined)
      return { absolute: resolve(log), displayPath: toDisplayText(fs, log), isFile: true }
    const hint = topicHint(fs, path) ?? HINT
    throw new MissingPathError(`${path}: no such file or directory`, { file: path, hint })
  }
  if (stat.isSymbolicLink) return followLink(fs, path, absolute)
  if (stat.isFile || stat.isDirectory) return { absolute, displayPath: path, isFile: stat.isFile }
  throw missing(path, 'neither a directory nor a regular file')
}

/**
 * Returns the `.log` file of a segment that the user has named by its base offset, as in
 * `orders-0/450`, or undefined if there is none.
 */
function namedLog(fs: FileSystem, path: string): string | undefined {
  const name = basename(path)
  if (!/^\d{1,20}$/.test(name)) return undefined
  const log = join(dirname(path), logFileName(BigInt(name)))
  return fs.exists(log) ? log : undefined
}

function followLink(fs: FileSystem, path: string, link: string): FollowedPath {
  let real: string
  try {
    real = inStoredCase(realpathSync(link))
  } catch {
    throw missing(path, 'a symbolic link whose target does not exist')
  }
  const stat = fs.stat(real)
  if (stat?.isFile === true) return { absolute: real, displayPath: real, isFile: true }
  if (stat?.isDirectory !== true) throw missing(path, 'neither a directory nor a regular file')
  // The link keeps its own name if it is in a log directory, or if it is named like a partition and
  // its target is in none.
  const isNamed = parsePartitionDir(basename(link)) !== undefined
  const keepsName =
    logDirOf(fs, link) !== undefined || (isNamed && logDirOf(fs, real) === undefined)
  return keepsName
    ? { absolute: link, displayPath: path, isFile: false }
    : { absolute: real, displayPath: real, isFile: false }
}

function missing(path: string, what: string): NotAPartitionError {
  return new NotAPartitionError(`${path}: ${what}`, { file: path, hint: HINT })
}

/**
 * Words a hint for a user who has named a topic, which has no directory of its own. Returns
 * undefined if the path is not a topic.
 */
function topicHint(fs: FileSystem, path: string): string | undefined {
  if (!fs.exists(`${resolve(path)}-0`)) return undefined
  return `that is a topic: name its partition directories, as in ${shellQuoted(path)}-*`
}

function filePath(
  fs: FileSystem,
  { absolute, displayPath }: FollowedPath,
  nodes: NodeLookup,
): FilePath {
  const dir = dirname(absolute)
  const name = basename(absolute)
  const partition = partitionPath(fs, dir, dirname(displayPath), nodes(dirname(dir)))
  return { kind: 'file', path: absolute, displayPath, name, partition }
}

interface KnownOfPartition {
  /** The names of the directory's entries, if the caller has already listed it. */
  readonly names?: readonly string[]
  /**
   * Whether the partition was found in a listing of its log directory. If it is gone by the time it
   * is listed itself, it still counts as having a log, and readers find out where it went.
   */
  readonly wasListed?: boolean
  readonly namedPaths?: readonly string[]
}

/**
 * Creates the {@link PartitionPath} for a directory, which need not exist. The directory is listed
 * only when `hasLog`, `logNames`, `otherNames` or `listingError` is first read, so that a topic can
 * be chosen by names alone.
 * @param logDirLayout the layout that all partitions of a log directory share, so that its metadata
 * log is read once
 */
export function partitionPath(
  fs: FileSystem,
  dir: string,
  displayPath: string,
  logDirLayout: NodeLayout = new NodeLayout([dirname(dir)], { fs }),
  { names, wasListed = false, namedPaths = [] }: KnownOfPartition = {},
): PartitionPath {
  const name = basename(dir)
  const parsedName = parsePartitionDir(name)
  const parent = dirname(dir)
  const logDir =
    logDirLayout.viewOf(parent).isLogDir && belongsToLogDir(fs, parent, name) ? parent : undefined
  const node = logDir === undefined ? undefined : logDirLayout
  let listed = names && listedIn(fs, dir, names)
  const list = (): DirContents => {
    const found = listedIn(fs, dir, namesIn(fs, dir))
    return wasListed && !found.hasLog && !fs.exists(dir) ? { ...found, hasLog: true } : found
  }
  return {
    kind: 'partition',
    ...logPlace({ fs, dir, node }),
    displayPath: toDisplayText(fs, displayPath),
    name,
    topic: parsedName?.topic ?? name,
    partition: parsedName?.partition ?? -1,
    logDir,
    namedPaths,
    get hasLog() {
      return (listed ??= list()).hasLog
    },
    get logNames() {
      return (listed ??= list()).logNames
    },
    get otherNames() {
      return (listed ??= list()).otherNames
    },
    get listingError() {
      return (listed ??= list()).listingError
    },
  }
}

type DirContents = Pick<PartitionPath, 'hasLog' | 'logNames' | 'otherNames' | 'listingError'>

function listedIn(fs: FileSystem, dir: string, names: ReturnType<typeof namesIn>): DirContents {
  if (names instanceof StorageIoError)
    return { hasLog: true, logNames: [], otherNames: [], listingError: names }
  return {
    hasLog: names.some((name) => isSegmentFile(fs, dir, name)),
    logNames: logNamesIn(names),
    otherNames: names.filter((name) => !SEGMENT_FILE_NAME.test(name)),
    listingError: undefined,
  }
}

/** Returns no names for a directory that a broker has just deleted, and the error if the listing fails. */
function namesIn(fs: FileSystem, dir: string): readonly string[] | StorageIoError {
  try {
    return fs.list(dir)
  } catch (error) {
    if (error instanceof StorageIoError && isFailedRead(error)) return error
    if (osErrorCode(error) !== 'ENOENT' && isDirectory(fs, dir)) throw error
    return []
  }
}

/** Whether a directory has a wanted name. A directory that cannot be listed may have one. */
function mayHold(names: ReturnType<typeof namesIn>, isWanted: (name: string) => boolean): boolean {
  return names instanceof StorageIoError || names.some(isWanted)
}

/**
 * Whether the entry `name` is a partition directory that has, or may have, any file of a partition.
 */
function holdsFiles(fs: FileSystem, logDir: string, name: string): boolean {
  const dir = join(logDir, name)
  return (
    parsePartitionDir(name) !== undefined &&
    isDirectory(fs, dir) &&
    mayHold(
      namesIn(fs, dir),
      (each) => isSegmentFile(fs, dir, each) || parseFileName(each) !== undefined,
    )
  )
}
