import { basename, join, resolve } from 'node:path'
import { firstAbove, lastUpTo } from '../../base/collections/count-while.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import { METADATA_FOLDER } from '../../internal-topics/metadata/log.ts'
import { GAP_MARK_MODIFIED_MS } from '../../internal-topics/placement/compaction.ts'
import {
  type ConfigProperties,
  dataRootOf,
  endPositionOf,
  type FileSystem,
  logFileName,
  type LostOffsets,
  lowerEndCheckpoints,
  offsetIndexFileName,
  offsetOfFileName,
  parsePartitionFolder,
  readingContext,
  replaceFile,
  restoreModified,
  snapshotFileName,
  storedOffsetsOf,
  timeIndexFileName,
  type TriedLog,
} from '../../storage/index.ts'
import { endOfSegmentAt } from '../scan/segment-end.ts'
import { endsWithAddedMarker } from '../scan/segment-probes.ts'
import type { PartitionDir } from '../locate/log-place.ts'
import type { FormerLog } from '../locate/former-log.ts'
import { type Absence, absenceNote, reportedPart } from './absence.ts'
import { MissingOffsets } from './missing-offsets.ts'

/**
 * What a log lacks, as a writer must know it before it opens the log, because opening removes the
 * indexes and snapshots that prove a loss. A directory that is missing lacks nothing.
 */
export class WriterLosses {
  readonly missing: MissingOffsets | undefined
  /** All that is lost or possibly lost. */
  readonly absences: readonly Absence[]
  /** Those that a writer gives up only with consent. */
  readonly proven: readonly Absence[]
  readonly #dir: string
  readonly #shown: string
  readonly #config: ConfigProperties | undefined

  /** @param config what the user says that the topic's configs have been */
  constructor(log: PartitionDir & { readonly shown?: string }, config?: ConfigProperties) {
    this.#dir = resolve(log.dir)
    this.#shown = log.shown ?? log.dir
    this.#config = config
    const missing = ifIntact(() => new MissingOffsets(log, { config }))
    const find = (): Absence[] | undefined =>
      missing?.former.bases.length === 0 ? reportedPart(missing.atEnd(0n)) : missing?.within()
    this.missing = missing
    this.absences = ifIntact(find) ?? []
    this.proven = this.absences.filter(
      (each) => missing !== undefined && needsConsent(each, missing.former),
    )
  }

