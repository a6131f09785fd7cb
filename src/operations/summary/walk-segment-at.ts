import { basename, dirname } from 'node:path'
import type { KafkatsError } from '../../base/errors.ts'
import { usedSizeOf } from '../../sources/locate/partition/used-sizes.ts'
import { isLastSegment, walkSegment } from '../../sources/scan/segment-walk.ts'
import { type FileSystem, type LogWalkOptions, ZerosError } from '../../storage/index.ts'

interface WalkedSegment {
  /** The segment's size in bytes, without the preallocated zeros at its end. */
  readonly size: number
  readonly damage: KafkatsError | undefined
}

/**
 * Opens the segment at a path, and visits its batches up to the first damage, with
 * {@link walkSegment}. Yields its progress in bytes.
 */
export function* walkSegmentAt(
  fs: FileSystem,
  path: string,
  read: LogWalkOptions['read'],
  visit: Parameters<typeof walkSegment>[2],
): Generator<number, WalkedSegment, void> {
  const file = fs.open(path, 'read')
  try {
    const size = file.size()
    const isFollowed = (): boolean => !isLastSegment(fs, path)
    const end = yield* walkSegment(file, { read, end: size, isFollowed }, visit)
    if (end?.kind === 'damage')
      return { size: usedSizeOf({ fs, dir: dirname(path) }, basename(path)), damage: end.error }
    const zerosStart = end?.error instanceof ZerosError ? end.error.position : undefined
    return { size: zerosStart ?? size, damage: undefined }
  } finally {
    file.close()
  }
}
