/**
 * Finds the offsets that a log lacks before its first segment, between its segments and after its
 * last batch, and decides whether they are lost. It compares the segments with the expected log,
 * which is the log as its side files describe it (sources/locate/partition/expected-log.ts).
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
 * fate. No other code makes this decision. This class gathers the facts, and
 * storage/segments/loss-rules.ts judges them. A gap inside a segment is never a loss, because no
 * fault takes whole batches out of a file, and `erase` leaves no other gaps.
 *
 * A broker may be writing unnoticed, so the files are read a second time before an apparent loss is
 * confirmed.
 */
export class MissingOffsets {
  readonly #log: LogPlace
  readonly #options: MissingOffsetsOptions
  readonly #expected: ExpectedLog
  readonly #evidence: GapEvidence
  #knownPolicy: GapFacts['policy'] | undefined
  #hasGzipped: boolean | undefined
  /**
   * The evidence from the last listing that {@link #isInFirstPass} made, and the directory's
   * modification time before that listing.
   */
  #relisted: { readonly mtimeMs: number | undefined; readonly evidence: GapEvidence } | undefined
  #ownPolicy: GapFacts['policy'] | undefined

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
    const after = bases.map((base, at) => {
      const to = bases[at + 1]
      if (range.to !== undefined && base >= range.to) return undefined
      const from = ends?.get(base)
      if (to === undefined) return this.atEnd(from)
      if (to <= (range.from ?? 0n)) return undefined
      return ends === undefined ? this.before(to) : this.between({ from: from ?? to, to })
    })
    return [this.atStart(), ...after].flatMap((each) => reportedPart(each, range))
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
      findEarlierStart(log, this.#expected, config) &&
      findEarlierStart(log, new ExpectedLog(log), config)
    if (found === undefined || this.#isPart) return undefined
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
    if (gap.from >= to || isRepairBackup(this.#log)) return undefined
    const where = 'between'
    const from = highest(gap.from, this.#localStart)
    if (from >= to) return { from: gap.from, to, where, fate: 'removed', evidence: 'log-start' }
    const files = this.#evidence.factsOf(gap)
    // The metadata log may be large, so the replicas are looked up in it only if they can affect
    // the verdict.
    const isOnly = files.checkpoint !== 'after' && isOnlyReplica(this.#log)
    const wasLeader = isOnly && wasLeaderAt(this.#log, this.#expected.epochs, from)
    const policy = this.#policy
    const mayBeInPass =
      policy !== 'delete' &&
      ((policy === 'compacted' && this.#evidence.mayBeInPass(gap, files)) ||
        (files.snapshot !== 'none' &&
          this.#evidence.hasCleanerPassed(gap, { ...files, wasLeader }))) &&
      (policy === 'unknown' || !isCompactionOff(this.#log, this.#options.config))
    const facts = { ...files, policy, mayBeInPass, isOnlyReplica: isOnly, wasLeader, isInReplica }
    const isInFirstPass = (): boolean =>
      policy === 'delete' && judgeGap(facts).fate === 'lost' && this.#isInFirstPass(gap)
    const verdict = judgeGap({ ...facts, mayBeInPass: mayBeInPass || isInFirstPass() })
    if (verdict.fate === 'removed' || facts.isIndexed)
      return this.#withGzipped({ from, to, where, ...verdict })
    if (this.#expected.isCleanedByNow(to))
      return { from, to, where, ...judgeGap({ ...facts, checkpoint: 'after' }) }
    if (this.#log.isChosen === true) return { from, to, where, fate: 'unknown', evidence: 'chosen' }
    return this.#withGzipped({ from, to, where, ...verdict })
  }

  /**
   * Judges the offsets after the last intact batch. Returns undefined unless the log was once
   * longer, and also while a writer is using the log.
   * @param isDamaged whether the caller has found damaged bytes after that batch
   */
  atEnd(logEndOffset = this.#readEnd(), isDamaged = false): Absence | undefined {
    if (logEndOffset === undefined) return undefined
    if (this.#endOf(this.#expected, logEndOffset, isDamaged) === undefined) return undefined
    const expected = new ExpectedLog(this.#log)
    if (isLogInUse(expected.fs, expected.dir, expected.logDirState?.logDir)) return undefined
    const last = expected.bases.at(-1)
    if (isDamaged || last === undefined) return this.#endOf(expected, logEndOffset, true)
    const end =
      segmentEndOf(expected.fs, expected.dir, last) ?? wholeEndOf(expected.fs, expected.dir, last)
    if (end === undefined || end.nextOffset > logEndOffset) return undefined
    return this.#endOf(expected, logEndOffset, !end.isClean)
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
    const policy = (this.#ownPolicy ??= ownPolicyOf(this.#log, config))
    if (policy === 'delete') return undefined
    // A follower copies the gaps of its leader, whatever its own cleaner has done.
    if (lastRewritten >= to) return 'certain'
    if (cleanedTo !== undefined) return undefined
    const mayBe =
      policy === 'compacted' ||
      (evidence.segmentOf(from) === from && !evidence.isIndexed({ from, to })) ||
      lastRewritten >= 0n
    return mayBe ? 'possible' : undefined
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
  get #isPart(): boolean {
    return this.#log.isChosen === true || isRepairBackup(this.#log)
  }

  get #policy(): GapFacts['policy'] {
    if (this.#expected.cleanedTo !== undefined) return 'compacted'
    return (this.#knownPolicy ??= policyOf(this.#log, this.#options.config))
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

  #readEnd(): bigint | undefined {
    const { fs, dir, bases } = this.#expected
    const last = bases.at(-1)
    return last === undefined ? undefined : segmentEndOf(fs, dir, last)?.nextOffset
  }

  #endOf(expected: ExpectedLog, end: bigint, hasBadBytes: boolean): Absence | undefined {
    const found = findLaterEnd(this.#log, expected, end, hasBadBytes)
    const from = highest(end, this.#localStart)
    if (found === undefined || found.to <= from || this.#isPart) return undefined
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
