import type { DumpTarget } from './file-target.ts'

export const INDEX_TYPES = ['offset', 'time', 'txn'] as const

export type IndexType = (typeof INDEX_TYPES)[number]

/** How the slots of an index file are used. */
export interface IndexUse {
  /** Whole slots of the file. */
  readonly slots: number
  /** Slots up to the last one that is not zero; what follows was preallocated. */
  readonly used: number
  /** Bytes after the last whole slot. */
  readonly oddBytes: number
}

/** One of a segment's indexes. */
export interface SegmentIndex {
  readonly type: IndexType
  readonly target: DumpTarget
  readonly exists: boolean
  readonly use: IndexUse
}
