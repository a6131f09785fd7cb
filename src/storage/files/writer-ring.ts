/** The memory that the event loop shares with the thread that writes for it. */

/** What a slot has, an int32 each. */
export const STATE = 0
export const FD = 1
export const POSITION = 2
/** In the ring's bytes. */
export const START = 3
export const LENGTH = 4
/** How long the thread needed for the write. */
export const TOOK_MS = 5
export const SLOT_FIELDS = 6

/** States of a slot. The event loop sets the first two, the thread the others. */
export const WAITING = 1
export const CANCELLED = 2
export const BEGUN = 3
export const WRITTEN = 4
export const FAILED = 5
export const SKIPPED = 6

/** Both sides use the slots in their order, and begin again with the first after the last. */
export interface WriterRing {
  readonly slots: Int32Array
  readonly bytes: Uint8Array
  /** 1 while a message of the thread is on its way: one tells of all that has ended. */
  readonly isTold: Int32Array
}

export function writerRing(slotCount: number, byteCount: number): WriterRing {
  const ints = (count: number): Int32Array => new Int32Array(new SharedArrayBuffer(4 * count))
  return {
    slots: ints(slotCount * SLOT_FIELDS).fill(SKIPPED),
    bytes: new Uint8Array(new SharedArrayBuffer(byteCount)),
    isTold: ints(1),
  }
}
