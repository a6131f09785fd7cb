import type { Batch } from '../../records/batch.ts'
import {
  LogSegment,
  type LogWalkOptions,
  openEndWalk,
  type SegmentContext,
} from '../../storage/index.ts'
import { earlyEndAt, type EarlyEnd } from './segment-walk.ts'

export interface SegmentEnd {
  /**
   * The offset after the last intact batch, even if that follows damage. It is the base offset if
   * the segment has no intact batch.
   */
  readonly nextOffset: bigint
  /**
   * The first damage or torn tail after the index entry at which reading began; undefined if there
   * is none.
   */
  readonly early: EarlyEnd | undefined
}

export interface SegmentEndOptions {
  /**
   * Whether checksums are checked, or only headers are read. With `checked`, reading begins one
   * index entry earlier, so that the last batch can be compared with its predecessor.
   */
  readonly read: LogWalkOptions['read']
  /** Whether this is the last segment, which is the default. In any other, a torn end is damage. */
  readonly isLast?: boolean
  /** Called with each intact batch that is read, and its byte position. */
  readonly visit?: (batch: Batch, position: number) => void
}

/**
 * Finds where a segment ends, and whether that end is clean, torn or damaged. All of the toolkit
 * uses this one function, whereas the engine has Kafka's own rule in `readNextOffset`. Reading
 * begins at a late index entry that the log confirms, or else at byte 0.
 */
export function findSegmentEnd(
  segment: LogSegment,
  { read, isLast = true, visit }: SegmentEndOptions,
): SegmentEnd {
  using walk = openEndWalk(segment, { read, isFollowed: () => !isLast }, read === 'checked')
  let nextOffset = segment.baseOffset
  let early: EarlyEnd | undefined
  for (let event = walk.next(); event !== undefined; event = walk.next()) {
    if (event.kind === 'batch') {
      nextOffset = event.batch.lastOffset + 1n
      visit?.(event.batch, event.position)
    } else early ??= earlyEndAt(event)
  }
  return { nextOffset, early }
}

/**
 * Like {@link findSegmentEnd}, for a segment that is not open. If only headers are read, it also
 * uses the untrimmed index of a segment that was not closed. With checksums, such a segment is read
 * whole.
 */
export function endOfSegmentAt(
  context: SegmentContext,
  base: bigint,
  options: SegmentEndOptions,
): SegmentEnd {
  const usesUntrimmedIndexes = options.read === 'headers'
  const segment = LogSegment.open({ ...context, usesUntrimmedIndexes }, base)
  try {
    return findSegmentEnd(segment, options)
  } finally {
    segment.closeHandles()
  }
}
