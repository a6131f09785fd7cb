/**
 * Finds the segments that a path refers to and gives the paths of their four files, for commands
 * that work on segments and indexes without opening a log.
 */
import { basename, dirname, join } from 'node:path'
import { NotAPartitionError } from '../../../base/errors.ts'
import {
  type FileSuffix,
  type FileSystem,
  logFileName,
  offsetIndexFileName,
  parseFileName,
  type PartitionFileKind,
  SWAP_SUFFIX,
  SwapView,
  timeIndexFileName,
  txnIndexFileName,
} from '../../../storage/index.ts'
import { currentPartitions, resolvePath } from '../resolve-path.ts'

/** The paths of the files of one segment; each may be absent. */
export interface SegmentPaths {
  readonly partitionDir: string
  readonly baseOffset: bigint
  /**
   * The suffix that all four files have after their usual names, such as `.swap`. It is empty for
   * an ordinary segment.
   */
  readonly suffix: FileSuffix
  readonly log: string
  readonly offsetIndex: string
  readonly timeIndex: string
  readonly txnIndex: string
}

const SEGMENT_KINDS: readonly PartitionFileKind[] = [
  'log',
  'offset-index',
  'time-index',
  'txn-index',
]

/** The paths of a segment's files, which need not exist. */
export function segmentPaths(
  partitionDir: string,
  baseOffset: bigint,
  suffix: FileSuffix = '',
): SegmentPaths {
  return {
    partitionDir,
    baseOffset,
    suffix,
    log: join(partitionDir, logFileName(baseOffset, suffix)),
    offsetIndex: join(partitionDir, offsetIndexFileName(baseOffset, suffix)),
    timeIndex: join(partitionDir, timeIndexFileName(baseOffset, suffix)),
    txnIndex: join(partitionDir, txnIndexFileName(baseOffset, suffix)),
  }
}

/**
 * Returns the segments that a path refers to, in the order of their offsets. A file stands for its
 * segment, and so does a base offset (`orders-0/450`). A partition directory stands for all its
 * segments, and a log directory for those of its current partitions.
 *
 * Throws NotAPartitionError for any other path, for a directory without segments, and for a file
 * that belongs to no segment.
 */
export function findSegments(fs: FileSystem, path: string): SegmentPaths[] {
  const named = segmentByOffset(fs, path)
  if (named !== undefined) return [named]
  const found = resolvePath(path, fs)
  if (found.kind === 'file') {
    const parsed = parseFileName(found.name)
    if (parsed?.baseOffset !== undefined && SEGMENT_KINDS.includes(parsed.kind)) {
      return [segmentPaths(dirname(found.displayPath), parsed.baseOffset, parsed.suffix)]
    }
    throw new NotAPartitionError(`${path} is not a file of a segment`, {
      file: path,
      hint: 'give a .log, .index, .timeindex or .txnindex that is named by its base offset, or a directory',
    })
  }
  const partitions = found.kind === 'partition' ? [found] : currentPartitions(found)
  const segments = partitions.flatMap(({ displayPath }) => segmentPathsIn(fs, displayPath))
  if (segments.length > 0) return segments
  throw new NotAPartitionError(`${path} has no segments`, { file: path })
}

/**
 * Resolves a path of the form DIR/BASE-OFFSET. Returns undefined for any other path, and throws
 * NotAPartitionError if there is no such segment.
 */
function segmentByOffset(fs: FileSystem, path: string): SegmentPaths | undefined {
  const name = basename(path)
  if (!/^\d{1,20}$/.test(name) || fs.exists(path)) return undefined
  const segment = segmentPaths(dirname(path), BigInt(name))
  if (fs.exists(segment.log) || fs.exists(segment.offsetIndex)) return segment
  throw new NotAPartitionError(`there is no segment ${path}`, {
    file: path,
    hint: 'give a directory, a file of a segment, or DIR/BASE-OFFSET',
  })
}

/** Returns the segments of a partition directory, including those that have only indexes. */
export function segmentPathsIn(fs: FileSystem, partitionDir: string): SegmentPaths[] {
  const view = SwapView.over(fs, partitionDir)
  const bases = new Set<bigint>()
  for (const name of view.list(partitionDir)) {
    const parsed = parseFileName(name)
    if (parsed?.baseOffset === undefined || parsed.suffix !== '') continue
    if (SEGMENT_KINDS.includes(parsed.kind)) bases.add(parsed.baseOffset)
  }
  return [...bases].map((base) => {
    const files = segmentPaths(partitionDir, base)
    const isSwapped = view.exists(files.log) && !fs.exists(files.log)
    return isSwapped ? segmentPaths(partitionDir, base, SWAP_SUFFIX) : files
  })
}

/** Returns the same segment with `spell` applied to the path of each file. */
export function mapPaths(files: SegmentPaths, spell: (path: string) => string): SegmentPaths {
  return {
    ...files,
    log: spell(files.log),
    offsetIndex: spell(files.offsetIndex),
    timeIndex: spell(files.timeIndex),
    txnIndex: spell(files.txnIndex),
  }
}
