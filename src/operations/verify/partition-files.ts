/**
 * The first step of verifying a partition: lists its directory, groups the files into segments, and
 * reports the files that do not belong there.
 */
import { basename, join, resolve } from 'node:path'
import { ifIntact } from '../../base/machine-failure.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import {
  BACKUP_DIR_PREFIX,
  isBackupPointer,
  type FileSuffix,
  type FileSystem,
  foreignNameReason,
  holdsLog,
  isAppleDoubleName,
  logFileName,
  offsetIndexFileName,
  offsetOfFileName,
  offsetOfPassMark,
  OWN_CHECKPOINT_NAME,
  parseFileName,
  parsePartitionDir,
  PARTITION_LOCK_NAME,
  type PartitionFileKind,
  snapshotFileName,
  SwapView,
  timeIndexFileName,
  txnIndexFileName,
} from '../../storage/index.ts'
import { type FindingReporter, NEXT_START } from '../../sources/finding.ts'
import { findGzipped, gunzipHint, hasGzipped } from '../../sources/losses/gzipped-segments.ts'
import { MissingOffsets } from '../../sources/losses/missing-offsets.ts'
import { reportUnchecked } from './unchecked.ts'
import { hasWindowsShell } from '../../base/platform/user.ts'

/**
 * The files that are no part of a log, but are expected in a partition directory: a KRaft quorum's
 * state, and the files of kafkats.
 */
const KNOWN_NAMES = new Set([
  'quorum-state',
  PARTITION_LOCK_NAME,
  OWN_CHECKPOINT_NAME,
  `${OWN_CHECKPOINT_NAME}.tmp`,
])

/** The paths of a segment's files, and whether each index exists. */
export interface ListedSegment {
  readonly baseOffset: bigint
  readonly log: string
  readonly offsetIndex: string
  readonly timeIndex: string
  readonly txnIndex: string
  readonly hasOffsetIndex: boolean
  readonly hasTimeIndex: boolean
  readonly hasTxnIndex: boolean
}

/** The segments and snapshots that a partition directory holds. */
export interface PartitionFiles {
  /** The segments in offset order. */
  readonly segments: readonly ListedSegment[]
  /** The offsets of the producer snapshots, in ascending order. */
  readonly snapshots: readonly bigint[]
  /**
   * Whether the partition's files are one level too deep, in a subdirectory of the same name.
   * Copying a partition into a directory that already exists has that result.
   */
  readonly isTooDeep: boolean
  /**
   * The number of macOS metadata files that keep a broker from loading the partition. A copy made
   * on macOS has one beside each file.
   */
  readonly macOsFiles: number
}

const INDEX_KINDS: readonly PartitionFileKind[] = ['offset-index', 'time-index', 'txn-index']

/**
 * Classifies the files of a partition directory, and reports those that do not belong there. It
 * opens files only to judge an index that has no `.log` file.
 */
export function listPartition(
  fileSystem: FileSystem,
  dir: string,
  reporter: FindingReporter,
): PartitionFiles {
  const present = new Map<string, bigint>()
  const swaps = new Set<string>()
  const logs = new Set<bigint>()
  const snapshots: bigint[] = []
  const indexFiles: {
    readonly name: string
    readonly kind: PartitionFileKind
    readonly base: bigint
  }[] = []
  let nestedDir: string | undefined
  let macOsFiles = 0
  for (const name of fileSystem.list(dir)) {
    const path = join(dir, name)
    const stat = fileSystem.stat(path)
    // The file has been removed since the directory was listed.
    if (stat === undefined) continue
    const parsed = parseFileName(name)
    if (stat.isSymbolicLink || (!stat.isFile && !stat.isDirectory)) {
      const what = stat.isSymbolicLink ? 'a symbolic link' : 'not a regular file'
      if (name !== '.lock') reporter.report('N5-not-followed', { file: path }, `it is ${what}`)
      continue
    }
    if (stat.isDirectory && name === basename(resolve(dir)) && holdsLog(fileSystem, path)) {
      nestedDir = path
      continue
    }
    if (stat.isFile && isAppleDoubleName(name) && foreignNameReason(name) !== undefined) {
      macOsFiles++
      continue
    }
    if (stat.isDirectory || parsed === undefined) {
      const isKnown =
        KNOWN_NAMES.has(name) || isBackupPointer(name) || offsetOfPassMark(name) !== undefined
      if (!isKnown && !(stat.isDirectory && name.startsWith(BACKUP_DIR_PREFIX))) {
        reportUnknown(name, path, stat.isFile, reporter)
        if (stat.isDirectory) reportUnchecked(fileSystem, path, reporter)
      }
      continue
    }
    const { kind, baseOffset, suffix } = parsed
    if (suffix === '.swap') {
      swaps.add(name)
      reporter.report(
        'N4-unfinished-swap',
        { file: path },
        'a compaction finished, but its files were not yet renamed',
      )
    } else if (suffix !== '') {
      reporter.report('N4-leftover', { file: path }, LEFTOVERS[suffix])
    } else if (baseOffset !== undefined) {
      present.set(name, baseOffset)
      if (kind === 'log') logs.add(baseOffset)
      else if (kind === 'snapshot') snapshots.push(baseOffset)
      else if (INDEX_KINDS.includes(kind)) indexFiles.push({ name, kind, base: baseOffset })
    }
  }
  for (const name of swaps) {
    const { kind, baseOffset } = parseFileName(name) ?? {}
    if (kind === 'log' && baseOffset !== undefined) logs.add(baseOffset)
  }
  const isTooDeep = nestedDir !== undefined && !hasRecords(fileSystem, dir, logs)
  if (nestedDir !== undefined) {
    if (isTooDeep) reportTooDeep(dir, nestedDir, reporter)
    else {
      reportUnknown(basename(nestedDir), nestedDir, false, reporter)
      reportUnchecked(fileSystem, nestedDir, reporter)
    }
  }
  // A broker removes the files of a deleted partition in any order, so an index without its log
  // shows no loss there.
  const isDeleted = parsePartitionDir(basename(resolve(dir)))?.suffix === '-delete'
  let missing: MissingOffsets | undefined
  let isAnyGzipped: boolean | undefined
  for (const { name, kind, base } of indexFiles) {
    if (logs.has(base)) continue
    missing ??= new MissingOffsets({ fs: fileSystem, dir })
    // Every index of a lost segment must be kept, but the loss is reported only once, for the
    // offset index.
    const isOfLost = !isDeleted && missing.isLostSegment(base)
    const isLost = isOfLost && kind === 'offset-index'
    const gzipped = (isAnyGzipped ??= hasGzipped(missing.expected.names))
      ? findGzipped({ fs: fileSystem, dir }, { from: base, to: base + 1n })
      : undefined
    const message = isLost
      ? `its log ${logFileName(base)} is missing`
      : `an index without its log ${logFileName(base)}`
    reporter.report(
      isLost ? 'I1-log-missing' : 'I1-orphan-index',
      { file: join(dir, name), offset: base },
      message,
      // The indexes of a lost segment may be all that shows how its transactions ended.
      gzipped !== undefined
        ? { hint: gunzipHint(dir, gzipped), isOfCause: true }
        : isOfLost
          ? 'keep it until the log of its segment is restored'
          : NEXT_START,
    )
  }
  const byOffset = (a: bigint, b: bigint): number => (a < b ? -1 : a > b ? 1 : 0)
  // A finished `.swap` file replaces the segments that it was merged from.
  const namesAfterSwap =
    swaps.size === 0 ? undefined : ifIntact(() => new Set(SwapView.over(fileSystem, dir).list(dir)))
  const isReplaced = (name: string): boolean =>
    present.has(name) && namesAfterSwap?.has(name) === false
  const segments = [...logs]
    .filter((baseOffset) => !isReplaced(logFileName(baseOffset)))
    .sort(byOffset)
    .map((baseOffset) => segmentFiles(dir, baseOffset, present, swaps))
  return { segments, snapshots: snapshots.sort(byOffset), isTooDeep, macOsFiles }
}

