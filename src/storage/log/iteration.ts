import { CorruptBatchError } from '../../base/errors.ts'
import type { Batch } from '../../records/batch.ts'
import { batchAt } from '../../records/batches.ts'
import { AbortedFilter } from '../segments/aborted-filter.ts'
import { collectAbortedTxns } from '../segments/fetch.ts'
import { abortedTxnAt } from '../segments/txn-index.ts'
import type { LogSegment } from '../segments/segment.ts'
import type { LogSegments } from '../segments/segments.ts'
import { advice, kafkats } from '../../base/text/advice.ts'

export interface IterationParams {
  readonly segments: LogSegments
  readonly startOffset: bigint
  /** Batches that begin at or above it are left out; undefined: everything in the files. */
  readonly endOffset: bigint | undefined
  readonly logEndOffset: bigint
  /** Leaves out batches of aborted transactions. */
  readonly committedOnly: boolean
  readonly missesNothing: boolean
  readonly reuseBuffer: boolean
}

/** Walks batches over all segments in offset order; see `Log.batches`. */
export function* iterateBatches(params: IterationParams): Generator<Batch, void, void> {
  const { segments, startOffset, endOffset } = params
  let segment = segments.floor(startOffset) ?? segments.first
  while (segment !== undefined) {
    const filter = params.committedOnly ? abortedFilter(segment, params) : undefined
    const start = startPosition(segment, startOffset)
    if (start !== undefined) {
      const scanner = segment.scanner({ start, read: 'whole' })
      let nextOffset = segment.baseOffset
      try {
        for (let batch = scanner.next(); batch !== undefined; batch = scanner.next()) {
          if (endOffset !== undefined && beginsAtOrAbove(batch, endOffset)) return
          if (params.missesNothing) nextOffset = batch.lastOffset + 1n
          if (filter?.isAborted(batch) !== true) yield params.reuseBuffer ? batch : copyOf(batch)
        }
        const { position } = scanner
        const isCutShort = params.missesNothing && position < scanner.end
        if (isCutShort && nextOffset < endOf(segment, params)) {
          throw new CorruptBatchError('a batch reaches beyond the end of its segment', {
            file: segment.logPath,
            position,
            ...advice`${kafkats('verify')} shows how much of the file is intact`,
          })
        }
      } finally {
        scanner.close()
      }
    }
    segment = segments.higher(segment.baseOffset)
  }
}

function copyOf({ buffer, place }: Batch): Batch {
  return batchAt(Buffer.from(buffer), place.file, place.position)
}

/** Where in the segment to begin; undefined if all of it lies below. */
function startPosition(segment: LogSegment, startOffset: bigint): number | undefined {
  return startOffset <= segment.baseOffset ? 0 : segment.translateOffset(startOffset)?.position
}

function beginsAtOrAbove(batch: Batch, offset: bigint): boolean {
  // the first offset of a compressed legacy batch costs a decompression, so the last one is checked first
  return batch.lastOffset >= offset && batch.baseOffset >= offset
}

function endOf(segment: LogSegment, { segments, logEndOffset }: IterationParams): bigint {
  return segments.higher(segment.baseOffset)?.baseOffset ?? logEndOffset
}

function abortedFilter(segment: LogSegment, params: IterationParams): AbortedFilter {
  const { segments, startOffset } = params
  const from = startOffset > segment.baseOffset ? startOffset : segment.baseOffset
  const end = endOf(segment, params)
  return new AbortedFilter(collectAbortedTxns(segments, segment, from, end, abortedTxnAt))
}
