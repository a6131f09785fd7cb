/**
 * Decides which files a dry run sees in a directory that another process is writing to. The files
 * are pinned, which means kept open (sources/scan/pinned-files.ts), and the view hides the writer's
 * half-finished steps, such as a roll, a deletion, a swap of the cleaner or a partly written batch.
 */
import { join } from 'node:path'
import { ifIntact } from '../../base/machine-failure.ts'
import {
  CLEAN_SHUTDOWN_NAME,
  DELETED_SUFFIX,
  entriesOf,
  type FileStat,
  type FileSystem,
  finishedSwaps,
  isLogName,
  logFileName,
  offsetIndexFileName,
  offsetOfFileName,
  offsetsOfFiles,
  offsetsOfSwaps,
  LOG_SUFFIX,
  parseFileName,
  PARTITION_LOCK_NAME,
  readingContext,
  SNAPSHOT_SUFFIX,
  SWAP_SUFFIX,
  timeIndexFileName,
  TMP_SUFFIX,
} from '../../storage/index.ts'
import { PinnedFiles } from '../scan/pinned-files.ts'
import { changedWhileReadError, PinnedDirectory, type VisibleFile } from './pinned-directory.ts'
import { writtenSizeOf } from './written-size.ts'

/**
 * The number of times that a partition is listed before giving up. A writer that replaces segments
 * during that many listings in a row is faster than the reader.
 */
const MAX_ATTEMPTS = 50
/**
 * The size of an index that appears without entries. It is a multiple of the entry sizes of the
 * offset index (8) and the time index (12).
 */
const BLANK_INDEX_BYTES = 24
/** Matches the names of files that exist only while a writer's step is in progress. */
const TEMPORARY_NAME = /\.(?:deleted|cleaned|tmp|part)$/

/** The names in a directory, without the lock files: its regular files, and the other entries. */
interface Listing {
  readonly files: readonly string[]
  readonly others: readonly string[]
}

/**
 * Pins the files of a log directory itself, such as its checkpoints. A broker replaces those as a
 * whole, so each is consistent.
 */
export function pinLogDir(disk: FileSystem, dir: string): PinnedDirectory {
  const { files, others } = listingOf(disk, dir)
  const pinned = new PinnedFiles(disk)
  const names = files.filter((name) => name !== CLEAN_SHUTDOWN_NAME && !name.endsWith(TMP_SUFFIX))
  const visible = [...pinFiles(pinned, dir, names)].map(([name, stat]) =>
    visibleAs(name, name, stat),
  )
  return new PinnedDirectory(pinned, dir, new Map(visible), others)
}

/**
 * Pins a consistent set of the files of a partition directory. Returns undefined if the directory
 * is gone.
 * @param makeRoom is called with the number of files that are about to be pinned
 */
export function pinPartition(
  disk: FileSystem,
  dir: string,
  makeRoom: (fileCount: number) => void,
): PinnedDirectory | undefined {
  for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
    const listing = ifIntact(() => listingOf(disk, dir))
    if (listing === undefined) return undefined
    const names = withoutTemporary(listing.files)
    makeRoom(names.length)
    const pinned = new PinnedFiles(disk)
    const stats = pinFiles(pinned, dir, names)
    if (stats.size === names.length && belongTogether(disk, dir, stats)) {
      const visible = afterSwaps(pinned, dir, stats, listing.files)
      dropDeleted(visible, listing.files)
      cutActiveSegment(pinned, dir, visible)
      return new PinnedDirectory(pinned, dir, visible, listing.others)
    }
    pinned.release()
  }
  throw changedWhileReadError(dir)
}

function listingOf(disk: FileSystem, dir: string): Listing {
  const entries = entriesOf(disk, dir)
  const names = [...entries.keys()].filter((name) => !name.startsWith(PARTITION_LOCK_NAME))
  const isFile = (name: string): boolean =>
    entries.get(name) === 'file' ||
    (entries.get(name) === 'other' && disk.stat(join(dir, name))?.isFile !== false)
  return { files: names.filter(isFile), others: names.filter((name) => !isFile(name)) }
}

/**
 * Leaves out the temporary files. A `.swap` file is kept only if the cleaner has finished writing
 * its segment.
 */
function withoutTemporary(names: readonly string[]): string[] {
  const finished = new Set(finishedSwaps(names))
  return names.filter((name) =>
    name.endsWith(SWAP_SUFFIX) ? finished.has(name) : !TEMPORARY_NAME.test(name),
  )
}

/** Pins the named files, and returns the status of each one that still exists. */
function pinFiles(
  pinned: PinnedFiles,
  dir: string,
  names: readonly string[],
): Map<string, FileStat> {
  // The `.log` files come first, in case there are not enough file descriptors for all files.
  const ordered = names.toSorted((a, b) => Number(isLogName(b)) - Number(isLogName(a)))
  pinned.pin(ordered.map((name) => join(dir, name)))
  return new Map(
    names.flatMap((name) => {
      const stat = pinned.pinnedStat(join(dir, name)) ?? pinned.stat(join(dir, name))
      return stat === undefined ? [] : [[name, stat] as const]
    }),
  )
}

