/**
 * Finds the offsets that a log lacks before its first segment, between its segments and after its
 * last batch, and decides whether they are lost. It compares the segments with the expected log,
 * which is the log as its side files describe it (sources/locate/partition/expected-log.ts). Each
 * result is an `Absence`: a range of offsets, its `fate`, and the `evidence` that decided the fate.
 *
 * Most gaps are the work of the log cleaner. A pass is one run of the cleaner over a partition,
 * which moves the cleaner's checkpoint only when it ends. These names say how far the cleaner has
 * got:
 *
 * - `cleanedTo` is the partition's offset in `cleaner-offset-checkpoint`, and `isCleanedByNow`
 *   reads that file again.
 * - `compactedBelow` is the same offset, or a higher one that kafkats has recorded in the partition
 *   directory.
 * - `isCleanedAt` also accepts a rewritten segment as proof, which is a segment from within which
 *   records were removed.
 * - `mayBeInPass` means that an unfinished pass may have left a gap, and `hasCleanerPassed` that
 *   the files show the cleaner to be beyond the gap.
 * - `isInFirstPass` asks the same about a topic that no known config or checkpoint shows to be
 *   compacted, but that a broker's default may compact.
 *
 * Two other names concern the policy. `isCompacted` is this class's answer about the topic, and
 * `isCleaned` is a program's claim that it compacts the log.
 */
import { resolve } from 'node:path'
import { firstAbove, positionAmong } from '../../base/collections/binary-search.ts'
import { highest } from '../../base/collections/highest.ts'
import {
  type ConfigProperties,
  type GapFacts,
  isLogInUse,
  judgeEnd,
  judgeGap,
  judgeStart,
} from '../../storage/index.ts'
import { segmentEndOf, wholeEndOf } from '../scan/segment-probes.ts'
import { type Absence, type OffsetSpan, reportedPart, withGzipped } from './absence.ts'
import { findEarlierStart, findLaterEnd } from './edge-facts.ts'
import { type LogPlace, logPlace, type PartitionDir } from '../locate/log-place.ts'
import { ExpectedLog } from '../locate/partition/expected-log.ts'
import { GapEvidence } from './gap-facts.ts'
import { hasGzipped } from './gzipped-segments.ts'
import { isRepairBackup } from '../locate/partition/repair-backup.ts'
import {
  hasConfiguredPolicy,
  isCompactionOff,
  isOnlyReplica,
  ownPolicyOf,
  policyOf,
  wasLeaderAt,
} from './replica-facts.ts'
import { nodeLayoutOf } from '../locate/resolve-path.ts'

export type { OffsetSpan }

export interface MissingOffsetsOptions {
  /** The topic configs that the user gave. */
  readonly config?: ConfigProperties | undefined
  /**
   * The base offset of the last segment from within which records were removed, or -1 if there is
   * none. A caller that has walked the whole log can give it. Unlike a look at the headers, such a
   * walk does not mistake a damaged offset for a gap.
   */
  readonly lastRewritten?: bigint | undefined
}

/** The offset after the last batch of each segment, by base offset. Segments that end in damage are left out. */
export type SegmentEnds = ReadonlyMap<bigint, bigint>

/**
 * Decides whether offsets that no segment has are `lost`, `removed` on purpose, or of `unknown`
 * fate. No other code makes this decision. The general rules are `judgeStart`, `judgeGap` and
 * `judgeEnd` in storage/segments/loss-rules.ts. This class gathers their facts, and itself decides
 * the cases that they do not know: offsets below the log start, a repair's backup, and segments
 * that the user has picked. A gap inside a segment is never a loss, because no fault takes whole
 * batches out of a file, and `erase` leaves no other gaps.
 *
 * A broker may be writing unnoticed, so the files are read a second time before an apparent loss is
 * confirmed.
 */
export class MissingOffsets {
  readonly #log: LogPlace
  readonly #options: MissingOffsetsOptions
  readonly #expected: ExpectedLog
  readonly #evidence: GapEvidence
  /**
   * The cached cleanup policy according to all named nodes. A topic that was once compacted still
   * counts as compacted here. Gaps are judged by this policy.
   */
  #clusterPolicy: GapFacts['policy'] | undefined
  #hasGzipped: boolean | undefined
  /**
   * The evidence from the last listing that {@link #isInFirstPass} made, and the directory's
   * modification time before that listing.
   */
  #relisted: { readonly mtimeMs: number | undefined; readonly evidence: GapEvidence } | undefined
  /**
   * The cached cleanup policy according to the present configs and the cleaner's checkpoint of this
   * replica's node alone. Only {@link compactionAt} uses it.
   */
  #ownNodePolicy: GapFacts['policy'] | undefined

