import { join } from 'node:path'
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { countUpTo, countWhile, positionAmong } from '../../base/collections/count-while.ts'
import { highest } from '../../base/collections/highest.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import {
  type AbortedTxn,
  offsetIndexFileName,
  offsetsOfFiles,
  TXN_INDEX_SUFFIX,
} from '../../storage/index.ts'
import type { FormerLog } from '../locate/former-log.ts'
import type { OffsetSpan } from '../losses/missing-offsets.ts'
import { type OngoingTransaction, OpenTransactions } from './open-transactions.ts'
import { readOnlyContext } from '../scan/partition-walk.ts'
import { RepeatedWalks } from '../scan/repeated-walks.ts'
import { readTxnIndex } from './side-files.ts'

/** What a walk over a segment finds. */
interface Walked {
  /** The offset after its last intact batch. */
  endOffset: bigint
  endsInDamage: boolean
  hasUnlistedAbort: boolean
}

/** The aborts in the transaction indexes of a log, also in those of lost segments, and where they may be incomplete. */
export class ListedAborts {
  readonly #former: FormerLog
  /** The base offsets of present and lost segments, rising. */
  readonly #bases: readonly bigint[]
  /** By base offset; undefined for an index that is damaged. */
  readonly #indexes = new Map<bigint, readonly AbortedTxn[] | undefined>()
  /** In the order of their markers. */
  readonly #all: readonly AbortedTxn[]
  readonly #byProducer: ReadonlyMap<bigint, readonly AbortedTxn[]>
  readonly #walked = new Map<bigint, Walked>()
  readonly #walks: RepeatedWalks
  #isAnyUnlisted: boolean | undefined

  constructor(former: FormerLog) {
    this.#walks = new RepeatedWalks(readOnlyContext(former.fs, former.dir))
    this.#former = former
    const indexed = offsetsOfFiles(former.fs.list(former.dir), TXN_INDEX_SUFFIX)
    const bases = new Set([...former.bases, ...former.lostBases, ...indexed])
    this.#bases = [...bases].sort((a, b) => (a < b ? -1 : 1))
    for (const base of indexed) this.#indexes.set(base, this.#read(base))
    this.#all = [...this.#indexes.values()].flatMap((entries) => entries ?? [])
    this.#byProducer = Map.groupBy(this.#all, ({ producerId }) => producerId)
  }

  /** The offset after the last abort marker. */
  get endOffset(): bigint {
    return (this.#all.at(-1)?.lastOffset ?? -1n) + 1n
  }

  /** The first abort of a producer whose marker is not below an offset. */
  next({
    producerId,
    lastOffset,
  }: Pick<OngoingTransaction, 'producerId' | 'lastOffset'>): AbortedTxn | undefined {
    const own = this.#byProducer.get(producerId) ?? []
    return own[countWhile(own.length, (n) => (own[n]?.lastOffset ?? 0n) < lastOffset)]
  }

  /** The offset of the first abort marker at which the last stable offset had passed an offset. */
  stableAt(offset: bigint): bigint | undefined {
    const all = this.#all
    return all[countWhile(all.length, (n) => (all[n]?.lastStableOffset ?? 0n) <= offset)]
      ?.lastOffset
  }

  /** Whether the segment that has an offset has an index with entries, which nothing contradicts. */
  hasEntriesAt(offset: bigint): boolean {
    const base = this.#segmentOf(offset)
    return (this.#indexes.get(base)?.length ?? 0) > 0 && this.#isComplete(base)
  }

  /** Whether an abort marker among some missing offsets would be listed. */
  covers(span: OffsetSpan): boolean {
    return this.#everySegment(span, (base) => this.#isComplete(base))
  }

  /**
   * Whether nothing suggests that an index of some missing offsets is lost, although that is not proven: the whole log has no abort,
   * or a lost segment has left its other indexes.
   */
  probablyCovers(span: OffsetSpan): boolean {
    const lacksOnlyLog = (base: bigint): boolean =>
      this.#former.lostBases.includes(base) && !this.#indexes.has(base)
    if (this.#indexes.size === 0) return !this.#hasUnlistedAbort
    return this.#everySegment(span, (base) => lacksOnlyLog(base) || this.#isComplete(base))
  }

  get #hasUnlistedAbort(): boolean {
    return (this.#isAnyUnlisted ??= this.#former.bases.some(
      (base) => this.#walk(base).hasUnlistedAbort,
    ))
  }

  /** False also if it is unknown which segment had some of the offsets. */
  #everySegment({ from, to }: OffsetSpan, holds: (base: bigint) => boolean): boolean {
    // A snapshot may be all that is left of a segment.
    const starts = [this.#bases, this.#former.snapshots].flatMap((offsets) =>
      offsets.slice(countUpTo(offsets, from), countUpTo(offsets, to - 1n)),
    )
    return [from, ...starts].every((offset) => {
      const base = this.#segmentOf(offset)
      return this.#hasReached(base, offset) && holds(base)
    })
  }

  #segmentOf(offset: bigint): bigint {
    return this.#bases[countUpTo(this.#bases, offset) - 1] ?? -1n
  }

  /** Whether an offset was in a segment, and not in a later one that is lost with all its indexes. */
  #hasReached(base: bigint, offset: bigint): boolean {
    const { bases, snapshots } = this.#former
    if (base < 0n) return false
    if (offset <= highest(base, this.#indexes.get(base)?.at(-1)?.lastOffset)) return true
    if (offset < this.#former.segment(base).endOffset) return true
    if (positionAmong(bases, base) < 0) return false
    const { endOffset, endsInDamage } = this.#walk(base)
    return offset < endOffset || (endsInDamage && !snapshots.includes(offset))
  }

  /** Kafka creates the index with a segment's first abort, so an absent one means no abort unless it may have been lost. */
  #isComplete(base: bigint): boolean {
    const { fs, dir, bases } = this.#former
    const isListed = this.#indexes.get(base) !== undefined
    if (positionAmong(bases, base) < 0) return isListed
    if (this.#indexes.has(base) && !isListed) return false
    if (this.#indexes.size > 0) return !this.#walk(base).hasUnlistedAbort
    const hasSideFiles = fs.exists(join(dir, offsetIndexFileName(base)))
    return hasSideFiles && !this.#hasUnlistedAbort
  }

  #walk(base: bigint): Walked {
    const known = this.#walked.get(base)
    if (known !== undefined) return known
    const walked = { endOffset: base, endsInDamage: false, hasUnlistedAbort: false }
    const options = { read: 'whole', startOffset: base, toSegment: base + 1n } as const
    let open = new OpenTransactions()
    for (const event of this.#walks.begin(options)) {
      // A marker after damage may have ended no transaction, and then it has no entry.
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

  /** An index has no checksum, so one impossible entry discredits all. */
  #read(base: bigint): AbortedTxn[] | undefined {
    const { bases } = this.#former
    const entries: AbortedTxn[] = []
    const isWhole = ifIntact(() => readTxnIndex(this.#former, base, (txn) => entries.push(txn)))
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
