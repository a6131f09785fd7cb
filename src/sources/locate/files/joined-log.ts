/**
 * Decides which of the segment files that the user has named one by one form a single log. Files
 * are joined if they are in the same directory and their offsets do not overlap. No other code
 * makes this decision.
 *
 * A standalone file is a stream or a file that lacks Kafka's name. It is presented in a virtual
 * partition directory of its own (sources/mount/standalone-mount.ts).
 */
import { basename, dirname, join, resolve } from 'node:path'
import { countUpTo } from '../../../base/collections/binary-search.ts'
import { highest, lowest } from '../../../base/collections/highest.ts'
import { bestEffort, ifIntact } from '../../../base/machine-failure.ts'
import { namesText } from '../../../kafka/internal-topics/placement/notes.ts'
import {
  type FileSystem,
  ForwardingFileSystem,
  isConfirmedLog,
  isWriterMadeLog,
  LOG_SUFFIX,
  logFileName,
  type LogOrigin,
  offsetOfFileName,
  readingContext,
  segmentBases,
} from '../../../storage/index.ts'
import { endOfSegmentAt } from '../../scan/segment-end.ts'
import type { OffsetSpan } from '../../losses/absence.ts'
import { mountsOf } from '../source-mounts.ts'
import { logPlace } from '../log-place.ts'
import { PartitionDeletedError } from '../partition/live-partition.ts'
import { MissingOffsets } from '../../losses/missing-offsets.ts'
import { type PartitionPath, partitionPath } from '../resolve-path.ts'

/** A `.log` file, and the partition directory in which it can be read by itself. */
export interface SegmentFile {
  readonly partition: PartitionPath
  /** The base offset of the segment. */
  readonly segment: bigint
}

/** A file and its offsets, from its base offset up to the offset after its last batch. */
export interface PlacedFile extends OffsetSpan {
  readonly file: SegmentFile
}

/** The files of one directory, divided by whether they have a place in one log. */
export interface Arrangement {
  /** The files that overlap no other, in the order of their offsets. */
  readonly placed: readonly PlacedFile[]
  readonly overlapping: readonly SegmentFile[]
  /**
   * The files that have no batch, and whose base offset is unknown or lies within the offsets of
   * another file.
   */
  readonly unplaced: readonly SegmentFile[]
}

/**
 * Sorts the files of one directory by offset, and separates those that cannot be part of one log.
 */
export function arrangeByOffset(files: readonly SegmentFile[]): Arrangement {
  const limitOf = limitsAmong(files)
  const all = files
    .filter((file) => standaloneFileOf(file)?.hasOffset !== false)
    .map((file) => ({ file, from: file.segment, to: lowest(endOf(file), limitOf(file)) }))
    .sort((a, b) => Number(a.from - b.from) || Number(b.to - a.to))
  // A run is a group of files that overlap one another, so a file that fits is a run by itself. An
  // empty file inside another's offsets joins no run.
  const runs: PlacedFile[][] = []
  let end = 0n
  for (const each of all) {
    if (each.from >= end) runs.push([each])
    else if (each.to > each.from) runs.at(-1)?.push(each)
    end = highest(end, each.to, each.from + 1n)
  }
  const inRuns = new Set(runs.flat().map(({ file }) => file))
  return {
    placed: runs.filter((run) => run.length === 1).flat(),
    overlapping: runs.flatMap((run) => (run.length > 1 ? run.map(({ file }) => file) : [])),
    unplaced: files.filter((file) => !inRuns.has(file)),
  }
}

/**
 * Returns a function that gives the upper limit of a file's offsets, or undefined if it has none.
 * The limit is the next file's base offset, if both are segments in a directory that a writer
 * maintains. Such segments are one log whatever their batches claim, so an overlap is damage, which
 * their reader reports.
 */
function limitsAmong(files: readonly SegmentFile[]): (file: SegmentFile) => bigint | undefined {
  const limits = new Map<SegmentFile, bigint | undefined>()
  for (const [partition, own] of Map.groupBy(files, ({ partition }) => partition)) {
    if (own.length < 2 || !isWriterMadeLog(partition)) continue
    const sorted = own.toSorted((a, b) => Number(a.segment - b.segment))
    for (const [at, file] of sorted.entries()) {
      const next = sorted[at + 1]?.segment
      if (next !== file.segment) limits.set(file, next)
    }
  }
  return (file) => limits.get(file)
}

