import { TIME_INDEX_ENTRY_BYTES } from '../../storage/index.ts'
import type { FindingCode, FindingReporter } from '../../sources/finding.ts'
import type { IndexEntries } from './entry-reader.ts'
import type { LogTotals, LogVisitor, SoundBatch } from './log.ts'

interface Entry {
  readonly n: number
  readonly timestamp: bigint
  readonly offset: bigint
}

/**
 * Checks a time index against the batches of its segment, as `verify` reads them. Each entry must
 * have the largest timestamp so far, and the last offset of the first batch that reached it.
 *
 * Three older forms are legal too (docs/formats/releases.md): an offset inside the batch, the last
 * of several messages with the same append time, and a timestamp that messages of magic 0 do not
 * store.
 */
export class TimeIndexCheck implements LogVisitor {
  readonly entries: IndexEntries
  readonly #baseOffset: bigint
  readonly #reporter: Pick<FindingReporter, 'report'>
  #next: Entry | undefined
  #readCount = 0
  #last: Entry | undefined
  #maxTimestamp = -1n
  /** Whether some batches could not be read, so that the largest timestamp may be theirs. */
  #isUncertain = false
  /**
   * The number of entries with an offset inside a batch. The next two fields count the other two
   * older forms.
   */
  #insideBatchCount = 0
  #lastOfEqualCount = 0
  #notStoredCount = 0
  /** Whether the newest entry has a timestamp that its message, of magic 0, does not store. */
  #isLastNotStored = false

  constructor(
    entries: IndexEntries,
    options: {
      readonly baseOffset: bigint
      readonly reporter: Pick<FindingReporter, 'report'>
    },
  ) {
    this.entries = entries
    this.#baseOffset = options.baseOffset
    this.#reporter = options.reporter
    this.#advance()
  }

  batch({ batch, baseOffset, lastOffset, maxTimestamp }: SoundBatch): void {
    while (this.#next !== undefined && this.#next.offset <= lastOffset) {
      const entry = this.#next
      // An entry belongs at a batch that raises the largest timestamp. After damage, any batch may
      // have done so.
      const isRise = maxTimestamp > this.#maxTimestamp || this.#isUncertain
      this.#isLastNotStored = batch.magic === 0 && entry.offset >= baseOffset
      if (entry.offset < baseOffset) {
        if (!this.#isUncertain) this.#mismatch(entry, 'no batch with that offset')
      } else if (batch.magic === 0) {
        this.#notStoredCount++
      } else if (entry.timestamp !== maxTimestamp) {
        this.#mismatch(entry, `the batch there has ${maxTimestamp}`)
      } else if (!isRise) {
        if (batch.magic === 1 && maxTimestamp === this.#maxTimestamp) this.#lastOfEqualCount++
        else this.#mismatch(entry, `an earlier batch has ${this.#maxTimestamp}`)
      } else if (entry.offset !== lastOffset) this.#insideBatchCount++
      this.#advance()
    }
    if (maxTimestamp > this.#maxTimestamp) this.#maxTimestamp = maxTimestamp
  }

  /**
   * The offset in the last entry, which the log must once have reached. It is undefined if there is
   * no valid last entry.
   */
  get lastOffset(): bigint | undefined {
    const { count } = this.entries
    const last = count === 0 ? undefined : this.#entry(count - 1)
    return last === undefined || last.timestamp < 0n ? undefined : last.offset
  }

  damagedBatch(): void {
    this.#isUncertain = true
  }

  unreadableRange(): void {
    this.#isUncertain = true
  }

  /**
   * Reports the unmatched entries, and checks the last one. Call it at the end of the segment.
   * @param isClosed returns whether the segment was rolled or its log closed, in which case the
   * last entry must have the largest timestamp
   */
  end(totals: LogTotals, isClosed: () => boolean): void {
    while (this.#next !== undefined) {
      if (!this.#isUncertain) this.#mismatch(this.#next, 'no batch with that offset')
      this.#advance()
    }
    const older = [
      [this.#insideBatchCount, 'offsets inside a batch, as brokers up to 3.6 wrote them'],
      [
        this.#lastOfEqualCount,
        'the last of several messages with one append time, as brokers up to 3.9 did',
      ],
      [
        this.#notStoredCount,
        'timestamps that messages of format 0 do not keep, as brokers of 0.10 did',
      ],
    ] as const
    for (const [count, what] of older) {
      if (count === 0) continue
      const place = { file: this.entries.file.path }
      this.#reporter.report(
        'I9-older-writer',
        place,
        `${count === 1 ? '1 entry names' : `${count} entries name`} ${what}`,
      )
    }
    const last = this.#last?.timestamp ?? -1n
    if (totals.isDamaged || last === totals.maxTimestamp || !isClosed()) return
    if (this.#isLastNotStored && last > totals.maxTimestamp) return
    this.#report(
      'I10-largest-timestamp',
      Math.max(0, this.entries.count - 1),
      `the last entry has timestamp ${last}, but the segment's largest is ${totals.maxTimestamp}; retention uses the entry`,
    )
  }

  #mismatch({ n, timestamp, offset }: Entry, why: string): void {
    this.#report(
      'I9-time-entry-mismatch',
      n,
      `entry ${n} names timestamp ${timestamp} at offset ${offset}; ${why}`,
      offset,
    )
  }

  /** Moves to the next entry that is in order, and reports those that are not. */
  #advance(): void {
    this.#next = undefined
    while (this.#readCount < this.entries.count) {
      const entry = this.#entry(this.#readCount++)
      const last = this.#last
      const following =
        this.#readCount < this.entries.count ? this.#entry(this.#readCount) : undefined
      const isBelow = (other: Entry): boolean =>
        entry.timestamp <= other.timestamp || entry.offset < other.offset
      const isAbove = (other: Entry): boolean =>
        entry.timestamp >= other.timestamp || entry.offset > other.offset
      const followsLast = (other: Entry): boolean =>
        last === undefined || (other.timestamp > last.timestamp && other.offset >= last.offset)
      if (entry.timestamp < 0n || entry.offset < this.#baseOffset) {
        this.#reportOrder(entry, 'a value below 0')
      } else if (last !== undefined && isBelow(last)) {
        this.#reportOrder(entry, `after ${last.timestamp} at offset ${last.offset}`)
      } else if (following !== undefined && isAbove(following) && followsLast(following)) {
        this.#reportOrder(entry, `before ${following.timestamp} at offset ${following.offset}`)
      } else {
        this.#last = entry
        this.#next = entry
        return
      }
    }
  }

  #reportOrder({ n, timestamp, offset }: Entry, why: string): void {
    this.#report(
      'I8-time-order',
      n,
      `entry ${n} names timestamp ${timestamp} at offset ${offset}, ${why}`,
    )
  }

  #entry(n: number): Entry {
    return {
      n,
      timestamp: this.entries.int64(n, 0),
      offset: this.#baseOffset + BigInt(this.entries.int32(n, 8)),
    }
  }

  #report(code: FindingCode, n: number, message: string, offset?: bigint): void {
    this.#reporter.report(
      code,
      { file: this.entries.file.path, position: n * TIME_INDEX_ENTRY_BYTES, offset },
      message,
    )
  }
}