  /**
   * The first argument is the log. Its `keptStartOffset` raises the log start offset, as when other
   * replicas show a deletion of records. Its `isChosen` means that the user has picked individual
   * segment files, so that a gap may be a file that was left out.
   */
  constructor(
    { fs, dir, node, keptStartOffset, isCleaned, isChosen }: PartitionDir,
    options: MissingOffsetsOptions = {},
  ) {
    this.#log = logPlace({
      fs,
      dir: resolve(dir),
      node: node ?? nodeLayoutOf(fs, dir),
      keptStartOffset,
      isCleaned,
      isChosen,
    })
    this.#options = options
    // With `last-read`, the first look uses the checkpoints and the listing that are already
    // cached. Every later `ExpectedLog` in this class reads the disk again.
    this.#expected = new ExpectedLog(this.#log, 'last-read')
    this.#evidence = new GapEvidence(this.#expected, options.lastRewritten)
  }

  /** The expected log from the first listing, for a caller that reads the same log. */
  get expected(): ExpectedLog {
    return this.#expected
  }

  /**
   * Returns all lost and possibly lost offsets in a range, in offset order.
   * @param ends the ends of the segments, if the caller has walked them. Otherwise the last batches
   * of each segment are read.
   */
  within(range: Parameters<typeof reportedPart>[1] = {}, ends?: SegmentEnds): Absence[] {
    const { bases } = this.#expected
    const afterSegments = bases.map((base, at) => {
      const to = bases[at + 1]
      if (range.to !== undefined && base >= range.to) return undefined
      const from = ends?.get(base)
      if (to === undefined) return this.atEnd(from)
      if (to <= (range.from ?? 0n)) return undefined
      return ends === undefined ? this.before(to) : this.between({ from: from ?? to, to })
    })
    return [this.atStart(), ...afterSegments].flatMap((each) => reportedPart(each, range))
  }

  /**
   * Judges the offsets that are missing directly before the segment with the base offset `to`.
   * Returns undefined if there is no such segment or no gap, or if the previous segment ends in
   * damage.
   */
  before(to: bigint): Absence | undefined {
    const evidence = this.#evidence
    if (to === this.#expected.bases[0]) return this.atStart()
    if (evidence.segmentOf(to) !== to || to <= this.#localStart) return undefined
    const end = evidence.endOf(evidence.segmentOf(to - 1n))
    return end?.isClean === true ? this.between({ from: end.nextOffset, to }) : undefined
  }

  /**
   * Judges the offsets before the first segment. Returns undefined unless the side files show that
   * the log began earlier.
   */
  atStart(): Absence | undefined {
    const log = this.#log
    const { config } = this.#options
    const found =
      // An earlier start counts only if a fresh listing shows it too.
      findEarlierStart(log, this.#expected, config) &&
      findEarlierStart(log, new ExpectedLog(log), config)
    if (found === undefined || this.#isPartialLog) return undefined
    const { from, to } = found
    return withGzipped(log, { from, to, where: 'start', ...judgeStart(found) })
  }

  /**
   * Judges the gap between the last batch of a segment and the next segment. Returns undefined for
   * an empty gap, and in a repair's backup.
   * @param isInReplica whether another replica with the same history has some of the offsets
   */
  between(gap: OffsetSpan, isInReplica = false): Absence | undefined {
    const { to } = gap
    // A repair's backup has only the files that the repair changed, so its gaps are no losses.
    if (gap.from >= to || isRepairBackup(this.#log)) return undefined
    const where = 'between'
    const from = highest(gap.from, this.#localStart)
    // The whole gap lies below the local log start, where records are removed on purpose.
    if (from >= to) return { from: gap.from, to, where, fate: 'removed', evidence: 'log-start' }
    const fileFacts = this.#evidence.factsOf(gap)
    // The metadata log may be large, so the replicas are looked up in it only if they can affect
    // the verdict. They cannot if the cleaner's checkpoint is `after` the gap, that is, at or
    // beyond its end.
    const isOnly = fileFacts.checkpoint !== 'after' && isOnlyReplica(this.#log)
    const wasLeader = isOnly && wasLeaderAt(this.#log, this.#expected.epochs, from)
    const policy = this.#policy
    // An unfinished pass may have left the gap in two ways: the gap is a segment that the cleaner
    // has emptied, or it contains a producer snapshot, which would otherwise suggest a lost
    // segment, and the cleaner is already beyond it. Neither applies to a topic whose present
    // configs have turned compaction off.
    const mayBeInPass =
      policy !== 'delete' &&
      ((policy === 'compacted' && this.#evidence.mayBeInPass(gap, fileFacts)) ||
        (fileFacts.snapshot !== 'none' &&
          this.#evidence.hasCleanerPassed(gap, { ...fileFacts, wasLeader }))) &&
      (policy === 'unknown' || !isCompactionOff(this.#log, this.#options.config))
    const facts = {
      ...fileFacts,
      policy,
      mayBeInPass,
      isOnlyReplica: isOnly,
      wasLeader,
      isInReplica,
    }
    // A topic that appears to use only `delete` may be in its first pass. Looking for that may list
    // the directory again, so a preliminary verdict first checks that the gap would otherwise be
    // lost.
    const isInFirstPass = (): boolean =>
      policy === 'delete' && judgeGap(facts).fate === 'lost' && this.#isInFirstPass(gap)
    // This is the verdict that is returned, unless one of the two cases below replaces it.
    const verdict = judgeGap({ ...facts, mayBeInPass: mayBeInPass || isInFirstPass() })
    // These verdicts are final: the gap is explained, or an index names its offsets, which the
    // cleaner never leaves behind.
    if (verdict.fate === 'removed' || facts.isIndexed)
      return this.#withGzipped({ from, to, where, ...verdict })
    // A running cleaner may have moved its checkpoint past the gap since the first look. The gap is
    // then judged again with that checkpoint.
    if (this.#expected.isCleanedByNow(to))
      return { from, to, where, ...judgeGap({ ...facts, checkpoint: 'after' }) }
    // Between files that the user has picked, the offsets may be in a file that was left out. The
    // evidence `chosen` says so.
    if (this.#log.isChosen === true) return { from, to, where, fate: 'unknown', evidence: 'chosen' }
    return this.#withGzipped({ from, to, where, ...verdict })
  }

  /**
   * Judges the offsets after the last intact batch. Returns undefined unless the log was once
   * longer, and also while a writer is using the log.
   * @param isDamaged whether the caller has found damaged bytes after that batch
   */
  atEnd(logEndOffset = this.#readLogEndOffset(), isDamaged = false): Absence | undefined {
    if (logEndOffset === undefined) return undefined
    // The cached side files rule out most logs. Only an apparent loss is checked again on the disk.
    if (this.#absenceAfter(this.#expected, logEndOffset, isDamaged) === undefined) return undefined
    const expected = new ExpectedLog(this.#log)
    if (isLogInUse(expected.fs, expected.dir, expected.logDirState?.logDir)) return undefined
    const last = expected.bases.at(-1)
    // The end of the last segment is read again below, unless the caller has found damage there or
    // no segment is left.
    if (isDamaged || last === undefined) return this.#absenceAfter(expected, logEndOffset, true)
    const end =
      // `segmentEndOf` gives up at damage after the last index entry. `wholeEndOf` still finds the
      // end if the file ends in a whole batch.
      segmentEndOf(expected.fs, expected.dir, last) ?? wholeEndOf(expected.fs, expected.dir, last)
    // Nothing is proven if the end cannot be found, or if the log has grown since the caller
    // looked.
    if (end === undefined || end.nextOffset > logEndOffset) return undefined
    return this.#absenceAfter(expected, logEndOffset, !end.isClean)
  }

  /**
   * Returns the base offsets of the closed segments that do not end with a complete batch. The
   * offsets that they lack are not among the absences.
   */
  brokenSegments(): bigint[] {
    const { bases } = this.#expected
    const start = this.#localStart
    return bases.filter(
      (base, at) => (bases[at + 1] ?? 0n) > start && this.#evidence.endOf(base)?.isClean !== true,
    )
  }

  /**
   * Whether an offset index without a `.log` file belongs to a lost segment, and is not left over
   * from a segment that was removed on purpose.
   */
  isLostSegment(base: bigint): boolean {
    const { bases, lostBases } = this.#expected
    if (positionAmong(lostBases, base) < 0) return false
    const [before, to] = [this.#evidence.segmentOf(base), firstAbove(bases, base)]
    // An unfinished split of a segment with too many offsets leaves an index whose base offset lies
    // inside that segment. Nothing is lost then.
    const from = (before < 0n ? undefined : this.#evidence.endOf(before)?.nextOffset) ?? base
    if (from > base) return false
    const absence =
      to === undefined
        ? this.atEnd(from)
        : before < 0n
          ? this.atStart()
          : this.between({ from, to })
    const next = firstAbove(lostBases, base)
    return absence?.fate === 'lost' && (next === undefined || next > absence.from)
  }

  /** See {@link GapEvidence.isCleanedAt}. */
  isCleanedAt(offset: bigint): boolean {
    return this.#evidence.isCleanedAt(offset)
  }

  /** Whether the topic is compacted, or once was. */
  get isCompacted(): boolean {
    return this.#policy === 'compacted'
  }

  /**
   * Returns whether compaction has `certain`ly or `possible`ly removed offsets of a range below the
   * active segment, so that a repair must not bring them back. Returns undefined if it has not.
   */
  compactionAt({ from, to }: OffsetSpan): 'certain' | 'possible' | undefined {
    const { cleanedTo } = this.#expected
    const { config, lastRewritten = -1n } = this.#options
    const evidence = this.#evidence
    // The cleaner has left its gaps even if the topic is not compacted any more.
    if (from < this.#expected.compactedBelow) return 'certain'
    const policy = (this.#ownNodePolicy ??= ownPolicyOf(this.#log, config))
    if (policy === 'delete') return undefined
    // A follower copies the gaps of its leader, whatever its own cleaner has done.
    if (lastRewritten >= to) return 'certain'
    // This replica has a cleaner checkpoint, and the range lies above it.
    if (cleanedTo !== undefined) return undefined
    // Without a checkpoint, compaction is possible if the topic is compacted, if the range begins
    // at a segment's base offset and no index names it, or if any segment was rewritten.
    const mayBeCompacted =
      policy === 'compacted' ||
      (evidence.segmentOf(from) === from && !evidence.isIndexed({ from, to })) ||
      lastRewritten >= 0n
    return mayBeCompacted ? 'possible' : undefined
  }

  /**
   * Adds `gzipped` to an absence. The check comes first so that a directory without gzipped files
   * is not listed again for each gap.
   */
  #withGzipped(absence: Absence): Absence {
    this.#hasGzipped ??= hasGzipped(this.#expected.names)
    return this.#hasGzipped ? withGzipped(this.#log, absence) : absence
  }

  /**
   * Whether the directory has only a part of a log by design, so that it is not expected to have
   * the log's start or end.
   */
  get #isPartialLog(): boolean {
    return this.#log.isChosen === true || isRepairBackup(this.#log)
  }

  /**
   * The cleanup policy by which gaps are judged. An entry in the cleaner's checkpoint proves
   * compaction, whatever the configs say.
   */
  get #policy(): GapFacts['policy'] {
    if (this.#expected.cleanedTo !== undefined) return 'compacted'
    return (this.#clusterPolicy ??= policyOf(this.#log, this.#options.config))
  }

  /**
   * Whether the cleaner's first pass over the partition explains a gap. The directory is listed
   * again, because a pass may have begun meanwhile. Further gaps share that listing until the
   * directory changes.
   */
  #isInFirstPass(gap: OffsetSpan): boolean {
    if (hasConfiguredPolicy(this.#log, this.#options.config)) return false
    if (this.#evidence.isInFirstPass(gap)) return true
    const mtimeMs = this.#log.fs.stat(this.#log.dir)?.mtimeMs
    if (this.#relisted === undefined || this.#relisted.mtimeMs !== mtimeMs) {
      const evidence = new GapEvidence(new ExpectedLog(this.#log), this.#options.lastRewritten)
      this.#relisted = { mtimeMs, evidence }
    }
    return this.#relisted.evidence.isInFirstPass(gap)
  }

  #readLogEndOffset(): bigint | undefined {
    const { fs, dir, bases } = this.#expected
    const last = bases.at(-1)
    return last === undefined ? undefined : segmentEndOf(fs, dir, last)?.nextOffset
  }

  /**
   * Judges the offsets from `end` on that the side files of `expected` still name. Returns
   * undefined if there are none, or if the directory is only a part of a log.
   */
  #absenceAfter(expected: ExpectedLog, end: bigint, hasBadBytes: boolean): Absence | undefined {
    const found = findLaterEnd(this.#log, expected, end, hasBadBytes)
    const from = highest(end, this.#localStart)
    if (found === undefined || found.to <= from || this.#isPartialLog) return undefined
    return withGzipped(this.#log, { from, to: found.to, where: 'end', ...judgeEnd(found) })
  }

  /**
   * The offset below which this class reports no loss: the log start or, with tiered storage, the
   * local log start. Remote segments are judged where they are joined to the local ones
   * (sources/tiered/remote-log.ts).
   */
  get #localStart(): bigint {
    return highest(this.#expected.logStartOffset, this.#log.origin.remotePart?.localLogStartOffset)
  }
}