/**
 * Lists the directory again, and checks that every file of a closed segment is among the pinned
 * files and has not been replaced. Files may have been deleted since, and later segments may have
 * been added.
 */
function belongTogether(
  disk: FileSystem,
  dir: string,
  stats: ReadonlyMap<string, FileStat>,
): boolean {
  const active = offsetsOfFiles([...stats.keys()], LOG_SUFFIX).at(-1)
  return withoutTemporary(ifIntact(() => listingOf(disk, dir).files) ?? []).every((name) => {
    const base = offsetOfFileName(name)
    if (base === undefined || (active !== undefined && base >= active)) return true
    return stats.has(name) && disk.stat(join(dir, name))?.inode === stats.get(name)?.inode
  })
}

function visibleAs(name: string, pinnedName: string, stat: FileStat): [string, VisibleFile] {
  return [name, { pinnedName, stat: () => stat }]
}

/**
 * Returns the visible files as they will be after the cleaner's pending swap: the `.swap` files
 * appear under their final names, and the segments that they replace are hidden.
 */
function afterSwaps(
  pinned: PinnedFiles,
  dir: string,
  stats: ReadonlyMap<string, FileStat>,
  listed: readonly string[],
): Map<string, VisibleFile> {
  const swaps = finishedSwaps(listed)
  const range = ifIntact(() => offsetsOfSwaps(readingContext(pinned, dir), swaps))
  const isReplaced = (name: string): boolean => {
    const base = offsetOfFileName(name)
    if (range === undefined || base === undefined) return false
    // The swap replaces the files of its first segment, except the producer snapshot at that
    // offset.
    if (base === range.from) return !name.endsWith(SNAPSHOT_SUFFIX)
    return base > range.from && base < range.to
  }
  const visible = new Map<string, VisibleFile>()
  for (const [name, stat] of stats) {
    if (name.endsWith(SWAP_SUFFIX)) visible.set(...visibleAs(plainName(name), name, stat))
    else if (!isReplaced(name) && !stats.has(name + SWAP_SUFFIX))
      visible.set(...visibleAs(name, name, stat))
  }
  return visible
}

function plainName(swap: string): string {
  return swap.slice(0, -SWAP_SUFFIX.length)
}

/**
 * Hides the remaining files of segments that are being deleted. The writer renames a segment's
 * files one by one, the `.log` first and the producer snapshot last.
 */
function dropDeleted(visible: Map<string, VisibleFile>, listed: readonly string[]): void {
  const deleted = new Set(offsetsOfFiles(listed, LOG_SUFFIX + DELETED_SUFFIX))
  const first = offsetsOfFiles([...visible.keys()], LOG_SUFFIX)[0] ?? 0n
  for (const name of visible.keys()) {
    const { kind, baseOffset: base } = parseFileName(name) ?? {}
    if (base === undefined || kind === 'kraft-snapshot' || visible.has(logFileName(base))) continue
    if (deleted.has(base) || (kind === 'snapshot' && base < first)) visible.delete(name)
  }
}

/**
 * Makes the active segment appear to end after its last complete batch. Its offset and time indexes
 * change in place and may not exist yet, so they appear without entries, and the dry run's recovery
 * rebuilds them.
 */
function cutActiveSegment(
  pinned: PinnedFiles,
  dir: string,
  visible: Map<string, VisibleFile>,
): void {
  const base = offsetsOfFiles([...visible.keys()], LOG_SUFFIX).at(-1)
  const log = base === undefined ? undefined : visible.get(logFileName(base))
  if (base === undefined || log === undefined) return
  const { pinnedName } = log
  const whole = log.stat()
  let writtenStat: FileStat | undefined
  const stat = (): FileStat =>
    (writtenStat ??= { ...whole, size: writtenSizeOf(pinned, join(dir, pinnedName), whole.size) })
  visible.set(logFileName(base), { pinnedName, stat })
  const blank = { ...whole, size: BLANK_INDEX_BYTES }
  for (const name of [offsetIndexFileName(base), timeIndexFileName(base)])
    visible.set(name, { pinnedName, stat: () => blank, isBlank: true })
  for (const [name, file] of visible) {
    const offset = offsetOfFileName(name) ?? -1n
    if (offset < base) continue
    // A roll may create the other files of the next segment before its `.log`, and it writes a
    // snapshot in place. Those files and a snapshot that is still empty are hidden.
    const isSnapshot = name.endsWith(SNAPSHOT_SUFFIX)
    const isEmptySnapshot = isSnapshot && file.stat().size === 0
    if (isEmptySnapshot || (offset > base && parseFileName(name)?.kind !== 'kraft-snapshot'))
      visible.delete(name)
  }
}
