import { zeroedBuffer } from '../../base/platform/allocation.ts'
import {
  ABORTED_TXN_BYTES,
  ABORTED_TXN_LAYOUT,
  abortedTxnAt,
  firstReleaseWith,
  type OpenFile,
  takesTxnVersion,
} from '../../storage/index.ts'
import type { FindingCode, FindingReporter } from '../../sources/finding.ts'
import { IndexEntries } from './entry-reader.ts'
import type { SoundBatch } from './log.ts'
import type { ReplayedMarker } from './producer-replay.ts'

interface Entry {
  readonly n: number
  readonly producerId: bigint
  readonly firstOffset: bigint
  readonly lastOffset: bigint
  readonly lastStableOffset: bigint
}

/**
 * An entry whose last stable offset is right only if the next transaction of another producer
 * begins there. It waits until that batch is seen.
 */
interface PendingEntry {
  readonly entry: Entry
  readonly marker: ReplayedMarker
}

/**
 * Checks a transaction index against the abort markers of its segment, as `verify` reads them. Each
 * aborted transaction must have an entry with its producer, its offsets and the last stable offset.
 *
 * Two further forms are legal. A follower takes several batches in one append, so the last stable
 * offset after a marker can be the start of another producer's next transaction among them
 * (`ProducerStateManager.lastStableOffset`). Brokers up to 2.7 also recorded aborts of transactions
 * without records.
 */
export class TxnIndexCheck {
  readonly #entries: IndexEntries | undefined
  readonly #path: string
  readonly #baseOffset: bigint
  readonly #nextBaseOffset: bigint | undefined
  readonly #reporter: FindingReporter
  readonly #servedFrom: bigint | undefined
  #next: Entry | undefined
  #readCount = 0
  #lastOffset = -1n
  /** The entries that wait for the next transaction. All belong to one producer. */
  #pending: PendingEntry[] = []
  /** The offset after the newest batch. */
  #nextOffset = -1n
  /** Whether some bytes could not be read, which may have held markers. */
  #isUncertain = false

