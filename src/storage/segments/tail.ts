import { MAX_INT64 } from '../../base/bytes/limits.ts'
import {
  HEADER_SIZE_UP_TO_MAGIC,
  LOG_OVERHEAD_BYTES,
  MAGIC_POSITION,
  SIZE_POSITION,
} from '../../records/layout.ts'
import type { OpenFile } from '../files/file-system.ts'
import { isZero } from '../files/zeros.ts'
import { findNextBatch, hasRightCrc, searchBudget } from './batch-search.ts'

/**
 * What follows the last good batch of a segment. A crash or a running writer leaves nothing, zeros
 * (both are `none`), or the beginning of one batch.
 */
export type Tail = 'none' | 'incomplete' | 'damaged'

/** Where the good batches of a segment end. */
export interface GoodEnd {
  readonly position: number
  readonly nextOffset: bigint
}

/** @param end the position at which the bytes end */
export function tailOf(file: OpenFile, { position, nextOffset }: GoodEnd, end: number): Tail {
  if (position >= end || isZero(file, position, end)) return 'none'
  const header = Buffer.alloc(HEADER_SIZE_UP_TO_MAGIC)
  const length = file.read(header, 0, Math.min(header.length, end - position), position)
  if (length < header.length) return 'incomplete'
  if (position + LOG_OVERHEAD_BYTES + header.readInt32BE(SIZE_POSITION) <= end) return 'damaged'
  // A damaged size also reaches beyond the end, but its batch or a later one is intact.
  if (hasRightCrc(file, position, end, header.readInt8(MAGIC_POSITION))) return 'damaged'
  const bounds = { first: nextOffset + 1n, last: MAX_INT64 }
  const budget = searchBudget(end - position)
  const { found } = findNextBatch(file, { from: position + 1, end, bounds, budget })
  return found === undefined ? 'incomplete' : 'damaged'
}
