/**
 * Reads the transaction indexes of a log, and judges where they are complete.
 * sources/outcomes/marker-search.ts needs both for a transaction whose marker is lost: a complete
 * index lists every abort, so a transaction that it does not list was committed.
 */
import { join } from 'node:path'
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { countUpTo, countWhile, positionAmong } from '../../base/collections/binary-search.ts'
import { highest } from '../../base/collections/highest.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import {
  type AbortedTxn,
  offsetIndexFileName,
  offsetsOfFiles,
  TXN_INDEX_SUFFIX,
} from '../../storage/index.ts'
import type { ExpectedLog } from '../locate/partition/expected-log.ts'
import type { OffsetSpan } from '../losses/missing-offsets.ts'
import { type OngoingTransaction, OpenTransactions } from './open-transactions.ts'
import { readOnlyContext } from '../scan/partition-walk.ts'
import { RepeatedWalks } from '../scan/repeated-walks.ts'
import { readTxnIndex } from './side-files.ts'

/** The result of reading all batches of one segment. */
interface SegmentFindings {
  /** The offset after the segment's last intact batch. */
  endOffset: bigint
  endsInDamage: boolean
  /** Whether the segment has an abort marker that no transaction index lists. */
  hasUnlistedAbort: boolean
}

/**
 * The aborted transactions that the transaction indexes of a log list, including the indexes that
 * lost segments have left behind.
 */
export class ListedAborts {
  readonly #expected: ExpectedLog
  /** The base offsets of present and lost segments, rising. */
  readonly #bases: readonly bigint[]
  /**
   * The entries of each transaction index, by base offset. The value is undefined for a damaged
   * index.
   */
  readonly #indexes = new Map<bigint, readonly AbortedTxn[] | undefined>()
  /** The entries of all intact indexes, in the order of their markers. */
  readonly #all: readonly AbortedTxn[]
  readonly #byProducer: ReadonlyMap<bigint, readonly AbortedTxn[]>
  readonly #walked = new Map<bigint, SegmentFindings>()
  readonly #walks: RepeatedWalks
  #isAnyUnlisted: boolean | undefined

  constructor(expected: ExpectedLog) {
    this.#walks = new RepeatedWalks(readOnlyContext(expected.fs, expected.dir))
    this.#expected = expected
    const indexed = offsetsOfFiles(expected.fs.list(expected.dir), TXN_INDEX_SUFFIX)
    const bases = new Set([...expected.bases, ...expected.lostBases, ...indexed])
    this.#bases = [...bases].sort((a, b) => (a < b ? -1 : 1))
    for (const base of indexed) this.#indexes.set(base, this.#read(base))
    this.#all = [...this.#indexes.values()].flatMap((entries) => entries ?? [])
    this.#byProducer = Map.groupBy(this.#all, ({ producerId }) => producerId)
  }

  /** The offset after the last listed abort marker, or 0 if none is listed. */
  get endOffset(): bigint {
    return (this.#all.at(-1)?.lastOffset ?? -1n) + 1n
  }

  /** Returns the producer's first listed abort whose marker is at or above `lastOffset`, if any. */
  next({
    producerId,
    lastOffset,
  }: Pick<OngoingTransaction, 'producerId' | 'lastOffset'>): AbortedTxn | undefined {
    const own = this.#byProducer.get(producerId) ?? []
    return own[countWhile(own.length, (n) => (own[n]?.lastOffset ?? 0n) < lastOffset)]
  }

  /**
   * Returns the offset of the first abort marker whose entry has a last stable offset above
   * `offset`, if any. A transaction that was open at `offset` had ended by then.
   */
  stableAt(offset: bigint): bigint | undefined {
    const all = this.#all
    return all[countWhile(all.length, (n) => (all[n]?.lastStableOffset ?? 0n) <= offset)]
      ?.lastOffset
  }

  /**
   * Whether the segment that contains `offset` has a transaction index that has entries and is
   * complete.
   */
  hasEntriesAt(offset: bigint): boolean {
    const base = this.#segmentOf(offset)
    return (this.#indexes.get(base)?.length ?? 0) > 0 && this.#isComplete(base)
  }

  /**
   * Whether the indexes are certain to list any abort marker that was among the missing offsets of
   * `span`.
   */
  covers(span: OffsetSpan): boolean {
    return this.#everySegment(span, (base) => this.#isComplete(base))
  }

  /**
   * A weaker form of {@link covers}: whether nothing suggests that an index for the missing offsets
   * is lost, although that is not proven. That is also so if the whole log has no abort, or if a
   * lost segment has left its other indexes but no transaction index.
   */
  probablyCovers(span: OffsetSpan): boolean {
    const lacksOnlyLog = (base: bigint): boolean =>
      this.#expected.lostBases.includes(base) && !this.#indexes.has(base)
    if (this.#indexes.size === 0) return !this.#hasUnlistedAbort
    return this.#everySegment(span, (base) => lacksOnlyLog(base) || this.#isComplete(base))
  }

  get #hasUnlistedAbort(): boolean {
    return (this.#isAnyUnlisted ??= this.#expected.bases.some(
      (base) => this.#walk(base).hasUnlistedAbort,
    ))
  }

  /**
   * Whether `test` is true for the base offset of every segment that had offsets of the span. It is
   * also false if it is unknown which segment had some of the offsets.
   */
  #everySegment({ from, to }: OffsetSpan, test: (base: bigint) => boolean): boolean {
    // A snapshot may be all that is left of a segment.
    const starts = [this.#bases, this.#expected.snapshots].flatMap((offsets) =>
      offsets.slice(countUpTo(offsets, from), countUpTo(offsets, to - 1n)),
    )
    return [from, ...starts].every((offset) => {
      const base = this.#segmentOf(offset)
      return this.#hasReached(base, offset) && test(base)
    })
  }

