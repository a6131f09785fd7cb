/**
 * Read pins, which keep the log cleaner of `openLog` from removing records that a read of the same
 * log still needs. Each read with `follow` has a pin. A pass is one run of the cleaner
 * (open-log/cleanup.ts).
 */
import { highest, lowest } from '../base/collections/highest.ts'
import { performance } from '../base/platform/timers.ts'

/** A read that has been behind the log end for this long causes a warning if it blocks a pass. */
export const LONG_PIN_MS = 60_000

/** The part of the log that a read has not yet fetched from the disk. */
export interface UnreadRange {
  readonly nextOffset: bigint
  /** The exclusive end of the read; undefined if it follows the log without an end. */
  readonly endOffset: bigint | undefined
  /** Whether the read also has an end time, whose offset is not known. */
  readonly endsByTime: boolean
}

/** The pin of one read that follows the log, on the records that it has not yet fetched. */
export class ReadPin {
  readonly unread: () => UnreadRange
  /**
   * The time, by `performance.now()`, at which the read began or was last caught up with the log
   * end.
   */
  behindSinceMs = performance.now()
  /**
   * The tombstones that passes have marked for removal during this read: all are below the offset
   * `below`, and the first were marked at the time `at`. Undefined if no pass has run.
   */
  marked: { readonly below: bigint; readonly at: bigint } | undefined
  /**
   * Whether this pin has lowered the end of a pass, so that another pass is due when the read ends.
   */
  hasLimitedPass = false
  /** Whether the application was warned that this read blocks compaction. */
  isNoted = false

  constructor(unread: () => UnreadRange) {
    this.unread = unread
  }

  /**
   * The offset up to which a pass may compact; undefined if there is no limit. A record from this
   * offset on must not replace one that the read has yet to fetch, because the read would then get
   * neither.
   */
  get end(): bigint | undefined {
    const { nextOffset, endOffset, endsByTime } = this.unread()
    return endsByTime ? nextOffset : endOffset
  }
}

interface CleanerPass {
  readonly endOffset: bigint
  readonly now: bigint
}

/**
 * The pins of all reads that follow one log. A read that does not follow keeps its files open
 * instead (sources/scan/pinned-files.ts). A following read cannot do that, because the segments that
 * it waits for do not exist yet.
 *
 * - A pass does not compact beyond the end offset of a pinned read. If that read has an end time, a
 *   pass compacts only the records that the read has already fetched.
 * - A pass removes no tombstone ahead of a read that may have yielded the key's earlier value. This
 *   is the only limit that a read without an end imposes.
 */
export class ReadPins {
  readonly #pins = new Set<ReadPin>()
  readonly #deleteRetentionMs: bigint
  readonly #onFreed: () => void
  #pass: CleanerPass | undefined

  /** @param onFreed called at the end of a read that has limited a pass */
  constructor(deleteRetentionMs: bigint, onFreed: () => void) {
    this.#deleteRetentionMs = deleteRetentionMs
    this.#onFreed = onFreed
  }

  add(pin: ReadPin): void {
    this.#pins.add(pin)
    if (this.#pass !== undefined) recordMarkedTombstones(pin, this.#pass)
  }

  delete(pin: ReadPin): void {
    if (this.#pins.delete(pin) && pin.hasLimitedPass) this.#onFreed()
  }

  /**
   * Returns the offset up to which the pins allow a pass that would otherwise end at `endOffset`.
   * Each pin that lowers it is flagged with `hasLimitedPass`.
   */
  limit(endOffset: bigint, now: bigint): bigint {
    let least = endOffset
    for (const pin of this.#pins) {
      const limit = this.#limitOf(pin, now)
      if (limit === undefined || limit >= endOffset) continue
      pin.hasLimitedPass = true
      least = lowest(least, limit)
    }
    return least
  }

  /**
   * Returns the pins that keep a pass from reaching `endOffset`, whose reads have been behind for
   * over `LONG_PIN_MS`, and for which no warning was given yet.
   */
  longPins(endOffset: bigint, now: bigint): ReadPin[] {
    return [...this.#pins].filter(
      (pin) =>
        !pin.isNoted &&
        performance.now() - pin.behindSinceMs > LONG_PIN_MS &&
        (this.#limitOf(pin, now) ?? endOffset) < endOffset,
    )
  }

  /** Whether a pin forbids a pass up to `endOffset`, even if that pass keeps all tombstones. */
  anyEndsBefore(endOffset: bigint): boolean {
    return this.#pins.values().some(({ end = endOffset }) => end < endOffset)
  }

  /**
   * Returns the offset from which reads still need tombstones that have expired, and that a pass
   * would therefore remove; undefined if they need none.
   */
  neededTombstonesFrom(now: bigint): bigint | undefined {
    let least: bigint | undefined
    for (const pin of this.#pins)
      if (this.#hasExpiredTombstones(pin, now)) least = lowest(pin.unread().nextOffset, least)
    return least
  }

  beginPass(endOffset: bigint, now: bigint): void {
    const pass = (this.#pass = { endOffset, now })
    for (const pin of this.#pins) recordMarkedTombstones(pin, pass)
  }

  endPass(): void {
    this.#pass = undefined
  }

  #limitOf(pin: ReadPin, now: bigint): bigint | undefined {
    const { end } = pin
    return this.#hasExpiredTombstones(pin, now) ? lowest(pin.unread().nextOffset, end) : end
  }

  #hasExpiredTombstones({ marked, unread }: ReadPin, now: bigint): boolean {
    return (
      marked !== undefined &&
      unread().nextOffset < marked.below &&
      now >= marked.at + this.#deleteRetentionMs
    )
  }
}

/**
 * Records in a pin that a pass marks tombstones. A pass removes the values before a tombstone, and
 * marks the tombstone for removal by a later pass, after `delete.retention.ms`.
 */
function recordMarkedTombstones(pin: ReadPin, { endOffset, now }: CleanerPass): void {
  const { below = 0n, at = now } = pin.marked ?? {}
  pin.marked = {
    below: highest(below, endOffset),
    // The earlier time stays only while the read has not passed the tombstones that were marked
    // then.
    at: pin.unread().nextOffset < below ? at : now,
  }
}
