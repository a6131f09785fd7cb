import { basename, join } from 'node:path'
import { highest } from '../../../collections/highest.ts'
import { ifReadable } from '../../../internal-topics/placement/directories.ts'
import {
  BACKUP_FOLDER_PREFIX,
  checkpointedName,
  CLEANER_OFFSET_CHECKPOINT_NAME,
  dataRootOf,
  DELETED_SUFFIX,
  LOG_SUFFIX,
  OFFSET_INDEX_SUFFIX,
  OffsetIndex,
  offsetIndexFileName,
  offsetOfFileName,
  type OffsetPosition,
  readRootCheckpoint,
  readRootState,
  type RootState,
  SNAPSHOT_SUFFIX,
  TimeIndex,
  timeIndexFileName,
  type TimestampOffset,
} from '../../../storage/index.ts'
import { readManifest } from '../restore.ts'
import type { Replica } from './replica.ts'

/** What the indexes of a segment say of its log. */
export interface FormerSegment {
  readonly entries: readonly OffsetPosition[]
  /** The last entry of the time index. */
  readonly newest: TimestampOffset | undefined
  /** The offset after the last one that they name; the base offset if they name none. */
  readonly endOffset: bigint
}

/** What the files beside a log say that it held before it was damaged. */
export class FormerLog {
  readonly root: RootState | undefined
  /** Offsets below it were deleted on purpose. */
  readonly logStartOffset: bigint
  /** The cleaner's checkpoint. */
  readonly cleanedTo: bigint | undefined
  /** The base offsets of segments that have an offset index and no log, rising. */
  readonly lostBases: readonly bigint[]
  /** Offsets at which a segment began or the log was closed, rising. */
  readonly snapshots: readonly bigint[]
  /** The base offsets of the segments that `erase` has rewritten, as far as its backups are here. */
  readonly erasedBases: readonly bigint[]
  /** The size of the largest segment. */
  readonly largestBytes: number
  readonly #log: Replica
  #last: { readonly base: bigint; readonly segment: FormerSegment } | undefined

  constructor(log: Replica) {
    const { fs, dir } = log
    const root = dataRootOf(fs, dir)
    const checkpoint = (name: string): Map<string, bigint> =>
      root === undefined ? new Map<string, bigint>() : readRootCheckpoint(fs, root, name)
    const names = fs.list(dir)
    const deleted = offsetsOf(names, LOG_SUFFIX + DELETED_SUFFIX)
    const known = new Set([...log.bases, ...deleted])
    const [firstBase = 0n] = log.bases
    this.#log = log
    this.root = readRootState(fs, dir, (_, path) => checkpoint(basename(path)))
    // Retention renames a segment's log first, and a crash may come before any other file tells of it.
    const retainedFrom = deleted.some((base) => base < firstBase) ? firstBase : 0n
    this.logStartOffset = highest(retainedFrom, this.root?.logStartOffset)
    this.cleanedTo = checkpoint(CLEANER_OFFSET_CHECKPOINT_NAME).get(checkpointedName(basename(dir)))
    this.lostBases = offsetsOf(names, OFFSET_INDEX_SUFFIX).filter((base) => !known.has(base))
    this.snapshots = offsetsOf(names, SNAPSHOT_SUFFIX)
    const erased = names
      .filter((name) => name.startsWith(BACKUP_FOLDER_PREFIX))
      .map((name) => ifReadable(() => readManifest(fs, join(dir, name))))
      .flatMap((backup) => (backup?.command === 'erase' ? backup.files : []))
      .map(({ file }) => file)
    this.erasedBases = offsetsOf(erased, LOG_SUFFIX)
    this.largestBytes = log.bases.reduce((most, base) => Math.max(most, log.sizeOf(base)), 0)
  }

  segment(base: bigint): FormerSegment {
    if (this.#last?.base === base) return this.#last.segment
    const { fs, dir } = this.#log
    const options = { baseOffset: base, writable: false }
    const entries = risingEntries(
      () => OffsetIndex.open(fs, join(dir, offsetIndexFileName(base)), options),
      ({ position }: OffsetPosition) => position,
    )
    const newest = risingEntries(
      () => TimeIndex.open(fs, join(dir, timeIndexFileName(base)), options),
      ({ timestamp }: TimestampOffset) => timestamp,
    ).at(-1)
    const endOffset = highest(base - 1n, entries.at(-1)?.offset, newest?.offset) + 1n
    this.#last = { base, segment: { entries, newest, endOffset } }
    return this.#last.segment
  }
}

function offsetsOf(names: readonly string[], suffix: string): bigint[] {
  return names.flatMap((name) => (name.endsWith(suffix) ? (offsetOfFileName(name) ?? []) : []))
}

/** The entries of an index up to its preallocated zeros. An index that is out of order proves nothing, and gives none. */
function risingEntries<E extends { readonly offset: bigint }>(
  open: () => { readonly entries: number; entry(n: number): E; close(): void },
  keyOf: (entry: E) => number | bigint,
): E[] {
  const index = ifReadable(open)
  if (index === undefined) return []
  try {
    const entries: E[] = []
    for (let n = 0; n < index.entries; n++) {
      const [entry, last] = [index.entry(n), entries.at(-1)]
      if (keyOf(entry) <= 0) break
      if (last !== undefined && (keyOf(entry) <= keyOf(last) || entry.offset < last.offset))
        return []
      entries.push(entry)
    }
    return entries
  } finally {
    index.close()
  }
}