/** The result of joining the files that were named one by one. */
export interface JoinedFiles {
  /** The log of each file that is joined to another. Other files have no entry. */
  readonly logs: ReadonlyMap<SegmentFile, JoinedLog>
  /** The notes for the user on which joins were guessed, and which files are read separately. */
  readonly notes: readonly string[]
}

/** Joins the files of each directory whose offsets do not overlap. */
export function joinFiles(fs: FileSystem, files: readonly SegmentFile[]): JoinedFiles {
  const logs = new Map<SegmentFile, JoinedLog>()
  const notes: string[] = []
  for (const group of Map.groupBy(files, (file) => resolve(dirname(ownPathOf(file)))).values()) {
    if (group.length < 2) continue
    const { placed, overlapping, unplaced } = arrangeByOffset(withoutReplaced(fs, group))
    if (overlapping.length > 0)
      notes.push(`${overlapText(overlapping)}, so each of them is taken as a log of its own`)
    const [first, ...others] = placed
    if (first === undefined || others.length + unplaced.length === 0) continue
    const log = new JoinedLog(fs, [first, ...others])
    for (const file of [...placed.map((each) => each.file), ...unplaced]) logs.set(file, log)
    notes.push(...guessNotes(fs, log.displayPath, placed))
  }
  return { logs, notes }
}

/**
 * Leaves out a `.log.deleted` file unless the partition of the first file lists that very file, and
 * not a segment that has replaced it.
 */
function withoutReplaced(fs: FileSystem, files: readonly SegmentFile[]): readonly SegmentFile[] {
  const first = files.reduce((a, b) => (b.segment < a.segment ? b : a))
  const view = files.some((file) => standaloneFileOf(file) !== undefined) ? fs : first.partition.fs
  return files.filter((file) => {
    if (file.partition.fs === fs) return true
    const [own, visible] = [file.partition.fs, view].map((each) => each.stat(logPathOf(file)))
    return own?.inode === visible?.inode && own?.size === visible?.size
  })
}

export function overlapText(files: readonly SegmentFile[]): string {
  return `the offsets of ${namesText(files.map(ownPathOf))} overlap`
}

/**
 * Words a note that the files were joined on a guess, or none if their names confirm the join. No
 * batch names its partition, so only names can confirm that files belong together.
 */
export function guessNotes(fs: FileSystem, dir: string, placed: readonly PlacedFile[]): string[] {
  const isConfirmed = ({ file }: PlacedFile): boolean =>
    standaloneFileOf(file) === undefined ||
    basename(ownPathOf(file)).startsWith(logFileName(file.segment))
  if (placed.length < 2 || (isConfirmedLog(fs, dir) && placed.every(isConfirmed))) return []
  return [
    `${placed.length} files in ${dir} are taken for the segments of one partition, because their offsets do not overlap`,
  ]
}

/**
 * A log that consists of several files which the user named. Each file can still be read by itself,
 * under its own name.
 */
export class JoinedLog {
  /** The directory of the files, spelled as the user gave it. */
  readonly displayPath: string
  readonly placed: readonly [PlacedFile, ...PlacedFile[]]
  readonly #fs: FileSystem
  readonly #indexes: ReadonlyMap<SegmentFile, number>
  #whole: PartitionPath | undefined

  constructor(fs: FileSystem, placed: JoinedLog['placed']) {
    this.#fs = fs
    this.placed = placed
    this.displayPath = dirname(ownPathOf(placed[0].file))
    this.#indexes = new Map(placed.map(({ file }, at) => [file, at]))
  }

  /**
   * Returns the offsets from a file's base offset up to that of the next file, which is excluded.
   * `to` is undefined for the last file. Returns undefined for a file that is not in `placed`.
   */
  spanOf(
    file: SegmentFile,
  ): { readonly from: bigint; readonly to?: bigint | undefined } | undefined {
    const at = this.#indexes.get(file)
    return at === undefined ? undefined : { from: file.segment, to: this.placed[at + 1]?.from }
  }

