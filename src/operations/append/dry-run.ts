import type { DryRunDisk } from '../../sources/dry-run/disk.ts'
import {
  dryRunOf,
  type FileSystem,
  ForwardingFile,
  ForwardingFileSystem,
  LOG_SUFFIX,
  type OpenFile,
  type OpenMode,
  OverlayFileSystem,
} from '../../storage/index.ts'
import { type RecordFeed, walkFeed } from './sink.ts'

/**
 * The disk for an append that changes nothing. The append itself runs on it, so it refuses what the real one would. Changes stay
 * in memory, and of the batches only their size, because they can be many gigabytes.
 */
export function withoutBatches(disk: DryRunDisk): FileSystem {
  return new WithoutBatches(new OverlayFileSystem(disk))
}

export function isDryRun({ fs }: { readonly fs?: FileSystem | undefined }): boolean {
  return fs !== undefined && dryRunOf(fs) !== undefined
}

/** Reads all records of a feed and keeps none of them. */
export async function countRecords(feed: RecordFeed): Promise<number> {
  let count = 0
  await walkFeed(feed, ({ start, end }) => void (count += end - start))
  return count
}

class WithoutBatches extends ForwardingFileSystem {
  override open(path: string, mode: OpenMode): OpenFile {
    const file = super.open(path, mode)
    return path.endsWith(LOG_SUFFIX) ? new SizeOnlyFile(file) : file
  }
}

class SizeOnlyFile extends ForwardingFile {
  override write(bytes: Uint8Array, position: number): void {
    this.writev([bytes], position)
  }

  override writev(buffers: readonly Uint8Array[], position: number): void {
    // A log reads the first batch of a segment again, for the time at which it rolls.
    if (position === 0) this.file.writev(buffers.slice(0, 1), position)
    const end = buffers.reduce((sum, { length }) => sum + length, position)
    if (end > this.size()) this.truncate(end)
  }
}
