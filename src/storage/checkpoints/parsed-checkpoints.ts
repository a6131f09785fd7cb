import { basename } from 'node:path'
import { replaceFile } from '../files/file-operations.ts'
import type { FileSystem } from '../files/file-system.ts'
import { TMP_SUFFIX } from '../files/names.ts'
import { OverlayFileSystem } from '../files/overlay-file-system.ts'
import { CheckpointContents, type OffsetLookup } from './checkpoint-contents.ts'
import { parseOffsets, writeOffsetCheckpoint } from './offset-checkpoint.ts'
import { readCheckpointBytes } from './text-checkpoint.ts'

/** The last two contents for each of the four names: a repair alternates between that of the disk and that of its plan. */
const RECENT = new Map<string, readonly CheckpointContents[]>()
const BY_VERSION = new WeakMap<object, CheckpointContents>()

/**
 * `readOffsetCheckpoint` for those who read the file again and again, as repairs must for each partition. Comparing its bytes costs
 * far less than parsing them, and cannot miss a change. An overlay or a locked log directory knows without reading whether they have changed.
 */
export function rereadOffsetCheckpoint(fs: FileSystem, path: string): OffsetLookup {
  return reread(fs, path)
}

/**
 * Sets some offsets durably, and keeps the others as the file has them now. The caller has locked the log directory.
 * @param changes by `topic-partition`; undefined removes the line
 */
export function setCheckpointedOffsets(
  fs: FileSystem,
  path: string,
  changes: ReadonlyMap<string, bigint | undefined>,
): void {
  const before = fs.exists(path) ? reread(fs, path) : undefined
  const [only] = changes.size === 1 ? changes : []
  const after = only && before?.with(...only)
  if (after === undefined) {
    const offsets = before ? parseOffsets(before.bytes, path) : new Map<string, bigint>()
    for (const [folder, offset] of changes) {
      if (offset === undefined) offsets.delete(folder)
      else offsets.set(folder, offset)
    }
    writeOffsetCheckpoint(fs, path, offsets)
    return
  }
  // On a disk the same bytes are written too, because they may not be durable yet.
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
