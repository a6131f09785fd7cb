import { basename, join, resolve } from 'node:path'
import { firstAbove, lastUpTo } from '../../base/collections/binary-search.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import { METADATA_DIR_NAME } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import { GAP_MARK_MODIFIED_MS } from '../../kafka/internal-topics/placement/compaction.ts'
import {
  type ConfigProperties,
  logDirOf,
  endPositionOf,
  type FileSystem,
  logFileName,
  type ProvenLostOffsets,
  lowerEndCheckpoints,
  offsetIndexFileName,
  offsetOfFileName,
  parsePartitionDir,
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
import type { ExpectedLog } from '../locate/partition/expected-log.ts'
import { type Absence, absenceNote, reportedPart } from './absence.ts'
import { MissingOffsets } from './missing-offsets.ts'

/**
 * The offsets that a log lacks, determined before a writer opens it, because opening removes the
 * indexes and producer snapshots that prove a loss. The writer needs the user's consent to continue
 * after a proven loss. A directory that does not exist lacks nothing.
 */
export class WriterLosses {
  readonly missing: MissingOffsets | undefined
  /** All offsets that are lost or possibly lost. */
  readonly absences: readonly Absence[]
  /** The absences that a writer may give up only with the user's consent. */
  readonly proven: readonly Absence[]
  readonly #dir: string
  readonly #displayPath: string
  readonly #config: ConfigProperties | undefined

  /** @param config the topic's configs as the user has stated them */
  constructor(log: PartitionDir & { readonly displayPath?: string }, config?: ConfigProperties) {
    this.#dir = resolve(log.dir)
    this.#displayPath = log.displayPath ?? log.dir
    this.#config = config
    const missing = ifIntact(() => new MissingOffsets(log, { config }))
    const find = (): Absence[] | undefined =>
      missing?.expected.bases.length === 0 ? reportedPart(missing.atEnd(0n)) : missing?.within()
    this.missing = missing
    this.absences = ifIntact(find) ?? []
    this.proven = this.absences.filter(
      (each) => missing !== undefined && needsConsent(each, missing.expected),
    )
  }

  /** One note for each absence. */
  get notes(): string[] {
    return this.absences.map((each) => absenceNote(each, this.#displayPath))
  }

  /**
   * Returns the lost offsets whose proof opening the log would remove, and which therefore need
   * consent.
   *
   * @param tried the result of a trial, which is a recovery of the log in memory
   * (storage/opening/trial.ts). Its `cuts` are the truncations of that recovery, and `records`
   * counts the valid records that they remove.
   * @param isIncluded selects the absences to include
   */
  needingConsent(
    tried: TriedLog | undefined,
    isIncluded: (absence: Absence) => boolean = () => true,
  ): ProvenLostOffsets[] {
    // Damage that no valid record follows is invisible in the batch headers, so only the trial's
    // truncations reveal it.
    const isCut = tried?.records === 0 && tried.cuts.length > 0
    const inner = isCut ? (ifIntact(() => this.#lossesBetween(tried)) ?? []) : []
    const end = isCut ? ifIntact(() => this.#findLossAfter(tried.logEndOffset)) : undefined
    const before = [...this.proven, ...inner]
    const all = end ? [...before.filter(({ to }) => to <= end.from), end] : before
    return all.filter(isIncluded).map((each) => lostOffsetsOf(each, this.#displayPath))
  }

  /**
   * Returns the offsets that the trial has truncated from closed segments. The loader also recovers
   * a closed segment that lacks its index, and then keeps the segments after it.
   */
  #lossesBetween({ cuts, logEndOffset, onlyZeros }: TriedLog): Absence[] {
    const { missing } = this
    if (missing === undefined) return []
    const { fs, dir, bases, logStartOffset } = missing.expected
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

  /**
   * Returns the loss after the last intact batch, which ends at `from`. Damage at the log end is a
   * harmless torn tail only if nothing proves that the log had reached further.
   */
  #findLossAfter(from: bigint): Absence | undefined {
    if (this.missing === undefined) return undefined
    const absence = this.missing.atEnd(from, true)
    if (absence !== undefined && needsConsent(absence, this.missing.expected)) return absence
    // The recovery point that kafkats stores in a partition's own checkpoint counts only while the
    // header of its batch is still there.
    const { fs, dir, logDirState } = this.missing.expected
    const batch = storedOffsetsOf(fs, dir, logDirState).stored?.recoveryPoint?.batch
    if (batch === undefined || batch.lastOffset < from) return undefined
    if (endPositionOf(fs, dir, batch) === undefined) return undefined
    return { from, to: batch.lastOffset + 1n, where: 'end', fate: 'lost', evidence: 'closed' }
  }

  /**
   * Removes the proof of the losses that would survive opening the log, so that an accepted loss is
   * not reported again. The caller must have locked the partition, and opens it next.
   */
  giveUp(fs: FileSystem, isIncluded: (absence: Absence) => boolean = () => true): void {
    const expected = this.missing?.expected
    if (expected === undefined) return
    const dir = this.#dir
    const logDir = logDirOf(fs, dir)
    for (const { from, where, gzipped } of this.proven.filter(isIncluded)) {
      if (where === 'start' || gzipped !== undefined) continue
      // Opening rebuilds an index that is missing, but trusts one that names lost offsets.
      const base = lastUpTo(expected.bases, from)
      if (base !== undefined && expected.indexedBeyond(base, from) !== undefined)
        fs.remove(join(dir, offsetIndexFileName(base)))
      if (where === 'end') {
        if (logDir !== undefined) lowerEndCheckpoints(fs, { logDir, dirName: basename(dir) }, from)
      } else if (logDir !== undefined || this.#config?.['cleanup.policy'] !== undefined) {
        // If the topic's policy is known, the gap itself proves the loss, so it is marked as
        // accepted.
        if (base === undefined || !endsWithAddedMarker(fs, dir, base)) markGap(fs, dir, from)
      }
    }
  }
}

/**
 * Whether a writer needs the user's consent to give up the offsets. It does for a proven loss,
 * except in a `-delete` or `-stray` directory, and except for a tail that was never synced.
 */
export function needsConsent(absence: Absence, expected: ExpectedLog): boolean {
  const name = basename(expected.dir)
  const { suffix } = parsePartitionDir(name) ?? {}
  if (absence.fate !== 'lost' || suffix === '-delete' || suffix === '-stray') return false
  // A KRaft snapshot may replace the start of the metadata log.
  if (absence.where === 'start') return name !== METADATA_DIR_NAME
  const mayBeTail =
    absence.where === 'end' && absence.gzipped === undefined && expected.bases.length > 0
  return !mayBeTail || wasSynced(expected, absence.from)
}

export function lostOffsetsOf(absence: Absence, displayPath: string): ProvenLostOffsets {
  const { from, to } = absence
  return { firstOffset: from, lastOffset: to - 1n, message: absenceNote(absence, displayPath) }
}

/**
 * Marks a gap as accepted by putting an empty segment into it, like one that the cleaner leaves. A
 * special modification time distinguishes the mark from the cleaner's segments.
 */
export function markGap(fs: FileSystem, dir: string, from: bigint): void {
  for (const nameOf of [offsetIndexFileName, timeIndexFileName, logFileName])
    replaceFile(fs, join(dir, nameOf(from)), new Uint8Array())
  restoreModified(fs, join(dir, logFileName(from)), GAP_MARK_MODIFIED_MS)
  // The missing producer snapshot identifies the mark even in a copy that has lost the modification
  // times.
  fs.remove(join(dir, snapshotFileName(from)))
}

/**
 * Whether the log had been closed, rolled or flushed beyond the offset `end`. The high watermark is
 * no such proof: Kafka stores it without syncing the log, so an ordinary power cut leaves it beyond
 * the end.
 */
function wasSynced({ logDirState, snapshots, lostBases }: ExpectedLog, end: bigint): boolean {
  return (
    logDirState?.cleanShutdown === true ||
    (logDirState?.recoveryPoint ?? 0n) > end ||
    (snapshots.at(-1) ?? 0n) > end ||
    (lostBases.at(-1) ?? -1n) >= end
  )
}
