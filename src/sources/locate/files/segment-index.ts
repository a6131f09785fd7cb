/**
 * The types that describe one index file of a segment, for the commands that print or check
 * indexes.
 */
import type { DumpTarget } from './dump-target.ts'

export const INDEX_TYPES = ['offset', 'time', 'txn'] as const

export type IndexType = (typeof INDEX_TYPES)[number]

/** How much of an index file is used. A slot is the space for one entry. */
export interface IndexUse {
  /** The number of complete slots in the file. */
  readonly slots: number
  /**
   * The number of slots up to and including the last one that is not zero. The rest was
   * preallocated.
   */
  readonly used: number
  /** The number of bytes after the last complete slot. */
  readonly oddBytes: number
}

/** One of a segment's indexes. */
export interface SegmentIndex {
  readonly type: IndexType
  readonly target: DumpTarget
  readonly exists: boolean
  readonly use: IndexUse
}
