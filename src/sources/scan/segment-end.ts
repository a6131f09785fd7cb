import type { Batch } from '../../records/batch.ts'
import {
  LogSegment,
  type LogWalkOptions,
  openEndWalk,
  type SegmentContext,
} from '../../storage/index.ts'
import { earlyEndAt, type EarlyEnd } from './segment-walk.ts'

export interface SegmentEnd {
  /** The offset after the last intact batch, even if that follows damage; the base offset without one. */
  readonly nextOffset: bigint
  /** The first fault after the index entry at which the walk began. Undefined if the segment ends with a whole batch. */
  readonly early: EarlyEnd | undefined
}

export interface SegmentEndOptions {
  /** With `checked` the walk begins one index entry earlier, so that the last batch has a predecessor to be judged by. */
  readonly read: LogWalkOptions['read']
  /** False if another segment follows, so that a torn end is damage. */
  readonly isLast?: boolean
  /** Is shown each intact batch of the walk, and its byte position. */
  readonly visit?: (batch: Batch, position: number) => void
}

/**
 * The one function that finds where a segment ends, and whether that end is clean, torn or damaged. It begins at an index entry
 * that the log confirms, or else at byte 0. The engine has Kafka's own rule, `readNextOffset`.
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

/** {@link findSegmentEnd} of a segment that is not open. Only a walk with checksums reads an unclosed segment whole. */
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
