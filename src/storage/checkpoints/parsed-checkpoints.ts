/**
 * Reads and updates the offset checkpoints of a log directory through a cache of their parsed
 * contents. A repair reads and changes these files for each partition, so parsing them every time
 * would take quadratic time.
 */
import { basename } from 'node:path'
import { replaceFile } from '../files/file-operations.ts'
import type { FileSystem } from '../files/file-system.ts'
import { TMP_SUFFIX } from '../files/names.ts'
import { OverlayFileSystem } from '../files/overlay-file-system.ts'
import { CheckpointContents, type OffsetLookup } from './checkpoint-contents.ts'
import { parseOffsets, writeOffsetCheckpoint } from './offset-checkpoint.ts'
import { readCheckpointBytes } from './text-checkpoint.ts'

/**
 * The two most recent contents for each of the four file names. Two are kept because a repair
 * alternates between the file on the disk and the file in its in-memory plan.
 */
const RECENT = new Map<string, readonly CheckpointContents[]>()
/** The contents for each version object that `FileSystem.versionOf` has returned. */
const BY_VERSION = new WeakMap<object, CheckpointContents>()

/**
 * Works as `readOffsetCheckpoint`, for callers that read the file again and again. Comparing its
 * bytes with cached contents costs far less than parsing them, and cannot miss a change. The file
 * is not even read if the file system knows its version, as an overlay or a locked log directory
 * does.
 */
export function rereadOffsetCheckpoint(fs: FileSystem, path: string): OffsetLookup {
  return reread(fs, path)
}

/**
 * Sets some offsets durably, and keeps the others as the file has them now. The caller has locked
 * the log directory.
 * @param changes the new offsets by `topic-partition`. Undefined removes the partition's line.
 */
export function setCheckpointedOffsets(
  fs: FileSystem,
  path: string,
  changes: ReadonlyMap<string, bigint | undefined>,
): void {
  const before = fs.exists(path) ? reread(fs, path) : undefined
  // A single change replaces its line in the cached bytes. If `with` cannot do that, or there are
  // several changes, the whole file is encoded.
  const [only] = changes.size === 1 ? changes : []
  const after = only && before?.with(...only)
  if (after === undefined) {
    const offsets = before ? parseOffsets(before.bytes, path) : new Map<string, bigint>()
    for (const [dirName, offset] of changes) {
      if (offset === undefined) offsets.delete(dirName)
      else offsets.set(dirName, offset)
    }
    writeOffsetCheckpoint(fs, path, offsets)
    return
  }
  // Only an in-memory overlay skips a write that changes nothing. On a disk the same bytes are
  // written too, because they may not be durable yet.
  if (after === before && fs instanceof OverlayFileSystem && !fs.exists(path + TMP_SUFFIX)) return
  replaceFile(fs, path, after.bytes)
  remember(path, after)
}

function reread(fs: FileSystem, path: string): CheckpointContents {
  const version = fs.versionOf?.(path)
  const parsed = (version && BY_VERSION.get(version)) ?? parse(readCheckpointBytes(fs, path), path)
  if (version !== undefined) BY_VERSION.set(version, parsed)
  remember(path, parsed)
  return parsed
}

function parse(bytes: Buffer, path: string): CheckpointContents {
  const known = RECENT.get(basename(path))?.find((each) => each.bytes.equals(bytes))
  return known ?? CheckpointContents.parse(bytes, path)
}

function remember(path: string, parsed: CheckpointContents): void {
  const others = RECENT.get(basename(path))?.filter((each) => each !== parsed) ?? []
  RECENT.set(basename(path), [parsed, ...others.slice(0, 1)])
}
