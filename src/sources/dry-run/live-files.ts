/**
 * Decides which files a dry run sees in a directory that another process is writing to. The files
 * are pinned, which means kept open (sources/scan/held-files.ts), and the view hides the writer's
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
import { HeldFiles } from '../scan/held-files.ts'
import { changedError, HeldFolder, type ShownFile } from './held-folder.ts'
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
const IN_PASSING = /\.(?:deleted|cleaned|tmp|part)$/

interface Listing {
  readonly files: readonly string[]
  readonly others: readonly string[]
}

/**
 * Pins the files of a log directory itself, such as its checkpoints. A broker replaces those as a
 * whole, so each is consistent.
 */
export function holdRoot(disk: FileSystem, dir: string): HeldFolder {
  const { files, others } = listingOf(disk, dir)
  const held = new HeldFiles(disk)
  const names = files.filter((name) => name !== CLEAN_SHUTDOWN_NAME && !name.endsWith(TMP_SUFFIX))
  const shown = [...hold(held, dir, names)].map(([name, stat]) => shownAs(name, name, stat))
  return new HeldFolder(held, dir, new Map(shown), others)
}

/**
 * Pins a consistent set of the files of a partition directory. Returns undefined if the directory
 * is gone.
 * @param makeRoom is called with the number of files that are about to be pinned
 */
export function holdPartition(
  disk: FileSystem,
  dir: string,
  makeRoom: (fileCount: number) => void,
): HeldFolder | undefined {
  for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
    const listing = ifIntact(() => listingOf(disk, dir))
    if (listing === undefined) return undefined
    const names = lastingAmong(listing.files)
    makeRoom(names.length)
    const held = new HeldFiles(disk)
    const stats = hold(held, dir, names)
    if (stats.size === names.length && belongTogether(disk, dir, stats)) {
      const shown = withoutSwaps(held, dir, stats, listing.files)
      dropDeleted(shown, listing.files)
      cutActiveSegment(held, dir, shown)
      return new HeldFolder(held, dir, shown, listing.others)
    }
    held.release()
  }
  throw changedError(dir)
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
function lastingAmong(names: readonly string[]): string[] {
  const finished = new Set(finishedSwaps(names))
  return names.filter((name) =>
    name.endsWith(SWAP_SUFFIX) ? finished.has(name) : !IN_PASSING.test(name),
  )
}

/** Pins the named files, and returns the status of each one that still exists. */
function hold(held: HeldFiles, dir: string, names: readonly string[]): Map<string, FileStat> {
  // The `.log` files come first, in case there are not enough file descriptors for all files.
  const ordered = names.toSorted((a, b) => Number(isLogName(b)) - Number(isLogName(a)))
  held.hold(ordered.map((name) => join(dir, name)))
  return new Map(
    names.flatMap((name) => {
      const stat = held.heldStat(join(dir, name)) ?? held.stat(join(dir, name))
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
  return lastingAmong(ifIntact(() => listingOf(disk, dir).files) ?? []).every((name) => {
    const base = offsetOfFileName(name)
    if (base === undefined || (active !== undefined && base >= active)) return true
    return stats.has(name) && disk.stat(join(dir, name))?.inode === stats.get(name)?.inode
  })
}

function shownAs(name: string, heldName: string, stat: FileStat): [string, ShownFile] {
  return [name, { heldName, stat: () => stat }]
}

/**
 * Returns the visible files as they will be after the cleaner's pending swap: the `.swap` files
 * appear under their final names, and the segments that they replace are hidden.
 */
function withoutSwaps(
  held: HeldFiles,
  dir: string,
  stats: ReadonlyMap<string, FileStat>,
  listed: readonly string[],
): Map<string, ShownFile> {
  const swaps = finishedSwaps(listed)
  const range = ifIntact(() => offsetsOfSwaps(readingContext(held, dir), swaps))
  const isReplaced = (name: string): boolean => {
    const base = offsetOfFileName(name)
    if (range === undefined || base === undefined) return false
    if (base === range.from) return !name.endsWith(SNAPSHOT_SUFFIX)
    return base > range.from && base < range.to
  }
  const shown = new Map<string, ShownFile>()
  for (const [name, stat] of stats) {
    if (name.endsWith(SWAP_SUFFIX)) shown.set(...shownAs(plainName(name), name, stat))
    else if (!isReplaced(name) && !stats.has(name + SWAP_SUFFIX))
      shown.set(...shownAs(name, name, stat))
  }
  return shown
}

function plainName(swap: string): string {
  return swap.slice(0, -SWAP_SUFFIX.length)
}

/**
 * Hides the remaining files of segments that are being deleted. The writer renames a segment's
 * files one by one, the `.log` first and the producer snapshot last.
 */
function dropDeleted(shown: Map<string, ShownFile>, listed: readonly string[]): void {
  const deleted = new Set(offsetsOfFiles(listed, LOG_SUFFIX + DELETED_SUFFIX))
  const first = offsetsOfFiles([...shown.keys()], LOG_SUFFIX)[0] ?? 0n
  for (const name of shown.keys()) {
    const { kind, baseOffset: base } = parseFileName(name) ?? {}
    if (base === undefined || kind === 'kraft-snapshot' || shown.has(logFileName(base))) continue
    if (deleted.has(base) || (kind === 'snapshot' && base < first)) shown.delete(name)
  }
}

/**
 * Makes the active segment appear to end after its last complete batch. Its offset and time indexes
 * change in place and may not exist yet, so they appear without entries, and the dry run's recovery
 * rebuilds them.
 */
function cutActiveSegment(held: HeldFiles, dir: string, shown: Map<string, ShownFile>): void {
  const base = offsetsOfFiles([...shown.keys()], LOG_SUFFIX).at(-1)
  const log = base === undefined ? undefined : shown.get(logFileName(base))
  if (base === undefined || log === undefined) return
  const { heldName } = log
  const whole = log.stat()
  let cut: FileStat | undefined
  const stat = (): FileStat =>
    (cut ??= { ...whole, size: writtenSizeOf(held, join(dir, heldName), whole.size) })
  shown.set(logFileName(base), { heldName, stat })
  const blank = { ...whole, size: BLANK_INDEX_BYTES }
  for (const name of [offsetIndexFileName(base), timeIndexFileName(base)])
    shown.set(name, { heldName, stat: () => blank, isBlank: true })
  for (const [name, file] of shown) {
    const offset = offsetOfFileName(name) ?? -1n
    if (offset < base) continue
    // A roll may create the other files of the next segment before its `.log`, and it writes a
    // snapshot in place. Those files and a snapshot that is still empty are hidden.
    const isSnapshot = name.endsWith(SNAPSHOT_SUFFIX)
    const isBegun = isSnapshot && file.stat().size === 0
    if (isBegun || (offset > base && parseFileName(name)?.kind !== 'kraft-snapshot'))
      shown.delete(name)
  }
}
