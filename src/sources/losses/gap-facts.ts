/**
 * Gathers the evidence on a gap between two segments of a log, from which
 * storage/segments/loss-rules.ts decides whether compaction has removed the offsets or a segment is
 * lost. That file defines the fields of `GapFacts`. The evidence comes from the expected log, which
 * is the log as its side files describe it (sources/locate/partition/expected-log.ts).
 *
 * A pass is one run of the log cleaner over a partition. A segment is rewritten if records were
 * removed from within it. A mark is an empty segment or an added marker by which kafkats has
 * recorded that a gap was accepted.
 */
import { dirname, join } from 'node:path'
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { countUpTo, lastUpTo } from '../../base/collections/binary-search.ts'
import { highest } from '../../base/collections/highest.ts'
import { memoized } from '../../base/collections/memoized.ts'
import { GAP_MARK_MODIFIED_MS } from '../../kafka/internal-topics/placement/compaction.ts'
import {
  CLEANER_OFFSET_CHECKPOINT_NAME,
  compareBackups,
  DELETED_SUFFIX,
  type GapFacts,
  MIN_GAPS_FOR_COMPACTION,
  logFileName,
  offsetIndexFileName,
  snapshotFileName,
  SWAP_SUFFIX,
  timeIndexFileName,
} from '../../storage/index.ts'
import { endsWithAddedMarker, isRewrittenSegment, segmentEndOf } from '../scan/segment-probes.ts'
import type { OffsetSpan } from './absence.ts'
import { type Backup, backupsOf } from '../locate/partition/backup-manifests.ts'
import { hasProducerFrom } from './edge-facts.ts'
import type { ExpectedLog } from '../locate/partition/expected-log.ts'
import { findCleanerLimit } from './repeated-key.ts'

/**
 * The number of offsets on each side of a gap that count as nearby. A few consecutive records do
 * not show that the cleaner has not been there, so the search continues past short segments.
 */
const NEARBY_OFFSETS = 100n

type Nearby = Pick<GapFacts, 'isNearRewritten' | 'otherGapCount'>

/** Examines the files of one log for evidence on its gaps. Each segment is probed only once. */
export class GapEvidence {
  readonly #expected: ExpectedLog
  readonly #lastRewritten: bigint
  /** The backups of `kafkats erase`, newest first. They are read on first use. */
  #erasures: readonly Backup[] | undefined
  /** The offset beyond which the cleaner cannot have got, or -1 before the first search for it. */
  #cleanerLimit = -1n
  /** The cached base offset of the last rewritten segment, or -1 if there is none. */
  #lastCleanedBase: bigint | undefined
  /** The cached result of {@link #lastEmptied}. */
  #lastEmptiedBase: bigint | undefined

  /**
   * @param lastRewritten the base offset of the last rewritten segment, if the caller knows it.
   * Later segments are not probed.
   */
  constructor(expected: ExpectedLog, lastRewritten = MAX_INT64) {
    this.#expected = expected
    this.#lastRewritten = lastRewritten
  }

