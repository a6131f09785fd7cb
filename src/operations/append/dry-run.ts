/** Supports the dry runs of appends, as in `import --dry-run` and `copy --dry-run`. */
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
 * Returns the file system for a dry run of an append. The real append code runs on it, and so
 * refuses whatever the real run would. All changes stay in memory. For `.log` files only the size
 * is kept, because their batches can take many gigabytes.
 */
export function withoutBatches(disk: DryRunDisk): FileSystem {
  return new WithoutBatches(new OverlayFileSystem(disk))
}

/** Returns whether an append with these options writes to the file system of a dry run. */
export function isDryRun({ fs }: { readonly fs?: FileSystem | undefined }): boolean {
  return fs !== undefined && dryRunOf(fs) !== undefined
}

/** Reads all records of a feed without appending them, and returns their number. */
export async function countFeedRecords(feed: RecordFeed): Promise<number> {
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
    // Keep the first batch of a segment, because the log reads it again to decide when to roll by
    // time.
    if (position === 0) this.file.writev(buffers.slice(0, 1), position)
    const end = buffers.reduce((sum, { length }) => sum + length, position)
    if (end > this.size()) this.truncate(end)
  }
}
