import { MAX_INT32 } from '../base/bytes/limits.ts'

/** Adds to a producer's sequence number, which wraps from 2^31-1 to 0. */
export function incrementSequence(sequence: number, increment: number): number {
  return sequence > MAX_INT32 - increment
    ? increment - (MAX_INT32 - sequence) - 1
    : sequence + increment
}

/** Subtracts from a producer's sequence number, which wraps from 0 to 2^31-1. */
export function decrementSequence(sequence: number, decrement: number): number {
  return sequence < decrement ? MAX_INT32 - (decrement - sequence) + 1 : sequence - decrement
}