  /** One sentence for each absence. */
  get notes(): string[] {
    return this.absences.map((each) => absenceNote(each, this.#shown))
  }

  /** The lost offsets that are at stake. @param tried the log as recovery would leave it */
  needingConsent(
    tried: TriedLog | undefined,
    isAsked: (absence: Absence) => boolean = () => true,
  ): LostOffsets[] {
    // The headers do not show damage that no valid record follows, so only the trial has found it.
    const isCut = tried?.records === 0 && tried.cuts.length > 0
    const inner = isCut ? (ifIntact(() => this.#lossesBetween(tried)) ?? []) : []
    const end = isCut ? ifIntact(() => this.#findLossAfter(tried.logEndOffset)) : undefined
    const before = [...this.proven, ...inner]
    const all = end ? [...before.filter(({ to }) => to <= end.from), end] : before
    return all.filter(isAsked).map((each) => lostOffsetsOf(each, this.#shown))
  }

  /** The loader also recovers a closed segment that lacks its index, and then keeps the segments after it. */
  #lossesBetween({ cuts, logEndOffset, onlyZeros }: TriedLog): Absence[] {
    const { missing } = this
    if (missing === undefined) return []
    const { fs, dir, bases, logStartOffset } = missing.former
    return cuts.flatMap(({ file }) => {
      const base = offsetOfFileName(basename(file)) ?? 0n
      const to = firstAbove(bases, base)
      if (to === undefined || to > logEndOffset || to <= logStartOffset) return []
      const options = { read: 'checked', isLast: false } as const
      const from = endOfSegmentAt(readingContext(fs, dir), base, options).nextOffset
      // Zeros may be preallocated space before a gap that the cleaner has left.
      if (from >= to || (onlyZeros && missing.between({ from, to })?.fate !== 'lost')) return []
      return { from, to, where: 'between', fate: 'lost', evidence: 'closed' }
    })
  }

  /** Damage at the log end is a torn tail only if the log had not reached further. */
  #findLossAfter(from: bigint): Absence | undefined {
    if (this.missing === undefined) return undefined
    const absence = this.missing.atEnd(from, true)
    if (absence !== undefined && needsConsent(absence, this.missing.former)) return absence
    // A program's own recovery point counts only while the header of its batch is still there.
    const { fs, dir, root } = this.missing.former
    const batch = storedOffsetsOf(fs, dir, root).stored?.recoveryPoint?.batch
    if (batch === undefined || batch.lastOffset < from) return undefined
    if (endPositionOf(fs, dir, batch) === undefined) return undefined
    return { from, to: batch.lastOffset + 1n, where: 'end', fate: 'lost', evidence: 'closed' }
  }

  /**
   * Removes the proof that opening the log would leave, so that an accepted loss is not reported
   * again. The caller has locked the partition, and opens it next.
   */
  giveUp(fs: FileSystem, isAsked: (absence: Absence) => boolean = () => true): void {
    const former = this.missing?.former
    if (former === undefined) return
    const dir = this.#dir
    const root = dataRootOf(fs, dir)
    for (const { from, where, gzipped } of this.proven.filter(isAsked)) {
      if (where === 'start' || gzipped !== undefined) continue
      // Opening rebuilds an index that is missing, but trusts one that names lost offsets.
      const base = lastUpTo(former.bases, from)
      if (base !== undefined && former.indexedBeyond(base, from) !== undefined)
        fs.remove(join(dir, offsetIndexFileName(base)))
      if (where === 'end') {
        if (root !== undefined) lowerEndCheckpoints(fs, { root, folder: basename(dir) }, from)
      } else if (root !== undefined || this.#config?.['cleanup.policy'] !== undefined) {
        // Where the topic's policy is known, the gap itself is the proof.
        if (base === undefined || !endsWithAddedMarker(fs, dir, base)) markGap(fs, dir, from)
      }
    }
  }
}

/** Whether a writer needs consent to give the offsets up. */
export function needsConsent(absence: Absence, former: FormerLog): boolean {
  const name = basename(former.dir)
  const { suffix } = parsePartitionFolder(name) ?? {}
  if (absence.fate !== 'lost' || suffix === '-delete' || suffix === '-stray') return false
  // A snapshot may replace the start of the metadata log.
  if (absence.where === 'start') return name !== METADATA_FOLDER
  const mayBeTail =
    absence.where === 'end' && absence.gzipped === undefined && former.bases.length > 0
  return !mayBeTail || wasSynced(former, absence.from)
}

export function lostOffsetsOf(absence: Absence, shown: string): LostOffsets {
  const { from, to } = absence
  return { firstOffset: from, lastOffset: to - 1n, message: absenceNote(absence, shown) }
}

/** Puts an empty segment into a gap, as the cleaner leaves one, with a time that tells the two apart. */
export function markGap(fs: FileSystem, dir: string, from: bigint): void {
  for (const nameOf of [offsetIndexFileName, timeIndexFileName, logFileName])
    replaceFile(fs, join(dir, nameOf(from)), new Uint8Array())
  restoreModified(fs, join(dir, logFileName(from)), GAP_MARK_MODIFIED_MS)
  // Without a snapshot, the mark is known even in a copy that has other times.
  fs.remove(join(dir, snapshotFileName(from)))
}

/**
 * Whether the log had been closed, rolled or flushed beyond an offset. Kafka stores its high
 * watermark without syncing the log, so an ordinary power cut leaves that beyond the end.
 */
function wasSynced({ root, snapshots, lostBases }: FormerLog, end: bigint): boolean {
  return (
    root?.cleanShutdown === true ||
    (root?.recoveryPoint ?? 0n) > end ||
    (snapshots.at(-1) ?? 0n) > end ||
    (lostBases.at(-1) ?? -1n) >= end
  )
}