  #segmentOf(offset: bigint): bigint {
    return this.#bases[countUpTo(this.#bases, offset) - 1] ?? -1n
  }

  /**
   * Whether the segment at `base` is known to have contained `offset`. The offset might otherwise
   * belong to a later segment that is lost with all its indexes.
   */
  #hasReached(base: bigint, offset: bigint): boolean {
    const { bases, snapshots } = this.#expected
    if (base < 0n) return false
    if (offset <= highest(base, this.#indexes.get(base)?.at(-1)?.lastOffset)) return true
    if (offset < this.#expected.segment(base).endOffset) return true
    // Nothing more is known of a lost segment. A present one is read: the offset may also be in its
    // damaged end, unless a snapshot suggests that another segment began there.
    if (positionAmong(bases, base) < 0) return false
    const { endOffset, endsInDamage } = this.#walk(base)
    return offset < endOffset || (endsInDamage && !snapshots.includes(offset))
  }

  /**
   * Whether all aborts of the segment at `base` are listed. Kafka creates the index at a segment's
   * first abort, so an absent index means that there was none, unless there is a sign that the file
   * was lost.
   */
  #isComplete(base: bigint): boolean {
    const { fs, dir, bases } = this.#expected
    const hasIntactIndex = this.#indexes.get(base) !== undefined
    // For a lost segment, only an intact index of its own counts.
    if (positionAmong(bases, base) < 0) return hasIntactIndex
    // The index is damaged.
    if (this.#indexes.has(base) && !hasIntactIndex) return false
    // The log has transaction indexes, so the segment's own markers show whether an entry is
    // missing.
    if (this.#indexes.size > 0) return !this.#walk(base).hasUnlistedAbort
    // The log has no transaction index at all. That is believed only if the segment has its offset
    // index, and no segment has an abort.
    const hasSideFiles = fs.exists(join(dir, offsetIndexFileName(base)))
    return hasSideFiles && !this.#hasUnlistedAbort
  }

  #walk(base: bigint): SegmentFindings {
    const known = this.#walked.get(base)
    if (known !== undefined) return known
    const walked = { endOffset: base, endsInDamage: false, hasUnlistedAbort: false }
    const options = { read: 'whole', startOffset: base, toSegment: base + 1n } as const
    let open = new OpenTransactions()
    for (const event of this.#walks.begin(options)) {
      // The open transactions are forgotten at damage, because a marker after it may have ended no
      // transaction, and then has no index entry.
      if (event.kind === 'damage') open = new OpenTransactions()
      walked.endsInDamage = event.kind !== 'batch'
      if (event.kind !== 'batch') continue
      walked.endOffset = event.claim.lastOffset + 1n
      const ended = ifIntact(() => open.observe(event.batch))
      if (ended?.outcome === 'abort' && this.next(ended)?.lastOffset !== ended.lastOffset)
        walked.hasUnlistedAbort = true
    }
    this.#walked.set(base, walked)
    return walked
  }

  /**
   * Reads the transaction index of a segment; undefined if it is damaged. An index has no checksum,
   * so one impossible entry discredits all of them.
   */
  #read(base: bigint): AbortedTxn[] | undefined {
    const { bases } = this.#expected
    const entries: AbortedTxn[] = []
    const isWhole = ifIntact(() => readTxnIndex(this.#expected, base, (txn) => entries.push(txn)))
    if (isWhole !== true) return undefined
    const end = bases[countUpTo(bases, base)] ?? MAX_INT64
    const isSound = entries.every(
      ({ producerId, firstOffset, lastOffset, lastStableOffset }, n) =>
        producerId >= 0n &&
        firstOffset >= 0n &&
        lastOffset > highest(firstOffset, base - 1n, entries[n - 1]?.lastOffset) &&
        lastOffset < end &&
        lastStableOffset <= lastOffset + 1n,
    )
    return isSound ? entries : undefined
  }
}