/**
 * Whether any of these segments has bytes. The result is false for the empty log that a broker
 * creates in a directory without one.
 */
function hasRecords(fileSystem: FileSystem, dir: string, logs: ReadonlySet<bigint>): boolean {
  return [...logs].some((base) => fileSystem.stat(join(dir, logFileName(base)))?.size !== 0)
}

function reportTooDeep(dir: string, nestedDir: string, reporter: FindingReporter): void {
  const [to, from] = [dir, nestedDir].map(shellQuoted)
  const command = hasWindowsShell() ? '' : `:\nmv ${from}/* ${to} && rmdir ${from}`
  reporter.report(
    'N9-folder-too-deep',
    { file: dir },
    `the files of the partition are one directory too deep, in ${nestedDir}: a broker does not find them`,
    `move them up, before a broker starts${command}`,
  )
}

const LEFTOVERS: Readonly<Record<Exclude<FileSuffix, '' | '.swap'>, string>> = {
  '.deleted': 'it was deleted from the log',
  '.cleaned': 'its compaction did not finish',
  '.tmp': 'a rewrite of it did not finish',
  '.part': 'a download of it did not finish',
}

function reportUnknown(
  name: string,
  path: string,
  isFile: boolean,
  reporter: FindingReporter,
): void {
  const foreign = isFile ? foreignNameReason(name) : undefined
  if (foreign !== undefined) {
    const message = `a broker does not load the partition: ${foreign}`
    reporter.report('N6-foreign-name', { file: path }, message)
    return
  }
  const offset = offsetOfFileName(name)
  if (isFile && offset !== undefined && /\.(log|index|timeindex|txnindex|snapshot)$/.test(name)) {
    reporter.report(
      'N5-file-name',
      { file: path, offset },
      'the offset in the name does not have 20 digits',
    )
  } else {
    reporter.report(
      'N5-unknown-file',
      { file: path },
      'Kafka does not write a file with this name in a partition directory',
    )
  }
}

/**
 * Returns the files of a segment. If it exists only as `.swap` files, those are used, because
 * recovery would rename them.
 */
function segmentFiles(
  dir: string,
  baseOffset: bigint,
  present: ReadonlyMap<string, bigint>,
  swaps: ReadonlySet<string>,
): ListedSegment {
  const isSwap = !present.has(logFileName(baseOffset))
  const suffix = isSwap ? '.swap' : ''
  const has = (name: string): boolean => (isSwap ? swaps.has(name) : present.has(name))
  return {
    baseOffset,
    log: join(dir, logFileName(baseOffset, suffix)),
    offsetIndex: join(dir, offsetIndexFileName(baseOffset, suffix)),
    timeIndex: join(dir, timeIndexFileName(baseOffset, suffix)),
    txnIndex: join(dir, txnIndexFileName(baseOffset, suffix)),
    hasOffsetIndex: has(offsetIndexFileName(baseOffset, suffix)),
    hasTimeIndex: has(timeIndexFileName(baseOffset, suffix)),
    hasTxnIndex: has(txnIndexFileName(baseOffset, suffix)),
  }
}

export function snapshotPath(dir: string, offset: bigint): string {
  return join(dir, snapshotFileName(offset))
}
