import { closeAfter } from '../../base/close-after.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import {
  eventAfter,
  type FileSystem,
  type GoodEnd,
  isTornTail,
  isZero,
} from '../../storage/index.ts'
import { uncheckedHeaders } from '../scan/unchecked-headers.ts'

/**
 * Returns the size in bytes of the completely written part of an active segment, for a dry run
 * beside a running writer. The batch that is being written and any preallocated space are excluded.
 * Damage is included, so that the dry run finds it.
 * @param maxSize the size that the file had when the dry run first opened it
 */
export function writtenSizeOf(fs: FileSystem, path: string, maxSize: number): number {
  return ifIntact(() => findEnd(fs, path, maxSize)) ?? maxSize
}

function findEnd(fs: FileSystem, path: string, maxSize: number): number {
  // `last` is the start of the last batch that fits into `maxSize`, and `end` is the end of that
  // batch.
  let lastBatchStart: GoodEnd | undefined
  let end: GoodEnd = { position: 0, nextOffset: 0n }
  for (const { baseOffset, lastOffset, sizeInBytes } of uncheckedHeaders(fs, path)) {
    if (end.position + sizeInBytes > maxSize) break
    lastBatchStart = { position: end.position, nextOffset: baseOffset }
    end = { position: end.position + sizeInBytes, nextOffset: lastOffset + 1n }
  }
  if (end.position === maxSize) return maxSize
  return closeAfter(fs.open(path, 'read'), (file) => {
    const isWriteInProgress = (): boolean => {
      const event = eventAfter(file, end, file.size())
      return event === undefined || event.kind === 'batch' || isTornTail(event)
    }
    // The check runs twice, because the writer may fill the preallocated zeros while they are being
    // searched. The second check then finds the new batch.
    if (!isWriteInProgress() && !isWriteInProgress()) return maxSize
    // In preallocated space, a batch's header gives its full size before all its bytes are written.
    // An invalid last batch that ends in zeros is therefore still being written.
    const isLastIncomplete =
      lastBatchStart !== undefined &&
      eventAfter(file, lastBatchStart, end.position)?.kind !== 'batch' &&
      isZero(file, end.position - 1, Math.min(end.position + 1, maxSize))
    return isLastIncomplete ? (lastBatchStart?.position ?? 0) : end.position
  })
}
