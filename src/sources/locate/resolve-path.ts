import { realpathSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { byTopicAndNumber } from '../../internal-topics/internal-topics.ts'
import { NotAPartitionError, StorageIoError } from '../../base/errors.ts'
import {
  belongsToRoot,
  dataRootOf,
  type FileSystem,
  inStoredCase,
  isDataRoot,
  isFolder,
  isSegmentFile,
  LOG_SUFFIX,
  logFileName,
  offsetOfFileName,
  osErrorCode,
  type OtherWork,
  parseFileName,
  parsePartitionFolder,
  pathIn,
  readSideFiles,
  refuseUnfinished,
  refuseUnfinishedAmong,
  type RootState,
  type SideFiles,
} from '../../storage/index.ts'
import {
  NodeLayout,
  type NodeLookup,
  nodeLookup,
} from '../../internal-topics/placement/node-layout.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { isFailedRead } from '../../base/machine-failure.ts'
import { mountsOf } from './source-mounts.ts'
import { type LogPlace, logPlace } from './log-place.ts'
import { refuseRedpanda, refuseVolume } from './below.ts'
import { logNamesIn, unlisted } from '../scan/partition-listing.ts'

/** Nothing exists at the path in `file`. */
export class MissingPathError extends NotAPartitionError {
  override readonly name = 'NotAPartitionError'
}

/** A partition directory. */
export interface PartitionPath extends LogPlace {
  readonly kind: 'partition'
  /** Absolute. */
  readonly dir: string
  /** As it was given, or reached from what was given. */
  readonly shown: string
  /** Name of the directory, `topic-partition` unless it was renamed. */
  readonly name: string
  readonly topic: string
  /** -1 if the directory is not named like a partition. */
  readonly partition: number
  /** The log directory that the directory is in; undefined for a directory outside of any log directory. */
  readonly root: string | undefined
  /** What the metadata log says of that log directory; undefined like `root`. */
  readonly node: NodeLayout | undefined
  /** It holds a `.log` file, or may hold one, or was just moved or deleted. A broker creates an empty log in a directory without one. */
  readonly hasLog: boolean
  /** Its files with batches when it was first listed. Readers list it again. */
  readonly logNames: readonly string[]
  /** The entries that it then had beside the files of its segments. See `passed-over.ts`. */
  readonly otherNames: readonly string[]
  /** All paths of the command. A broker may move the partition into another log directory among them. */
  readonly namedPaths: readonly string[]
  /** Why the directory cannot be listed, such as EACCES or EIO; undefined if it can. */
  readonly denial: StorageIoError | undefined
  /** @internal See {@link withTopicId}. */
  readonly topicId?: string | undefined
}

/** A file, of a partition directory or of a log directory. Its name may be any. */
export interface FilePath {
  readonly kind: 'file'
  /** Absolute. */
  readonly path: string
  /** As it was given. */
  readonly shown: string
  /** Name of the file. */
  readonly name: string
  /** The directory it is in. */
  readonly partition: PartitionPath
}

/** A log directory, or any directory of partition directories. */
export interface DataRootPath {
  readonly kind: 'data-root'
  readonly dir: string
  readonly shown: string
  /** Its partition directories in the order of {@link byTopicAndNumber}, links to directories among them. */
  readonly partitions: readonly PartitionPath[]
  /** Its entries that are no partition directories. See `passed-over.ts`. */
  readonly otherNames: readonly string[]
  /** What the metadata log says of it, as if it were the only directory that was named. */
  readonly node: NodeLayout
}

export type ResolvedPath = PartitionPath | FilePath | DataRootPath

const OF_SEGMENT = /^[+-]?\d+\.(?:log|index|timeindex|txnindex|snapshot)$/

const HINT =
  'name a partition directory, such as data/orders-0, a file in it, or the directory that holds such directories'

/**
 * What a path on the command line refers to; nothing is opened. This is the only place that decides it.
 *
 * A directory with a segment is a partition, whatever its name. Otherwise a directory with the files of a log directory, or with
 * partition directories, is a log directory. Otherwise a directory with any file of a partition is a partition.
 * The name `topic-partition` alone makes a partition only inside a log directory, because volumes are named like that too.
 *
 * Links are followed. A link in a log directory is the partition of that name, as it is for a broker. Any other link to a
 * directory in a log directory is that directory, so that the state of the root, and its lock, count.
 *
 * Throws NotAPartitionError for a path that does not exist or is none of the three.
 * @param nodes shared by all paths of a command
 * @param namedPaths those paths
 * @param isOther by default all unfinished work in a directory is refused
 */
export function resolvePath(
  path: string,
  fs: FileSystem,
  nodes: NodeLookup = nodeLookup(fs),
  namedPaths: readonly string[] = [],
  isOther?: OtherWork,
): ResolvedPath {
  const refusal = mountsOf(fs)?.refusalOf(path)
  if (refusal !== undefined) throw refusal
  const found = follow(fs, path)
  if (found.isFile) {
    refuseRedpanda(path, [basename(found.absolute)])
    refuseUnfinished(fs, dirname(found.shown), dirname(found.absolute))
    return filePath(fs, found, nodes)
  }
  const { absolute, shown } = found
  const names = fs.list(absolute)
  refuseUnfinished(fs, shown, absolute, isOther)
  const partition = (): PartitionPath =>
    partitionPath(fs, absolute, shown, nodes(dirname(absolute)), { names, namedPaths })
  if (names.some((name) => isSegmentFile(fs, absolute, name))) return partition()
  const looksLikePartition = parsePartitionFolder(basename(absolute)) !== undefined
  const hasFiles = names.some((name) => parseFileName(name) !== undefined)
  if (!isDataRoot(fs, absolute)) {
    if (looksLikePartition && hasFiles) return partition()
    refuseUnfinishedAmong(fs, { dir: absolute, shown }, names, isOther)
    if (!names.some((name) => holdsFiles(fs, absolute, name))) {
      const isInRoot = looksLikePartition && dataRootOf(fs, absolute) !== undefined
      if (hasFiles || isInRoot) return partition()
      refuseVolume(fs, absolute, shown)
      throw new NotAPartitionError(
        `${path} is neither a partition nor a log directory: it holds no segment and no partition directory`,
        { file: path, hint: HINT },
      )
    }
  }
  const node = nodes(absolute)
  const partitions = node
    .foldersIn(absolute)
    .map((name) =>
      partitionPath(fs, pathIn(absolute, name), pathIn(shown, name), node, {
        wasListed: true,
        namedPaths,
      }),
    )
    .sort(byTopicAndNumber)
  const taken = new Set(node.foldersIn(absolute))
  const otherNames = names.filter((name) => !taken.has(name))
  return { kind: 'data-root', dir: absolute, shown, partitions, otherNames, node }
}

/** {@link resolvePath} of the paths that are not resolved yet. Those in one log directory share what is read of it. */
export function resolveEach(
  paths: readonly (string | ResolvedPath)[],
  fs: FileSystem,
): ResolvedPath[] {
  const nodes = nodeLookup(fs)
  return paths.map((path) => (typeof path === 'string' ? resolvePath(path, fs, nodes) : path))
}

/** A path, or a sentence that names paths, as the user would write them. */
export function shownOn(fs: FileSystem, text: string): string {
  return mountsOf(fs)?.shown(text) ?? text
}

/** The partitions of a log directory without those that are being deleted, were set aside, or are moving in. */
export function currentPartitions({ partitions }: DataRootPath): readonly PartitionPath[] {
  return partitions.filter(({ name }) => parsePartitionFolder(name)?.suffix === undefined)
}

/**
 * What the log directory knows of a partition. A damaged checkpoint counts as missing, and the offset of an unreadable one throws.
 * @param checkpoints `last-read` does not look whether they have changed, for a summary of thousands of partitions
 */
export function rootStateOf(
  { fs, name, root, node, keptStartOffset }: PartitionPath,
  checkpoints: 'current' | 'last-read' = 'current',
): RootState | undefined {
  if (root === undefined) return undefined
  const view =
    checkpoints === 'current' ? node?.currentViewOf(root, unlisted(fs)) : node?.viewOf(root)
  const state = view?.stateOf(name)
  return state && keptStartOffset !== undefined
    ? { ...state, logStartOffset: keptStartOffset }
    : state
}

/** Bytes of the logs that a partition had when it was first listed, and that are still there. */
export function logBytesOf({ fs, dir, logNames }: PartitionPath): number {
  return logNames.reduce((sum, name) => sum + (fs.stat(pathIn(dir, name))?.size ?? 0), 0)
}

/** The small files beside the log. In a log directory they are read once. */
export function sideFilesOf({ fs, dir, node }: PartitionPath): SideFiles {
  return node?.sideFilesOf(dir) ?? readSideFiles(fs, dir)
}

/**
 * The partition of the topic that it belongs to now. Listing it fails once another topic has taken
 * that name, so that a reader never delivers records of both.
 */
export function withTopicId(partition: PartitionPath): PartitionPath {
  if (partition.denial !== undefined || partition.origin.isOverNetwork) return partition
  return { ...partition, topicId: sideFilesOf(partition).topicId }
}

/** What the metadata log says of the log directory that a partition directory is in, or would be in; undefined outside of one. */
export function nodeAround(
  fs: FileSystem,
  partitionDir: string,
  nodes: NodeLookup = nodeLookup(fs),
): NodeLayout | undefined {
  const root = dataRootOf(fs, partitionDir)
  return root === undefined ? undefined : nodes(root)
}

/** The `.log` file that a path names: its base offset. Throws NotAPartitionError for any other file. */
export function segmentOf({ name, shown }: FilePath): bigint {
  const segment = offsetOfFileName(name)
  if (name.endsWith(LOG_SUFFIX) && segment !== undefined) return segment
  const reason = name.endsWith(LOG_SUFFIX)
    ? 'its name does not begin with a base offset'
    : name.includes(`${LOG_SUFFIX}.`)
      ? 'its name is neither OFFSET.log nor OFFSET.log.deleted'
      : 'it holds no records'
  throw new NotAPartitionError(`${shown} is not a segment: ${reason}`, {
    file: shown,
    hint: '"kafkats dump" prints such files',
  })
}

/** Throws NotAPartitionError for a partition without a `.log` file. */
export function needLog(partition: PartitionPath): PartitionPath {
  if (partition.hasLog) return partition
  const { shown } = partition
  throw new NotAPartitionError(`${shown} holds no segment`, {
    file: shown,
    hint: findGzipHint(partition) ?? HINT,
  })
}

/** How to read a partition whose segments are all gzipped, where only names count; undefined for any other. */
function findGzipHint({ fs, dir, shown, hasLog }: PartitionPath): string | undefined {
  if (hasLog || !mayHold(namesIn(fs, dir), (name) => name.endsWith(`${LOG_SUFFIX}.gz`)))
    return undefined
  const pattern = `${shellQuoted(shown)}/*.log.gz`
  return `to read its gzipped segments, name them: ${pattern}; "gunzip ${pattern}" unpacks them in place`
}

/** A file or a directory. */
interface Found {
  readonly absolute: string
  readonly shown: string
  readonly isFile: boolean
}

/** The file or directory at a path, with links followed and names as they are stored. Throws NotAPartitionError. */
export function follow(fs: FileSystem, typed: string): Found {
  const path = inStoredCase(typed)
  const absolute = resolve(path)
  const stat = fs.stat(absolute)
  if (stat === undefined) {
    const log = namedLog(fs, path)
    if (log !== undefined) return { absolute: resolve(log), shown: shownOn(fs, log), isFile: true }
    const hint = topicHint(fs, path) ?? HINT
    throw new MissingPathError(`${path}: no such file or directory`, { file: path, hint })
  }
  if (stat.isSymbolicLink) return followLink(fs, path, absolute)
  if (stat.isFile || stat.isDirectory) return { absolute, shown: path, isFile: stat.isFile }
  throw missing(path, 'neither a directory nor a regular file')
}

/** The `.log` of a segment that is named by its base offset: `orders-0/450`. */
function namedLog(fs: FileSystem, path: string): string | undefined {
  const name = basename(path)
  if (!/^\d{1,20}$/.test(name)) return undefined
  const log = join(dirname(path), logFileName(BigInt(name)))
  return fs.exists(log) ? log : undefined
}

function followLink(fs: FileSystem, path: string, link: string): Found {
  let real: string
  try {
    real = inStoredCase(realpathSync(link))
  } catch {
    throw missing(path, 'a symbolic link whose target does not exist')
  }
  const stat = fs.stat(real)
  if (stat?.isFile === true) return { absolute: real, shown: real, isFile: true }
  if (stat?.isDirectory !== true) throw missing(path, 'neither a directory nor a regular file')
  const isNamed = parsePartitionFolder(basename(link)) !== undefined
  const keepsName =
    dataRootOf(fs, link) !== undefined || (isNamed && dataRootOf(fs, real) === undefined)
  return keepsName
    ? { absolute: link, shown: path, isFile: false }
    : { absolute: real, shown: real, isFile: false }
}

function missing(path: string, what: string): NotAPartitionError {
  return new NotAPartitionError(`${path}: ${what}`, { file: path, hint: HINT })
}

/** A topic has no directory of its own. */
function topicHint(fs: FileSystem, path: string): string | undefined {
  if (!fs.exists(`${resolve(path)}-0`)) return undefined
  return `that is a topic: name its partition directories, as in ${shellQuoted(path)}-*`
}

function filePath(fs: FileSystem, { absolute, shown }: Found, nodes: NodeLookup): FilePath {
  const dir = dirname(absolute)
  const name = basename(absolute)
  const partition = partitionPath(fs, dir, dirname(shown), nodes(dirname(dir)))
  return { kind: 'file', path: absolute, shown, name, partition }
}

interface KnownOfPartition {
  /** Of its files. */
  readonly names?: readonly string[]
  /** Its log directory has listed it. If it is gone by now, it has had a log, and readers find out where that is. */
  readonly wasListed?: boolean
  readonly namedPaths?: readonly string[]
}

/**
 * The partition at a path, whose directory need not exist. The directory is listed when `hasLog` or `denial` is first asked for,
 * so that a topic is chosen by names alone.
 * @param ofRoot shared by all partitions of a log directory, so that its metadata log is read once
 */
export function partitionPath(
  fs: FileSystem,
  dir: string,
  shown: string,
  ofRoot: NodeLayout = new NodeLayout([dirname(dir)], { fs }),
  { names, wasListed = false, namedPaths = [] }: KnownOfPartition = {},
): PartitionPath {
  const name = basename(dir)
  const folder = parsePartitionFolder(name)
  const parent = dirname(dir)
  const root =
    ofRoot.viewOf(parent).isDataRoot && belongsToRoot(fs, parent, name) ? parent : undefined
  const node = root === undefined ? undefined : ofRoot
  let listed = names && listedIn(fs, dir, names)
  const list = (): Listed => {
    const found = listedIn(fs, dir, namesIn(fs, dir))
    return wasListed && !found.hasLog && !fs.exists(dir) ? { ...found, hasLog: true } : found
  }
  return {
    kind: 'partition',
    ...logPlace({ fs, dir, node }),
    shown: shownOn(fs, shown),
    name,
    topic: folder?.topic ?? name,
    partition: folder?.partition ?? -1,
    root,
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
    get denial() {
      return (listed ??= list()).denial
    },
  }
}

type Listed = Pick<PartitionPath, 'hasLog' | 'logNames' | 'otherNames' | 'denial'>

function listedIn(fs: FileSystem, dir: string, names: ReturnType<typeof namesIn>): Listed {
  if (names instanceof StorageIoError)
    return { hasLog: true, logNames: [], otherNames: [], denial: names }
  return {
    hasLog: names.some((name) => isSegmentFile(fs, dir, name)),
    logNames: logNamesIn(names),
    otherNames: names.filter((name) => !OF_SEGMENT.test(name)),
    denial: undefined,
  }
}

/** Returns no names for a directory that a broker has just deleted, and the error if the listing fails. */
function namesIn(fs: FileSystem, dir: string): readonly string[] | StorageIoError {
  try {
    return fs.list(dir)
  } catch (error) {
    if (error instanceof StorageIoError && isFailedRead(error)) return error
    if (osErrorCode(error) !== 'ENOENT' && isFolder(fs, dir)) throw error
    return []
  }
}

function mayHold(names: ReturnType<typeof namesIn>, isWanted: (name: string) => boolean): boolean {
  return names instanceof StorageIoError || names.some(isWanted)
}

function holdsFiles(fs: FileSystem, root: string, name: string): boolean {
  const dir = join(root, name)
  return (
    parsePartitionFolder(name) !== undefined &&
    isFolder(fs, dir) &&
    mayHold(
      namesIn(fs, dir),
      (each) => isSegmentFile(fs, dir, each) || parseFileName(each) !== undefined,
    )
  )
}