  /**
   * The partition that contains the files. It also has the ordinary segments beside them, which may
   * contain the markers of their transactions.
   */
  get whole(): PartitionPath {
    return (this.#whole ??= this.#findWhole())
  }

  /** A view of the partition that has only the named files. */
  get namedFilesOnly(): PartitionPath {
    const { fs, dir, displayPath, node, keptStartOffset } = this.whole
    const view = new NamedSegmentsView(fs, dir, new Set(this.placed.map(({ from }) => from)))
    return logPlace({
      ...partitionPath(view, dir, displayPath, node),
      ...(keptStartOffset !== undefined && { keptStartOffset }),
      isChosen: true,
    })
  }

  /**
   * Returns the ranges of offsets between the files in which records may exist. Gaps that
   * compaction or deletion explains are left out.
   */
  gaps(): OffsetSpan[] {
    const { placed, whole } = this
    const basesInDir = (ifIntact(() => this.#fs.list(this.displayPath)) ?? [])
      .filter((name) => name.includes(LOG_SUFFIX))
      .flatMap((name) => offsetOfFileName(name) ?? [])
      .sort((a, b) => Number(a - b))
    const missing = new MissingOffsets(whole)
    const firstWithBatches = placed.findIndex(({ from, to }) => from < to)
    return placed.flatMap((each, at) => {
      const gap = { from: each.to, to: placed[at + 1]?.from ?? each.to }
      if (gap.from >= gap.to) return []
      const lastOwn = highest(each.from, each.to - 1n)
      // A segment in the directory that was not named begins inside the gap.
      if (countUpTo(basesInDir, gap.to - 1n) > countUpTo(basesInDir, lastOwn)) return gap
      // The cleaner leaves empty segments at the start of a log.
      if (at < firstWithBatches) return []
      return whole.isChosen !== true && missing.between(gap)?.fate === 'removed' ? [] : gap
    })
  }

  /**
   * Finds the directory that holds all the files. If some are standalone, a virtual directory is
   * mounted that has them and the unnamed segments which fit between them.
   */
  #findWhole(): PartitionPath {
    const fs = this.#fs
    const files = this.placed.map(({ file }) => file)
    const ordinary = files.filter((file) => standaloneFileOf(file) === undefined)
    const { partition } = ordinary[0] ?? this.placed[0].file
    const mounts = mountsOf(fs)
    if (ordinary.length === files.length || mounts === undefined) {
      return isWriterMadeLog(partition) ? partition : logPlace({ ...partition, isChosen: true })
    }
    const bases = new Set(files.map(({ segment }) => segment))
    const unnamed = segmentBases(fs, partition.dir)
      .filter((segment) => !bases.has(segment))
      .map((segment) => ({ partition, segment }))
    const fitting = unnamed.length === 0 ? [] : arrangeByOffset([...files, ...unnamed]).placed
    const all = new Set([...files, ...fitting.map(({ file }) => file)])
    const dir = mounts.joinLogs(this.displayPath, [...all].map(logPathOf))
    return logPlace({ ...partitionPath(fs, resolve(dir), dir), isChosen: true })
  }
}

/**
 * Returns the path under which a file is opened. For a standalone file, that is a path in its
 * virtual directory.
 */
export function logPathOf({ partition, segment }: SegmentFile): string {
  return join(partition.displayPath, logFileName(segment))
}

function ownPathOf(file: SegmentFile): string {
  return standaloneFileOf(file)?.displayPath ?? logPathOf(file)
}

function standaloneFileOf({ partition }: SegmentFile): LogOrigin['standaloneFile'] {
  return partition.origin.standaloneFile
}

/**
 * Returns the offset after the last batch of a file. A file that cannot be read counts as empty
 * here, and its reader reports the failure.
 */
function endOf({ partition: { fs, dir }, segment }: SegmentFile): bigint {
  const end = bestEffort(() =>
    endOfSegmentAt(readingContext(fs, dir), segment, { read: 'headers' }),
  )
  return highest(segment, end?.nextOffset)
}

/** Lists a partition directory without the files of the segments that were not named. */
class NamedSegmentsView extends ForwardingFileSystem {
  readonly #dir: string
  readonly #bases: ReadonlySet<bigint>

  constructor(below: FileSystem, dir: string, bases: ReadonlySet<bigint>) {
    super(below)
    this.#dir = dir
    this.#bases = bases
  }

  /** Throws PartitionDeletedError if a broker has removed one of the segments. */
  override list(dir: string): string[] {
    const names = this.below.list(dir)
    if (resolve(dir) !== this.#dir) return names
    const listed = new Set(names)
    const gone = [...this.#bases].map((base) => logFileName(base)).find((name) => !listed.has(name))
    if (gone !== undefined) throw new PartitionDeletedError({ displayPath: join(dir, gone) })
    return names.filter((name) => {
      const base = offsetOfFileName(name)
      return base === undefined || this.#bases.has(base)
    })
  }
}