  /** @param options.file the index file, or undefined if the segment has none */
  constructor(options: {
    readonly file: OpenFile | undefined
    readonly path: string
    readonly size: number
    readonly baseOffset: bigint
    readonly nextBaseOffset: bigint | undefined
    /**
     * The log start offset if a broker would serve the segment without recovering it, and otherwise
     * undefined.
     */
    readonly servedFrom: bigint | undefined
    readonly reporter: FindingReporter
  }) {
    const { file, size, reporter } = options
    this.#path = options.path
    this.#baseOffset = options.baseOffset
    this.#nextBaseOffset = options.nextBaseOffset
    this.#reporter = reporter
    this.#entries = file === undefined ? undefined : new IndexEntries(file, ABORTED_TXN_BYTES, size)
    this.#servedFrom = this.#isRebuilt() ? undefined : options.servedFrom
    if (this.#entries !== undefined) {
      const { partialBytes, zeroSlots, count } = this.#entries
      if (partialBytes > 0) {
        this.#report(
          'I2-partial-entry',
          size - partialBytes,
          `${size} bytes are not a multiple of ${ABORTED_TXN_BYTES}`,
        )
      }
      if (zeroSlots > 0) {
        this.#report(
          'I3-zero-tail',
          count * ABORTED_TXN_BYTES,
          zeroSlots === 1 ? 'the last entry is zeros' : `${zeroSlots} entries at the end are zeros`,
        )
      }
    }
    this.#advance()
  }

  /**
   * Whether a broker would find the index corrupt and rebuild it, so that its faults never reach
   * consumers.
   *
   * Kafka: TransactionIndex.sanityCheck
   */
  #isRebuilt(): boolean {
    const { count = 0, zeroSlots = 0 } = this.#entries ?? {}
    for (let n = 0; n < count; n++) if (this.#entry(n).lastOffset < this.#baseOffset) return true
    return zeroSlots > 0 && this.#baseOffset > 0n
  }

  damaged(): void {
    this.#isUncertain = true
    this.#pending = []
  }

  /** Call this for each batch, and for a marker before {@link marker}. */
  batch({ batch, baseOffset, nextOffset }: SoundBatch): void {
    // After a gap the waiting entries cannot be judged, because compaction may have removed the
    // start of that transaction.
    if (baseOffset !== this.#nextOffset) this.#pending = []
    this.#nextOffset = nextOffset
    const producerId = this.#pending[0]?.marker.producerId
    if (producerId === undefined || !batch.isTransactional || batch.isControl) return
    if (batch.producerId !== producerId) this.#settlePending(baseOffset)
  }

  marker(marker: ReplayedMarker): void {
    if (!marker.isAbort) return
    while (this.#next !== undefined && this.#next.lastOffset < marker.offset) this.#noSuchAbort()
    const entry = this.#next
    if (entry?.lastOffset !== marker.offset) {
      // The marker has no entry. That is legal if no transaction was open, and proves nothing if
      // the replayed state is not exact or all batches of the transaction are gone. `gapEnd` is the
      // offset below which batches are missing.
      if (marker.firstOffset === undefined || !marker.isExact) return
      if (marker.firstBatch === undefined && marker.firstOffset < marker.gapEnd) return
      this.#report(
        'X5-missing-entry',
        undefined,
        `the transaction of producer ${marker.producerId} from offset ${marker.firstOffset}, aborted at ${marker.offset}, is not in the index`,
        marker.offset,
      )
      return
    }
    this.#compare(entry, marker)
    this.#advance()
  }

  #compare(entry: Entry, marker: ReplayedMarker): void {
    const at = entry.n * ABORTED_TXN_BYTES
    const reportMismatch = (
      code: FindingCode,
      what: string,
      stored: bigint,
      real: bigint | undefined,
    ): void => {
      this.#report(
        code,
        at,
        `entry ${entry.n} has ${what} ${stored}, but according to the log it is ${real ?? 'none'}`,
        marker.offset,
      )
    }
    if (entry.producerId !== marker.producerId) {
      reportMismatch('X4-producer', 'producer', entry.producerId, marker.producerId)
    }
    if (entry.firstOffset < 0n) {
      const message = `entry ${entry.n} has the negative first offset ${entry.firstOffset}, so it aborts all earlier records of its producer`
      this.#report('X4-first-offset', at, message, marker.offset)
      return
    }
    if (entry.firstOffset <= marker.lastCommitted) {
      const message = `entry ${entry.n} aborts the records of producer ${marker.producerId} from offset ${entry.firstOffset} on, but the log commits those at offset ${marker.lastCommitted}, so read_committed consumers miss them`
      this.#report('X4-first-offset', at, message, marker.offset)
      return
    }
    // Missing batches can explain a low last stable offset, but not a negative one.
    if (entry.lastStableOffset < 0n) {
      const message = `entry ${entry.n} has the negative last stable offset ${entry.lastStableOffset}`
      this.#report('X6-last-stable-offset', at, message, marker.offset)
    }
    if (!marker.isExact) return
    const { gapEnd, firstBatch = marker.offset, firstOffset = marker.offset } = marker
    // If the first batches of a transaction are gone, an entry is right if it covers those that are
    // left.
    const coversRest =
      (firstOffset < gapEnd || entry.firstOffset < gapEnd) && entry.firstOffset <= firstBatch
    if (marker.firstOffset === undefined && entry.firstOffset === marker.offset) {
      const message = `entry ${entry.n} records an abort without a transaction, as brokers up to 2.7 did`
      this.#report('X4-older-writer', at, message, marker.offset)
    } else if (entry.firstOffset !== marker.firstOffset && !coversRest) {
      reportMismatch('X4-first-offset', 'first offset', entry.firstOffset, marker.firstOffset)
    }
    if (entry.lastStableOffset < 0n || entry.lastStableOffset === marker.lastStableOffset) return
    // Missing batches may explain the difference.
    if (entry.lastStableOffset < gapEnd || marker.lastStableOffset < gapEnd) return
    // With no other transaction open, a higher value is legal if another producer's next
    // transaction begins there, which only a later batch can show.
    const isAlone = marker.lastStableOffset === marker.offset + 1n
    if (isAlone && entry.lastStableOffset > marker.lastStableOffset) {
      this.#pending.push({ entry, marker })
    } else this.#wrongLastStableOffset(entry, marker)
  }

  /**
   * Judges the waiting entries.
   * @param start the offset at which the next transaction of another producer begins, or undefined
   * if none does
   */
  #settlePending(start?: bigint): void {
    for (const { entry, marker } of this.#pending) {
      if (entry.lastStableOffset !== start) this.#wrongLastStableOffset(entry, marker)
    }
    this.#pending = []
  }

  #wrongLastStableOffset({ n, lastStableOffset }: Entry, marker: ReplayedMarker): void {
    this.#report(
      'X6-last-stable-offset',
      n * ABORTED_TXN_BYTES,
      `entry ${n} has last stable offset ${lastStableOffset}, but according to the log it is ${marker.lastStableOffset}`,
      marker.offset,
    )
  }

  /** Reports the entries that no marker has matched. Call it at the end of the segment. */
  end(): void {
    this.#settlePending()
    while (this.#next !== undefined) this.#noSuchAbort()
  }

  #noSuchAbort(): void {
    const entry = this.#next
    if (entry !== undefined && !this.#isUncertain) {
      this.#report(
        'X4-no-such-abort',
        entry.n * ABORTED_TXN_BYTES,
        `entry ${entry.n} names offset ${entry.lastOffset}, where no abort marker is`,
        entry.lastOffset,
      )
    }
    this.#advance()
  }

  #advance(): void {
    this.#next = undefined
    const count = this.#entries?.count ?? 0
    while (this.#readCount < count) {
      const n = this.#readCount++
      const entry = this.#entry(n)
      const following = n + 1 < count ? this.#entry(n + 1).lastOffset : undefined
      const { lastOffset, firstOffset } = entry
      const at = n * ABORTED_TXN_BYTES
      const version = this.#version(n)
      if (version !== 0) {
        const since = takesTxnVersion(version, false)
          ? ` from ${firstReleaseWith('readsWholeTxnVersion')} on`
          : ''
        const message = `entry ${n} has version ${version}, which Kafka refuses${since}`
        this.#report('X1-version', at, message)
      }
      const next = this.#nextBaseOffset
      if (lastOffset < this.#baseOffset || (next !== undefined && lastOffset >= next)) {
        this.#report(
          'X2-outside-segment',
          at,
          `entry ${n} names offset ${lastOffset}, outside ${this.#baseOffset} to ${next === undefined ? 'the end' : next - 1n}`,
        )
        continue
      }
      // If the next entry follows the previous one but not this one, then this one is out of order.
      const isSwapped =
        following !== undefined && following <= lastOffset && following > this.#lastOffset
      if (lastOffset <= this.#lastOffset || isSwapped) {
        this.#report(
          'X3-order',
          at,
          `entry ${n} names offset ${lastOffset}, after ${this.#lastOffset}${following === undefined ? '' : ` and before ${following}`}`,
        )
        continue
      }
      if (firstOffset > lastOffset) {
        this.#report(
          'X3-order',
          at,
          `entry ${n} ends at offset ${lastOffset} and begins at ${firstOffset}`,
        )
      }
      this.#lastOffset = lastOffset
      this.#next = entry
      return
    }
  }

  #version(n: number): number {
    return this.#entries?.entry(n).readInt16BE(ABORTED_TXN_LAYOUT.version) ?? 0
  }

  #entry(n: number): Entry {
    const bytes = this.#entries?.entry(n) ?? zeroedBuffer(ABORTED_TXN_BYTES)
    return {
      n,
      ...abortedTxnAt(new DataView(bytes.buffer, bytes.byteOffset, bytes.length), 0),
    }
  }

  #report(code: FindingCode, position: number | undefined, message: string, offset?: bigint): void {
    // These findings concern entries that decide which records a read_committed consumer gets.
    const decides = code.startsWith('X4') || code === 'X5-missing-entry'
    const isServed = this.#servedFrom !== undefined && (offset ?? 0n) >= this.#servedFrom
    const place = { file: this.#path, position, offset, harmsRecords: decides && isServed }
    this.#reporter.report(code, place, message)
  }
}
