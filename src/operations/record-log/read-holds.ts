import { highest, lowest } from '../../base/collections/highest.ts'
import { performance } from '../../base/platform/timers.ts'

/** A read that has been behind the log end for so long gets a note if it holds a pass back. */
export const LONG_HOLD_MS = 60_000

/** What a read has yet to take from the disk. */
export interface Unread {
  readonly nextOffset: bigint
  /** Undefined if it follows the log without an end. */
  readonly endOffset: bigint | undefined
  /** It also leaves out the records from a time on, whose offsets are not known. */
  readonly endsByTime: boolean
}

/** The claim of one read that follows on the records that it has yet to take. */
export class ReadHold {
  readonly unread: () => Unread
  /** When the read began, or last had every record of the log. */
  behindSinceMs = performance.now()
  /** The passes beside the read have marked tombstones below this offset, the first at this time. */
  marked: { readonly below: bigint; readonly at: bigint } | undefined
  hasLimitedPass = false
  isNoted = false

  constructor(unread: () => Unread) {
    this.unread = unread
  }

  /** A record from this offset on must replace none that the read has yet to take. */
  get end(): bigint | undefined {
    const { nextOffset, endOffset, endsByTime } = this.unread()
    return endsByTime ? nextOffset : endOffset
  }
}

interface Pass {
  readonly endOffset: bigint
  readonly now: bigint
}

/**
 * Keeps a writer's cleaner from removing what the writer's own followers need. A read that does not follow holds its files
 * instead, which a follower cannot do, because the segments that it waits for do not exist yet.
 *
 * - A pass takes no record beyond the end of such a read. If that read ends by time, a pass takes
 *   only the records that the read has passed.
 * - A pass removes no tombstone ahead of a read that may have yielded the key's earlier value.
 *   That is the only claim of a read without an end.
 */
export class ReadHolds {
  readonly #holds = new Set<ReadHold>()
  readonly #deleteRetentionMs: bigint
  readonly #onFreed: () => void
  #pass: Pass | undefined

  /** @param onFreed called at the end of a read that has limited a pass */
  constructor(deleteRetentionMs: bigint, onFreed: () => void) {
    this.#deleteRetentionMs = deleteRetentionMs
    this.#onFreed = onFreed
  }

  add(hold: ReadHold): void {
    this.#holds.add(hold)
    if (this.#pass !== undefined) mark(hold, this.#pass)
  }

  delete(hold: ReadHold): void {
    if (this.#holds.delete(hold) && hold.hasLimitedPass) this.#onFreed()
  }

  /** How far the reads let a pass go that would otherwise end at an offset. */
  limit(endOffset: bigint, now: bigint): bigint {
    let least = endOffset
    for (const hold of this.#holds) {
      const limit = this.#limitOf(hold, now)
      if (limit === undefined || limit >= endOffset) continue
      hold.hasLimitedPass = true
      least = lowest(least, limit)
    }
    return least
  }

  /** The reads that are long behind, keep a pass from an offset, and have had no note yet. */
  longHolds(endOffset: bigint, now: bigint): ReadHold[] {
    return [...this.#holds].filter(
      (hold) =>
        !hold.isNoted &&
        performance.now() - hold.behindSinceMs > LONG_HOLD_MS &&
        (this.#limitOf(hold, now) ?? endOffset) < endOffset,
    )
  }

  /** Whether a read forbids a pass up to an offset even if that pass keeps the tombstones. */
  anyEndsBefore(endOffset: bigint): boolean {
    return this.#holds.values().some(({ end = endOffset }) => end < endOffset)
  }

  /** The offset from which reads need tombstones that a pass might remove now; undefined if they need none. */
  neededTombstonesFrom(now: bigint): bigint | undefined {
    let least: bigint | undefined
    for (const hold of this.#holds)
      if (this.#hasExpiredTombstones(hold, now)) least = lowest(hold.unread().nextOffset, least)
    return least
  }

  beginPass(endOffset: bigint, now: bigint): void {
    const pass = (this.#pass = { endOffset, now })
    for (const hold of this.#holds) mark(hold, pass)
  }

  endPass(): void {
    this.#pass = undefined
  }

  #limitOf(hold: ReadHold, now: bigint): bigint | undefined {
    const { end } = hold
    return this.#hasExpiredTombstones(hold, now) ? lowest(hold.unread().nextOffset, end) : end
  }

  #hasExpiredTombstones({ marked, unread }: ReadHold, now: bigint): boolean {
    return (
      marked !== undefined &&
      unread().nextOffset < marked.below &&
      now >= marked.at + this.#deleteRetentionMs
    )
  }
}

/** A pass removes the values before a tombstone, and marks it for removal by a later pass. */
function mark(hold: ReadHold, { endOffset, now }: Pass): void {
  const { below = 0n, at = now } = hold.marked ?? {}
  hold.marked = {
    below: highest(below, endOffset),
    at: hold.unread().nextOffset < below ? at : now,
  }
}
