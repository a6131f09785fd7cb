import { dirname, join } from 'node:path'
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { countUpTo, lastUpTo } from '../../base/collections/count-while.ts'
import { highest } from '../../base/collections/highest.ts'
import { memoized } from '../../base/collections/memoized.ts'
import { GAP_MARK_MODIFIED_MS } from '../../internal-topics/placement/compaction.ts'
import {
  CLEANER_OFFSET_CHECKPOINT_NAME,
  compareBackups,
  DELETED_SUFFIX,
  type GapFacts,
  GAPS_OF_CLEANER,
  logFileName,
  offsetIndexFileName,
  snapshotFileName,
  SWAP_SUFFIX,
  timeIndexFileName,
} from '../../storage/index.ts'
import { endsWithAddedMarker, isRewrittenSegment, segmentEndOf } from '../scan/segment-probes.ts'
import type { OffsetSpan } from './absence.ts'
import { type Backup, backupsOf } from '../locate/backup-manifests.ts'
import { hasProducerFrom } from './edge-facts.ts'
import type { FormerLog } from '../locate/former-log.ts'
import { findCleanerLimit } from './repeated-key.ts'

/** A few records in a row are no sign that the cleaner has been absent, so the segments beyond a short one count as nearby too. */
const NEARBY_OFFSETS = 100n

type Nearby = Pick<GapFacts, 'isNearRewritten' | 'otherGapCount'>

/** Reads what the files of a log show of its gaps between segments. Each segment is probed once. */
export class GapEvidence {
  readonly #former: FormerLog
  readonly #lastRewritten: bigint
  #erasures: readonly Backup[] | undefined
  #cleanerLimit = -1n
  #lastCleaned: bigint | undefined
  #emptied: bigint | undefined

  /** @param lastRewritten see `MissingOffsetsOptions` */
  constructor(former: FormerLog, lastRewritten = MAX_INT64) {
    this.#former = former
    this.#lastRewritten = lastRewritten
  }