  readonly #isEmpty = memoized((base: bigint): boolean => {
    const { fs, dir } = this.#expected
    return fs.stat(join(dir, logFileName(base)))?.size === 0
  })

  readonly #isRewritten = memoized((base: bigint): boolean => {
    const { fs, dir } = this.#expected
    if (base > this.#lastRewritten || !isRewrittenSegment(fs, dir, base)) return false
    const backupDir = this.#backupBeforeErasures(logFileName(base))
    return backupDir === undefined || isRewrittenSegment(fs, backupDir, base)
  })

  /**
   * Whether the cleaner has worked on the segment that contains `offset`. The cleaner processes
   * segments in order, so a later rewritten segment proves that too.
   */
  isCleanedAt(offset: bigint): boolean {
    const { bases, compactedBelow } = this.#expected
    if (offset < compactedBelow) return true
    this.#lastCleanedBase ??= bases.findLast((base) => this.#isRewritten(base)) ?? -1n
    return this.#lastCleanedBase >= this.segmentOf(offset)
  }

  /**
   * Returns the backup directory that has a segment as it was before `kafkats erase` rewrote it, so
   * that an erasure is not taken for compaction. Returns undefined if no erasure gave the segment
   * its present size.
   */
  #backupBeforeErasures(name: string): string | undefined {
    const { fs, dir } = this.#expected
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

  readonly endOf = memoized((base: bigint) =>
    segmentEndOf(this.#expected.fs, this.#expected.dir, base),
  )

  /**
   * Returns the base offset of the segment in which an offset belongs, or -1 for an offset before
   * the first segment.
   */
  segmentOf(offset: bigint): bigint {
    const { bases } = this.#expected
    return bases[countUpTo(bases, offset) - 1] ?? -1n
  }

  /**
   * Returns the facts about a gap that the files show. The caller adds those that need the
   * metadata, and `mayBeInPass`.
   */
  factsOf(
    gap: OffsetSpan,
  ): Omit<GapFacts, 'policy' | 'isOnlyReplica' | 'wasLeader' | 'isInReplica' | 'mayBeInPass'> {
    const checkpoint = this.#checkpointAt(gap)
    const isIndexed = this.isIndexed(gap)
    // Most gaps lie below the checkpoint, where the batches around them need not be read.
    const isSettled = isIndexed || checkpoint === 'after'
    const { fs, dir } = this.#expected
    return {
      checkpoint,
      lacksCheckpointFile:
        checkpoint === 'none' && !fs.exists(join(dirname(dir), CLEANER_OFFSET_CHECKPOINT_NAME)),
      isIndexed,
      snapshot: isSettled ? 'none' : this.#snapshotIn(gap),
      isNamedLater: !isSettled && hasProducerFrom(this.#expected, gap.to, gap.from),
      emptySegment: isSettled ? 'none' : this.#emptySegmentAt(gap.from),
      ...(isSettled ? { isNearRewritten: false, otherGapCount: 0 } : this.#nearby(gap)),
    }
  }

  /**
   * Whether an index names offsets in the gap. It may be the index of a missing segment, or that of
   * the segment before the gap.
   */
  isIndexed({ from, to }: OffsetSpan): boolean {
    const expected = this.#expected
    const { fs, dir, lostBases } = expected
    const isThere = (base: bigint): boolean => fs.exists(join(dir, offsetIndexFileName(base)))
    const inGap = lostBases.slice(countUpTo(lostBases, from - 1n), countUpTo(lostBases, to - 1n))
    if (inGap.some(isThere)) return true
    const segment = this.segmentOf(from)
    const indexed = expected.indexedBeyond(segment, from)
    if (indexed === undefined || indexed > to) return false
    // A broker may have appended since the caller looked, so the segment's end is read again.
    return (segmentEndOf(fs, dir, segment)?.nextOffset ?? to) <= from
  }

  /**
   * Whether a gap is an empty segment that an unfinished pass may have left. The cleaner replaces
   * the segments in order, and moves its checkpoint only after the last one.
   */
  mayBeInPass(
    gap: OffsetSpan,
    facts: Pick<GapFacts, 'checkpoint' | 'emptySegment' | 'lacksCheckpointFile'>,
  ): boolean {
    // Kafka's cleaner creates its checkpoint file when it starts, so no pass has run if that file
    // is missing.
    if (facts.emptySegment === 'none' || facts.lacksCheckpointFile) return false
    // A segment that the cleaner had merged into this one would have lost its producer snapshot.
    if (facts.checkpoint === 'in' && (this.#expected.cleanedTo ?? 0n) > gap.from) return false
    return this.#mayBeEmptied(gap)
  }

  /**
   * Whether the files show that the cleaner has already gone past a gap at the end of a segment. A
   * producer snapshot in the gap may then be one that a restart left inside that segment, and
   * proves no loss.
   * @param facts.wasLeader whether this replica wrote the offsets itself, so that it has not copied
   * the work of another replica's cleaner
   */
  hasCleanerPassed(
    { from, to }: OffsetSpan,
    facts: Pick<GapFacts, 'lacksCheckpointFile' | 'wasLeader'>,
  ): boolean {
    const { fs, dir, logDirState, cleanedTo = 0n, cleanerLogs } = this.#expected
    const base = this.segmentOf(from)
    const sizeOf = (name: string): number => fs.stat(join(dir, name))?.size ?? 0
    const wasLarger = (): boolean =>
      sizeOf(logFileName(base, DELETED_SUFFIX)) > sizeOf(logFileName(base))
    const isReplaced = (old: bigint): boolean =>
      old >= cleanedTo && (old === base ? wasLarger() : old > base && old < to)
    // The cleaner processes the segments in order. It writes a `.cleaned` file, renames that to
    // `.swap`, and renames the segments that it replaces to `.deleted`. Deleted files below the
    // checkpoint may be left from an earlier pass.
    if (cleanerLogs.cleaned.some((each) => each >= to)) return true
    if (cleanerLogs.swapped.some((each) => each >= base)) return true
    if (cleanerLogs.deleted.some(isReplaced)) return true
    if (facts.lacksCheckpointFile && logDirState !== undefined) return false
    // The cleaner has emptied a later segment, so it has been here before.
    if (this.#lastEmptied() >= to) return true
    return facts.wasLeader && this.isCleanedAt(to) && this.#mayHaveReached(from)
  }

  /**
   * Whether the files of a running or interrupted pass explain a gap in a topic that is not
   * configured as compacted. A default in the broker's own configuration may still compact it, and
   * no checkpoint shows that before the first pass ends. Other operations leave such files too, so
   * the gap must also look like the cleaner's work.
   */
  isInFirstPass(gap: OffsetSpan): boolean {
    const { fs, storedFs, dir, bases, cleanerLogs } = this.#expected
    const { cleaned, swapped, deleted } = cleanerLogs
    const sizeOf = (base: bigint): number => fs.stat(join(dir, logFileName(base)))?.size ?? 0
    // The old segment is renamed only after the new one has become a `.swap` file.
    const previousSizeOf = (base: bigint): number =>
      storedFs.stat(join(dir, logFileName(base, deleted.includes(base) ? DELETED_SUFFIX : '')))
        ?.size ?? 0
    // Retention and truncation delete a segment without putting another in its place.
    const isReplaced = (base: bigint): boolean =>
      base !== bases.at(-1) &&
      this.segmentOf(base) === base &&
      previousSizeOf(base) >= Math.max(1, sizeOf(base))
    const base = this.segmentOf(gap.from)
    // The cleaner keeps a segment until its cleaned copy has become a `.swap` file, so a `.cleaned`
    // file without its segment means a loss.
    if (cleaned.some((each) => each > base && each < gap.to && !deleted.includes(each)))
      return false
    const replacedBases = [...swapped, ...deleted.filter(isReplaced)]
    const hasMerged = deleted.some((each) => each > base && each < gap.to)
    // The cleaner has replaced the segment before the gap by a smaller one, or has merged the
    // segments of the gap into it.
    if (replacedBases.includes(base) && previousSizeOf(base) > sizeOf(base)) return true
    if (hasMerged && (swapped.includes(base) || deleted.includes(base))) return true
    // The cleaner processes the segments in order, and the files that it has replaced are deleted
    // after a minute. Its files at a later offset therefore show that it has been here.
    if (![...replacedBases, ...cleaned].some((each) => each >= gap.to)) return false
    if (base === gap.from && this.#isEmpty(base)) return this.#mayBeEmptied(gap)
    const hasRemoved = this.isCleanedAt(bases[0] ?? base) || this.#lastEmptied() >= 0n
    return hasRemoved && this.#mayHaveReached(gap.from)
  }

  /**
   * Returns the base offset of the last segment that the cleaner may have emptied, or -1 if there
   * is none.
   */
  #lastEmptied(): bigint {
    const { bases } = this.#expected
    // Once the cleaner's limit is known, the empty segments beyond it are skipped, so only the
    // first of them costs a search for keys.
    const limit = (): bigint => (this.#cleanerLimit < 0n ? MAX_INT64 : this.#cleanerLimit)
    const isEmptied = (from: bigint, at: number): boolean => {
      const to = bases[at + 1]
      if (to === undefined || from > limit() || !this.#isEmpty(from)) return false
      return this.#emptySegmentAt(from) === 'rolled' && this.#mayBeEmptied({ from, to })
    }
    return (this.#lastEmptiedBase ??= bases.findLast(isEmptied) ?? -1n)
  }

  /**
   * Whether an empty segment looks as the cleaner leaves it: its indexes are empty too, and its
   * producer snapshot is untouched. An empty snapshot shows that something else has emptied the
   * files. `from` and `to` are the offsets of the segment.
   */
  #mayBeEmptied({ from, to }: OffsetSpan): boolean {
    const { fs, dir, bases, snapshots } = this.#expected
    if (this.#emptySegmentAt(from) === 'mark') return false
    const sizeOf = (name: string): number | undefined => fs.stat(join(dir, name))?.size
    // A swap renames the log before its indexes.
    const isEmptyIndex = (name: string): boolean =>
      (sizeOf(name + SWAP_SUFFIX) ?? sizeOf(name)) === 0
    if (![offsetIndexFileName(from), timeIndexFileName(from)].every(isEmptyIndex)) return false
    if (sizeOf(snapshotFileName(from)) === 0) return false
    // The records that supersede those of the gap must lie in a later closed segment, unless a
    // truncation is removing them. A truncation first lowers the cleaner's checkpoint and removes
    // the later snapshots.
    const lastKept = bases.findLast((base) => base !== bases.at(-1) && !this.#isEmpty(base))
    if ((lastKept ?? from) < to && (snapshots.at(-1) ?? to) >= to) return false
    return this.#mayHaveReached(from)
  }

  /**
   * Whether the cleaner may have reached `offset`. It cannot have if a record that it would have
   * removed on its way is still there.
   */
  #mayHaveReached(offset: bigint): boolean {
    // The search is repeated because a running cleaner may have advanced since the last one.
    if (this.#cleanerLimit < offset)
      this.#cleanerLimit = findCleanerLimit(this.#expected) ?? MAX_INT64
    return this.#cleanerLimit >= offset
  }

  /**
   * Classifies the segment that begins at the start of a gap: an accepted gap's `mark`, `rolled` if
   * it has a producer snapshot, and otherwise `bare`. It is `none` if no segment begins there and
   * the previous one does not end in an added marker.
   */
  #emptySegmentAt(base: bigint): GapFacts['emptySegment'] {
    const { fs, dir, snapshots } = this.#expected
    const before = this.segmentOf(base)
    if (before !== base) return endsWithAddedMarker(fs, dir, before) ? 'mark' : 'none'
    if (fs.stat(join(dir, logFileName(base)))?.mtimeMs === GAP_MARK_MODIFIED_MS) return 'mark'
    return snapshots[countUpTo(snapshots, base) - 1] === base ? 'rolled' : 'bare'
  }

  /**
   * Says whether the cleaner's checkpoint lies `before`, `in` or `after` a gap, or `none` if the
   * partition has none. It is `in` the gap only if a producer snapshot shows that a segment began
   * at it.
   */
  #checkpointAt({ from, to }: OffsetSpan): GapFacts['checkpoint'] {
    const { cleanedTo, compactedBelow, snapshots } = this.#expected
    if (compactedBelow >= to) return 'after'
    if (cleanedTo === undefined) return 'none'
    return cleanedTo >= from && lastUpTo(snapshots, cleanedTo) === cleanedTo ? 'in' : 'before'
  }

  /**
   * Classifies the last producer snapshot inside a gap: `naming` shows that this replica has had
   * some of the offsets, and `at-start` only that the log was rolled or closed where the gap
   * begins. A snapshot at the base offset of an existing segment says nothing about a missing one.
   */
  #snapshotIn({ from, to }: OffsetSpan): GapFacts['snapshot'] {
    const { snapshots, cleanedTo } = this.#expected
    const last = snapshots[countUpTo(snapshots, to - 1n) - 1] ?? -1n
    const first = highest(from, cleanedTo)
    if (last < first || this.segmentOf(last) === last) return 'none'
    return last > first || hasProducerFrom(this.#expected, to, first) ? 'naming' : 'at-start'
  }

  /**
   * Looks for signs of the cleaner on both sides of a gap: rewritten segments, and other gaps.
   * Segments below the cleaner's checkpoint are ignored, because they do not show how far it has
   * advanced since.
   */
  #nearby({ from, to }: OffsetSpan): Nearby {
    const { bases, cleanedTo = 0n } = this.#expected
    let [isNearRewritten, otherGapCount] = [false, 0]
    const walk = (first: number, step: 1 | -1): void => {
      for (let [at, passed] = [first, 0n]; passed < NEARBY_OFFSETS; at += step) {
        const base = bases[at]
        if (base === undefined || base < cleanedTo) return
        if (isNearRewritten && otherGapCount >= MIN_GAPS_FOR_COMPACTION) return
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

  /**
   * Whether the segment at this position in `bases` is followed by a gap that no index and no
   * producer snapshot names.
   */
  readonly #hasUnnamedGapAfter = memoized((at: number): boolean => {
    const [base, to] = [this.#expected.bases[at], this.#expected.bases[at + 1]]
    const end = base === undefined || to === undefined ? undefined : this.endOf(base)
    if (to === undefined || end?.isClean !== true || end.nextOffset >= to) return false
    const gap = { from: end.nextOffset, to }
    return !this.isIndexed(gap) && this.#snapshotIn(gap) === 'none'
  })
}
