import type { Batch } from '../../records/batch.ts'
import { OFFSET_INDEX_ENTRY_BYTES } from '../../storage/index.ts'
import type { FindingCode, FindingReporter } from '../../sources/finding.ts'
import type { IndexEntries } from './entry-reader.ts'
import type { LogVisitor, SoundBatch } from './log.ts'

const POSITION_IN_ENTRY = 4

interface Entry {
  readonly n: number
  readonly offset: bigint
  readonly position: number
}

/**
 * Checks an offset index against the batches of its segment, as `verify` reads them. Each entry
 * must point to the start of a batch, and have that batch's last offset.
 *
 * Two older forms are legal too (docs/formats/releases.md). Up to Kafka 4.0, an entry has the last
 * offset of all batches of one append, which belongs to a later batch before the next entry. Up to
 * 1.1, it has the first offset of an append.
 */
export class OffsetIndexCheck implements LogVisitor {
  readonly entries: IndexEntries
  readonly #baseOffset: bigint
  readonly #logSize: number
  readonly #reporter: Pick<FindingReporter, 'report'>
  #next: Entry | undefined
  #readCount = 0
  #lastPosition = 0
  /** The entry whose position was reached, but whose offset has not been seen in a batch yet. */
  #pending: Entry | undefined
  /**
   * The number of entries in the form of Kafka 2.0 to 4.0. The next field counts those in the form
   * up to 1.1.
   */
  #lastOfAppendCount = 0
  #firstOfAppendCount = 0

  constructor(
    entries: IndexEntries,
    options: {
      readonly baseOffset: bigint
      readonly logSize: number
      readonly reporter: Pick<FindingReporter, 'report'>
    },
  ) {
    this.entries = entries
    this.#baseOffset = options.baseOffset
    this.#logSize = options.logSize
    this.#reporter = options.reporter
    this.#advance()
  }

  batch({ batch, position, baseOffset, lastOffset }: SoundBatch): void {
    // The three cases below are the three legal forms: the last offset of the batch at the entry's
    // position, that batch's first offset, and the last offset of a later batch.
    const isHere = this.#arriveAt(position)
    const offset = this.#pending?.offset
    if (isHere && offset === lastOffset) {
      this.#pending = undefined
    } else if (
      isHere &&
      offset !== undefined &&
      isFirstOffset(offset, batch, baseOffset, lastOffset)
    ) {
      this.#firstOfAppendCount++
      this.#pending = undefined
    } else if (this.#pending !== undefined && this.#pending.offset <= lastOffset) {
      if (this.#pending.offset === lastOffset) this.#lastOfAppendCount++
      else this.#mismatch(this.#pending)
      this.#pending = undefined
    }
  }

  /**
   * The offset in the last entry, which the log must once have reached. It is undefined for an
   * empty index.
   */
  get lastOffset(): bigint | undefined {
    const { count } = this.entries
    return count === 0 ? undefined : this.#entry(count - 1).offset
  }

  damagedBatch(position: number): void {
    this.#arriveAt(position)
    this.#pending = undefined
  }

  unreadableRange(_position: number, end: number): void {
    this.#pending = undefined
    while (this.#next !== undefined && this.#next.position < end) this.#advance()
  }

  /** Reports the entries that no batch has matched. Call it at the end of the segment. */
  end(): void {
    this.#arriveAt(this.#logSize)
    if (this.#pending !== undefined) this.#mismatch(this.#pending)
    while (this.#next !== undefined) {
      this.#notAtBatch(this.#next)
      this.#advance()
    }
    const older = [
      [this.#lastOfAppendCount, 'last offset of several batches, as brokers up to 4.0 wrote them'],
      [this.#firstOfAppendCount, 'first offset of an append, as brokers up to 1.1 wrote them'],
    ] as const
    for (const [count, what] of older) {
      if (count === 0) continue
      const place = { file: this.entries.file.path }
      this.#reporter.report(
        'I6-older-writer',
        place,
        `${count === 1 ? '1 entry names' : `${count} entries name`} the ${what}`,
      )
    }
  }

  /**
   * Reports the entries before a byte position, where no batch began, and returns whether an entry
   * is at that position.
   */
  #arriveAt(position: number): boolean {
    while (this.#next !== undefined && this.#next.position < position) {
      this.#notAtBatch(this.#next)
      this.#advance()
    }
    if (this.#next?.position !== position) return false
    if (this.#pending !== undefined) this.#mismatch(this.#pending)
    this.#pending = this.#next
    this.#advance()
    return true
  }

  #notAtBatch({ n, position }: Entry): void {
    this.#report('I5-position', n, `entry ${n} names byte ${position}, where no batch begins`)
  }

  #mismatch({ n, offset, position }: Entry): void {
    this.#report(
      'I6-index-offset-mismatch',
      n,
      `entry ${n} names offset ${offset} at byte ${position}; no batch there ends with it`,
      offset,
    )
  }

  /** Moves to the next entry that can be checked against the log, and reports those that cannot. */
  #advance(): void {
    this.#next = undefined
    while (this.#readCount < this.entries.count) {
      const entry = this.#entry(this.#readCount++)
      const { n, position, offset } = entry
      const following = n + 1 < this.entries.count ? this.#position(n + 1) : undefined
      if (offset < this.#baseOffset) {
        this.#report('I4-offset-order', n, `entry ${n} has a relative offset below 0`)
      } else if (position <= this.#lastPosition || position >= this.#logSize) {
        this.#report(
          'I5-position',
          n,
          `entry ${n} names byte ${position}, but the previous entry names ${this.#lastPosition} and the log has ${this.#logSize} bytes`,
        )
      } else if (
        following !== undefined &&
        following <= position &&
        following > this.#lastPosition
      ) {
        this.#report(
          'I5-position',
          n,
          `entry ${n} names byte ${position}, but the next entry names ${following}`,
        )
      } else {
        this.#lastPosition = position
        this.#next = entry
        return
      }
    }
  }

  #entry(n: number): Entry {
    return {
      n,
      offset: this.#baseOffset + BigInt(this.entries.int32(n, 0)),
      position: this.#position(n),
    }
  }

  #position(n: number): number {
    return this.entries.int32(n, POSITION_IN_ENTRY)
  }

  #report(code: FindingCode, n: number, message: string, offset?: bigint): void {
    this.#reporter.report(
      code,
      { file: this.entries.file.path, position: n * OFFSET_INDEX_ENTRY_BYTES, offset },
      message,
    )
  }
}

/**
 * Whether a batch can begin with `offset`. A compressed message of magic 0 or 1 only shows between
 * which two offsets it begins.
 */
function isFirstOffset(
  offset: bigint,
  batch: Batch,
  baseOffset: bigint,
  lastOffset: bigint,
): boolean {
  return batch.count === undefined
    ? offset >= baseOffset && offset < lastOffset
    : offset === baseOffset
}