  readonly #isEmpty = memoized((base: bigint): boolean => {
    const { fs, dir } = this.#former
    return fs.stat(join(dir, logFileName(base)))?.size === 0
  })

  readonly #isRewritten = memoized((base: bigint): boolean => {
    const { fs, dir } = this.#former
    if (base > this.#lastRewritten || !isRewrittenSegment(fs, dir, base)) return false
    const backupDir = this.#backupBeforeErasures(logFileName(base))
    return backupDir === undefined || isRewrittenSegment(fs, backupDir, base)
  })

  /** Whether the cleaner has worked on the segment of an offset. It takes the segments in their order, so a later one shows that too. */
  isCleanedAt(offset: bigint): boolean {
    const { bases, compactedBelow } = this.#former
    if (offset < compactedBelow) return true
    this.#lastCleaned ??= bases.findLast((base) => this.#isRewritten(base)) ?? -1n
    return this.#lastCleaned >= this.segmentOf(offset)
  }

  /** The backup that has a segment as it was before `erase` gave it its present size. */
  #backupBeforeErasures(name: string): string | undefined {
    const { fs, dir } = this.#former
    this.#erasures ??= backupsOf(fs, dir)
      .filter(({ manifest }) => manifest.command === 'erase')
      .sort((a, b) => compareBackups(b.backupDir, a.backupDir))
    let found: string | undefined
    for (const { backupDir, manifest } of this.#erasures) {
      const size = fs.stat(join(found ?? dir, name))?.size
      if (size !== undefined && manifest.sizesAfter?.[name] === size) found = backupDir
    }
    return found
  }

  readonly endOf = memoized((base: bigint) => segmentEndOf(this.#former.fs, this.#former.dir, base))

  /** The base offset of the segment in which an offset belongs; -1 before the first. */
  segmentOf(offset: bigint): bigint {
    const { bases } = this.#former
    return bases[countUpTo(bases, offset) - 1] ?? -1n
  }

  factsOf(
    gap: OffsetSpan,
  ): Omit<GapFacts, 'policy' | 'isOnlyReplica' | 'wasLeader' | 'isInReplica' | 'mayBeInPass'> {
    const checkpoint = this.#checkpointAt(gap)
    const isIndexed = this.isIndexed(gap)
    // Most gaps lie below the checkpoint, where the batches around them need not be read.
    const isSettled = isIndexed || checkpoint === 'after'
    const { fs, dir } = this.#former
    return {
      checkpoint,
      lacksCheckpointFile:
        checkpoint === 'none' && !fs.exists(join(dirname(dir), CLEANER_OFFSET_CHECKPOINT_NAME)),
      isIndexed,
      snapshot: isSettled ? 'none' : this.#snapshotIn(gap),
      isNamedLater: !isSettled && hasProducerFrom(this.#former, gap.to, gap.from),
      emptySegment: isSettled ? 'none' : this.#emptySegmentAt(gap.from),
      ...(isSettled ? { isNearRewritten: false, otherGapCount: 0 } : this.#nearby(gap)),
    }
  }

  isIndexed({ from, to }: OffsetSpan): boolean {
    const former = this.#former
    const { fs, dir, lostBases } = former
    const isThere = (base: bigint): boolean => fs.exists(join(dir, offsetIndexFileName(base)))
    const inGap = lostBases.slice(countUpTo(lostBases, from - 1n), countUpTo(lostBases, to - 1n))
    if (inGap.some(isThere)) return true
    const segment = this.segmentOf(from)
    const indexed = former.indexedBeyond(segment, from)
    if (indexed === undefined || indexed > to) return false
    // A broker may have appended since the caller looked, so the end is read again.
    return (segmentEndOf(fs, dir, segment)?.nextOffset ?? to) <= from
  }

  /**
   * Whether a gap is an empty segment that an unfinished pass may have left. The cleaner replaces
   * the segments in their order, and moves its checkpoint only after the last.
   */
  mayBeInPass(
    gap: OffsetSpan,
    facts: Pick<GapFacts, 'checkpoint' | 'emptySegment' | 'lacksCheckpointFile'>,
  ): boolean {
    // Kafka's cleaner creates its file when it starts.
    if (facts.emptySegment === 'none' || facts.lacksCheckpointFile) return false
    // A segment that the cleaner has merged into this one would have lost its snapshot.
    if (facts.checkpoint === 'in' && (this.#former.cleanedTo ?? 0n) > gap.from) return false
    return this.#mayBeEmptied(gap)
  }

  /**
   * Whether the files show that the cleaner has passed a gap at the end of a segment. A snapshot in
   * it may then be one that a restart has left inside that segment.
   * @param wasLeader the log has not copied the work of another replica's cleaner
   */
  isPassed(
    { from, to }: OffsetSpan,
    facts: Pick<GapFacts, 'lacksCheckpointFile' | 'wasLeader'>,
  ): boolean {
    const { fs, dir, root, cleanedTo = 0n, cleanerLogs } = this.#former
    const base = this.segmentOf(from)
    const sizeOf = (name: string): number => fs.stat(join(dir, name))?.size ?? 0
    const wasLarger = (): boolean =>
      sizeOf(logFileName(base, DELETED_SUFFIX)) > sizeOf(logFileName(base))
    const isReplaced = (old: bigint): boolean =>
      old >= cleanedTo && (old === base ? wasLarger() : old > base && old < to)
    // The cleaner takes the segments in their order. It writes a `.cleaned` file, renames that to `.swap`, and renames the segments
    // that it replaces to `.deleted`. Those below the checkpoint may be left from an earlier pass.
    if (cleanerLogs.cleaned.some((each) => each >= to)) return true
    if (cleanerLogs.swapped.some((each) => each >= base)) return true
    if (cleanerLogs.deleted.some(isReplaced)) return true
    if (facts.lacksCheckpointFile && root !== undefined) return false
    if (this.#lastEmptied() >= to) return true
    return facts.wasLeader && this.isCleanedAt(to) && this.#mayHaveReached(from)
  }

  /**
   * Whether the files of a running or interrupted pass explain a gap in a topic that no config calls
   * compacted. A broker's default may compact it, and no checkpoint shows that before the first pass
   * ends. Other work leaves such files too, so the gap must also look like the cleaner's.
   */
  isInFirstPass(gap: OffsetSpan): boolean {
    const { fs, storedFs, dir, bases, cleanerLogs } = this.#former
    const { cleaned, swapped, deleted } = cleanerLogs
    const sizeOf = (base: bigint): number => fs.stat(join(dir, logFileName(base)))?.size ?? 0
    // The old segment is renamed only after the new one has become a `.swap` file.
    const formerSizeOf = (base: bigint): number =>
      storedFs.stat(join(dir, logFileName(base, deleted.includes(base) ? DELETED_SUFFIX : '')))
        ?.size ?? 0
    // Retention and truncation delete a segment without putting another in its place.
    const isReplaced = (base: bigint): boolean =>
      base !== bases.at(-1) &&
      this.segmentOf(base) === base &&
      formerSizeOf(base) >= Math.max(1, sizeOf(base))
    const base = this.segmentOf(gap.from)
    // A segment stays until its cleaned copy has become a `.swap` file.
    if (cleaned.some((each) => each > base && each < gap.to && !deleted.includes(each)))
      return false
    const done = [...swapped, ...deleted.filter(isReplaced)]
    const hasMerged = deleted.some((each) => each > base && each < gap.to)
    if (done.includes(base) && formerSizeOf(base) > sizeOf(base)) return true
    if (hasMerged && (swapped.includes(base) || deleted.includes(base))) return true
    // The cleaner takes the segments in their order, and the files that it has replaced go after a minute.
    if (![...done, ...cleaned].some((each) => each >= gap.to)) return false
    if (base === gap.from && this.#isEmpty(base)) return this.#mayBeEmptied(gap)
    const hasRemoved = this.isCleanedAt(bases[0] ?? base) || this.#lastEmptied() >= 0n
    return hasRemoved && this.#mayHaveReached(gap.from)
  }

  /** The base offset of the last segment that the cleaner may have emptied; -1 without one. */
  #lastEmptied(): bigint {
    const { bases } = this.#former
    // Only the first empty segment beyond the cleaner's limit costs a search.
    const limit = (): bigint => (this.#cleanerLimit < 0n ? MAX_INT64 : this.#cleanerLimit)
    const isEmptied = (from: bigint, at: number): boolean => {
      const to = bases[at + 1]
      if (to === undefined || from > limit() || !this.#isEmpty(from)) return false
      return this.#emptySegmentAt(from) === 'rolled' && this.#mayBeEmptied({ from, to })
    }
    return (this.#emptied ??= bases.findLast(isEmptied) ?? -1n)
  }

  /**
   * Whether an empty segment is as the cleaner leaves it: its indexes are empty too, and its snapshot is untouched. An empty
   * snapshot shows that something else has emptied the files.
   * @param gap the offsets of an empty segment
   */
  #mayBeEmptied({ from, to }: OffsetSpan): boolean {
    const { fs, dir, bases, snapshots } = this.#former
    if (this.#emptySegmentAt(from) === 'mark') return false
    const sizeOf = (name: string): number | undefined => fs.stat(join(dir, name))?.size
    // A swap renames the log before its indexes.
    const isEmptyIndex = (name: string): boolean =>
      (sizeOf(name + SWAP_SUFFIX) ?? sizeOf(name)) === 0
    if (![offsetIndexFileName(from), timeIndexFileName(from)].every(isEmptyIndex)) return false
    if (sizeOf(snapshotFileName(from)) === 0) return false
    // The records that replace those of the gap lie below the active segment, unless a truncation
    // is removing them. That begins with the cleaner's checkpoint and the later snapshots.
    const lastKept = bases.findLast((base) => base !== bases.at(-1) && !this.#isEmpty(base))
    if ((lastKept ?? from) < to && (snapshots.at(-1) ?? to) >= to) return false
    return this.#mayHaveReached(from)
  }

  /** False if a key that the cleaner would have removed on its way to the offset is still there. */
  #mayHaveReached(offset: bigint): boolean {
    // A running cleaner may have gone on since the last search.
    if (this.#cleanerLimit < offset)
      this.#cleanerLimit = findCleanerLimit(this.#former) ?? MAX_INT64
    return this.#cleanerLimit >= offset
  }

  #emptySegmentAt(base: bigint): GapFacts['emptySegment'] {
    const { fs, dir, snapshots } = this.#former
    const before = this.segmentOf(base)
    if (before !== base) return endsWithAddedMarker(fs, dir, before) ? 'mark' : 'none'
    if (fs.stat(join(dir, logFileName(base)))?.mtimeMs === GAP_MARK_MODIFIED_MS) return 'mark'
    return snapshots[countUpTo(snapshots, base) - 1] === base ? 'rolled' : 'bare'
  }

  #checkpointAt({ from, to }: OffsetSpan): GapFacts['checkpoint'] {
    const { cleanedTo, compactedBelow, snapshots } = this.#former
    if (compactedBelow >= to) return 'after'
    if (cleanedTo === undefined) return 'none'
    return cleanedTo >= from && lastUpTo(snapshots, cleanedTo) === cleanedTo ? 'in' : 'before'
  }

  /** The snapshot of a segment that is still there says nothing of a missing one. */
  #snapshotIn({ from, to }: OffsetSpan): GapFacts['snapshot'] {
    const { snapshots, cleanedTo } = this.#former
    const last = snapshots[countUpTo(snapshots, to - 1n) - 1] ?? -1n
    const first = highest(from, cleanedTo)
    if (last < first || this.segmentOf(last) === last) return 'none'
    return last > first || hasProducerFrom(this.#former, to, first) ? 'naming' : 'at-start'
  }

  /** The segments below the cleaner's checkpoint do not count, because they tell nothing of how far it has got since. */
  #nearby({ from, to }: OffsetSpan): Nearby {
    const { bases, cleanedTo = 0n } = this.#former
    let [isNearRewritten, otherGapCount] = [false, 0]
    const walk = (first: number, step: 1 | -1): void => {
      for (let [at, passed] = [first, 0n]; passed < NEARBY_OFFSETS; at += step) {
        const base = bases[at]
        if (base === undefined || base < cleanedTo) return
        if (isNearRewritten && otherGapCount >= GAPS_OF_CLEANER) return
        if (!this.#isEmpty(base)) {
          isNearRewritten ||= this.#isRewritten(base)
          passed += (this.endOf(base)?.nextOffset ?? base + NEARBY_OFFSETS) - base
        }
        // The gap on the far side of the segment counts only if the segment is short.
        if (passed < NEARBY_OFFSETS && this.#hasUnnamedGapAfter(step === 1 ? at : at - 1))
          otherGapCount++
      }
    }
    walk(countUpTo(bases, to) - 1, 1)
    walk(countUpTo(bases, from) - 1, -1)
    return { isNearRewritten, otherGapCount }
  }

  readonly #hasUnnamedGapAfter = memoized((at: number): boolean => {
    const [base, to] = [this.#former.bases[at], this.#former.bases[at + 1]]
    const end = base === undefined || to === undefined ? undefined : this.endOf(base)
    if (to === undefined || end?.isClean !== true || end.nextOffset >= to) return false
    const gap = { from: end.nextOffset, to }
    return !this.isIndexed(gap) && this.#snapshotIn(gap) === 'none'
  })
}
