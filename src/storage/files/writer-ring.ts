/**
 * The layout of the memory that the event loop shares with the writer thread
 * (storage/files/writer-thread.ts). It has a ring of slots, each of which describes one write, and
 * a ring buffer with the bytes of those writes.
 */

/** The indexes of a slot's fields, each of which is an int32. */
export const STATE = 0
export const FD = 1
export const POSITION = 2
/** The field with the position of the write's data in `WriterRing.bytes`. */
export const START = 3
export const LENGTH = 4
/** The field with the milliseconds that the thread needed for the write. */
export const TOOK_MS = 5
export const SLOT_FIELDS = 6

/**
 * The states of a slot. The event loop sets the first two, and the thread sets the others. The code
 * relies on their order: the thread is done with a slot whose state is above `BEGUN`.
 */
export const WAITING = 1
export const CANCELLED = 2
export const BEGUN = 3
export const WRITTEN = 4
export const FAILED = 5
export const SKIPPED = 6

/** The shared memory. Both sides use the slots in order, and wrap around after the last. */
export interface WriterRing {
  readonly slots: Int32Array
  readonly bytes: Uint8Array
  /**
   * A flag that is 1 while a message from the thread is on its way. The thread sends no other
   * meanwhile, because one message makes the event loop collect all finished writes.
   */
  readonly isNotified: Int32Array
}

export function writerRing(slotCount: number, byteCount: number): WriterRing {
  const ints = (count: number): Int32Array => new Int32Array(new SharedArrayBuffer(4 * count))
  return {
    slots: ints(slotCount * SLOT_FIELDS).fill(SKIPPED),
    bytes: new Uint8Array(new SharedArrayBuffer(byteCount)),
    isNotified: ints(1),
  }
}
