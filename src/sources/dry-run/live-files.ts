/** Which files a dry run sees of a directory that is being written: those of the log, without the steps that the writer has begun. */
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

/** A writer that replaces segments during so many listings in a row is faster than a reader. */
const MAX_ATTEMPTS = 50
/** Whole entries of both kinds of index. */
const BLANK_INDEX_BYTES = 24
const IN_PASSING = /\.(?:deleted|cleaned|tmp|part)$/

interface Listing {
  readonly files: readonly string[]
  readonly others: readonly string[]
}

/** The checkpoints of a log directory, which a broker replaces as a whole. */
export function holdRoot(disk: FileSystem, dir: string): HeldFolder {
  const { files, others } = listingOf(disk, dir)
  const held = new HeldFiles(disk)
  const names = files.filter((name) => name !== CLEAN_SHUTDOWN_NAME && !name.endsWith(TMP_SUFFIX))
  const shown = [...hold(held, dir, names)].map(([name, stat]) => shownAs(name, name, stat))
  return new HeldFolder(held, dir, new Map(shown), others)
}

/**
 * Undefined if the directory is gone.
 * @param makeRoom is told how many files are about to be held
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

function lastingAmong(names: readonly string[]): string[] {
  const finished = new Set(finishedSwaps(names))
  return names.filter((name) =>
    name.endsWith(SWAP_SUFFIX) ? finished.has(name) : !IN_PASSING.test(name),
  )
}

/** @returns the status of those that are still there */
function hold(held: HeldFiles, dir: string, names: readonly string[]): Map<string, FileStat> {
  // The logs come first, in case there is no room for all.
  const ordered = names.toSorted((a, b) => Number(isLogName(b)) - Number(isLogName(a)))
  held.hold(ordered.map((name) => join(dir, name)))
  return new Map(
    names.flatMap((name) => {
      const stat = held.heldStat(join(dir, name)) ?? held.stat(join(dir, name))
      return stat === undefined ? [] : [[name, stat] as const]
    }),
  )
}

/** Whether the closed segments have no file that is not held. Files may have gone since, and later segments may have come. */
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

/** The cleaner's new segments take the place of their sources, as they are about to. */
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

/** The files of a segment are renamed one by one. Its log goes first, and its snapshot last. */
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
 * The active segment ends after its last whole batch. Its offset and time indexes change in place,
 * and may not exist yet, so they are shown without entries. Recovery builds them anew.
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
    // A roll may create the files of the next segment before its log, and writes a snapshot in place.
    const isSnapshot = name.endsWith(SNAPSHOT_SUFFIX)
    const isBegun = isSnapshot && file.stat().size === 0
    if (isBegun || (offset > base && parseFileName(name)?.kind !== 'kraft-snapshot'))
      shown.delete(name)
  }
}
