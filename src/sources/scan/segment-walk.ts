import { basename, dirname } from 'node:path'
import type { KafkatsError } from '../../base/errors.ts'
import { isDataError } from '../../base/machine-failure.ts'
import { batchAt, offsetAfter } from '../../records/batches.ts'
import { MAGIC_VALUE_V2, MAX_OFFSET_DELTA, RECORD_BATCH_OVERHEAD } from '../../records/layout.ts'
import {
  type FileSystem,
  LOG_SUFFIX,
  type LogSegment,
  type OffsetBounds,
  offsetOfFileName,
  type OpenFile,
} from '../../storage/index.ts'
import { resultOf } from '../operation.ts'
import { type DamagedBatch, LogWalk, type LogWalkOptions, type LostRange } from './log-walk.ts'
import { claimOf } from './header-check.ts'

const YIELD_EVERY_BYTES = 8 * 1024 * 1024

/** Why the batches of a segment end before its file does. */
export interface EarlyEnd {
  /** A torn tail is the end of the log. After damage, records are missing. */
  readonly kind: 'tail' | 'damage'
  readonly error: KafkatsError
}

type WalkRange = Pick<LogWalkOptions, 'read' | 'start' | 'end' | 'isFollowed'>

/** A walk over one `.log` file by itself. Close it. */
export function openWalk(file: OpenFile, options: WalkRange): LogWalk {
  const walk: LogWalk = new LogWalk(file, {
    ...options,
    bounds: () => boundsAfter(file, walk.batchPosition),
  })
  return walk
}

export function earlyEndAt(fault: DamagedBatch | LostRange): EarlyEnd {
  const kind = fault.kind === 'lost' && fault.isTail ? 'tail' : 'damage'
  return { kind, error: fault.problem.error }
}

/**
 * Visits the batches of a `.log` file up to the first that is not intact, and yields the bytes that are done. A KafkatsError of
 * `visit` counts as damage.
 *
 * @returns undefined at a clean end
 */
export function* walkSegment(
  file: OpenFile,
  options: WalkRange,
  visit: (at: Pick<LogWalk, 'batch' | 'whole'>) => void,
): Generator<number, EarlyEnd | undefined, void> {
  const walk = openWalk(file, options)
  try {
    let yieldAt = YIELD_EVERY_BYTES
    while (walk.advance()) {
      visit(walk)
      if (walk.position < yieldAt) continue
      yield walk.position
      yieldAt = walk.position + YIELD_EVERY_BYTES
    }
    return walk.fault && earlyEndAt(walk.fault)
  } catch (error) {
    if (!isDataError(error)) throw error
    return { kind: 'damage', error }
  } finally {
    walk.close()
  }
}

/** {@link walkSegment} of the file at a path. */
export function* walkSegmentAt(
  fs: FileSystem,
  path: string,
  read: LogWalkOptions['read'],
  visit: Parameters<typeof walkSegment>[2],
): Generator<number, { readonly size: number; readonly damage: KafkatsError | undefined }, void> {
  const file = fs.open(path, 'read')
  try {
    const size = file.size()
    const isFollowed = (): boolean => !isLastSegment(fs, path)
    const end = yield* walkSegment(file, { read, end: size, isFollowed }, visit)
    return { size, damage: end?.kind === 'damage' ? end.error : undefined }
  } finally {
    file.close()
  }
}

/**
 * The offset after the batch that ends at a position, by the headers from the index entry before it. Undefined if they do not lead
 * there, or if a gap before that batch leaves its own offsets in doubt.
 *
 * @param sought the offset whose search has led to the position
 */
export function offsetBefore(
  segment: LogSegment,
  position: number,
  sought: bigint,
): bigint | undefined {
  const start = indexedBefore(segment, position, sought)
  if (start >= position) return undefined
  let nextOffset = segment.baseOffset
  let isConfirmed = false as boolean
  const range = { read: 'headers', start, end: position, isFollowed: () => true } as const
  const end = resultOf(
    walkSegment(segment.file, range, ({ batch }) => {
      isConfirmed = batch.magic < MAGIC_VALUE_V2 || batch.baseOffset === nextOffset
      nextOffset = batch.lastOffset + 1n
    }),
  )
  return end === undefined && isConfirmed ? nextOffset : undefined
}

/**
 * The position after the last intact batch below an offset that no header claims. A false header may have led the search for that
 * offset past its batch.
 *
 * @param position to which that search has led
 */
export function positionAfterIntact(segment: LogSegment, position: number, sought: bigint): number {
  let after = indexedBefore(segment, position, sought)
  let nextOffset = segment.baseOffset
  const walk = openWalk(segment.file, { read: 'checked', start: after, end: segment.size })
  try {
    for (
      let event = walk.next();
      event !== undefined && event.position < position;
      event = walk.next()
    ) {
      if (event.kind !== 'batch') continue
      const { baseOffset, lastOffset } = claimOf(event.batch)
      if (baseOffset >= nextOffset && lastOffset < sought)
        [after, nextOffset] = [walk.position, lastOffset + 1n]
    }
    return Math.min(after, position)
  } finally {
    walk.close()
  }
}

/** The batch at the position may have an index entry itself, and the one before needs a predecessor too. */
function indexedBefore(segment: LogSegment, position: number, sought: bigint): number {
  let start = position
  let offset = sought
  for (let entries = 0; entries < 3 && start > 0; entries++) {
    start = segment.indexedPosition(offset)
    offset = segment.offsetIndex.lookup(offset, true).offset - 1n
  }
  return start
}

/** Whether no segment in the directory of a log begins above it. */
export function isLastSegment(fs: FileSystem, path: string): boolean {
  const own = offsetOfFileName(basename(path))
  return fs.list(dirname(path)).every((name) => {
    const base = name.endsWith(LOG_SUFFIX) ? offsetOfFileName(name) : undefined
    return base === undefined || own === undefined || base <= own
  })
}

/** The header is read again, so that a walk without damage need not look at any offset. */
function boundsAfter(file: OpenFile, batchPosition: number): OffsetBounds {
  let first = offsetOfFileName(basename(file.path)) ?? 0n
  if (batchPosition >= 0) {
    const header = Buffer.alloc(RECORD_BATCH_OVERHEAD)
    file.read(header, 0, header.length, batchPosition)
    first = offsetAfter(batchAt(header))
  }
  return { first, last: first + BigInt(MAX_OFFSET_DELTA) }
}
