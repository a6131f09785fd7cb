import { closeAfter } from '../../base/close-after.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import {
  eventAfter,
  type FileSystem,
  type GoodEnd,
  isTornTail,
  isZero,
} from '../../storage/index.ts'
import { believedHeaders } from '../scan/believed-headers.ts'

/**
 * The bytes of an active segment without the batch that is being written, and without preallocated
 * space. Damage is kept, so that the dry run finds it.
 * @param maxSize what the file had when it was held
 */
export function writtenSizeOf(fs: FileSystem, path: string, maxSize: number): number {
  return ifIntact(() => findEnd(fs, path, maxSize)) ?? maxSize
}

function findEnd(fs: FileSystem, path: string, maxSize: number): number {
  let last: GoodEnd | undefined
  let end: GoodEnd = { position: 0, nextOffset: 0n }
  for (const { baseOffset, lastOffset, sizeInBytes } of believedHeaders(fs, path)) {
    if (end.position + sizeInBytes > maxSize) break
    last = { position: end.position, nextOffset: baseOffset }
    end = { position: end.position + sizeInBytes, nextOffset: lastOffset + 1n }
  }
  if (end.position === maxSize) return maxSize
  return closeAfter(fs.open(path, 'read'), (file) => {
    const isPassing = (): boolean => {
      const event = eventAfter(file, end, file.size())
      return event === undefined || event.kind === 'batch' || isTornTail(event)
    }
    // The writer may fill the zeros while they are searched, and then the second look finds its batch.
    if (!isPassing() && !isPassing()) return maxSize
    // In preallocated space, a batch has its whole size before it has all its bytes.
    const isBegun =
      last !== undefined &&
      eventAfter(file, last, end.position)?.kind !== 'batch' &&
      isZero(file, end.position - 1, Math.min(end.position + 1, maxSize))
    return isBegun ? (last?.position ?? 0) : end.position
  })
}
