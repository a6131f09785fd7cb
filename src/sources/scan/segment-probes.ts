/** Looks at the first or the last batches of a segment, for those who do not walk it. */
import { join } from 'node:path'
import { ifReadable } from '../../internal-topics/placement/directories.ts'
import { type FileSystem, logFileName, LogSegment, parseLogConfig } from '../../storage/index.ts'
import { resultOf } from '../operation.ts'
import { believedHeaders } from './believed-headers.ts'
import { lastIndexedPosition, walkSegment } from './segment-walk.ts'

const MAX_PROBED_BATCHES = 1000

export interface SegmentEnd {
  /** The offset after the last intact batch. */
  readonly nextOffset: bigint
  /** No bytes follow that batch. */
  readonly isClean: boolean
}

/** Reads the batches after the last index entry. Undefined if the segment cannot be read, or if intact batches may follow damage there. */
export function segmentEndOf(fs: FileSystem, dir: string, base: bigint): SegmentEnd | undefined {
  const only = { config: parseLogConfig(), now: () => 0n, random: () => 0, readOnly: true }
  const segment = ifReadable(() =>
    LogSegment.open({ fs, dir, usesUntrimmedIndexes: true, ...only }, base),
  )
  if (segment === undefined) return undefined
  const from = (start: number): SegmentEnd | undefined => {
    let nextOffset = start === 0 ? base : undefined
    const range = { read: 'headers', start, end: segment.size, isFollowed: () => false } as const
    const early = resultOf(
      walkSegment(segment.file, range, ({ batch }) => (nextOffset = batch.lastOffset + 1n)),
    )
    if (nextOffset === undefined || early?.kind === 'damage') return undefined
    return { nextOffset, isClean: early === undefined }
  }
  try {
    const indexed = ifReadable(() => lastIndexedPosition(segment)) ?? 0
    // The index may be wrong.
    return from(indexed) ?? (indexed > 0 ? from(0) : undefined)
  } finally {
    segment.closeHandles()
  }
}

/** Whether the first batches of a segment show that compaction or `erase` has removed records from it. */
export function isRewrittenSegment(fs: FileSystem, dir: string, base: bigint): boolean {
  const probe = (): boolean => {
    let [nextOffset, batches] = [base, 0]
    for (const batch of believedHeaders(fs, join(dir, logFileName(base)))) {
      const { count, lastOffset, deleteHorizonMs } = batch
      if (deleteHorizonMs !== undefined) return true
      if (count !== undefined && count <= Number(lastOffset - nextOffset)) return true
      if (++batches === MAX_PROBED_BATCHES) break
      nextOffset = lastOffset + 1n
    }
    return false
  }
  return base >= 0n && ifReadable(probe) === true
}
